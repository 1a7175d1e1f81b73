// A key-value server on hashicorp/raft: `server HOST HOST...`. A request is "KEY VALUE", and the value 0 reads.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
	bolt "github.com/hashicorp/raft-boltdb"
)

type store map[int]int
type snapshot []byte

func (s *store) Apply(entry *raft.Log) interface{} {
	var key, value int
	if fmt.Sscan(string(entry.Data), &key, &value); value != 0 {
		(*s)[key] = value
	}
	return (*s)[key]
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot(must(json.Marshal(s))), nil
}

func (s *store) Restore(source io.ReadCloser) error {
	*s = store{}
	return json.NewDecoder(source).Decode(s)
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func serve(member *raft.Raft, client net.Conn) {
	defer client.Close()
	if member.State() != raft.Leader {
		return
	}
	fmt.Fprintln(client)
	for requests := bufio.NewReader(client); ; {
		request, err := requests.ReadBytes('\n')
		if err != nil {
			return
		}
		applied := member.Apply(request, time.Second)
		if applied.Error() != nil {
			return
		}
		fmt.Fprintln(client, applied.Response())
	}
}

func main() {
	config, timeout := raft.DefaultConfig(), 300*time.Millisecond
	config.LocalID, config.LogLevel = raft.ServerID(os.Args[1]), "INFO"
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = timeout, timeout, timeout
	config.SnapshotThreshold, config.TrailingLogs, config.SnapshotInterval = 8, 8, 2*timeout

	var members raft.Configuration
	for _, host := range os.Args[2:] {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(host), Address: raft.ServerAddress(host + ":7001")})
	}
	db, snapshots := must(bolt.NewBoltStore("raft.db")), must(raft.NewFileSnapshotStore(".", 2, os.Stderr))
	transport := must(raft.NewTCPTransport(os.Args[1]+":7001", nil, 3, 2*time.Second, os.Stderr))
	member := must(raft.NewRaft(config, &store{}, db, db, snapshots, transport))
	member.BootstrapCluster(members)

	for listener := must(net.Listen("tcp", ":7000")); ; {
		go serve(member, must(listener.Accept()))
	}
}
