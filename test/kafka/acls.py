"""ACLs follow Kafka's rules and apply to both Kafka and NATS clients."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import os
import subprocess
import time
import unittest

import confluent_kafka
import kafka
import kafka.admin
import kafka.errors

from lib import api
from lib import case
from lib import jetstream
from lib import leatd
from lib import nats

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
USERS = {"admin": "a", "alice": "b", "bob": "c"}

READ, WRITE, CREATE, DESCRIBE = (getattr(kafka.admin.ACLOperation, name)
                                 for name in ("READ", "WRITE", "CREATE", "DESCRIBE"))
ALLOW, DENY = kafka.admin.ACLPermissionType.ALLOW, kafka.admin.ACLPermissionType.DENY
TOPIC, GROUP = kafka.admin.ResourceType.TOPIC, kafka.admin.ResourceType.GROUP
LITERAL = kafka.admin.ACLResourcePatternType.LITERAL
PREFIXED = kafka.admin.ACLResourcePatternType.PREFIXED


def acl(user, operation, name, kind=TOPIC, pattern=LITERAL, permission=ALLOW):
    return kafka.admin.ACL(
        principal=f"User:{user}", host="*", operation=operation, permission_type=permission,
        resource_pattern=kafka.admin.ResourcePattern(kind, name, pattern))


def any_acl():
    return kafka.admin.ACLFilter(
        principal=None, host=None, operation=kafka.admin.ACLOperation.ANY,
        permission_type=kafka.admin.ACLPermissionType.ANY,
        resource_pattern=kafka.admin.ResourcePatternFilter(
            kafka.admin.ResourceType.ANY, None, kafka.admin.ACLResourcePatternType.ANY))


class AclTest(case.ServerCase):
    """admin is a super user; ACLs apply to alice and bob. The same users exist for NATS."""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port = leatd.free_port(), leatd.free_port()
        users = "\n".join(f'{name}: "{word}"' for name, word in USERS.items())
        subjects = "\n".join(f'{{ user: {name}, password: "{word}" }}'
                             for name, word in USERS.items())
        cls.config = f"""
            listen: "127.0.0.1:{cls.nats_port}"
            authorization {{ users: [{subjects}] }}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
                sasl.enabled.mechanisms: PLAIN
                users {{ {users} }}
                authorizer.class.name: {AUTHORIZER}
                super.users: "User:admin"
                {case.PROMPT_GROUPS}
            }}"""
        cls.serve(listens=False)

    def setUp(self):
        self.admin = self.connect(kafka.KafkaAdminClient, "admin")
        self.addCleanup(self.admin.close)
        self.admin.delete_acls([any_acl()])

    def connect(self, client, user, **options):
        return client(bootstrap_servers=f"127.0.0.1:{self.port}",
                      security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN",
                      sasl_plain_username=user, sasl_plain_password=USERS[user], **options)

    def settings(self, user, **more):
        return {"bootstrap.servers": f"127.0.0.1:{self.port}",
                "security.protocol": "sasl_plaintext", "sasl.mechanisms": "PLAIN",
                "sasl.username": user, "sasl.password": USERS[user], **more}

    def topic(self, name):
        self.admin.create_topics([kafka.admin.NewTopic(name, 1, 1)])

    def produce(self, user, topic):
        """Produces a record; returns the error code, or None."""
        errors = []
        producer = confluent_kafka.Producer(self.settings(user))
        producer.produce(topic, b"x", on_delivery=lambda err, _: errors.append(err))
        producer.flush(60)
        self.assertEqual(len(errors), 1)
        return errors[0] and errors[0].code()

    def consume(self, user, topic, group):
        """Returns the first record, or the error code."""
        consumer = confluent_kafka.Consumer(
            self.settings(user, **{"group.id": group, "auto.offset.reset": "earliest"}))
        try:
            consumer.subscribe([topic])
            message = consumer.poll(60 * case.SLOWER)
        finally:
            consumer.close()
        self.assertIsNotNone(message)
        return message.error().code() if message.error() else message.value()

    def test_only_what_acls_allow(self):
        self.topic("orders")
        denied = confluent_kafka.KafkaError.TOPIC_AUTHORIZATION_FAILED
        self.assertEqual(self.produce("alice", "orders"), denied)
        self.admin.create_acls([acl("alice", WRITE, "ord", pattern=PREFIXED)])
        self.assertIsNone(self.produce("alice", "orders"))
        self.assertEqual(self.produce("bob", "orders"), denied)
        self.assertEqual(self.consume("alice", "orders", "g"),
                         confluent_kafka.KafkaError.GROUP_AUTHORIZATION_FAILED)
        self.admin.create_acls([acl("alice", READ, "g", kind=GROUP)])
        self.assertEqual(self.consume("alice", "orders", "g"), denied)
        self.admin.create_acls([acl("alice", READ, "orders")])
        self.assertEqual(self.consume("alice", "orders", "g"), b"x")

    def test_a_deny_goes_before_an_allow_and_ends_a_fetch_that_waits(self):
        self.topic("live")
        self.admin.create_acls([acl("alice", READ, "live"), acl("alice", WRITE, "live")])
        consumer = self.connect(kafka.KafkaConsumer, "alice", fetch_max_wait_ms=30000,
                                request_timeout_ms=60000)
        self.addCleanup(consumer.close, autocommit=False)
        consumer.assign([kafka.TopicPartition("live", 0)])
        consumer.seek(kafka.TopicPartition("live", 0), 0)
        self.assertEqual(consumer.poll(timeout_ms=500), {})  # the fetch waits at the server
        self.admin.create_acls([acl("alice", READ, "live", permission=DENY)])
        self.assertIsNone(self.produce("alice", "live"))
        with self.assertRaises(kafka.errors.TopicAuthorizationFailedError):
            end = time.monotonic() + 60 * case.SLOWER
            while time.monotonic() < end:
                self.assertEqual(consumer.poll(timeout_ms=1000), {})

    def test_what_is_not_for_a_user_is_not_seen(self):
        self.topic("hidden")
        self.topic("shown")
        self.admin.create_acls([acl("bob", DESCRIBE, "shown")])
        bob = self.connect(kafka.KafkaAdminClient, "bob")
        self.addCleanup(bob.close)
        self.assertEqual(bob.list_topics(), ["shown"])
        self.assertIn("hidden", self.admin.list_topics())
        for name in ("hidden", "missing"):  # both get the same error
            self.assertEqual(bob.describe_topics([name])[0]["error_code"], 29)
        with self.assertRaises(kafka.errors.TopicAuthorizationFailedError):
            bob.create_topics([kafka.admin.NewTopic("new", 1, 1)])
        with self.assertRaises(kafka.errors.ClusterAuthorizationFailedError):
            bob.describe_acls(any_acl())

    def test_a_streams_group_names_the_topics_that_the_user_may_not_create(self):
        self.topic("app-in")
        self.admin.create_acls([acl("bob", READ, "app", GROUP),
                                acl("bob", DESCRIBE, "app-", pattern=PREFIXED),
                                acl("bob", kafka.admin.ACLOperation.CREATE, "app-mine")])
        client = api.Client(self.port)
        self.addCleanup(client.close)
        self.assertEqual(client.login("bob", USERS["bob"])["error_code"], 0)
        topology = {"subtopologies": [{
            "subtopology_id": "0", "source_topics": ["app-in"], "state_changelog_topics": [
                {"name": name} for name in ("app-mine", "app-other")]}]}

        def details():
            answer = client.ask("StreamsGroupHeartbeat", group_id="app", member_id="one",
                                process_id="one", rebalance_timeout_ms=60000, topology=topology,
                                active_tasks=[], standby_tasks=[], warmup_tasks=[])
            return [each["status_detail"] for each in answer["status"] or ()
                    if each["status_code"] == 3]
        case.eventually_equal(details, ["Internal topics are missing: app-mine, app-other; "
                                        "Unauthorized to CREATE on topics app-other."],
                              60 * case.SLOWER)
        self.assertNotIn("app-mine", self.admin.list_topics())

    def test_each_request_of_a_stranger_has_its_error(self):
        self.topic("theirs")
        self.assertIsNone(self.produce("admin", "theirs"))
        self.assertEqual(self.consume("admin", "theirs", "theirs"), b"x")
        bob = self.connect(kafka.KafkaAdminClient, "bob")
        self.addCleanup(bob.close)
        resource = kafka.admin.ConfigResource(kafka.admin.ConfigResourceType.TOPIC, "theirs",
                                              {"retention.ms": "1"})
        topic, group, cluster = (getattr(kafka.errors, f"{kind}AuthorizationFailedError")
                                 for kind in ("Topic", "Group", "Cluster"))
        for error, ask in ((topic, lambda: bob.create_partitions({"theirs": 2})),
                           (topic, lambda: bob.delete_topics(["theirs"])),
                           (group, lambda: bob.describe_groups(["theirs"])),
                           (group, lambda: bob.list_group_offsets("theirs"))):
            with self.subTest(error=error), self.assertRaises(error):
                ask()
        self.assertEqual(bob.create_acls([acl("bob", READ, "theirs")])["failed"], [cluster])
        self.assertEqual(bob.delete_acls([any_acl()])[0][1:], ([], cluster))
        self.assertIn(topic.__name__,
                      bob.alter_configs([resource], raise_on_unknown=False)["topic"]["theirs"])
        # kafka-python drops the errors of DescribeConfigs.
        client = api.Client(self.port)
        self.addCleanup(client.close)
        self.assertEqual(client.login("bob", USERS["bob"])["error_code"], 0)
        for kind, name, code in (2, "theirs", 29), (4, "1", 31):
            answer = client.ask("DescribeConfigs",
                                resources=[{"resource_type": kind, "resource_name": name}])
            self.assertEqual(answer["results"][0]["error_code"], code)
        self.assertEqual(bob.list_groups(), [])
        self.assertIn("theirs", [each["group_id"] for each in self.admin.list_groups()])
        self.assertIn("theirs", self.admin.list_topics())

    def test_acls_are_described_deleted_and_kept(self):
        rules = [acl("alice", READ, "a"), acl("bob", READ, "a"), acl("bob", WRITE, "b")]
        made = self.admin.create_acls(rules)
        self.assertEqual((len(made["succeeded"]), made["failed"]), (3, []))
        self.admin.create_acls(rules)  # creating them again changes nothing
        self.server.restart()
        self.admin = self.connect(kafka.KafkaAdminClient, "admin")
        self.addCleanup(self.admin.close)
        found, _ = self.admin.describe_acls(any_acl())
        self.assertEqual(sorted(map(repr, found)), sorted(map(repr, rules)))
        wrong = self.admin.create_acls([kafka.admin.ACL(
            principal="alice", host="*", operation=READ, permission_type=ALLOW,
            resource_pattern=kafka.admin.ResourcePattern(TOPIC, "a", LITERAL))])
        self.assertEqual(len(wrong["failed"]), 1)
        self.admin.delete_acls([any_acl()])
        self.assertEqual(self.admin.describe_acls(any_acl())[0], [])

    def test_nats_clients_reach_topics_by_the_same_rules(self):
        self.topic("shared")
        self.admin.create_acls([acl("alice", READ, "shared"), acl("bob", WRITE, "shared")])
        with self.nats("alice") as alice, self.nats("bob") as bob:
            for client in (alice, bob):
                client.send(b"SUB kafka.shared.* 1\r\n")
                client.flush()
            alice.send(b"PUB kafka.shared 1\r\na\r\n")
            self.assertIn(b"-ERR 'Permissions Violation for Publish to", alice.flush())
            bob.send(b"PUB kafka.shared 1\r\nb\r\n")
            self.assertTrue(alice.message()[1].endswith(b"\r\n\r\nb"))
            self.assertEqual(bob.flush(), b"")  # bob may write, not read
        self.assertEqual(self.consume("admin", "shared", "g"), b"b")

    def ask(self, user, name, body="{}"):
        """Returns JetStream's response, or None if the request was denied."""
        with self.nats(user) as client:
            client.send(f"SUB _I 1\r\nPUB $JS.API.{name} _I {len(body)}\r\n{body}\r\n".encode())
            line = client.spoken()
            if line.startswith(b"-ERR 'Permissions Violation for Publish"):
                return None
            return json.loads(client.take(int(line.split()[-1])))

    def test_jetstream_asks_for_what_it_does_with_the_topic(self):
        stream = json.dumps({"name": "tasks", "subjects": ["tasks.>"]})
        self.assertIsNone(self.ask("alice", "STREAM.CREATE.tasks", stream))
        self.assertNotIn("error", self.ask("admin", "STREAM.CREATE.tasks", stream))
        self.addCleanup(self.admin.delete_topics, ["tasks"])
        for name in ("STREAM.INFO.tasks", "STREAM.MSG.GET.tasks", "CONSUMER.CREATE.tasks",
                     "CONSUMER.MSG.NEXT.tasks.C", "STREAM.PURGE.tasks", "STREAM.DELETE.tasks"):
            self.assertIsNone(self.ask("alice", name), name)
        self.assertEqual(self.ask("alice", "STREAM.NAMES")["total"], 0)
        self.assertEqual(self.ask("alice", "INFO")["streams"], 0)
        self.admin.create_acls([acl("alice", READ, "tasks")])
        self.assertNotIn("error", self.ask("alice", "STREAM.INFO.tasks"))
        self.assertIn("error", self.ask("alice", "STREAM.MSG.GET.tasks", '{"seq":1}'))
        self.assertIsNone(self.ask("alice", "STREAM.PURGE.tasks"))

    def test_copies_stop_when_their_maker_loses_the_right(self):
        for name in "first", "second":
            self.topic(name)
            self.assertNotIn("error", self.ask("admin", f"STREAM.CREATE.{name}", json.dumps(
                {"name": name, "subjects": [f"{name}.>"], "num_replicas": leatd.BROKER_COUNT,
                 "metadata": {"leat.adopt": "true"}})))
        rules = [acl("alice", READ, "first"), acl("alice", CREATE, "copy"),
                 acl("alice", READ, "copy"), acl("alice", WRITE, "copy"),
                 acl("alice", WRITE, "second")]
        self.admin.create_acls(rules)
        config = {"name": "copy", "subjects": ["copy.>"], "sources": [{"name": "first"}],
                  "republish": {"src": "copy.>", "dest": "second.>"}}
        made = self.ask("alice", "STREAM.CREATE.copy", json.dumps(config))
        self.assertNotIn("error", made)
        self.assertNotIn("mandate", json.dumps(made))
        self.addCleanup(self.admin.delete_topics, ["copy"])

        def counts(*expected):
            """Waits for these message counts in copy and second; returns copy's source info."""
            found = case.eventually(lambda: [
                info for info in [[self.ask("admin", f"STREAM.INFO.{name}")
                                   for name in ("copy", "second")]]
                if tuple(each["state"]["messages"] for each in info) == expected],
                60 * case.SLOWER, what=expected)
            return found[0][0]["sources"][0]

        def publish():
            with self.nats("admin") as client:
                client.send(b"PUB copy.a 1\r\na\r\nPUB first.a 1\r\na\r\n")
                client.flush()

        publish()
        self.assertNotIn("error", counts(2, 1))
        self.admin.delete_acls([rules[-1]])  # sourcing stays allowed, republishing does not
        publish()
        counts(4, 1)
        self.admin.create_acls([rules[-1]])
        self.admin.delete_acls([rules[0]])
        publish()
        self.assertTrue(case.eventually(
            lambda: "may not read" in json.dumps(counts(5, 2)), 60 * case.SLOWER))
        self.admin.create_acls([rules[0]])
        self.assertNotIn("error", counts(6, 2))

    def jetstream(self, user):
        client = jetstream.Client(self.nats_port, user=user, **{"pass": USERS[user]})
        self.addCleanup(client.close)
        return client

    def test_consumers_stop_when_the_right_is_lost(self):
        """This applies to the creator of a push consumer and to a client with a pending pull."""
        admin, alice = self.jetstream("admin"), self.jetstream("alice")
        admin.must("STREAM.CREATE.news", {"name": "news", "subjects": ["news.>"]})
        right = acl("alice", READ, "news")
        self.admin.create_acls([right])
        pushed = alice.subscribe("for.alice")
        made = alice.must("CONSUMER.CREATE.news.push", {"stream_name": "news", "config": {
            "durable_name": "push", "deliver_subject": "for.alice", "ack_policy": "none"}})
        self.assertNotIn("mandate", json.dumps(made))

        def is_bound(name="push"):
            return admin.must(f"CONSUMER.INFO.news.{name}").get("push_bound", False)

        def is_listed_as_bound():
            return admin.must("CONSUMER.LIST.news")["consumers"][0].get("push_bound", False)
        for look in (is_listed_as_bound, is_bound):
            for change, bound in ((self.admin.delete_acls, False), (self.admin.create_acls, True)):
                change([right])  # no message makes the consumer run
                case.eventually_equal(look, bound, 60 * case.SLOWER)
        alice.must("CONSUMER.CREATE.news.pull", {"stream_name": "news",
                                                 "config": {"durable_name": "pull"}})
        pulled = alice.ask("$JS.API.CONSUMER.MSG.NEXT.news.pull",
                           json.dumps({"batch": 10, "expires": 600 * 10**9}))
        admin.request("news.a", b"1")
        self.assertEqual([alice.next(sid).data for sid in (pushed, pulled)], [b"1", b"1"])
        self.admin.delete_acls([right])
        admin.request("news.a", b"2")
        self.assertEqual(alice.next(pulled).status, "408 Request Timeout")
        self.assertTrue(case.eventually(lambda: not is_bound(), 60 * case.SLOWER))
        self.assertEqual(alice.settle(), [])
        self.assertIn("may no longer read", admin.must("CONSUMER.WHY.news.push")["why"])
        self.server.restart()
        admin, alice = self.jetstream("admin"), self.jetstream("alice")
        pushed = alice.subscribe("for.alice")
        self.assertFalse(is_listed_as_bound())
        self.admin = self.connect(kafka.KafkaAdminClient, "admin")
        self.addCleanup(self.admin.close)
        self.admin.create_acls([right])
        self.assertEqual(alice.next(pushed).data, b"2")
        admin.must("STREAM.DELETE.news")

    def test_schedules_stop_when_their_maker_loses_the_right(self):
        admin, alice = self.jetstream("admin"), self.jetstream("alice")
        admin.must("STREAM.CREATE.timed", {"name": "timed", "subjects": ["timed.>"],
                                           "allow_msg_schedules": True})
        self.addCleanup(self.admin.delete_topics, ["timed"])
        right = acl("alice", WRITE, "timed")
        self.admin.create_acls([right])
        plan = [("Nats-Schedule", "@every 1s"), ("Nats-Schedule-Target", "timed.tick"),
                ("Leat-Mandate", "127.0.0.1 admin")]  # only the server may set this header
        self.assertNotIn("error", alice.request("timed.plan", b"tick", plan).json())

        def ticks():
            state = admin.must("STREAM.INFO.timed", {"subjects_filter": "timed.tick"})["state"]
            return state.get("subjects", {}).get("timed.tick", 0)
        self.assertTrue(case.eventually(ticks, 60 * case.SLOWER))
        last = admin.must("STREAM.MSG.GET.timed", {"last_by_subj": "timed.tick"})["message"]
        self.assertNotIn(b"Mandate", base64.b64decode(last["hdrs"]))
        self.admin.delete_acls([right])
        self.assertTrue(case.eventually(
            lambda: any("schedule publishes nothing" in line for line in self.server.lines),
            60 * case.SLOWER))
        count = ticks()
        self.assertIsNone(case.within(lambda: ticks() > count, 1.5), "it goes on")
        self.admin.create_acls([right])
        self.assertTrue(case.eventually(lambda: ticks() > count, 60 * case.SLOWER))
        producer = confluent_kafka.Producer(self.settings("admin"))
        errors = []
        producer.produce("timed", b"x", headers=dict(plan[:2]),
                         on_delivery=lambda err, _: errors.append(err))
        producer.flush(60)
        self.assertEqual(errors[0].code(), confluent_kafka.KafkaError.INVALID_RECORD)

    @unittest.skipUnless(os.environ.get("LEAT"), "built without the command leat")
    def test_leat(self):
        def leat(*arguments, code=0):
            done = subprocess.run(
                [os.environ["LEAT"], "acl", *arguments, "-b", f"127.0.0.1:{self.port}",
                 "-X", "security.protocol=sasl_plaintext", "-X", "sasl.mechanism=PLAIN",
                 "-X", "sasl.username=admin", "-X", f"sasl.password={USERS['admin']}"],
                check=False, capture_output=True, text=True, timeout=60 * case.SLOWER)
            self.assertEqual(done.returncode, code, done.stderr)
            return done.stdout or done.stderr

        def why(*arguments, code=0):
            answer = json.loads(leat("why", *arguments, "--format", "json", code=code))
            return answer["why"], [rule["name"] for rule in answer["rules"]]

        self.topic("bills")
        self.assertIn("there is no ACL", why("alice", "write", "bills", code=1)[0])
        leat("allow", "alice", "write,Create", "--prefix", "bil")
        self.assertIsNone(self.produce("alice", "bills"))
        self.assertEqual(why("alice", "describe", "bills"), ("an ACL allows it", ["bil"]))
        self.assertIn("no ACL allows it", why("bob", "write", "bills", code=1)[0])
        leat("deny", "*", "all", "bills", "--host", "127.0.0.1")
        self.assertEqual(self.produce("alice", "bills"),
                         confluent_kafka.KafkaError.TOPIC_AUTHORIZATION_FAILED)
        self.assertEqual(why("alice", "write", "bills"), ("an ACL allows it", ["bil"]))
        self.assertEqual(why("alice", "write", "bills", "--host", "127.0.0.1", code=1),
                         ("an ACL denies it", ["bills"]))
        leat("allow", "alice", "read", "bills", "group:g")
        rules = json.loads(leat("list", "alice", "read", "--format", "json"))
        self.assertEqual([(rule["kind"], rule["name"], rule["match"]) for rule in rules],
                         [("topic", "bills", "whole"), ("group", "g", "whole")])
        leat("delete", "alice", "any", "bills", "--yes")
        self.assertEqual(len(json.loads(leat("list", "alice", "--format", "json"))), 3)
        leat("delete", "alice", "--yes")
        leat("delete", "alice", "--yes", code=3)
        self.assertIn("a group has no operation write, only all, read",
                      leat("allow", "alice", "write", "group:g", code=2))
        self.assertEqual(len(self.admin.describe_acls(any_acl())[0]), 1)

    def nats(self, user):
        return nats.Client(self.nats_port, timeout_s=60 * case.SLOWER, user=user,
                           **{"pass": USERS[user]})


if __name__ == "__main__":
    unittest.main()
