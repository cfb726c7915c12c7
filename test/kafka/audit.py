"""The audit log records changes, denials and the client's identity, but no secrets."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import re
import tempfile
import time
import unittest
import urllib.error
import urllib.request

import confluent_kafka

from lib import api
from lib import case
from lib import leatd
from lib import rights
from lib import world

TOPIC = "__audit_log"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
PASSWORDS = {"admin": "adminsecret", "user": "usersecret"}
ACTIONS = {
    "CreateTopics": "topic.create", "CreatePartitions": "topic.grow", "DeleteRecords": "topic.trim",
    "IncrementalAlterConfigs": "config.alter", "AlterConfigs": "config.alter",
    "DeleteTopics": "topic.delete", "CreateAcls": "acl.create", "DeleteAcls": "acl.delete",
    "AlterClientQuotas": "quota.alter", "AlterUserScramCredentials": "user.create",
    "RenewDelegationToken": "token.renew", "ExpireDelegationToken": "token.expire",
    "OffsetDelete": "offsets.delete", "DeleteGroups": "group.delete",
    "WriteTxnMarkers": "transaction.end"}


class AuditTest(case.ServerCase):
    """admin is a super user; user has no permissions."""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.http_port = leatd.free_port(), leatd.free_port()
        users = ", ".join(f"{name}: {word}" for name, word in PASSWORDS.items())
        cls.config = f"""http: "127.0.0.1:{cls.http_port}"
        kafka {{
            listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
            sasl.enabled.mechanisms: PLAIN
            users {{ {users} }}
            authorizer.class.name: {AUTHORIZER}
            super.users: "User:admin"
            delegation.token.secret.key: throwaway
        }}"""
        cls.serve(listens=False)

    def connect(self, user, password=None):
        client = api.Client(self.port, timeout_s=30 * case.SLOWER, client_id="tester")
        self.addCleanup(client.close)
        self.answer = client.login(user, password or PASSWORDS[user])
        return client

    def setUp(self):
        super().setUp()
        self.admin = self.connect("admin")
        self.consumer = confluent_kafka.Consumer({
            **case.connect(f"127.0.0.1:{self.port}"), "group.id": "none",
            "enable.auto.commit": False,
            "security.protocol": "sasl_plaintext", "sasl.mechanisms": "PLAIN",
            "sasl.username": "admin", "sasl.password": PASSWORDS["admin"]})
        self.addCleanup(self.consumer.close)
        self.seen = []
        self.mark()

    def mark(self):
        """Writes a marker event and returns all events between the previous marker and this one."""
        name = self.topic_name("mark")
        answer = self.admin.ask("CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1}])
        self.assertEqual(answer["topics"][0]["error_code"], 0)
        found = self.consumer.assignment()
        if not found:
            self.consumer.assign([confluent_kafka.TopicPartition(TOPIC, 0, 0)])
        events = []
        while not events or events[-1].get("name") != name:
            message = self.consumer.poll(60 * case.SLOWER)
            self.assertIsNotNone(message, f"{name} is not in the audit log: {events}")
            if message.error():  # the topic does not exist yet
                continue
            self.seen.append(message.value())
            events.append(json.loads(message.value()))
        return events[:-1]

    def changes(self, name, **fields):
        """Sends a request as admin; returns its audit events without the common fields."""
        answer = self.admin.ask(name, **fields)
        self.assertEqual(world.codes(answer) - {0}, set(), answer)
        told, events = [], self.mark()
        if leatd.IS_FOUNDED and name in ("DeleteGroups", "DeleteRecords", "OffsetDelete",
                                         "WriteTxnMarkers"):
            # Another node logs this event, so it may follow the marker.
            events = events or case.eventually(self.mark, 60 * case.SLOWER)
        for event in events:
            common = {key: event.pop(key) for key in
                      ("event", "api", "principal", "address", "client")}
            self.assertEqual(common, {"event": "change", "api": name, "principal": "User:admin",
                                      "address": "127.0.0.1", "client": "tester"})
            self.assertEqual(event.pop("action"), ACTIONS[name])
            told.append(event)
        return told

    def test_topics(self):
        topics = [self.topic_name(), self.topic_name()]
        self.assertEqual(self.changes("CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1} for name in topics]),
            [{"resource": "topic", "name": name} for name in topics])
        topic = {"resource": "topic", "name": topics[0]}
        self.assertEqual(self.changes("CreatePartitions", topics=[{"name": topics[0], "count": 3}]),
                         [{**topic, "partitions": 3}])
        self.assertEqual(self.changes("CreatePartitions", validate_only=True,
                                      topics=[{"name": topics[0], "count": 4}]), [])
        self.assertEqual(self.changes("DeleteRecords", topics=[
            {"name": topics[0], "partitions": [{"partition_index": 2, "offset": -1}]}]),
            [{**topic, "partition": 2, "log_start": 0}])
        self.assertEqual(self.changes("IncrementalAlterConfigs", resources=[
            {"resource_type": 2, "resource_name": topics[0], "configs": [
                {"name": "retention.ms", "config_operation": 0, "value": "1000"},
                {"name": "cleanup.policy", "config_operation": 1, "value": None}]}]),
            [{**topic, "settings": ["retention.ms=1000", "cleanup.policy"]}])
        self.assertEqual(self.changes("AlterConfigs", resources=[
            {"resource_type": 2, "resource_name": topics[0], "configs": [
                {"name": "retention.ms", "value": "2000"}]}]),
            [{**topic, "settings": ["retention.ms=2000"]}])
        self.assertEqual(self.changes("DeleteTopics", topics=[{"name": topics[0]}]), [topic])

    def test_rights(self):
        acl = {"resource_type": 2, "resource_name": "a", "resource_pattern_type": 4,
               "principal": "User:x", "host": "*", "operation": 3, "permission_type": 2}
        told = [{"resource": "acl", "acl": {"deny": "read", "pattern": "prefixed",
                                            "principal": "User:x", "host": "*", "topic": "a"}}]
        self.assertEqual(self.changes("CreateAcls", creations=[acl]), told)
        self.assertEqual(self.changes("DeleteAcls", filters=[rights.any_acl("User:x")]), told)
        self.assertEqual(self.changes("AlterClientQuotas", entries=[
            {"entity": [{"entity_type": "user", "entity_name": None}],
             "ops": [{"key": "producer_byte_rate", "value": 1e9, "remove": False}]}]),
            [{"resource": "quota", "of": {"user": None}, "limits": {"producer_byte_rate": 1e9}}])

    def test_users(self):
        salted = b"saltedsecret".ljust(32)
        self.assertEqual(self.changes("AlterUserScramCredentials", upsertions=[
            {"name": "new", "mechanism": 1, "iterations": 4096, "salt": b"pepper",
             "salted_password": salted}]), [{"resource": "user", "name": "new"}])
        token = self.admin.ask("CreateDelegationToken", max_lifetime_ms=-1)
        event, = self.mark()
        self.assertEqual((event["resource"], event["name"], event["owner"], event["expires_ms"]),
                         ("token", token["token_id"], "admin", token["expiry_timestamp_ms"]))
        for name in "RenewDelegationToken", "ExpireDelegationToken":
            event, = self.changes(name, hmac=token["hmac"])
            self.assertEqual(set(event), {"resource", "expires_ms"})
        self.changes("IncrementalAlterConfigs", resources=[
            {"resource_type": 4, "resource_name": "1", "configs": [
                {"name": "num.partitions", "config_operation": 0, "value": "1234"}]}])
        log = b"\n".join(self.seen)
        self.assertIn(b'"settings":["num.partitions"]', log)
        for secret in (*PASSWORDS.values(), "pepper", "saltedsecret"):
            self.assertNotIn(secret.encode(), log)

    def world_with_group(self):
        """In a cluster, the event of the group's commit may follow a marker."""
        w = world.World(self.admin)
        group = w.group
        case.eventually(lambda: any(event.get("name") == group for event in self.mark()),
                        60 * case.SLOWER)
        return w

    def test_commits_without_a_member_are_counted(self):
        w = self.world_with_group()
        for offset in range(5):
            answer = self.admin.ask("OffsetCommit", 9 + offset % 2, group_id=w.group, topics=[
                {**({"topic_id": w.topic_id} if offset % 2 else {"name": w.topic}),
                 "partitions": [{"partition_index": 0, "committed_offset": offset}]}])
            self.assertEqual(world.codes(answer), {0})
        self.admin.ask("OffsetCommit", 9, group_id=w.group, topics=[
            {"name": "absent", "partitions": [{"partition_index": 0, "committed_offset": 0}]}])
        self.consumer.close()
        self.server.restart()
        self.setUp()

        def commits():
            self.mark()
            return [(event["action"], event["topic"], event.get("repeats", 0))
                    for event in map(json.loads, self.seen) if event.get("name") == w.group]
        # If the minute ends meanwhile, the next commit is written again.
        case.eventually(lambda: sum(repeats or 1 for *_, repeats in commits()) == 6,
                        60 * case.SLOWER, what=commits)
        self.assertEqual({commit[:2] for commit in commits()}, {("offsets.commit", w.topic)})
        self.assertLessEqual(len(commits()), 4)

    def test_an_aborted_transaction(self):
        w = world.World(self.admin)
        marker = {"producer_id": 7, "producer_epoch": 0, "coordinator_epoch": 0,
                  "topics": [{"name": w.topic, "partition_indexes": [0]}]}
        self.mark()
        self.assertEqual(self.changes("WriteTxnMarkers", markers=[marker]),
                         [{"resource": "topic", "name": w.topic}])

    def test_groups(self):
        w = self.world_with_group()
        self.assertEqual(self.changes("OffsetDelete", group_id=w.group, topics=[
            {"name": w.topic, "partitions": [{"partition_index": 0}]}]),
            [{"resource": "group", "name": w.group, "topic": w.topic}])
        w = self.world_with_group()
        self.assertEqual(self.changes("DeleteGroups", groups_names=[w.group]),
                         [{"resource": "group", "name": w.group}])

    def test_every_refusal(self):
        """A client without permissions sends each request of the permission matrix."""
        user, refusals, told = self.connect("user"), set(rights.REFUSALS.values()), set()
        for number, row in enumerate(rights.ROWS):
            with self.subTest(row=number, api=row.api):
                fields = row.fields(world.World(self.admin))
                self.mark()
                answer = user.ask(row.api, row.version, **fields)
                if not world.codes(answer) & refusals:
                    continue
                events = self.mark()
                # a repeated denial of the same cluster operation is not logged again
                self.assertTrue(events or row.api in told)
                told.add(row.api)
                for event in events:
                    self.assertEqual(
                        [event[key] for key in ("event", "api", "principal", "address")],
                        ["refusal", row.api, "User:user", "127.0.0.1"])
                    self.assertIn("operation", event)

    def test_what_is_refused(self):
        user, name = self.connect("user"), self.topic_name()
        user.ask("Metadata", topics=None)  # filters the topics; this is not a denial
        user.ask("DeleteTopics", topics=[{"name": name}])
        user.ask("DescribeAcls", resource_type_filter=1, pattern_type_filter=1, operation=1,
                 permission_type=1)
        told = [{key: event[key] for key in ("operation", "resource", "name")}
                for event in self.mark()]
        self.assertEqual(told, [
            {"operation": "delete", "resource": "topic", "name": name},
            {"operation": "describe", "resource": "cluster", "name": "kafka-cluster"}])

    def test_logins(self):
        self.connect("admin", "wrongsecret")
        self.assertNotEqual(self.answer["error_code"], 0)
        event, = self.mark()
        self.assertEqual([event[key] for key in ("event", "api", "user", "mechanism", "address")],
                         ["refusal", "SaslAuthenticate", "admin", "PLAIN", "127.0.0.1"])
        self.assertNotIn("wrongsecret", json.dumps(event))

    def test_logins_over_http(self):
        """Failures are delayed like other logins; a request without a user name is not a login."""
        def ask(login):
            request = urllib.request.Request(
                f"http://127.0.0.1:{self.http_port}/subjects",
                headers=login and {"Authorization": "Basic " + base64.b64encode(login).decode()})
            try:
                with urllib.request.urlopen(request, timeout=60) as answer:
                    return answer.status
            except urllib.error.HTTPError as error:
                return error.code
        self.assertEqual(ask(b"admin:adminsecret"), 200)
        self.assertEqual(ask({}), 401)
        self.assertEqual(self.mark(), [])
        for login in b"admin:wrongsecret", b"eve:wrongsecret", b"wrongsecret":
            start = time.monotonic()
            self.assertEqual(ask(login), 401)
            self.assertGreaterEqual(time.monotonic() - start, 0.1)
        events = self.mark()
        for event, user in zip(events, ("admin", "eve", None), strict=True):
            self.assertEqual([event.get(key) for key in ("event", "api", "user", "address")],
                             ["refusal", "HTTP", user, "127.0.0.1"])
        self.assertNotIn("wrongsecret", json.dumps(events))
        said = "".join(self.server.lines)
        self.assertIn("login failed: Invalid username or password user=eve peer=127.0.0.1", said)
        self.assertNotIn("wrongsecret", said)

    def test_repeats_are_counted(self):
        user, name = self.connect("user"), self.topic_name()
        for _ in range(100):
            user.ask("DeleteTopics", topics=[{"name": name}])
        first, *_ = self.mark()
        self.consumer.close()
        self.assertEqual(self.server.stop(), 0)
        self.server.start()
        self.setUp()
        found = [json.loads(text) for text in self.seen]
        events = [event for event in found if event.get("name") == name]
        self.assertEqual(sum(event.pop("repeats", 1) for event in events), 100)
        # The counts are written once a minute, which may be between two of the requests.
        self.assertIn(events, [[first] * count for count in (2, 3, 4)])

    def test_nobody_else_writes_it(self):
        w = world.World(self.admin)
        answer = self.admin.ask("Produce", 12, acks=-1, timeout_ms=1000, topic_data=[
            {"name": TOPIC, "partition_data": [{"index": 0, "records": w.records()}]}])
        self.assertNotEqual(world.codes(answer) - {0}, set())
        answer = self.admin.ask("DeleteTopics", topics=[{"name": TOPIC}])
        self.assertNotEqual(answer["responses"][0]["error_code"], 0)
        answer = self.admin.ask("DeleteRecords", topics=[
            {"name": TOPIC, "partitions": [{"partition_index": 0, "offset": -1}]}])
        self.assertNotEqual(world.codes(answer) - {0}, set())


class OffTest(case.ServerCase):
    """Without the setting, the audit topic does not exist."""

    def test_no_topic(self):
        self.make_topic()
        with self.raw() as client:
            self.assertNotIn(TOPIC, str(client.metadata()))


class DefaultTest(unittest.TestCase):

    def test_it_is_on_if_clients_must_log_in(self):
        def is_on(config):
            with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
                file.write(config)
                file.flush()
                code, printed = leatd.run(["-c", file.name, "--check"])
            self.assertEqual(code, 0, printed)
            return bool(re.search(r"leat\.audit\.log\W+true", printed))
        login = "authorization { token: t }\nkafka { listen: none\n%s }"
        member = ("process.roles: broker, node.id: 1, controller.listener.names: CONTROLLER\n"
                  'controller.quorum.bootstrap.servers: "127.0.0.1:9093", anonymous: true')
        self.assertTrue(is_on(login % ""))
        self.assertFalse(is_on(login % "leat.audit.log: false"))
        self.assertFalse(is_on("kafka {}"))
        self.assertFalse(is_on(f"authorization {{ token: t }}\nkafka {{ {member} }}"))


if __name__ == "__main__":
    unittest.main()
