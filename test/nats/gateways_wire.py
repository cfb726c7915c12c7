#!/usr/bin/env python3
"""The frames of a gateway, with a test in the place of the other cluster."""
# SPDX-License-Identifier: Apache-2.0
import json
import socket
import unittest

from lib import gateways
from lib import routes
from lib.gateways import prefix
from lib.routes import meet
from lib.routes import until


class Wire(gateways.Case):
    def start(self, config="", names="W", **options):
        self.others = [gateways.Cluster(self, name) for name in names]
        self.home = self.server("E", **options)
        self.home.join([each.entry for each in self.others], config).start()
        self.user = self.client(self.home)
        self.ways_out = [each.greet() for each in self.others]
        self.out, self.entry = self.ways_out[0], self.others[0].dial(self.home)
        self.entry.frames()
        self.own = prefix("E", self.home.get("/varz")["server_id"])

    def want(self, out, *lines):
        """Announces interest, and returns when the user's core has it."""
        subject = f"probe.{next(routes.serial)}"
        out.send("".join(f"{line}\r\n" for line in (*lines, f"RS+ $G {subject}")).encode())
        gateways.probe(self.user, subject, out)
        self.sent(out, subject)

    def sent(self, out, mark):
        """Returns the frames before a marker, which the user publishes now."""
        self.user.publish(mark, b"end")
        got = []
        until(lambda: got.extend(out.frames()) or "end" in got, "no marker")
        return got[:-2]

    def test_interest_is_announced_once_after_its_account(self):
        self.start()
        self.user.send(b"SUB a 1\r\nSUB a 2\r\nSUB q g 3\r\nSUB q g 4\r\nUNSUB 1\r\nUNSUB 3\r\n")
        self.assertEqual(self.entry.wait_frames(2), ["RS+ $G a", "RS+ $G q g 1"])
        lines = list(iter(self.others[0].dial(self.home).line, b"RS+ $G a"))
        self.assertEqual([json.loads(line[5:]) for line in lines[-2:]],
                         [{"gateway": "E", "gateway_cmd": number, "gateway_cmd_payload": "JEc="}
                          for number in (2, 3)])
        self.user.send(b"UNSUB 2\r\nUNSUB 4\r\n")
        self.assertEqual(self.entry.wait_frames(2), ["RS- $G a", "RS- $G q g"])
        self.want(self.out, "RS+ $G theirs", "A- $G", "A+ X")
        self.assertEqual(self.entry.frames(), [])

    def test_a_peer_that_joins_during_a_login_is_announced(self):
        first, second = self.server("E"), self.server("E")
        first.join(peers=(first, second)).start()
        address = "127.0.0.1", first.gateway_port
        raw = gateways.Raw(self.enterContext(socket.create_connection(address)))
        self.assertEqual(len(json.loads(raw.line()[5:])["gateway_urls"]), 1)
        second.join(peers=(first, second)).start()
        routes.wait_mesh([first, second])
        raw.send(b'CONNECT {"gateway": "W"}\r\n' + gateways.info("W") + b"PING\r\n")
        self.assertIn(f'"127.0.0.1:{second.gateway_port}"'.encode(),
                      b"".join(iter(raw.line, b"PONG")))

    def test_a_message_serves_the_named_groups_and_crosses_once(self):
        self.start(names="WX")
        self.want(self.ways_out[1], "RS+ $G >", "RS+ $G q g3 1")
        self.user.send(b"SUB q g1 1\r\nSUB q g2 2\r\nSUB end 3\r\n")
        self.entry.wait_frames(3)
        self.entry.send(b"RMSG $G q | g2 g3 1\r\nx\r\nRMSG $G q 1\r\ny\r\nRMSG $G end 0\r\n\r\n")
        self.assertEqual([self.user.message(), self.user.message()],
                         [(b"MSG q 2 1", b"x"), (b"MSG end 3 0", b"")])
        self.assertEqual(self.sent(self.ways_out[1], "mark"), [])

    def test_an_answer_needs_no_interest(self):
        self.start(names="WX")
        theirs = prefix("W", "NW")
        self.user.subscribe("service")
        self.entry.wait_frames(1)
        self.entry.send(f"RMSG $G service {theirs}inbox 0\r\n\r\n".encode())
        self.assertEqual(self.user.next(), ("service", "inbox", b""))
        self.user.publish("inbox", b"!")
        self.assertEqual(self.out.wait_frames(2), [f"RMSG $G {theirs}inbox 1", "!"])
        self.want(self.out, "RS+ $G ask")
        self.want(self.ways_out[1], "RS+ $G mine")
        self.user.send(b"SUB mine 9\r\nPUB ask mine 1\r\n?\r\nPUB ask nobody 1\r\n?\r\n")
        self.assertEqual(self.out.wait_frames(4),
                         [f"RMSG $G ask {self.own}mine 1", "?", "RMSG $G ask nobody 1", "?"])
        for number, each in enumerate((theirs, self.own)):
            self.entry.send(f"RMSG $G {each}mine 1\r\n{number}\r\n".encode())
        self.assertEqual(self.user.next(), ("mine", "", b"1"))
        self.assertEqual(self.ways_out[1].wait_frames(2), ["RMSG $G mine 1", "1"])

    def test_an_answer_finds_its_server_and_its_gateway_through_routes(self):
        west = gateways.Cluster(self, "W")
        nodes = [self.server("E"), self.server("E")]
        ways_out = []
        for node in nodes:
            node.join([west.entry], peers=nodes).start()
            ways_out.append(west.greet())
        routes.wait_mesh(nodes)
        entry, user = west.dial(nodes[0]), self.client(nodes[1])
        user.subscribe("service")
        until(lambda: "RS+ $G service" in entry.frames(), "the peer's interest is not announced")
        theirs, own = prefix("W", "NW"), prefix("E", nodes[1].get("/varz")["server_id"])
        for subjects in f"service {theirs}inbox", f"{own}service":
            entry.send(f"RMSG $G {subjects} 0\r\n\r\n".encode())
        self.assertEqual([user.next(), user.next()],
                         [("service", "inbox", b""), ("service", "", b"")])
        user.publish("inbox", b"!")
        self.assertEqual(ways_out[1].wait_frames(2), [f"RMSG $G {theirs}inbox 1", "!"])

    def test_a_leaf_that_may_only_respond_answers_with_the_prefix(self):
        self.start("authorization { users: [{user: site, password: site, permissions: "
                   "{allow_responses: true}}, {user: u, password: u}] }\nno_auth_user: u")
        leaf = self.leaf(self.home, name="site", user="site", **{"pass": "site"})
        leaf.wait_interest("_GR_.>")
        leaf.say("LS+ service")
        until(lambda: "RS+ $G service" in self.entry.frames(), "no interest")
        routed = prefix("W", "NW") + "inbox"
        self.entry.send(f"RMSG $G service {routed} 0\r\n\r\n".encode())
        self.assertEqual(leaf.wait_for(bool), [(f"LMSG service {routed} 0", b"")])
        self.assertEqual(leaf.say(f"LMSG {routed} 1", "!"), [])
        self.assertEqual(self.out.wait_frames(2), [f"RMSG $G {routed} 1", "!"])

    def test_a_responder_keeps_more_prefixes_than_are_assured(self):
        self.start()
        theirs, count = prefix("W", "NW"), 100_000
        self.user.subscribe("service")
        self.entry.wait_frames(1)
        self.entry.send("".join(f"RMSG $G service {theirs}in.{number} 0\r\n\r\n"
                                for number in range(count)).encode())
        for _ in range(count):
            reply = self.user.next()[1]
        self.assertEqual(reply, f"in.{count - 1}")
        self.entry.send(f"RMSG $G service {theirs}last 0\r\n\r\n".encode())
        self.user.publish(self.user.next()[1])
        self.assertEqual(self.out.wait_frames(1), [f"RMSG $G {theirs}last 0"])

    def test_a_queue_group_takes_the_nearest_cluster(self):
        far, near = gateways.Cluster(self, "F"), gateways.Cluster(self, "N")
        self.home = self.server("E").join([far.entry, near.entry]).start()
        self.user = self.client(self.home)
        slow, fast = far.accept(), near.greet()
        slow.send(b"RS+ $G work q 1\r\n")  # it answers no PING, so its distance is unknown
        until(lambda: self.home.outbound().get("F", {}).get("accounts"), "no interest")
        self.want(fast, "RS+ $G work q 1")
        for _ in range(20):
            self.user.publish("work")
        self.assertEqual(fast.wait_frames(20), ["RMSG $G work | q 0"] * 20)

    def test_a_silent_cluster_is_closed_and_delays_nobody(self):
        self.start("max_pending: 4MB")
        self.want(self.out, "RS+ $G flood")
        neighbour = self.client(self.home)
        neighbour.subscribe("local")
        received = meet(self.user, neighbour)

        def flood(size):
            """Returns /varz after one more message for each cluster."""
            self.user.publish("flood", bytes(size))
            self.user.publish("local")
            self.assertEqual(len(received()), 1)
            return self.home.get("/varz")
        until(lambda: flood(300_000)["stalled_clients"] > 0, "a burst is not slowed")
        until(lambda: flood(1)["stalled_clients"] == flood(1)["stalled_clients"], "it stays slowed")
        self.assertEqual(flood(1)["slow_consumer_stats"]["gateways"], 0)
        until(lambda: flood(300_000)["slow_consumer_stats"]["gateways"] == 1, "the gateway stays")
        self.want(self.others[0].greet())

    def test_a_cluster_that_does_not_read_the_interest_is_closed(self):
        self.start("max_pending: 1MB\nwrite_deadline: 600", cores=1)
        churn = b"SUB %s 1\r\nUNSUB 1\r\n" % (b"s" * 2000) * 200

        def is_closed():
            self.user.send(churn)
            self.user.flush()
            self.assertLess(sum(each["connection"]["pending_bytes"]
                                for each in self.home.inbound().get("W", ())), 5 << 20)
            return self.home.get("/varz")["slow_consumer_stats"]["gateways"] == 1
        until(is_closed, "the gateway stays")

    def test_a_bad_frame_closes_only_its_connection(self):
        self.start()
        for frame in (b"BLAH\r\n", b"RMSG $G\r\n", b"RMSG $G a 3\r\nabcde", b"RS+ $G a\r\n",
                      b"XMSG 0 0 0 0\r\n\r\n", b"LMSG L $G a 0 0\r\n\r\n", b"INFO {\r\n",
                      b"RMSG $G a 999999999\r\n", b'CONNECT {"gateway":"W"}\r\n'):
            entry = self.others[0].dial(self.home)
            entry.frames()
            entry.send(frame)
            entry.until_closed()
        self.user.subscribe("still")
        self.assertEqual(self.entry.wait_frames(1), ["RS+ $G still"])
        self.want(self.out)

    def test_a_server_of_the_wrong_kind_is_refused(self):
        west = gateways.Cluster(self, "W")
        home = self.server("E").join([west.entry]).start()
        for fields, words in (({"gateway": "X"}, b'wanted to connect to "W", this is "X"'),
                              ({"gateway": ""}, b"using wrong port"), ({"gateway_iom": False}, b""),
                              ({"server_name": home.name}, b"")):
            answer = west.accept(**fields).until_closed()
            self.assertIn(words, answer)
            self.assertNotIn(b"CONNECT", answer)
        self.assertIn(b'Connection to gateway "E" rejected',
                      gateways.Cluster(self, "E").dial(home).until_closed())
        with routes.Client(home.gateway_port, routes.TIMEOUT_S) as client:
            self.assertIn(b"attempted to connect to gateway port", client.until_closed())


if __name__ == "__main__":
    unittest.main()
