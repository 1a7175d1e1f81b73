# A node with a damaged log cannot depose a working leader by asking for its entries (thesis, 4.2.3).
#
# Node 3 hears no leader, as a removed node would, and its own campaigns have raised its term. At
# each timeout it asks the voters for the payload that it has lost. They ignore the request and
# its term while their leader is alive.
cluster 3
log 1: 1
log 2: 1
log 3: 1!
hard 3: 7
campaign 1
settle 1 2
drop all
tick 3
deliver 3->2
deliver 3->1
expect 1 leader
expect 2 term 2
