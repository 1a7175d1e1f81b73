# A leader that hands over first sends the successor all entries (thesis, 3.10).
#
# Node 2 lacks `x`, which is committed. So the leader still takes `y`. When node 2 has caught up,
# `z` is refused: with ever new commands node 2 might never have all of them.
cluster 3
campaign 1
settle
propose 1 x
drop 1->2
settle 1 3
hand-over 1->2 h within 300
expect 1->2 carries 0
propose 1 y
expect y at 1.3
drop 1->2
settle 1 3
heartbeat 1
deliver 1->2
deliver 2->1
# The leader's check is rejected.
deliver 1->2
deliver 2->1
deliver 1->2
durable 2
expect 2 disk 1 1 1
expect 2 follower
deliver 2->1
propose 1 z
expect z refused
deliver 1->2
expect 2 candidate
settle
expect h handed-over 2
expect 2 leader
expect 1 follower
expect all log 1 1 1 2
