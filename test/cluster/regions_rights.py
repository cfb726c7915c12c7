"""The region that owns a stream applies its ACLs and masks to the clients of other regions."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import unittest

from lib import api
from lib import browser
from lib import jetstream
from lib.cluster import region
from lib.cluster import trio
from lib.cluster.region import AUTHORIZER
from lib.cluster.region import SHARED
from lib.cluster.region import SINGLE_LOGINS
from lib.cluster.region import SINGLE_USERS
from lib.cluster.region import USERS

SECRET = b'{"card":"4111111111111234"}'
NODE_LOGINS = """listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
  username="node" password="n" user_node="n";
"""
ALL, READ, WRITE = 2, 3, 4
DENY, ALLOW = 2, 3
TOPIC, GROUP = 2, 3
PULL, GET = "$JS.API.CONSUMER.MSG.NEXT.S.c", "$JS.API.DIRECT.GET.S.s.k"


def grant(place, user, operation, topic="S", permission=ALLOW, kind=TOPIC):
    creations = [{"resource_type": kind, "resource_name": topic, "resource_pattern_type": 3,
                  "principal": f"User:{user}", "host": "*", "operation": operation,
                  "permission_type": permission}]
    if place.cluster:
        place.cluster.ask("CreateAcls", creations=creations)
        place.cluster.settle()
        return
    with contextlib.closing(api.Client(place.nodes[0].port)) as client:
        client.login("admin", "admin")
        (result,) = client.ask("CreateAcls", creations=creations)["results"]
        assert not result["error_code"], result


def is_denied(message):
    return message.status.startswith("403") or b'"code":403' in message.data


class Tests:
    """The clients are in the east, and the stream S is in the west."""

    def start(self, gateway="", is_east_guarded=True, east_users=USERS):
        def make(name, is_cluster, is_guarded, users=USERS):
            logins, kafka = ((NODE_LOGINS, "kafka { anonymous: true }") if is_cluster
                             else (SINGLE_LOGINS, SINGLE_USERS))
            return self.region(name, is_cluster, config=users + kafka, gateway=gateway,
                               settings=logins + (AUTHORIZER if is_guarded else ""))
        self.east = make("east", self.is_east_cluster, is_east_guarded, east_users)
        self.west = make("west", not self.is_east_cluster, True)
        region.join([self.east, self.west])
        self.owner = self.client(self.west, "admin")
        self.assertNotIn("error", self.owner.create("S", subjects=["s.*"], allow_direct=True))
        self.owner.store("s.k", SECRET)
        self.consumer(self.owner, "c")

    def consumer(self, client, name, **config):
        client.must(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {
            "durable_name": name, "ack_policy": "explicit", **config}})

    def count(self, stream="S"):
        return self.owner.must(f"STREAM.INFO.{stream}")["state"]["messages"]

    def assert_all_denied(self, client):
        for subject in "s.k", PULL, GET, "$JS.API.STREAM.INFO.S", "$JS.API.STREAM.DELETE.S":
            self.assertTrue(is_denied(answer := client.request(subject)), answer)
        self.assertTrue(is_denied(client.request("$JS.API.STREAM.CREATE.T", json.dumps(
            {"name": "T", "placement": {"cluster": "west"}}))))
        self.assertEqual((self.count(), self.owner.must("STREAM.NAMES")["streams"]), (1, ["S"]))

    def assert_sees_no_secret(self, client, sid):
        """The last message follows the others on the same gateway."""
        client.publish("end")
        self.owner.publish("end")
        for _ in range(2):
            while (message := client.next(sid)).subject != "end":
                self.assertNotIn(b"41111111", message.data)

    def test_clients_of_other_regions_are_anonymous(self):
        self.start()
        grant(self.east, "ANONYMOUS", ALL)
        admin, spy = self.client(self.east, "admin"), self.client(self.east, "admin")
        sid = spy.subscribe(">")
        spy.settle()
        self.assert_all_denied(admin)
        self.assertFalse(admin.must("STREAM.LIST")["streams"])
        self.assertIsNone(admin.must("STREAM.NAMES")["streams"])
        self.assertNotIn("error", admin.create("M", mirror={"name": "S"}))
        self.consumer(self.owner, "push", deliver_subject="pushed")
        self.assertEqual(self.owner.request(GET).data, SECRET)
        self.assertEqual(len(self.owner.pull("S", "c", 1)[0]), 1)
        self.assert_sees_no_secret(spy, sid)
        self.assertEqual(admin.must("STREAM.INFO.M")["state"]["messages"], 0)

        grant(self.west, "ANONYMOUS", WRITE)
        trio.until(lambda: not is_denied(admin.request("s.x")))
        trio.until(lambda: admin.must("STREAM.NAMES")["streams"] == ["M", "S"])
        self.assertTrue(is_denied(admin.request(PULL)))
        grant(self.west, "ANONYMOUS", READ)
        trio.until(lambda: "READ on the group" in admin.request(PULL).status)
        grant(self.west, "ANONYMOUS", READ, kind=GROUP)
        trio.until(lambda: admin.request(PULL).subject == "s.x")
        trio.until(lambda: admin.must("STREAM.INFO.M")["state"]["messages"] == 2,
                   lambda: admin.api("STREAM.WHY.M"))

    def test_a_region_without_acls_returns_no_answer_to_the_subscribers_of_the_owner(self):
        self.start(is_east_guarded=False)
        ana, spy = self.client(self.east, "ana"), self.client(self.west, "bob")
        sid = spy.subscribe("_INBOX.>")
        self.assert_all_denied(ana)
        grant(self.west, "ANONYMOUS", READ)
        trio.until(lambda: ana.request(GET).data == SECRET)
        ana.publish("_INBOX.end")
        self.assertEqual(spy.next(sid).subject, "_INBOX.end")

    def test_one_region_cannot_declare_shared_users_alone(self):
        self.start(SHARED)
        self.west.gateway = SHARED.replace("true", "false")
        self.west.stop(kill=False)
        region.join([self.east, self.west])
        self.owner = self.client(self.west, "admin")
        self.assertEqual(self.count(), 1)
        admin = self.client(self.east, "admin")
        trio.until(lambda: admin.request("s.k").status != "503")
        self.assert_all_denied(admin)

    def test_shared_users_have_their_own_rights(self):
        self.start(SHARED)
        for user in "ana", "bob":
            for topic in "S", "T":
                grant(self.east, user, ALL, topic)
        grant(self.west, "ana", READ, kind=GROUP)
        grant(self.west, "ana", READ)
        grant(self.west, "ana", WRITE)
        ana, bob = self.client(self.east, "ana"), self.client(self.east, "bob", 0)
        self.assert_all_denied(bob)
        spy = self.client(self.east, "bob")
        sid = spy.subscribe(">")
        spy.settle()

        trio.until(lambda: ana.request(GET).data == SECRET)
        self.assertEqual(ana.store("s.other"), 2)
        self.assertTrue(is_denied(ana.request("$JS.API.STREAM.DELETE.S")))
        (message, _), _ = ana.pull("S", "c", 2, trio.WAIT_S)
        self.assertEqual(message.data, SECRET)
        bob.publish(message.reply, b"+ACK")
        self.assertTrue(is_denied(bob.request("$JS.API.CONSUMER.INFO.S.c")))
        self.assertEqual(ana.must("CONSUMER.INFO.S.c")["num_ack_pending"], 2)
        self.assertFalse(ana.request(message.reply, b"+ACK").status)
        self.assertEqual(ana.must("CONSUMER.INFO.S.c")["num_ack_pending"], 1)
        pushed = ana.subscribe("_INBOX.pushed")
        self.consumer(ana, "push", deliver_subject="_INBOX.pushed", idle_heartbeat=10**8)
        self.assertEqual([ana.next(pushed).data, ana.next(pushed).data], [SECRET, b"x"])
        self.assertEqual(ana.next(pushed).status, "100 Idle Heartbeat")
        self.assertEqual([each["config"]["name"] for each in ana.must("STREAM.LIST")["streams"]],
                         ["S"])
        self.assertFalse(bob.must("STREAM.LIST")["streams"])
        self.assert_sees_no_secret(spy, sid)

        self.assertNotIn("error", bob.create("T", mirror={"name": "S"}))
        grant(self.east, "ana", ALL, "M")
        self.assertNotIn("error", ana.create("M", mirror={"name": "S"}))
        trio.until(lambda: ana.must("STREAM.INFO.M")["state"]["messages"] == 2,
                   lambda: ana.api("STREAM.WHY.M"))
        self.assertEqual(bob.must("STREAM.INFO.T")["state"]["messages"], 0)

        grant(self.west, "ana", READ, permission=DENY)
        trio.until(lambda: is_denied(ana.request("$JS.API.STREAM.MSG.GET.S", '{"seq":1}')))

    def test_the_jobs_of_a_shared_user_end_with_the_user(self):
        """The east alone defines cat, so only the ACLs decide about her jobs in the west."""
        self.start(SHARED, east_users=USERS.replace("[", "[{user: cat, password: cat}, "))
        for user in "ana", "cat":
            for place in self.east, self.west:
                grant(place, user, ALL, "*")
            client = self.client(self.east, user)
            trio.until(lambda client=client, user=user: "error" not in client.create(
                user, mirror={"name": "S"}, placement={"cluster": "west"}))
            trio.until(lambda user=user: self.count(user) == 1)
        self.west.config = self.west.config.replace("{user: ana, password: ana}, ", "")
        self.west.stop(kill=False)
        region.join([self.east, self.west])
        self.owner = self.client(self.west, "admin")
        self.owner.store("s.k", SECRET)
        trio.until(lambda: self.count("cat") == 2)
        trio.until(lambda: self.owner.must("STREAM.WHY.ana")["sources"][0]["cause"] == "denied")
        self.assertEqual(self.count("ana"), 1)

    def test_the_region_of_the_client_applies_its_acls_too(self):
        self.start(SHARED)
        grant(self.west, "ana", ALL)
        for subject in GET, "s.k":
            with self.assertRaisesRegex(AssertionError, "Permissions Violation"):
                self.client(self.east, "ana").request(subject)
        spy, admin = self.client(self.east, "ana"), self.client(self.east, "admin")
        sid = spy.subscribe(">")
        spy.settle()
        self.assertEqual(admin.store("s.k", SECRET), 2)
        self.assert_sees_no_secret(spy, sid)
        refusal = admin.api("STREAM.SNAPSHOT.S", {"deliver_subject": "chunks"})
        self.assertIn("its own region", refusal["error"]["description"])

    def test_flow_control_crosses_for_a_shared_user(self):
        self.start(SHARED)
        admin = self.client(self.east, "admin")
        for _ in range(50):
            self.owner.store("s.k", bytes(100_000))
        sid, left = admin.subscribe("_INBOX.pushed"), 51
        self.consumer(admin, "push", deliver_subject="_INBOX.pushed", ack_policy="none",
                      flow_control=True, idle_heartbeat=10**9)
        while left:
            message = admin.next(sid)
            left -= not message.status
            if message.status and message.reply:
                admin.publish(message.reply)

    def test_a_masked_user_reads_nothing_from_afar(self):
        self.start(SHARED)
        grant(self.east, "ana", ALL)
        console = browser.Client(self.west.nodes[0].http_port, "admin", "admin")
        for verb, body in (("create", {"definition": {"topic": "S", "rules": ["card=last:4"]}}),
                           ("allow", {"user": "ana"})):
            status, text = console.post(f"masks/{verb}", json.dumps({"name": "m", **body}))
            self.assertEqual(status, 200, text)

        def is_masked_at_home(node):
            with contextlib.suppress(AssertionError, jetstream.NoAnswer):
                return b"****1234" in self.client(self.west, "ana", node).request(GET).data
            return False
        for node in range(len(self.west.nodes)):
            trio.until(lambda node=node: is_masked_at_home(node))
        ana = self.client(self.east, "ana")
        for subject in GET, PULL:
            self.assertTrue(is_denied(answer := ana.request(subject)), answer)
        self.assertTrue(is_denied(ana.request("$JS.API.STREAM.MSG.GET.S", '{"seq":1}')))

    def test_only_an_administrator_excuses_a_region(self):
        self.start(SHARED)
        for name in "INFO", "EXCUSE.west", "FORGET.west":
            with self.assertRaisesRegex(AssertionError, "Permissions Violation"):
                self.client(self.east, "ana").request(f"$JS.API.GATEWAY.{name}")
        admin = self.client(self.east, "admin")
        self.assertTrue(admin.must("GATEWAY.INFO")["regions"][0]["shared_users"])
        self.west.stop()
        trio.until(lambda: "error" not in admin.api("GATEWAY.FORGET.west"))
        console = browser.Client(self.east.nodes[0].http_port, "admin", "admin")
        query = json.dumps({"sql": "SELECT _value ->> 'principal' FROM __audit_log "
                                   "WHERE _value LIKE '%GATEWAY.FORGET.west%'"})
        trio.until(lambda: b"User:admin" in console.post("sql", query)[1],
                   lambda: console.post("sql", query))


class EastClusterTest(Tests, region.Case):
    is_east_cluster = True


class WestClusterTest(Tests, region.Case):
    is_east_cluster = False


if __name__ == "__main__":
    unittest.main()
