# A removed node campaigns until it knows that its removal is committed (thesis, 4.2.3). The leader
# tells it when it asks for a vote.
#
# Node 1 has the entry that removes it, and the news of the commit is lost.
cluster 4
with pre-vote
ask 4
settle
expect 4 leader
change 4 shrink -1
deliver 4->1
durable 1
deliver 1->4
settle 2 3 4
drop 4->1 all
expect 1 commit 1
ask 1
heartbeat 4
settle 2 3 4
settle
expect 1 commit 2
expect 1 follower
expect 4 leader
