# A step of a change waits for silent voters that it needs.
#
# Node 3 answers when the change begins, and dies while node 4 is awaited. The next step needs
# nodes 3 and 4, so it would stop the cluster. The leader goes on with the old voters until
# node 3 is back.
cluster 3 of 4
campaign 1
settle
crash 4
change 1 move +4 -1 -2
settle
crash 3
wait 300
heartbeat 1
settle
restart 4
heartbeat 1
settle
heartbeat 1
settle
propose 1 x
settle
expect 1 commit 3
expect move open
restart 3
heartbeat 1
settle
expect move at 1.5
expect 3 members 3 4
