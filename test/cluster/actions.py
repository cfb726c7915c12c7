"""Every action of the console works at every node, with the rights of its user."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import struct
import types
import unittest
import urllib.request

from lib import api
from lib import browser
from lib import jetstream
from lib import rights
from lib.cluster import trio

UNKNOWN_TOPIC, NO_LEADER, NO_COORDINATOR, TOPIC_DENIED, GROUP_DENIED = 3, 5, 15, 29, 30
NON_EMPTY_GROUP, GROUP_NOT_FOUND = 68, 69
GROUP, LITERAL, DESCRIBE, ALLOW = 3, 3, 8, 3
# The nodes are ANONYMOUS. Eve may describe the groups, and nothing else. Alice has an account.
CONFIG = """accounts { SHOP { users: [ { user: alice, password: a } ] } }
authorization { users: [ { user: root, password: r }, { user: eve, password: e } ] }
kafka { anonymous: true }
"""
SETTINGS = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:root;User:alice
leat.audit.log=true
offsets.topic.num.partitions=1
share.coordinator.state.topic.num.partitions=1
""" + "".join(f"group.{kind}.{name}session.timeout.ms=600000\n"
              for kind in ("consumer", "share", "streams") for name in ("", "max."))
DESCRIBE_APIS = {"Classic": ("DescribeGroups", "groups"), **{
    kind: (f"{kind}GroupDescribe", "group_ids") for kind in ("Consumer", "Share", "Streams")}}


class Console(browser.Client):
    def __init__(self, node, user="root"):
        super().__init__(node.http_port, user, user[0])

    def get(self, path):
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/api/v1/{path}",
                                         headers=self.headers)
        with urllib.request.urlopen(request, timeout=trio.WAIT_S) as response:
            return json.load(response)

    def must(self, path, body=b""):
        status, text = self.post(path, body)
        assert status == 200, (path, status, text)
        return [json.loads(line) for line in text.splitlines()]

    def column(self, statement):
        rows = self.must("sql", json.dumps({"sql": statement}))
        return [next(iter(row.values())) for row in rows]

    def starts(self, topic):
        return self.column(f"SELECT start_offset FROM sys.partitions WHERE topic = '{topic}'")

    def trim(self, topic, offset, partitions=range(3)):
        """Returns the error code of each partition."""
        (result,) = self.kafka("alter", "DeleteRecords", timeout_ms=30000, topics=[
            {"name": topic, "partitions": [{"partition_index": index, "offset": offset}
                                           for index in partitions]}])["topics"]
        return [each["error_code"] for each in result["partitions"]]

    def delete_group(self, group):
        return self.kafka("alter", "DeleteGroups", groups_names=[group])["results"][0]["error_code"]

    def describe(self, kind, group=None):
        name, field = DESCRIBE_APIS[kind]
        return self.kafka("describe", name, include_authorized_operations=True,
                          **{field: [group or kind]})["groups"][0]

    def fill(self, topic, count):
        trio.until(lambda: self.starts(topic) == [0] * 3, lambda: self.starts(topic))
        for number in range(3 * count):
            self.must(f"publish?topic={topic}&partition={number % 3}", b"x")

    def reset(self, group, topic):
        path = f"groups/offsets?group={group}&topic={topic}"
        trio.until(lambda: self.post(path, "0 1")[0] == 200)


class ActionsTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = trio.start_for_class(cls, config=CONFIG, settings=SETTINGS)
        if Console(cls.cluster[1]).post("login")[0] == 405:
            raise unittest.SkipTest("leatd was built without the console")
        created = cls.cluster.ask("CreateAcls", creations=[
            {"resource_type": GROUP, "resource_name": "*", "resource_pattern_type": LITERAL,
             "principal": "User:eve", "host": "*", "operation": DESCRIBE,
             "permission_type": ALLOW}])
        assert not browser.error_codes(created), created
        cls.cluster.create_topic("orders", [[1], [2], [3]])
        Console(cls.cluster[1]).fill("orders", 2)
        with contextlib.closing(api.Client(cls.cluster[1].port, timeout_s=trio.WAIT_S)) as client:
            trio.until(lambda: client.ask("FindCoordinator", 3, key="g")["error_code"] == 0)
        cls.coordinator = cls.cluster.lead(1, "__consumer_offsets")
        Console(cls.coordinator).reset("idle", "orders")
        cls.join_groups()

    @classmethod
    def join_groups(cls):
        """Creates a group of each kind with one member, which reads orders."""
        client = api.Client(cls.coordinator.port, timeout_s=trio.WAIT_S)
        cls.addClassCleanup(client.close)
        subscription = {"subscribed_topic_names": ["orders"]}
        for kind, fields in (
                ("Consumer", subscription | {"rebalance_timeout_ms": 600000,
                                             "topic_partitions": []}),
                ("Share", subscription),
                ("Streams", rights.streams_join(types.SimpleNamespace(topic="orders")))):
            beat = client.ask(f"{kind}GroupHeartbeat", group_id=kind, member_id="m", **fields)
            assert beat["error_code"] == 0, beat
        topics = struct.pack(">hih6s", 0, 1, 6, b"orders")
        joined = client.ask(
            "JoinGroup", 3, group_id="Classic", session_timeout_ms=600000, protocol_type="consumer",
            rebalance_timeout_ms=600000,
            protocols=[{"name": "range", "metadata": topics + struct.pack(">i", -1)}])
        synced = client.ask(
            "SyncGroup", 3, group_id="Classic", generation_id=joined["generation_id"],
            member_id=joined["member_id"], assignments=[{
                "member_id": joined["member_id"],
                "assignment": topics + struct.pack(">iiii", 2, 0, 1, -1)}])
        assert synced["error_code"] == 0, synced

    def setUp(self):
        trio.show_on_failure(self, self.cluster)

    def test_the_console_names_its_node(self):
        for node in self.cluster:
            about = Console(node).get("console")
            self.assertEqual(about["node_id"], node.id)
            self.assertCountEqual(about["nodes"], [
                {"id": each.id, "name": each.name, "connected": True} for each in self.cluster])
            self.assertEqual(Console(node, "eve").get("console")["nodes"],
                             [{"id": node.id, "name": node.name, "connected": True}])

    def test_records_are_deleted_in_all_partitions(self):
        self.cluster.create_topic("trimmed", [[1, 2], [2, 3], [3, 1]])
        Console(self.cluster[1]).fill("trimmed", 3)
        for node in self.cluster:
            console = Console(node)
            self.assertEqual(Console(node, "eve").trim("trimmed", 3), [TOPIC_DENIED] * 3)
            self.assertEqual(console.starts("trimmed"), [node.id - 1] * 3)
            self.assertEqual(console.trim("trimmed", node.id, range(4)), [0, 0, 0, UNKNOWN_TOPIC])
            self.assertEqual(console.starts("trimmed"), [node.id] * 3)
            self.assertEqual(console.trim("missing", 0), [UNKNOWN_TOPIC] * 3)

    def test_members_are_listed(self):
        for kind in DESCRIBE_APIS:
            wanted = Console(self.coordinator).describe(kind)
            self.assertEqual((wanted["error_code"], len(wanted["members"])), (0, 1), kind)
            limited = Console(self.coordinator, "eve").describe(kind)
            self.assertEqual(limited["error_code"], 0 if kind == "Classic" else TOPIC_DENIED)
            for node in self.cluster.others(self.coordinator):
                self.assertEqual(Console(node).describe(kind), wanted)
                self.assertEqual(Console(node, "eve").describe(kind) | {"error_message": None},
                                 limited | {"error_message": None})
                self.assertEqual(Console(node).describe(kind, "none")["error_code"],
                                 GROUP_NOT_FOUND)

    def test_a_group_is_diagnosed(self):
        for group in (*DESCRIBE_APIS, "idle", "none"):
            for user, watch_ms in ("root", 250 * (group == "Consumer")), ("eve", 0):
                path = f"groups/why?group={group}&watch={watch_ms}"
                wanted = Console(self.coordinator, user).get(path)
                for node in self.cluster.others(self.coordinator):
                    self.assertEqual(Console(node, user).get(path), wanted, (group, user))

    def test_offsets_are_reset_and_groups_deleted(self):
        for node in self.cluster:
            console, lag = Console(node), "SELECT lag FROM sys.groups WHERE name = 'old'"
            console.must("groups/offsets?group=old&topic=orders", "0 1\n1 0")
            self.assertEqual(Console(node, "eve").delete_group("old"), GROUP_DENIED)
            self.assertEqual(console.column(lag), [3])
            self.assertEqual([console.delete_group(group) for group in ("old", "old", "Classic")],
                             [0, GROUP_NOT_FOUND, NON_EMPTY_GROUP])
            self.assertEqual(console.column(lag), [])

    def test_the_audit_log_names_the_user(self):
        console = Console(self.cluster.others(self.coordinator)[0])
        console.reset("audited", "orders")
        self.assertEqual(console.delete_group("audited"), 0)
        query = json.dumps({"sql": "SELECT _value ->> 'principal' FROM __audit_log WHERE "
                                   "_value ->> 'api' = 'DeleteGroups' AND _value LIKE '%audited%'"})
        trio.until(lambda: b"User:root" in console.post("sql", query)[1],
                   lambda: console.post("sql", query))

    def test_an_account_reaches_only_its_own_topics_and_groups(self):
        first = Console(self.cluster[1], "alice")
        trio.until(lambda: first.post("topics/create?topic=orders&partitions=3")[0] == 200)
        first.fill("orders", 3)
        for node in self.cluster:
            alice = Console(node, "alice")
            trio.until(lambda alice=alice, node=node: alice.starts("orders") == [node.id - 1] * 3)
            self.assertEqual(alice.trim("orders", node.id), [0] * 3)
            self.assertEqual(alice.starts("orders"), [node.id] * 3)
            alice.reset("idle", "orders")
            group = alice.describe("Classic", "idle")
            self.assertEqual((group["group_id"], group["group_state"]), ("idle", "Empty"))
            self.assertEqual(alice.describe("Consumer")["error_code"], GROUP_NOT_FOUND)
            self.assertEqual([alice.delete_group("idle") for _ in range(2)], [0, GROUP_NOT_FOUND])
        root = Console(self.cluster[1])
        self.assertEqual(root.starts("orders"), [0] * 3)
        self.assertEqual(root.describe("Classic", "idle")["group_state"], "Empty")

    def nats(self, node):
        client = jetstream.Client(self.cluster[node].nats_port, timeout_s=trio.WAIT_S, user="root",
                                  **{"pass": "r"})
        self.addCleanup(client.close)
        return client

    def test_buckets_are_created_and_written(self):
        for node in self.cluster:
            Console(node).must(f"buckets/create?bucket={node}&holds=keys")
        Console(self.cluster[1]).must("buckets/create?bucket=files&holds=objects&replicas=3")
        self.assertEqual(len(self.cluster.partition("OBJ_files").replicas), 3)
        self.cluster.settle()
        for node in self.cluster:
            console = Console(node)
            trio.until(lambda c=console: len(c.column(
                "SELECT name FROM sys.topics WHERE name IN ('KV_n1', 'OBJ_files') "
                "AND subjects IS NOT NULL")) == 2)
            console.must(f"publish?topic=KV_n1&key={node}", b"value")
            console.must(f"objects?bucket=files&part={node}", b"data")
            console.must(f"objects?bucket=files&about={node}", b"{}")
            console.must(f"objects?bucket=files&purge={node}")
        client = self.nats(1)
        self.assertEqual([client.must(f"STREAM.INFO.{name}")["state"]["messages"]
                          for name in ("KV_n1", "OBJ_files")], [3, 3])

    def test_requests_get_their_replies(self):
        client = self.nats(1)
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": 3})
        client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {"durable_name": "c"}})
        for node in self.cluster:
            console = Console(node)
            trio.until(lambda c=console: c.column(
                "SELECT subjects FROM sys.topics WHERE name = 'S'") == ["s.>"])
            self.assertEqual(Console(node, "eve").post("publish/nats?subject=s.a", b"x")[0], 403)
            (answer,) = console.must("publish/nats?subject=s.a&wait=1", b"x")
            self.assertEqual(json.loads(answer["reply"])["seq"], node.id)
            self.assertIn("why", console.get("groups/why?type=jetstream&group=S/c"))

    def test_without_a_node_only_its_own_part_fails(self):
        """It runs last, because it kills a node."""
        self.cluster.kill(self.coordinator, fence=False)
        console = Console(self.cluster[2])
        self.assertEqual(console.delete_group("idle"), NO_COORDINATOR)
        self.assertEqual(console.get("groups/why?group=idle&watch=0")["reason"],
                         "coordinator-loading")
        self.cluster.controller.fence(self.coordinator.id)
        self.cluster.settle()
        self.assertEqual(console.trim("orders", 1), [NO_LEADER, 0, 0])


if __name__ == "__main__":
    unittest.main()
