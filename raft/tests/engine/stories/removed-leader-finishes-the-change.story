# A leader that is removed leads until the change is committed, without counting itself, and
# then hands over (thesis, 4.2.2).
#
# Nodes 1 and 2 have the entry, but only node 2 counts, and both other nodes are needed. The
# leader takes no more commands, because its successor needs the whole log. When node 3 has
# the entry, too, node 1 steps down. Node 3 leads without an election timeout.
cluster 3
campaign 1
settle
change 1 leave -1
propose 1 x
expect x refused
durable 1
deliver 1->2 all
durable 2
expect 2 members 2 3
expect 2 disk 1 1
deliver 2->1 all
expect 1 commit 1
expect 1 leader
deliver 1->3 all
durable 3
deliver 3->1
expect 1 commit 2
expect 1 follower
settle
expect 3 leader
expect 3 log 1 1 2
expect 3 commit 3
