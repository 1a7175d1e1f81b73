#!/bin/sh -e
# Makes progress if Redis on node 1 has saved and rewritten its files, and node 2 has got a write: `replica.sh VALUE`.
ask() { timeout 2 redis-cli -h "$@"; }
ask node1 set "$1" copied
ask node1 bgsave && ask node1 bgrewriteaof && sleep 1
ask node1 info persistence | grep -E 'rdb_saves:[1-9]|aof_rewrites:[1-9]|last_bg.*status:ok' | wc -l | grep -x 4
ask node2 get "$1" | grep -x copied
echo 'squall: progress'
