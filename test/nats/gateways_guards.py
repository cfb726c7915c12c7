#!/usr/bin/env python3
"""Logins, certificates, ACLs and topics at a gateway."""
# SPDX-License-Identifier: Apache-2.0
import json
import select
import signal
import tempfile
import unittest

from lib import gateways
from lib import leaves
from lib import nkey
from lib import pki
from lib import pushes
from lib import routes
from lib.routes import AUTHORIZER
from lib.routes import BOUND
from lib.routes import HASH
from lib.routes import meet
from lib.routes import until


class Logins(gateways.Case):
    def test_a_password_is_checked_before_any_frame(self):
        home = self.server("E").join(gateway=f'authorization {{ user: g, password: "{HASH}" }}')
        user, west = self.client(home.start()), gateways.Cluster(self, "W")
        user.subscribe(">")
        user.flush()
        for login in {}, {"user": "g", "pass": "wrong"}, {"user": "g", "pass": HASH}:
            entry = west.dial(home, **login)
            entry.send(b"RMSG $G forged 0\r\n\r\n")
            answer = entry.until_closed()
            self.assertIn(b"Authorization Violation", answer)
            self.assertNotIn(b"RS+", answer)
        west.dial(home, **{"user": "g", "pass": "s3cr3t!"}).send(b"RMSG $G real 0\r\n\r\n")
        self.assertEqual(user.next()[0], "real")
        self.assertNotIn(b"pass", west.accept().line())  # a hash is never sent

    def test_a_dialled_server_cannot_publish(self):
        west = gateways.Cluster(self, "W")
        user = self.client(self.server("E").join([west.entry]).start())
        user.subscribe(">")
        user.flush()
        out = west.greet()
        out.send(b"RMSG $G forged 0\r\n\r\n")
        out.frames()
        self.assertEqual(user.flush(), b"")

    def test_an_unknown_cluster_can_be_rejected(self):
        known, unknown = gateways.Cluster(self, "K"), gateways.Cluster(self, "U")
        home = self.server("E").join([known.entry], gateway="reject_unknown_cluster: true").start()
        out = known.greet()
        out.send(gateways.info("U", gateway_cmd=1, gateway_urls=[unknown.url]))
        out.frames()
        self.assertIn(b'Connection to gateway "E" rejected', unknown.dial(home).until_closed())
        self.assertEqual(home.get("/gatewayz")["unreachable"], [])

    def test_tls_with_nats_server_and_with_a_stranger(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        foreign = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("node")
        foreign.sign("node")
        tls = authority.block("node", "timeout: 60")
        block = tls + "\nauthorization { user: g, password: p, timeout: 60 }"
        nodes = [self.server("A"), self.server("B"), self.server("C", is_leat=False)]
        nodes[0].join(gateway=block).start()
        nodes[1].join([nodes[0].entry("g:p@", tls)], gateway=block).start()
        nodes[2].join([nodes[0].entry()], gateway=block).start()
        gateways.wait_gateways(nodes)
        meet(self.client(nodes[1]), self.client(nodes[2]))
        stranger = self.server("S")
        stranger.join([nodes[0].entry("g:p@")], gateway=foreign.block("node").replace(
            str(foreign.certificate), str(authority.certificate))).start()
        nodes[0].wait_log("TLS failed")
        self.assertEqual(set(nodes[0].inbound()), {"B", "C"})

    def test_a_certificate_without_a_login_must_name_a_known_host(self):
        authority = pki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        authority.sign("node")
        authority.sign("alice", names="email:alice@example.org")
        home, good, bad = (self.server(name) for name in "EGB")
        home.join(gateway=authority.block("node")).start()
        good.join([home.entry()], gateway=authority.block("node")).start()
        bad.join([home.entry()], gateway=authority.block("alice")).start()
        home.wait_log("names no host of a known cluster")
        until(lambda: set(home.inbound()) == {"G"}, "the server is not admitted")

    def test_mistakes_prevent_the_start(self):
        for config, words in (("", "leat_shared_users needs 'authorization' or 'tls'"),
                              ("cluster { name: other, port: -1 }", "cluster name conflicts")):
            with self.assertRaisesRegex(AssertionError, words):
                self.server("E").join(config=config,
                                      gateway="" if config else "leat_shared_users: true").start()


class Operator(gateways.Case):
    def start(self, options):
        """Only the first region knows the account, and the second is not connected yet."""
        self.owner = nkey.Key("A", 2)
        self.nodes = [self.server("A"), self.server("B"), self.server("B")]
        for node in self.nodes:
            config = pushes.configuration(node.folder / "jwt", options)
            node.join([self.nodes[0].entry()], config + "authorization { timeout: 60 }",
                      peers=self.nodes[1:] if node.region == "B" else ())
        with pushes.Client(self.nodes[0].start().port) as admin:
            self.assertEqual(admin.push(pushes.account(self.owner)), "jwt updated")
        for node in self.nodes[1:]:
            node.start()
        routes.wait_mesh(self.nodes[1:])
        gateways.wait_gateways(self.nodes)

    def test_a_login_waits_for_the_other_region_when_the_peers_lack_its_account(self):
        self.start('type: full, timeout: "60s"')
        until(lambda: "CLAIMS.LOOKUP" in str(self.nodes[1].outbound()), "no interest in lookups")
        self.nodes[0].process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.nodes[0].process.send_signal, signal.SIGCONT)
        before = self.nodes[1].route()["in_msgs"]
        with pushes.Client(self.nodes[1].port, nkey.Key("A", 3)) as client:
            until(lambda: self.nodes[1].route()["in_msgs"] > before, "the peer does not answer")
            self.nodes[1].get("/varz")  # core 0 has handled that answer by now
            self.assertEqual(select.select([client.socket], [], [], 0)[0], [])

    def test_a_region_catches_up_with_a_push_that_it_has_missed(self):
        self.start('type: full, interval: "100ms"')
        with pushes.Client(self.nodes[1].port) as admin:
            until(lambda: self.owner.public in admin.listed(), "the account does not arrive")

    def wait_listed(self, is_listed):
        for node in self.nodes:
            with pushes.Client(node.port) as admin:
                until(lambda: (self.owner.public in admin.listed()) == is_listed, "no change")

    def test_a_deletion_closes_the_connections_in_all_regions(self):
        self.start("type: full, allow_delete: true")
        until(lambda: "CLAIMS.LOOKUP" in str(self.nodes[1].outbound()), "no interest in lookups")
        until(lambda: "CLAIMS.DELETE" in str(self.nodes[0].outbound()), "no interest in deletions")
        with (pushes.Client(self.nodes[1].port, self.owner) as client,
              pushes.Client(self.nodes[0].port) as admin):
            client.flush()
            admin.delete(pushes.deletion([self.owner], 1), count=2)
            self.assertIn(b"Account Authentication Expired", client.until_closed())

    def test_a_region_catches_up_with_a_deletion_that_it_has_missed(self):
        self.start('type: full, allow_delete: true, interval: "100ms"')
        self.wait_listed(True)
        for node in self.nodes[1:]:
            node.kill()
        with pushes.Client(self.nodes[0].port) as admin:
            self.assertEqual(admin.delete(pushes.deletion([self.owner], 1)), "deleted 1 accounts")
            self.assertEqual(admin.pack().keys() - {pushes.SYSTEM.public}, set())
        for node in self.nodes[1:]:
            node.start()
        self.wait_listed(False)


class ConnectionLimit(gateways.Case):
    CONFIG = ("accounts { SYS { users: [{ user: sys, password: sys }] }\n"
              "A { users: [{ user: a, password: a }], limits { max_connections: 2 } } }\n"
              "system_account: SYS")
    ADMIN = {"user": "sys", "pass": "sys"}

    def attempt(self, node):
        """Returns a client, or None if the server refuses it."""
        client = routes.Client(node.port, routes.TIMEOUT_S, **{"user": "a", "pass": "a"})
        self.addCleanup(client.close)
        return client if self.is_open(client) else None

    def is_open(self, client):
        client.send(b"PING\r\n")
        return client.spoken() == b"PONG"

    def fill(self, nodes, counter):
        """Connects a client to each node, and waits until the counter has got their counts."""
        events = self.client(counter, **self.ADMIN)
        events.subscribe("$SYS.SERVER.ACCOUNT.A.CONNS")
        for node in nodes:
            meet(self.client(node, **self.ADMIN), events)
        clients = []
        for node in nodes:
            clients.append(self.attempt(node))
            until(lambda: json.loads(events.next()[2])["conns"] > 0, "no count")
        counter.get("/varz")  # core 0 has handled the event by now
        return clients

    def test_the_connections_of_other_regions_count_until_they_close(self):
        for kinds in ("L", "LL"), ("L", "L", "L"), ("L", "NN"):
            with self.subTest(kinds):
                east, *others = gateways.nodes_of(self.regions(*kinds, config=self.CONFIG))
                first, _ = self.fill(others, east)
                self.assertIsNone(self.attempt(east))
                first.close()
                until(lambda: self.attempt(east), "the closed connection counts")
                self.assertIsNone(self.attempt(east))

    def test_the_connections_of_a_lost_server_do_not_count(self):
        for is_entry in True, False:
            with self.subTest(is_entry=is_entry):
                (east,), west = self.regions("L", "LL", config=self.CONFIG)
                self.fill(west, east)
                self.assertIsNone(self.attempt(east))
                entry = east.outbound()["R1"]["connection"]["server_name"]
                next(node for node in west if (node.name == entry) == is_entry).kill()
                until(lambda: self.attempt(east), "the lost connection counts")

    def test_only_the_surplus_is_closed_when_regions_meet(self):
        east, west = self.server("E", cores=1), self.server("W", cores=1)
        east.join([west.entry()], self.CONFIG).start()
        clients = [self.attempt(east), self.attempt(east)]
        east.process.send_signal(signal.SIGSTOP)
        self.addCleanup(east.process.send_signal, signal.SIGCONT)
        clients.append(self.attempt(west.join([], self.CONFIG).start()))
        east.process.send_signal(signal.SIGCONT)
        admin = self.client(east, **self.ADMIN)

        def find_closed():
            """The answers stand for the events that the servers repeat every 30 s."""
            admin.publish("$SYS.REQ.ACCOUNT.A.CONNS", reply="$SYS.SERVER.ACCOUNT.A.CONNS")
            return [each for each in clients if not self.is_open(each)]
        closed = until(find_closed, "none closes")
        self.assertIn(closed, ([clients[1]], [clients[2]]))
        meet(*(each for each in clients if each not in closed))


class Topics(gateways.Case):
    def test_a_bound_subject_is_stored_in_one_cluster(self):
        for kinds in ("LL", "L"), ("L", "L", "L"):
            self.check_stored_once(kinds)

    def check_stored_once(self, kinds):
        clusters = self.regions(*kinds, config=lambda node: BOUND * (node.region != "R1"))
        nodes = gateways.nodes_of(clusters)
        for node in nodes:
            publisher = self.client(node)
            for other in nodes:
                meet(publisher, self.client(other))
            self.assertIn("offset", json.loads(leaves.ask(publisher, "orders.a")[2]))
        ends = [json.loads(leaves.ask(self.client(node), "kafka.orders")[2])["offset"]
                for node in nodes if node.region != "R1"]
        self.assertEqual(sum(ends), len(nodes))
        self.assertNotIn(0, ends)

    def test_another_cluster_is_anonymous_under_acls(self):
        west = gateways.Cluster(self, "W")
        home = self.server("E").join([west.entry], BOUND + AUTHORIZER).start()
        own = gateways.prefix("E", home.get("/varz")["server_id"])
        boss, eve, out = self.client(home, "boss"), self.client(home, "eve"), west.greet()
        boss.subscribe("orders.*")
        boss.subscribe("end")
        entry = west.dial(home)
        until(lambda: "RS+ $G end" in entry.frames(), "no interest")
        for subject in "orders.forged", f"{own}orders.forged", "kafka.orders":
            entry.send(f"RMSG $G {subject} | _leat_bound 1\r\nx\r\n".encode())
        entry.send(b"RMSG $G end 0\r\n\r\n")
        self.assertEqual(boss.until("end"), [])
        eve.publish(f"{own}orders.forged")
        eve.publish("end")
        self.assertEqual(boss.until("end"), [])
        out.send(b"RS+ $G >\r\nRS+ $G kafka.>\r\nRS+ $G orders.* q 1\r\n")
        gateways.probe(boss, "probe", out)
        boss.subscribe("ack")
        boss.publish("orders.secret", b"secret", "ack")
        self.assertEqual([each[0] for each in boss.until("ack")], ["orders.secret"])
        boss.publish("$JS.API.STREAM.INFO.orders", b"secret", "ack")
        self.assertTrue(boss.next()[2].startswith(b"NATS/1.0 503"))
        boss.publish("last", b"last")
        got = []
        until(lambda: got.extend(out.frames()) or "last" in got, "no marker")
        self.assertNotIn("secret", " ".join(got))
        boss.publish("orders.next", b"", "ack")
        self.assertEqual([json.loads(each[2])["offset"] for each in (boss.next(), boss.next())
                          if each[0] == "ack"], [1])

    def test_a_prefix_does_not_hide_a_subject_from_the_acls(self):
        west = gateways.Cluster(self, "W")
        home = self.server("E").join([west.entry], BOUND + AUTHORIZER).start()
        eve = self.client(home, "eve")
        eve.publish(gateways.prefix("W", "NW") + "orders.forged")
        self.assertIn(b"Permissions Violation for Publish", eve.flush())

    def test_a_kafka_record_reaches_a_subscriber_in_another_cluster(self):
        (one,), (two,) = self.regions("L", "L", config=lambda node: BOUND * (node.region == "R0"))
        producer, subscriber = self.client(one, headers=True), self.client(two, headers=True)
        subscriber.subscribe("orders.*")
        meet(producer, subscriber)
        header = b"NATS/1.0\r\nLeat-Key: orders.b\r\n\r\n"

        def has_arrived():
            producer.send(b"HPUB kafka.orders %d %d\r\n%s!\r\n"
                          % (len(header), len(header) + 1, header))
            producer.flush()
            return b"MSG orders.b " in subscriber.flush()
        routes.until(has_arrived, "the record does not cross")


if __name__ == "__main__":
    unittest.main()
