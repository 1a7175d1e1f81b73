# All voters may be replaced in one change, even if no node stays (thesis, 4.3 and 4.2.2).
#
# There is no new leader to hand over to before the end. So node 1 finishes the change, though
# it is to go itself, and then hands over to one of the new members.
cluster 2 of 4
campaign 1
settle
change 1 replace +3 +4 -1 -2
settle
expect 1 follower
expect 3 members 3 4
expect 4 members 3 4
expect 3 follower
expect 4 leader
expect 4 term 2
