#!/usr/bin/env python3
"""Leaf connections to one server or cluster: the protocol, the guards, streams and growth."""
# SPDX-License-Identifier: Apache-2.0
import json
import resource
import time
import unittest

from lib import case
from lib import command
from lib import leatd
from lib import leaves
from lib import masked
from lib import measure
from lib.leaves import api
from lib.leaves import ask
from lib.routes import meet
from lib.routes import until

CONSUMER = {"durable_name": "c", "ack_policy": "explicit"}


def message(subject, payload="", reply=""):
    return f"LMSG {subject} {reply} {len(payload)}\r\n{payload}"


class Hub(leaves.Case):
    def serve(self, leaf="", config="", memory="128m"):
        port = leatd.free_port()
        server = leatd.Server(nats=True, cores=3, memory=memory, config=(
            f"{config}\nleafnodes {{ listen: 127.0.0.1:{port}\n{leaf} }}"))
        self.addCleanup(server.close)
        self.addCleanup(lambda: self.assertEqual(server.stop(), 0, server.tail()))
        server.leaf_port = port
        return server.start()

    def test_a_message_is_one_frame_on_every_core_and_does_not_return(self):
        server = self.serve()
        publisher = self.client(server)
        for number in range(3):
            leaf, twin = (self.leaf(server, name=name, cluster=f"c{number}") for name in "ab")
            leaf.say(f"LS+ {number}.a", f"LS+ {number}.*", f"LS+ {number}.a g 3",
                     f"LS+ {number}.* h 1")
            twin.say(message(f"{number}.a", "own"))
            publisher.publish(f"{number}.a", b"x", "r")
            publisher.flush()
            (line, payload), = leaf.wait_for(bool)
            self.assertEqual((sorted(line.split()), payload),
                             (sorted(f"LMSG {number}.a + r g h 1".split()), b"x"))
            self.assertNotIn(f"{number}.a", twin.interest)
            other = self.leaf(server, name="c")
            other.wait_interest(f"{number}.a g")
            self.assertEqual(other.interest[f"{number}.a g"], 3)

    def test_interest_changes_while_a_new_leaf_reads_a_long_list(self):
        server = self.serve(config="max_pending: 2MB", memory="256m")
        client, filler = self.client(server), "x" * 1000
        client.send("".join(f"SUB {n}.{filler} {n}\r\n" for n in range(12_000)).encode())
        client.flush()
        leaf = self.leaf(server, name="late")
        client.send("".join(f"UNSUB {n}\r\n" for n in range(12_000) if n < 100
                            or (n % 100 and n > 10_000)).encode())
        client.send(b"SUB last last\r\n")
        client.flush()
        wanted = {f"{n}.{filler}" for n in range(100, 12_000) if n <= 10_000 or n % 100 == 0}
        leaf.wait_for(lambda _: {key for key in leaf.interest if key[0].isdigit()} == wanted)
        self.assertIn("last", leaf.interest)

    def test_bad_input_closes_only_its_connection_with_a_reason(self):
        server = self.serve(config="max_payload: 1024")
        witness = self.leaf(server, name="witness")
        for text, words in ((b"PUB a 0\r\n\r\n", b"Unknown Protocol Operation"),
                            (b"LMSG a 1\r\nxyz", b"Unknown Protocol Operation"),
                            (b"LMSG a b c 0\r\n\r\n", b"Unknown Protocol Operation"),
                            (b"HMSG a 9 3\r\nabc\r\n", b"Unknown Protocol Operation"),
                            (b"LS+ a g -1\r\n", b"Unknown Protocol Operation"),
                            (b"CONNECT {}\r\n", b"Unknown Protocol Operation"),
                            (b"INFO {\r\n", b"Invalid INFO"),
                            (b"INFO garbage\r\n", b"Invalid INFO"),
                            (b"LMSG a 1025\r\n", b"Maximum Payload Violation"),
                            (b"LS+ " + b"a" * 65532, b"maximum control line exceeded")):
            leaf = self.leaf(server, name="bad")
            leaf.send(text)
            self.assertIn(words, leaf.until_closed(), text[:20])
        for text, words in ((b"LS+ a\r\n", b"Authorization Violation"),
                            (b"LMSG a 1\r\nx\r\n", b"Authorization Violation"),
                            (b"CONNECT [\r\n", b"Invalid CONNECT"),
                            (b'CONNECT {"deny_pub":[1]}\r\n', b"Invalid CONNECT"),
                            (b'CONNECT {"cluster":"a b"}\r\n', b"cannot contain spaces"),
                            (b'CONNECT {"lang":"go"}\r\n', b"leaf node port")):
            leaf = self.leaf(server)
            leaf.send(text)
            self.assertIn(words, leaf.until_closed(), text)
        self.assertEqual(witness.say("INFO {}", "LS+ a..b"),
                         [("-ERR 'Invalid Subscription'", None)])

    def test_logins_limits_and_duplicates(self):
        server = self.serve('min_version: "2.9.0"\n'
                            "authorization { users: [{user: s, password: s, account: A}] }",
                            "accounts { A { users: [{user: a, password: a}]\n"
                            "limits { max_leafnodes: 1, max_subscriptions: 2 } } }\n"
                            "kafka { anonymous: true }")
        login = {"user": "s", "pass": "s", "version": "2.10.0", "remote_account": "$G", "name": "x"}
        for change, words in (({"pass": "t"}, b"Authorization Violation"),
                              ({"user": "a", "pass": "a"}, b"Authorization Violation"),
                              ({"version": "2.8.4"}, b"minimum version")):
            self.assertIn(words, self.leaf(server, **login | change).answer)
        old = self.leaf(server, **login)
        self.assertEqual(old.info["remote_account"], "A")
        self.assertIn(b"maximum account", self.leaf(server, **login | {"name": "y"}).answer)
        new = self.leaf(server, **login)
        self.assertIn(b"Duplicate Remote LeafNode", old.until_closed())
        self.assertEqual(new.say("LS+ a", "LS+ b g 9"), [])
        self.assertIn("maximum subscriptions", new.say("LS+ c")[0][0])

    def test_a_leaf_that_does_not_read_is_closed(self):
        server = self.serve('write_deadline: "1s"', "max_pending: 2MB")
        leaf, publisher, other = self.leaf(server, name="slow"), *map(self.client, [server] * 2)
        leaf.say("LS+ flood")
        watcher = self.leaf(server, name="watcher")
        watcher.wait_interest("flood")

        def is_gone():
            publisher.publish("flood", bytes(500_000))
            publisher.flush()
            return watcher.frames() or "flood" not in watcher.interest
        until(is_gone, "the link stays")
        meet(publisher, other)

    def test_subscriptions_count_towards_memory(self):
        server = self.serve(memory="64m")
        leaf, filler = self.leaf(server, name="greedy"), "x" * 2000
        with self.assertRaises((AssertionError, ConnectionError)):
            for start in range(0, 100_000, 500):
                leaf.say(*(f"LS+ {number}.{filler}" for number in range(start, start + 500)))
        until(lambda: any("leaf connection closed" in line for line in server.lines), "no reason")
        until(lambda: self.leaf(server, name="next").answer.startswith(b"INFO"), "no recovery")
        self.assertLess(server.rss_peak_bytes(), (128 << 20) * case.SLOWER)

    def test_a_site_uses_the_streams_and_topics_of_its_hub(self):
        server = self.serve(config='jetstream { domain: hub }\nleat_view: kafka\nkafka { topics {\n'
                                   'orders { partitions: 1, nats.subjects: "orders.*" } } }')
        client = self.client(self.spoke(f'{{ url: "nats://127.0.0.1:{server.leaf_port}" }}'))
        check_stream(self, client, "hub")
        self.assertEqual([api(client, subject, "é".encode())["offset"]
                          for subject in ("orders.é", "kafka.orders")], [0, 1])
        client.subscribe("kafka.orders.*")
        client.publish("orders.b", b"live")
        self.assertEqual(client.next()[2][-4:], b"live")

    def test_a_hub_uses_the_streams_of_its_site(self):
        hub = self.hub()
        site = leatd.Server(nats=True, config=(
            f"jetstream {{ domain: site }}\nleafnodes {{ remotes: [{hub.remote()}] }}"))
        self.addCleanup(site.close)
        site.start()
        hub.wait_links(1 + self.count_peers(site))
        check_stream(self, self.client(hub), "site")

    def count_peers(self, server):
        return max(len(self.client(server).info.get("connect_urls", ())) - 1, 0)

    def test_the_cost_of_a_leaf_does_not_grow_with_their_number(self):
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        server = self.serve("isolate_leafnode_interest: true", memory="256m")
        client, links, costs = self.client(server), [], []
        step = 250 if measure.IS_ON else 25
        client.subscribe("up")
        for _ in range(4):
            began_s = server.cpu_s()
            for number in range(len(links), len(links) + step):
                links.append(leaf := self.leaf(server, name=f"s{number}", cluster=f"s{number}"))
                leaf.say(*(f"LS+ site.{number}.{each}" for each in range(20)), "LS+ all",
                         message("up"))
                leaf.wait_interest("up")
                client.next()
                client.publish(f"site.{number}.0")
                self.assertEqual(leaf.spoken(), b"LMSG site.%d.0 0" % number)
                leaf.take(2)
            costs.append(server.cpu_s() - began_s)
        client.publish("all")
        for leaf in links:
            self.assertEqual(leaf.spoken(), b"LMSG all 0")
        print(f"CPU seconds for each {step} leaves: {costs}; {server.rss_bytes() >> 20} MiB")
        measure.below(costs[-1], 2 * costs[0] + 0.05, "the CPU time of the last leaves")


def check_stream(test, client, domain):
    """Each message is stored once, and the consumer gets its acknowledgements."""
    prefix = f"$JS.{domain}.API"
    api(client, f"{prefix}.STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"]})
    test.assertEqual([api(client, "s.a")["seq"] for _ in range(10)], list(range(1, 11)))
    api(client, f"{prefix}.CONSUMER.DURABLE.CREATE.S.c", {"stream_name": "S", "config": CONSUMER})
    for _ in range(10):
        subject, ack, _ = ask(client, f"{prefix}.CONSUMER.MSG.NEXT.S.c", b"1")
        test.assertEqual((subject, ask(client, ack, b"+ACK")[2]), ("s.a", b""))
    info = api(client, f"{prefix}.CONSUMER.INFO.S.c")
    test.assertEqual((info["ack_floor"]["stream_seq"], info["num_pending"]), (10, 0))


class Rights(leaves.Case, masked.MaskedCase):
    """The link's user is ana, on a link that the server accepts and on one that it opens."""

    @classmethod
    def setUpClass(cls):
        cls.leaf_port, cls.other = leatd.free_port(), leaves.Node()
        cls.addClassCleanup(cls.other.close)
        cls.other.write(listens=True).start()
        cls.settings = (f"jetstream {{ domain: own }}\nleat_view: kafka\n"
                        f"leafnodes {{ listen: 127.0.0.1:{cls.leaf_port}\nremotes: ["
                        f"{cls.other.remote(more='leat_user: ana, leat_export_view: true')}] }}")
        super().setUpClass()
        cls.port = int(cls.nats.rpartition(":")[2])

    def behind_links(self):
        spoke = self.spoke(f'{{ url: "nats://ana:ana@127.0.0.1:{self.leaf_port}" }}')
        clients = [self.client(spoke), self.client(self.other)]
        for client in clients:
            meet(client, self.client(self, "admin"))
        return clients

    def test_acls_apply_to_topics_in_both_directions(self):
        admin = self.client(self, "admin")
        for number, client in enumerate(self.behind_links()):
            topic = f"t{number}"
            self.leat("topic", "create", topic)
            self.leat("topic", "config", topic, f"nats.subjects={topic}.*")
            client.subscribe(f"{topic}.out")
            admin.subscribe(f"{topic}.in")
            inward, outward = meet(client, admin), meet(admin, client)
            client.publish(f"{topic}.in", b"denied")
            self.assertEqual(inward(), [])
            self.assertEqual(api(admin, f"{topic}.out", b"secret")["offset"], 0)
            self.assertEqual(outward(), [])
            for right in "read", "write":
                self.leat("acl", "allow", "ana", right, topic)
            self.assertEqual(api(client, f"{topic}.other")["offset"], 1)
            self.assertEqual(api(admin, f"{topic}.out", b"open")["offset"], 2)
            self.assertEqual(client.next()[2], b"open")

    def test_acls_apply_to_a_frame_that_is_only_for_groups(self):
        self.leat("topic", "create", "guarded")
        self.leat("topic", "config", "guarded", "nats.subjects=guarded")
        member = self.client(self, "admin")
        member.subscribe("*", "q")
        leaf = self.leaf(self, name="passer", user="ana", _leat_groups_only=True, **{"pass": "ana"})
        leaf.wait_interest("* q")
        leaf.say(*(message(subject, reply="| _leat_groups_only q")
                   for subject in ("guarded", "free")))
        self.assertEqual(member.next()[0], "free")

    def test_a_stream_is_denied_or_masked(self):
        admin = self.client(self, "admin")
        for number, client in enumerate(self.behind_links()):
            name, prefix = f"S{number}", "$JS.own.API"
            api(admin, f"$JS.API.STREAM.CREATE.{name}", {"name": name})
            api(admin, name, {"card": "secret", "n": 1})
            create = f"{prefix}.CONSUMER.DURABLE.CREATE.{name}.c"
            request = {"stream_name": name, "config": CONSUMER}
            self.assertEqual(api(client, create, request)["error"]["code"], 403)
            self.mask(name, "card=null")
            self.assertNotIn("error", api(client, create, request))
            payload = ask(client, f"{prefix}.CONSUMER.MSG.NEXT.{name}.c", b"1")[2]
            self.assertEqual(json.loads(payload[payload.index(b"{"):]), {"card": None, "n": 1})

    def test_the_quota_of_a_link_slows_what_arrives(self):
        self.leat("quota", "set", "user:ana", "client:limited", "producer_byte_rate=10000")
        leaf = self.leaf(self, name="limited", user="ana", **{"pass": "ana"})
        began = time.monotonic()
        leaf.say(message("rate", "x" * 120_000))  # two seconds more than the burst
        leaf.say()
        self.assertGreater(time.monotonic() - began, 0.9)

    def test_no_identity_of_the_other_side_is_believed(self):
        admin, leaf = self.client(self, "admin"), self.leaf(self, user="ana", **{"pass": "ana"})
        admin.subscribe("named")
        leaf.wait_interest("named")
        headers = 'NATS/1.0\r\nNats-Request-Info: {"user":"admin"}\r\nA: b\r\n\r\n'
        leaf.say(f"HMSG named {len(headers)} {len(headers) + 1}\r\n{headers}x")
        self.assertEqual(admin.next()[2], b"NATS/1.0\r\nA: b\r\n\r\nx")


class Audit(leaves.Case):
    def test_refused_logins_and_violations_are_recorded(self):
        port, http_port = leatd.free_port(), leatd.free_port()
        server = leatd.Server(nats=True, config=f"""http: "127.0.0.1:{http_port}"
            authorization {{ users: [{{user: s, password: s, permissions: {{publish: "up.>"}}}}] }}
            kafka {{ leat.audit.log: true, anonymous: true }}
            leafnodes {{ listen: 127.0.0.1:{port} }}""")
        self.addCleanup(server.close)
        server.start()
        self.assertIn(b"Authorization Violation", self.leaf(port, user="eve").answer)
        leaf = self.leaf(port, user="s", **{"pass": "s"})
        self.assertEqual(leaf.info["export"], {"allow": ["up.>"]})
        leaf.send(b"LMSG down 0\r\n\r\n")
        self.assertIn(b'Permissions Violation for Publish to "down"', leaf.until_closed())

        def is_recorded():
            out = command.run(server.address, "consume", "__audit_log", "-e").out
            return '"eve"' in out and '"down"' in out
        until(is_recorded, "the audit log lacks an event")


if __name__ == "__main__":
    unittest.main()
