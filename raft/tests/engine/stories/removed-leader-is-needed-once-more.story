# A removed node campaigns until its removal is committed, because the others may need it
# (thesis, 4.2.2 and figure 4.6).
#
# Node 1 of two members is to go, and only node 1 has the entry. Node 2 needs its vote, and does
# not get it with a shorter log. So node 1 must lead again. Its own vote does not count, and
# that of node 2 is enough. In the end node 1 hands over to it.
cluster 2
campaign 1
settle
change 1 leave -1
durable 1
drop all
crash 1
restart 1
wait 150
campaign 2
settle
expect 1 term 2
expect 1 vote none
expect 2 candidate
campaign 1
durable 1
expect 1 candidate
settle
expect 1 follower
expect 2 members 2
expect 2 commit 4
expect 2 leader
expect 1 term 3
