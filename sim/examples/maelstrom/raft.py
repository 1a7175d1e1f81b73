#!/usr/bin/python3
"""A small Raft for Maelstrom's workload lin-kv. It stores nothing, so it must not crash.

With --stale-reads, a leader answers reads from its own state, although it may have been replaced.
"""
import json, os, random, select, sys, time

HEARTBEAT, ELECTION = 0.1, 0.3
NOT_NOW, NO_SUCH_KEY, OTHER_VALUE = 11, 20, 22


class Node:
    def __init__(self):
        self.id, self.peers = None, []
        self.term, self.voted_for, self.role = 0, None, "follower"
        # Each entry has a term and a request. The first one only makes indexes begin at 1.
        self.log, self.commit, self.values = [[0, None]], 0, {}
        self.wait_for_leader()

    def send(self, to, kind, **fields):
        print(json.dumps({"src": self.id, "dest": to, "body": {"type": kind, **fields}}), flush=True)

    def reply(self, request, kind, **fields):
        self.send(request["src"], kind, in_reply_to=request["body"]["msg_id"], **fields)

    def wait_for_leader(self):
        self.deadline = time.monotonic() + random.uniform(ELECTION, 2 * ELECTION)

    def last_entry(self):
        return [self.log[-1][0], len(self.log) - 1]

    def is_quorum(self, peers):
        return 2 * (peers + 1) > len(self.peers) + 1

    def on_deadline(self):
        if self.role == "leader":
            return self.replicate()
        self.term, self.voted_for, self.role, self.votes = self.term + 1, self.id, "candidate", set()
        self.wait_for_leader()
        for peer in self.peers:
            self.send(peer, "request_vote", term=self.term, last=self.last_entry())
        self.lead_if_elected()

    def on_message(self, message):
        body = message["body"]
        if body["type"] == "init":
            self.id, self.peers = body["node_id"], [it for it in body["node_ids"] if it != body["node_id"]]
            self.reply(message, "init_ok")
        elif "term" not in body:
            self.on_request(message)
        elif body["term"] >= self.term:
            if body["term"] > self.term:
                self.term, self.voted_for, self.role = body["term"], None, "follower"
            getattr(self, "on_" + body["type"])(message["src"], body)

    def on_request_vote(self, peer, body):
        if self.voted_for in (None, peer) and body["last"] >= self.last_entry():
            self.voted_for = peer
            self.wait_for_leader()
            self.send(peer, "vote", term=self.term)

    def on_vote(self, peer, _):
        self.votes.add(peer)
        self.lead_if_elected()

    def lead_if_elected(self):
        if self.role == "candidate" and self.is_quorum(len(self.votes)):
            print("squall: leader", self.term, file=sys.stderr)
            self.role, self.matched = "leader", dict.fromkeys(self.peers, 0)
            self.previous = dict.fromkeys(self.peers, len(self.log) - 1)
            self.replicate()

    def on_request(self, request):
        if self.role != "leader":
            self.reply(request, "error", code=NOT_NOW)
        elif request["body"]["type"] == "read" and "--stale-reads" in sys.argv:
            self.execute(request)
        else:
            self.log.append([self.term, request])
            self.replicate()

    def replicate(self):
        self.deadline = time.monotonic() + HEARTBEAT
        for peer, at in self.previous.items():
            self.send(peer, "append", term=self.term, after=[self.log[at][0], at], commit=self.commit, entries=self.log[at + 1:])
        self.advance_commit()

    def on_append(self, peer, body):
        self.role = "follower"
        self.wait_for_leader()
        term, at = body["after"]
        if at >= len(self.log) or self.log[at][0] != term:
            # Each leader has the committed entries.
            return self.send(peer, "appended", term=self.term, matched=self.commit)
        for entry in body["entries"]:
            at += 1
            if at == len(self.log) or self.log[at][0] != entry[0]:
                self.log[at:] = [entry]
        self.apply_up_to(min(body["commit"], at))
        self.send(peer, "appended", term=self.term, matched=at)

    def on_appended(self, peer, body):
        self.previous[peer] = self.matched[peer] = max(self.matched[peer], body["matched"])
        self.advance_commit()

    def advance_commit(self):
        for index in range(self.commit + 1, len(self.log)):
            if self.log[index][0] == self.term and self.is_quorum(sum(it >= index for it in self.matched.values())):
                self.apply_up_to(index)

    def apply_up_to(self, index):
        while self.commit < index:
            self.commit += 1
            self.execute(self.log[self.commit][1])

    def execute(self, request):
        body = request["body"]
        key, kind, fields = body["key"], body["type"] + "_ok", {}
        if body["type"] == "write":
            self.values[key] = body["value"]
        elif key not in self.values:
            kind, fields = "error", {"code": NO_SUCH_KEY}
        elif body["type"] == "read":
            fields = {"value": self.values[key]}
        elif self.values[key] == body["from"]:
            self.values[key] = body["to"]
        else:
            kind, fields = "error", {"code": OTHER_VALUE}
        if self.role == "leader":
            self.reply(request, kind, **fields)


node, unread = Node(), b""
while True:
    if select.select([0], [], [], max(0, node.deadline - time.monotonic()))[0]:
        *lines, unread = (unread + (os.read(0, 1 << 16) or sys.exit())).split(b"\n")
        for line in lines:
            node.on_message(json.loads(line))
    if node.id and time.monotonic() >= node.deadline:
        node.on_deadline()
