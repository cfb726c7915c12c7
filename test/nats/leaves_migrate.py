#!/usr/bin/env python3
"""jetstream_cluster_migrate: streams leave a node of a spoke whose leaf connection is down."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import signal
import unittest

from lib import case
from lib import jetstream
from lib import leaves
from lib import routes
from lib import sites
from lib.cluster import trio
from lib.routes import until

ACCOUNTS = """accounts { A { jetstream: true, users: [{user: a, password: a}] }
                         B { jetstream: true, users: [{user: b, password: b}] } }
"""


class Site:
    """A hub, and a spoke of three nodes whose links can be cut one by one."""

    def open_hub(self):
        self.center = self.hub("no_advertise: true")
        self.wires = [sites.Proxy([self.center.leaf_port]) for _ in range(3)]
        for wire in self.wires:
            self.addCleanup(wire.close)

    def remotes(self, index, setting="true", more=""):
        return (f'remotes: [{{ url: "nats://127.0.0.1:{self.wires[index].port}", account: A\n'
                f"jetstream_cluster_migrate: {setting}\n{more} }}]")

    def connect(self, port, user=None):
        login = {"user": user, "pass": user} if user else {}
        return self.enterContext(contextlib.closing(
            jetstream.Client(port, timeout_s=routes.TIMEOUT_S, **login)))

    def create(self, client, name, replicas=3):
        sites.ask(client, f"STREAM.CREATE.{name}", {"name": name, "num_replicas": replicas})

    def leader(self, client, name):
        """Returns the index of the stream's leader, once all replicas are current."""
        def find():
            group = sites.ask(client, f"STREAM.INFO.{name}")["cluster"]
            is_current = all(each["current"] for each in group.get("replicas", ()))
            return is_current and group.get("leader")
        return self.names.index(until(find, f"{name} has no leader"))

    def test_the_hub_reaches_a_stream_after_its_leader_has_lost_the_link(self):
        self.start()
        client = self.connect(self.ports[0], "a")
        self.create(client, "S")
        first = self.leader(client, "S")
        self.wires[first].close()  # nats-server reacts only if it cannot connect at all
        until(lambda: self.leader(client, "S") != first, "the leader stays")
        far = self.client(self.center)
        self.assertEqual(leaves.api(far, "S", b"x")["stream"], "S")


class Repeater(jetstream.Client):
    """nats-server drops a request that arrives during an election, so this client repeats it."""

    def request(self, subject, body=b"", headers=()):
        def attempt():
            with contextlib.suppress(jetstream.NoAnswer):
                return jetstream.Client.request(self, subject, body, headers)
        return until(attempt, f"{subject} gets no answer")


class NatsServer(Site, leaves.Case):
    def connect(self, port, user=None):
        return self.enterContext(contextlib.closing(
            Repeater(port, timeout_s=2 * case.SLOWER, **{"user": user, "pass": user})))

    def start(self):
        self.open_hub()
        nodes = [self.node(is_leat=False) for _ in range(3)]
        for index, node in enumerate(nodes):
            node.write(self.remotes(index), ACCOUNTS + leaves.domain("edge"),
                       cluster=("S", *nodes)).start()
        self.names, self.ports = [node.name for node in nodes], [node.port for node in nodes]
        until(lambda: nodes[0].get("/jsz").get("meta_cluster", {}).get("leader"), "no meta leader")
        self.center.wait_links(3)


class Leat(Site, leaves.Case):
    def lines(self, node, setting="true"):
        remotes = self.remotes(node - 1, setting, "leat_user: ANONYMOUS")
        return (f"{ACCOUNTS}kafka {{ anonymous: true }}\n"
                f'leafnodes {{ reconnect: "50ms"\n{remotes} }}')

    def start(self, lines=None):
        self.open_hub()
        self.trio = trio.Trio(jetstream="domain: edge", config=lines or self.lines)
        self.addCleanup(self.trio.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.trio.logs()))
        self.trio.start()
        self.trio.wait_in_sync()
        self.names = [node.get("/varz")["server_name"] for node in self.trio]
        self.ports = [node.nats_port for node in self.trio]
        self.center.wait_links(3)

    def lead(self, client, name, index):
        if self.leader(client, name) != index:
            sites.ask(client, f"STREAM.LEADER.STEPDOWN.{name}",
                      {"placement": {"preferred": self.names[index]}})

    def log(self, index):
        return "".join(self.trio[index + 1].lines)

    def wait_log(self, index, words):
        until(lambda: words in self.log(index), f"the log lacks {words!r}")

    def test_only_streams_of_the_account_move_and_only_to_a_node_with_a_link(self):
        self.start()
        own, other = (self.connect(self.ports[0], user) for user in "ab")
        for client in own, other:
            self.create(client, "S")
            self.lead(client, "S", 0)
        sites.ask(own, "CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {
            "name": "c", "ack_policy": "explicit", "mem_storage": True,
            "inactive_threshold": 600 * 10**9}})
        own.request("S", b"x")
        self.wires[1].cut()
        self.wait_log(1, "gives up the leadership")
        self.wires[0].cut()
        until(lambda: self.leader(own, "S") == 2, "the stream is not at the last link")
        self.assertEqual(sites.ask(own, "CONSUMER.INFO.S.c")["num_pending"], 1)
        self.wires[2].cut()
        self.wait_log(2, "gives up the leadership")
        self.create(own, "T")  # the meta leader has had time to decide
        self.assertEqual((self.leader(own, "S"), self.leader(other, "S")), (2, 0))
        self.wires[1].heal()
        until(lambda: self.leader(own, "S") == self.leader(own, "T") == 1, "the streams stay")

    def test_a_delay_postpones_the_move_until_a_reload_removes_it(self):
        self.start(lambda node: self.lines(node, '{ leader_migrate_delay: "1h" }' if node == 1
                                           else "true"))
        client = self.connect(self.ports[0], "a")
        for index, name in enumerate("ST"):
            self.create(client, name)
            self.lead(client, name, index)
        for wire in self.wires[:2]:
            wire.cut()
        until(lambda: self.leader(client, "T") != 1, "the leader stays")
        self.assertEqual(self.leader(client, "S"), 0)
        self.assertNotIn("gives up the leadership", self.log(0))
        self.trio.config = self.lines
        self.trio.configure(1)
        self.trio[1].command()  # writes the file
        self.trio[1].process.send_signal(signal.SIGHUP)
        until(lambda: self.leader(client, "S") == 2, "the leader stays")

    def test_a_single_server_keeps_its_streams(self):
        self.open_hub()
        self.wires[0].cut()
        spoke = self.node().write(self.remotes(0), ACCOUNTS + leaves.domain("edge")).start()
        spoke.wait_log("cannot open a leaf connection")
        self.create(self.connect(spoke.port, "a"), "S", replicas=1)


if __name__ == "__main__":
    unittest.main()
