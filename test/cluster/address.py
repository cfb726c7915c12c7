"""Streams through a node that does not lead them: order, failures, rights and monitoring."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import os
import re
import time
import unittest
from unittest import mock

from lib import browser
from lib import frozen_link
from lib import jetstream
from lib import leatd
from lib import nats
from lib.cluster import placed
from lib.cluster import trio

PULL = "$JS.API.CONSUMER.MSG.NEXT.S.C"
ACCOUNTS = """
accounts {
    A { jetstream: enabled, users: [{user: a, password: a}]
        exports: [{service: "s.>"}, {service: "$JS.API.>", response_type: stream},
                  {service: "$JS.ACK.>"}] }
    B { users: [{user: b, password: b}]
        imports: [{service: {account: A, subject: "s.>"}},
                  {service: {account: A, subject: "$JS.API.>"}, to: "A.API.>"},
                  {service: {account: A, subject: "$JS.ACK.>"}}] }
    C { jetstream: enabled, users: [{user: c, password: c}] }
    SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
kafka { anonymous: true }
"""
USERS = """
authorization { users: [{user: admin, password: admin}, {user: ana, password: ana}] }
kafka { anonymous: true }
"""
AUTHORIZER = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:ANONYMOUS
"""
READ, WRITE = 3, 4
NATS_SERVER = os.environ.get("LEAT_NATS_SERVER")


class Case(placed.Case):
    def make(self, client, topic="S", replicas=3):
        """Creates the stream S, led by node 1, with the pull consumer C."""
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": replicas,
                                        "allow_direct": True})
        client.must("CONSUMER.CREATE.S.C", {
            "stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}})
        self.cluster.wait_in_sync(topic)
        self.cluster.lead(1, topic)
        trio.until(lambda: client.must("STREAM.INFO.S")["cluster"]["leader"] == "n1")

    def wait_for_pull(self, client):
        """Sends a pull request without an expiry, and returns its subscription once it waits."""
        sid = client.ask(PULL, '{"batch":1}')
        trio.until(lambda: client.must("CONSUMER.INFO.S.C")["num_waiting"] == 1)
        return sid


class PathTest(Case):
    def test_streams_on_all_cores_work_through_every_node(self):
        self.start(cores=2)
        clients = [self.client(node) for node in self.cluster]
        for number in range(6):
            name = f"N{number}"
            clients[number % 3].must(f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3})
            # Each node routes the subject as soon as the creation is confirmed.
            for at, client in enumerate(clients):
                answers = client.burst([(name, b"x", ())] * 200)
                self.assertEqual([json.loads(each)["seq"] for each in answers],
                                 list(range(200 * at + 1, 200 * at + 201)))
        for client in clients:
            self.assert_error(client.api("STREAM.INFO.NONE"), 10059)
            self.assertEqual(client.request("$JS.API.DIRECT.GET.NONE.x").status, "503")
        clients[0].must("STREAM.DELETE.N0")
        for client in clients:
            self.assertEqual(client.request("N0").status, "503")
            # After status 409, the client would repeat such a request for ever.
            for name in "N0", "N1", "NONE":
                pull = json.dumps({"batch": 1, "expires": 30 * 10**9, "idle_heartbeat": 10**9})
                self.assertEqual(client.request(f"$JS.API.CONSUMER.MSG.NEXT.{name}.C", pull).status,
                                 "503")

    def test_deliveries_wait_for_a_route(self):
        self.start(cores=2, config=frozen_link.CONFIG, placement="spread")
        near = self.client(1)
        near.must("STREAM.CREATE.S", {"name": "S"})
        leader = self.cluster.lead(self.cluster.leader("S"), placed.REGISTRY)
        other = self.cluster.others(leader)[0]
        frozen_link.check(self, self.client(leader), self.client(other), other)

    def test_accounts_and_imports(self):
        self.start(config=ACCOUNTS, cores=3, placement="spread")
        self.make(self.client(2, "a"), "__stream.A.S")
        self.assert_error(self.client(2, "c").api("STREAM.INFO.S"), 10059)
        self.assertEqual(self.client(2, "c").request("s.k").status, "503")
        status, text = browser.Client(self.cluster[3].http_port, "a", "a").post(
            "sql", json.dumps({"sql": "SELECT subjects FROM sys.topics"}))
        self.assertEqual((status, b"s.>" in text), (200, True), text)
        for node in self.cluster:
            importer = self.client(node, "b")
            self.assertEqual(importer.request("s.k", "v").json(), {"stream": "S", "seq": node.id})
            message = importer.request("A.API.CONSUMER.MSG.NEXT.S.C", '{"batch":1}')
            self.assertEqual((message.subject, message.data), ("s.k", b"v"))
            self.assertEqual(importer.request(message.reply, "+ACK").status, "")
        info = self.client(3, "a").must("CONSUMER.INFO.S.C")
        self.assertEqual(info["ack_floor"]["stream_seq"], 3)
        system = self.client(3, "sys")
        for page, key, value in (("JSZ", "messages", 3), ("HEALTHZ", "status", "ok")):
            sid = system.ask(f"$SYS.REQ.SERVER.PING.{page}")
            answers = [system.next(sid).json() for _ in self.cluster]
            self.assertEqual({each["server"]["name"]: each["data"][key] for each in answers},
                             {node.name: value for node in self.cluster})

    def test_a_trace_names_the_stream(self):
        self.start()
        client = self.client(2)
        self.make(client)
        sid = client.subscribe("trace")
        client.publish("s.k", "v", [("Nats-Trace-Dest", "trace"), ("Nats-Trace-Only", "true")])
        events = client.next(sid).json()["events"]
        self.assertEqual([each["stream"] for each in events if each["type"] == "js"], ["S"])
        self.assertEqual(client.store("s.k"), 1)

    def test_monitoring(self):
        self.start(cores=2)
        client = self.client(2)
        self.make(client)
        client.store("s.k")
        for node in self.cluster:
            page = node.get("/jsz?consumers=true")
            (stream,) = page["account_details"][0]["stream_detail"]
            self.assertEqual((page["streams"], page["streams_leader"], page["messages"]),
                             (1, int(node.id == 1), 1))
            self.assertEqual((stream["cluster"]["leader"], stream["consumer_detail"][0]["name"]),
                             ("n1", "C"))
            self.assertEqual(page["meta_cluster"]["cluster_size"], 3)
            self.assertEqual(node.get("/varz")["jetstream"]["meta"]["leader"],
                             page["meta_cluster"]["leader"])
            self.assertEqual(
                b'nats_consumer_num_pending{account="$G",stream_name="S",consumer_name="C"} 1\n'
                in node.fetch("/metrics")[1], node.id == 1)
            for query, status in (("stream=S&consumer=C", 200), ("stream=S&consumer=X", 404),
                                  ("stream=X", 404)):
                self.assertEqual(node.fetch(f"/healthz?account=$G&{query}")[0], status, query)
            status, text = browser.Client(node.http_port).post(
                "sql", json.dumps({"sql": "SELECT * FROM sys.lag"}))
            self.assertEqual((status, "S/C" in str(text)), (200, True), text)
            self.assertNotIn("error", self.client(node).api("CONSUMER.WHY.S.C"))


class MovingTest(Case):
    """The clients keep changing cores."""

    @staticmethod
    def moves(node: trio.Node) -> int:
        found = re.search(rb"(?m)^leat_connections_moved_total (\d+)", node.fetch("/metrics")[1])
        return int(found[1])

    def test_messages_keep_their_order(self) -> None:
        self.start(config=ACCOUNTS, cores=3, placement="rotate")
        self.make(self.client(2, "a"), "__stream.A.S")
        stored = 0
        for node, user in ((1, "a"), (2, "a"), (1, "b"), (2, "b")):
            client = self.client(node, user)
            enough = self.moves(self.cluster[node]) + 30
            while self.moves(self.cluster[node]) < enough:
                answers = client.burst([("s.k", b"x", ())] * 500)
                self.assertEqual([json.loads(each)["seq"] for each in answers],
                                 list(range(stored + 1, stored + 501)))
                stored += 500

    def test_held_messages_keep_their_order(self) -> None:
        self.start(cores=3, placement="rotate")
        self.cluster.lead(2, placed.REGISTRY)
        node, client = self.cluster[3], self.client(3)
        self.make(client)
        self.client(3)  # its moves show that the other client has had the chance to move
        self.cluster.kill(1, fence=False)
        trio.until(lambda: len(node.get("/routez")["routes"]) == 1)
        held = []
        for _ in range(8):
            held.append(client.ask("s.held"))
            # A core that has yet to learn of the closed route sends the message, and reports that.
            for early in client.settle():
                self.assert_error(early.json(), placed.UNAVAILABLE)
                held.remove(early.sid)
            enough = self.moves(node) + 2
            trio.until(lambda enough=enough: self.moves(node) >= enough)
        self.cluster.controller.fence(1)
        # A slow machine may not elect within the 4 s, which only the oldest messages then exceed.
        answers = [client.next(sid) for sid in held]
        stored = [each.json()["seq"] for each in answers if each.status != "503"]
        self.assertEqual(stored, list(range(1, len(stored) + 1)))
        self.assertEqual(client.store("s.k"), len(stored) + 1)

    def test_a_request_that_was_answered_after_its_route_moved_is_not_lost(self) -> None:
        self.start(cores=3, placement="rotate")
        self.cluster.lead(2, placed.REGISTRY)
        node, client = self.cluster[3], self.client(3)
        self.make(client)
        answered = client.subscribe("done.>")
        enough = self.moves(node) + 60
        for number in itertools.takewhile(lambda _: self.moves(node) < enough, itertools.count()):
            client.send(b"".join(client.encode("s.k", b"x", (), f"done.{number}.{each}")
                                 for each in range(500)))
            for _ in range(500):
                client.next(answered)
        self.cluster.freeze(1, fence=False)
        lost = client.ask("s.lost")
        client.settle()
        self.cluster.kill(1, fence=False)
        self.assert_error(client.next(lost).json(), placed.UNAVAILABLE)
        enough = self.moves(node) + 6
        trio.until(lambda: self.moves(node) >= enough)
        self.assertEqual([each for each in client.settle() if each.sid == answered], [])


class RightsTest(Case):
    def is_denied(self, client, subject):
        """Publishes, and returns whether the server reports a violation before its PONG."""
        client.publish(subject, '{"card":"4111111111111234"}')
        client.send(b"PING\r\n")
        return any(b"Permissions Violation" in line for line in list(iter(client.spoken, b"PONG")))

    def test_acls_and_masks_hold_through_another_node(self):
        self.start(config=USERS, settings=AUTHORIZER, cores=3, placement="spread")
        admin = self.client(2, "admin")
        self.make(admin)
        self.cluster.restart(3)
        for node in (2, 3):
            ana = self.client(node, "ana")
            for subject in ("s.k", PULL, "$JS.API.STREAM.INFO.S", "$JS.ACK.S.C.1.1.1.1.0"):
                self.assertTrue(self.is_denied(ana, subject), subject)
            self.assertIsNone(ana.must("STREAM.NAMES")["streams"])
        self.assertEqual(admin.must("STREAM.INFO.S")["state"]["messages"], 0)
        placed.kafka(self.cluster[1], "CreateAcls", creations=[{
            "resource_type": 2, "resource_name": "S", "resource_pattern_type": 3,
            "principal": "User:ana", "host": "*", "operation": WRITE, "permission_type": 3}])
        trio.until(lambda: not self.is_denied(ana, "s.k"))
        trio.until(lambda: admin.must("STREAM.INFO.S")["state"]["messages"] == 1)
        self.assertTrue(self.is_denied(ana, "$JS.API.DIRECT.GET.S.s.k"))

        console = browser.Client(self.cluster[2].http_port, "admin", "admin")
        for verb, body in (("create", {"definition": {"topic": "S", "rules": ["card=last:4"]}}),
                           ("allow", {"user": "ana"})):
            status, text = console.post(f"masks/{verb}", json.dumps({"name": "m", **body}))
            self.assertEqual(status, 200, text)
        trio.until(lambda: not self.is_denied(ana, "$JS.API.DIRECT.GET.S.s.k"))
        self.cluster.settle()
        for client, card in ((ana, "****1234"), (admin, "4111111111111234")):
            self.assertEqual(client.request("$JS.API.DIRECT.GET.S.s.k").json(), {"card": card})
        ana.must("CONSUMER.CREATE.S.M", {"stream_name": "S", "config": {"durable_name": "M"}})
        self.assertEqual([each.json() for each in ana.pull("S", "M", 1)[0]], [{"card": "****1234"}])

        # Messages for another user on the same node do not reach a masked subscriber.
        sid, admin = ana.subscribe(">"), self.client(3, "admin")
        ana.settle()
        admin.store("s.k", '{"card":"4111111111111234"}')
        admin.request("$JS.API.DIRECT.GET.S.s.k")
        self.assertEqual(len(admin.pull("S", "C", 1)[0]), 1)
        admin.publish("end")
        while (message := ana.next(sid)).subject != "end":
            self.assertNotIn(b"41111111", message.data)

    def test_a_starting_node_lets_clients_wait_for_the_streams_but_not_for_ever(self):
        self.start(config=USERS, settings=AUTHORIZER)
        self.make(self.client(1, "admin"))
        node, wait_s = self.cluster[3], 5

        def publish_early(user):
            client = self.enterContext(nats.Client(
                node.nats_port, trio.WAIT_S, **{"user": user, "pass": user}))
            client.send(b"PUB s.k 1\r\nx\r\n")
            trio.until(lambda: f"'{user}'" in str(node.get("/connz?auth=1")))
            return client

        for stays_alone in False, True:
            self.cluster.stop(node)
            for other in 1, 2:
                self.cluster.freeze(other, fence=False)
            with mock.patch.object(node.intruders, "start"):  # they would use up the wait
                node.start()
            began_s = time.monotonic()
            admin, ana = publish_early("admin"), publish_early("ana")
            if stays_alone:
                self.assertEqual(admin.flush(), b"")
                self.assertIn(b"waiting for its cluster", ana.flush())
                self.assertIn("503 this node is waiting for its cluster",
                              self.client(node, "ana").request("s.k").status)
                ana.send(b"PUB s.k 1\r\nx\r\n")
            for other in 1, 2:
                self.cluster.thaw(other, wait=False)
            self.assertEqual(admin.flush(), b"")
            if time.monotonic() - began_s < wait_s:  # only an overloaded machine needs that long
                trio.until(lambda: self.client(1, "admin").must("STREAM.INFO.S")["state"]["bytes"])
            self.assertIn(b"Permissions Violation", ana.flush())
            node.intruders.start()
            self.cluster.wait_live(1, 2, 3)

    def test_a_member_without_jetstream_does_not_bypass_the_acls(self):
        self.cluster = trio.start(
            self, count=4, jetstream=lambda node: node != 4,
            config=lambda node: USERS + ("jetstream: false" if node == 4 else ""),
            settings=AUTHORIZER.replace(";User:ANONYMOUS", "\nallow.everyone.if.no.acl.found=true"))
        admin, ana = self.client(1, "admin"), self.client(4, "ana")
        self.await_registry()
        self.cluster.lead(4, placed.REGISTRY)  # a node with JetStream has to take over
        admin.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
        placed.kafka(self.cluster[1], "CreateAcls", creations=[{
            "resource_type": 2, "resource_name": "S", "resource_pattern_type": 3,
            "principal": "User:admin", "host": "*", "operation": WRITE, "permission_type": 3}])
        trio.until(lambda: self.is_denied(self.client(1, "ana"), "s.k"))
        for sender, receiver, node in ((admin, ana, 1), (ana, admin, 4)):
            sid = receiver.subscribe(f"*.from{node}")
            trio.until(lambda n=node: f"*.from{n}" in str(self.cluster[n].get("/routez?subs=1")))
            sender.publish(f"s.from{node}")
            sender.publish(f"plain.from{node}")
            self.assertEqual(receiver.next(sid).subject, f"plain.from{node}")


class StaleTest(Case):
    def test_a_node_without_controllers_refuses_acls_and_then_sends_its_clients_away(self):
        self.start(config=USERS, settings=lambda node: AUTHORIZER + (
            "broker.session.timeout.ms=5000" if node != 1 else ""))
        admin, ana = self.client(1, "admin"), self.client(3, "ana")
        self.make(admin)
        admin.store("s.k")
        placed.kafka(self.cluster[1], "CreateAcls", creations=[{
            "resource_type": 2, "resource_name": "S", "resource_pattern_type": 3,
            "principal": "User:ana", "host": "*", "operation": READ, "permission_type": 3}])

        def get(client):
            sid = client.ask("$JS.API.DIRECT.GET.S.s.k")
            client.send(b"PING\r\n")
            lines = b"".join(iter(client.spoken, b"PONG"))
            client.unsubscribe(sid)
            return lines
        trio.until(lambda: b"Violation" not in get(ana))

        # Node 1 has the long lease, and so is the one that is better off; it is frozen at first.
        self.cluster.lead(2, "S")
        self.cluster.freeze(1, fence=False)
        for node in (2, 3):
            self.cluster.controller.deafen(node, is_noticed=True)
        for node in (2, 3):
            trio.until(lambda node=node: b"out of date" in self.cluster[node].fetch("/healthz")[1])
        self.assertEqual(self.cluster[3].fetch("/healthz")[0], 503)
        self.assertEqual(self.cluster[3].fetch("/healthz?js-server-only=true")[0], 200)
        self.assertRegex(get(ana), rb"(?s)Violation.*out of date.*NATS/1.0 503")
        self.assertNotIn(b"Violation", get(self.client(3, "admin")))
        status, _ = browser.Client(self.cluster[3].http_port, "ana", "ana").post(
            "sql", json.dumps({"sql": "SELECT * FROM S"}))
        self.assertEqual(status, 503)
        other = self.client(2, "ana")
        sid = other.subscribe("plain")
        trio.until(lambda: ana.publish("plain") or [m for m in other.settle() if m.sid == sid])

        self.cluster.thaw(1, wait=False)
        self.assertNotIn(b"-ERR", other.until_closed())
        for node in (2, 3):
            self.cluster.controller.hear(node)
        trio.until(lambda: self.cluster[3].fetch("/healthz")[0] == 200)
        self.assertEqual(self.client(3, "ana").request("$JS.API.DIRECT.GET.S.s.k").data, b"x")


class NeighboursTest(Case):
    def test_a_stream_from_before_serves_its_own_node(self):
        self.cluster = trio.Trio(settings="leat.cluster.member=broker")
        self.addCleanup(self.cluster.close)
        trio.show_on_failure(self, self.cluster)
        before = leatd.Server(nats=True, folder=self.cluster[3].folder).start()
        with jetstream.Client(before.nats_port) as client:
            client.must("STREAM.CREATE.OLD", {"name": "OLD", "subjects": ["old"]})
        self.assertEqual(before.stop(), 0)
        self.cluster.start()
        self.await_registry()
        self.cluster.lead(3, placed.REGISTRY)
        own, other = self.client(3), self.client(1)
        self.assertEqual(own.request("old").json(), {"stream": "OLD", "seq": 1})
        self.assertEqual(own.must("STREAM.NAMES", {"subject": "old"})["streams"], ["OLD"])
        self.assert_error(other.api("STREAM.INFO.OLD"), 10059)
        self.assertEqual(other.request("old").status, "503")
        own.must("STREAM.CREATE.NEW", {"name": "NEW", "num_replicas": 3})
        self.assertEqual((own.store("old"), own.store("NEW"), other.store("NEW")), (2, 1, 2))

    @unittest.skipUnless(NATS_SERVER, "LEAT_NATS_SERVER is not set")
    def test_the_clients_of_a_nats_server_member(self):
        self.start(jetstream="domain: hub")
        self.make(self.client(1))
        member = jetstream.Original(NATS_SERVER, config=(
            f"cluster {{ name: {trio.CLUSTER_NAME}, listen: 127.0.0.1:{leatd.free_port()}\n"
            f'routes: ["nats://peer:peer@127.0.0.1:{self.cluster[2].route_port}"]\n'
            f"{trio.PEER_LOGIN} }}"))
        member.command = lambda: [word for word in jetstream.Original.command(member)
                                  if word != "-js"]
        self.addCleanup(member.close)
        member.start()
        with placed.Client(member.nats_port, timeout_s=trio.WAIT_S) as client:
            # Any node may respond, so each must have a route and know the client's inboxes.
            client.subscribe(f"{client.inbox}.>")
            for node in self.cluster:
                probe, name = self.client(node), node.name.encode()
                trio.until(lambda probe=probe, name=name: probe.publish(f"{client.inbox}.p", name)
                           or name in [each.data for each in client.settle()])
            self.assertEqual([client.store("s.k") for _ in range(9)], list(range(1, 10)))
            for prefix in ("$JS.API", "$JS.hub.API"):
                trio.until(lambda prefix=prefix: not client.request(f"{prefix}.INFO").status)
                info = client.request(f"{prefix}.STREAM.INFO.S").json()
                self.assertEqual(info["state"]["messages"], 9)
            (message,), _ = client.pull("S", "C", 1)
            self.assertEqual((message.subject, client.request(message.reply).status), ("s.k", ""))


class FailureTest(Case):
    def setUp(self):
        self.start(cores=3, placement="spread")
        self.cluster.lead(2, placed.REGISTRY)
        self.front = self.client(3)
        self.make(self.front)

    def test_a_killed_leader(self):
        client = self.front
        pull = self.wait_for_pull(client)
        self.cluster.freeze(1, fence=False)
        lost = [client.ask("s.lost"), client.ask("$JS.API.STREAM.INFO.S"),
                client.ask("$JS.API.DIRECT.GET.S.s.k")]
        client.settle()
        self.cluster.kill(1, fence=False)
        # The publish may have been stored, so it must not get the status that clients repeat.
        self.assert_error(client.next(lost[0]).json(), placed.UNAVAILABLE)
        self.assert_error(client.next(lost[1]).json(), placed.UNAVAILABLE)
        self.assertEqual(client.next(lost[2]).status, "503")
        held = [client.ask("s.held", str(number)) for number in range(50)]
        self.assertEqual(client.settle(), [])
        self.cluster.controller.fence(1)
        self.assertEqual(client.next(pull).status, "409 Leadership Change")
        # A slow machine may not elect within the 4 s, which only the oldest messages then exceed.
        answers = [client.next(sid) for sid in held]
        stored = [each.json()["seq"] for each in answers if each.status != "503"]
        self.assertEqual(stored, list(range(1, len(stored) + 1)))
        self.assertEqual(client.store("s.k"), len(stored) + 1)

    def test_a_publish_that_meets_a_closing_route_waits_for_the_next_leader(self):
        clients = [self.client(3) for _ in range(4)]  # some are not on the core of the route
        sids = [client.subscribe(f"{client.inbox}.all.*") for client in clients]
        for client in clients:
            client.store("s.k")
        self.cluster.freeze(3, fence=False)  # it then finds the publishes and the close together
        self.cluster.kill(1, fence=False)
        for client in clients:
            client.send(b"".join(client.encode("s.k", b"", (), f"{client.inbox}.all.{number}")
                                 for number in range(1000)))
        started = time.monotonic()
        self.cluster.thaw(3)
        for client in clients:
            early = client.settle()
            client.others += early
            if time.monotonic() - started < 4:
                self.assertNotIn("503", [each.status for each in early])
        self.cluster.controller.fence(1)
        for client, sid in zip(clients, sids, strict=True):
            answers = sorted((client.next(sid) for _ in range(1000)),
                             key=lambda each: int(each.subject.rpartition(".")[2]))
            seqs = [each.json()["seq"] for each in answers if each.status != "503"]
            stored = [seq for seq in seqs if seq > 0]
            self.assertEqual(stored, sorted(stored))
            if time.monotonic() - started < 4:
                self.assertEqual(len(seqs), 1000)

    def test_a_frozen_leader(self):
        client = self.front
        pull = self.wait_for_pull(client)
        self.cluster.freeze(1, fence=False)
        lost = client.ask("s.lost")
        client.settle()
        self.cluster.controller.fence(1)
        self.assert_error(client.next(lost).json(), placed.UNAVAILABLE)
        self.assertEqual(client.next(pull).status, "409 Leadership Change")
        self.assertEqual(client.store("s.k"), 1)

    def test_two_dead_nodes(self):
        client = self.front
        for node in (1, 2):
            self.cluster.kill(node, fence=False)
        node = self.cluster[3]
        trio.until(lambda: not node.get("/routez")["routes"])
        statuses = [client.ask("s.k"), client.ask(PULL, '{"batch":1,"no_wait":true}')]
        # After status 503, such a client would wait for two heartbeats before its next request.
        consuming = client.ask(PULL, json.dumps(
            {"batch": 1, "expires": 30 * 10**9, "idle_heartbeat": 15 * 10**9}))
        errors = [client.ask(f"$JS.API.{name}")
                  for name in ("STREAM.MSG.GET.S", "CONSUMER.INFO.S.C", "STREAM.NAMES", "INFO")]
        for sid, subject in zip(statuses, ("s.k", PULL), strict=True):
            answer = client.next(sid)
            self.assertEqual((answer.status, answer.header("Nats-Subject")), ("503", subject))
        self.assertEqual(client.next(consuming).status, "409 Leadership Change")
        for sid in errors:
            self.assert_error(client.next(sid).json(), placed.UNAVAILABLE)
        status, text = node.fetch("/healthz")
        self.assertEqual((status, json.loads(text)["error"]),
                         (503, "JetStream has not established contact with a meta leader"))
        for option in ("js-server-only", "js-enabled-only"):
            self.assertEqual(node.fetch(f"/healthz?{option}=true")[0], 200)
        self.assertEqual(node.get("/jsz")["streams"], 1)


if __name__ == "__main__":
    unittest.main()
