#!/bin/sh -e
# Starts a member of ZooKeeper: `zookeeper.sh ID`.
echo "$1" >myid
cat >zoo.cfg <<END
tickTime=200
initLimit=10
syncLimit=5
dataDir=/srv
clientPort=7000
admin.enableServer=false
server.1=node1:2888:3888
server.2=node2:2888:3888
server.3=node3:2888:3888
END
# ZooKeeper never syncs its first snapshot, and refuses to start without it.
(sleep 4 && sync) &
jars=$(printf '/usr/share/java/%s.jar:' zookeeper slf4j-simple metrics-core snappy-java)
exec java -XX:TieredStopAtLevel=1 -cp "$jars" org.apache.zookeeper.server.quorum.QuorumPeerMain /srv/zoo.cfg
