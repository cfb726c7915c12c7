"""Continuous queries on two members: statements at either node, and changes of leader."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import json
import os
import signal
import time
import unittest

import confluent_kafka

from lib import api
from lib import browser
from lib import case
from lib import controller
from lib import jetstream
from lib import leatd
from lib.cluster import queries
from lib.cluster.failover import COPY
from lib.cluster.failover import START_MS
from lib.cluster.failover import STATE
from lib.cluster.failover import SUMS
from lib.cluster.failover import TRANSACTIONS
from lib.cluster.failover import WAIT_S
from lib.cluster.failover import QueryCase
from lib.cluster.failover import order
from lib.cluster.member import Member

SETTINGS = ("transaction.state.log.num.partitions=1\ntransaction.state.log.min.isr=1\n"
            "offsets.topic.replication.factor=1\n")
TOPIC_AUTHORIZATION_FAILED, EXISTS, INELIGIBLE_REPLICA = 29, 36, 107


class Elections(queries.Controllers):
    """Also places replicas on all brokers, changes ISRs, and elects the leaders that a test asks
    for."""
    VERSIONS = {**controller.VERSIONS, "DeleteTopics": (1, 6)}

    def __init__(self):
        self.ids = {}         # topic name: id
        self.triggers = {}    # topic name: a function to call when it is created
        self.partitions = {}  # (topic id, index): the fields of its record
        self.uninformed = None  # a node that gets no new metadata
        super().__init__()

    def change(self, fields, **changes):
        fields.update(changes, partition_epoch=fields["partition_epoch"] + 1)
        self.append(controller.record(3, "partition", 2, **fields))

    def create(self, topic, is_trial):
        if topic["name"] in self.ids:
            return EXISTS
        self.ids[topic["name"]] = topic_id = b"\1" + os.urandom(15)
        nodes = sorted(self.brokers)
        places = [each["broker_ids"] for each in topic.get("assignments") or ()] or [
            nodes[i % len(nodes):] + nodes[:i % len(nodes)] for i in range(topic["num_partitions"])]
        self.append(controller.record(2, "topic", 0, name=topic["name"], topic_id=topic_id))
        for each in topic.get("configs") or ():
            self.append(controller.record(4, "config", 0, resource_type=2,
                                          resource_name=topic["name"], **each))
        for i, replicas in enumerate(places):
            self.partitions[topic_id, i] = fields = {"partition_epoch": -1}
            isr = [node for node in replicas if not self.brokers[node][1]]
            self.change(fields, topic_id=topic_id, partition_id=i, replicas=replicas, isr=isr,
                        leader=isr[0], leader_epoch=0, directories=[bytes(16)] * len(replicas))
        self.triggers.pop(topic["name"], lambda: None)()
        return 0

    def on_fetch(self, request):
        answer = super().on_fetch(request)
        if request.get("replica_state", request)["replica_id"] == self.uninformed:
            self.changed.wait(0.05)
            offset = request["topics"][0]["partitions"][0]["fetch_offset"]
            answer["responses"][0]["partitions"][0].update(records=b"", high_watermark=offset)
        return answer

    def on_deletetopics(self, request):
        gone = [each["topic_id"] for each in request["topics"]]
        self.ids = {name: each for name, each in self.ids.items() if each not in gone}
        self.partitions = {key: each for key, each in self.partitions.items() if key[0] not in gone}
        return super().on_deletetopics(request)

    def alter(self, node, topic_id, asked):
        fields = self.partitions.get((topic_id, asked["partition_index"]), {})
        if fields.get("leader") != node or fields["partition_epoch"] != asked["partition_epoch"]:
            return {"partition_index": asked["partition_index"], "error_code": 95}
        isr = [each["broker_id"] for each in asked["new_isr_with_epochs"]]
        if any(self.brokers[each][1] for each in isr):
            return {"partition_index": asked["partition_index"], "error_code": INELIGIBLE_REPLICA}
        self.change(fields, isr=isr)
        return {"partition_index": asked["partition_index"], "leader_id": node, **{
            key: fields[key] for key in ("leader_epoch", "isr", "partition_epoch")}}

    def on_alterpartition(self, request):
        return {"topics": [{"topic_id": topic["topic_id"], "partitions": [
            self.alter(request["broker_id"], topic["topic_id"], each)
            for each in topic["partitions"]]} for topic in request["topics"]]}

    def elect(self, node, prefix="", is_alone=False):
        """Makes the node the leader of the topics with this prefix, once it is in sync."""
        def chosen():
            ids = [each for name, each in self.ids.items() if name.startswith(prefix)]
            return [fields for key, fields in self.partitions.items() if key[0] in ids]
        with self.changed:
            assert self.changed.wait_for(
                lambda: all(node in fields["isr"] for fields in chosen()), WAIT_S), chosen()
            for other in set(self.brokers) - {node} if is_alone else ():
                self.brokers[other][1] = True  # until its next heartbeat
                self.append(controller.record(17, "broker_registration_change", 3, fenced=1,
                                              broker_id=other, broker_epoch=self.brokers[other][0]))
            for fields in chosen():
                self.change(fields, leader=node, isr=[node] if is_alone else fields["isr"],
                            leader_epoch=fields["leader_epoch"] + (fields["leader"] != node))
            self.changed.notify_all()


class FailoverTest(QueryCase):
    def setUp(self):
        self.controller = Elections()
        self.addCleanup(self.controller.close)
        self.controller.set("min.insync.replicas", 1)
        self.count = 0

    def member(self, node, role="broker", extra=""):
        member = Member(f"127.0.0.1:{self.controller.port}", member=role, node=node,
                        extra=SETTINGS + extra, nats_port=leatd.free_port())
        member.config += "jetstream {}\n"
        self.addCleanup(member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(member.tail()))
        return member

    def run_members(self, *members):
        for member in members:
            member.start()
        for member in members:
            self.until(member.report, lambda report: report["state"] == "running")
        with self.controller.changed:
            self.controller.create({"name": "orders", "num_partitions": 2}, False)
            self.controller.changed.notify_all()
        for member in members:
            self.until(lambda member=member: self.ask(member, "SELECT 1 FROM orders").text,
                       lambda text: "There is no topic" not in text)
        return members

    def write(self, member, count=40):
        # Without idempotence, a retry after an election could store a record twice.
        producer = confluent_kafka.Producer(
            {**case.connect(member.address), "linger.ms": 1, "enable.idempotence": True})
        errors = []
        for number in range(self.count, self.count + count):
            producer.produce("orders", order(number), partition=number % 2,
                             on_delivery=lambda error, _: errors.append(error))
        self.count += count
        self.assertEqual(producer.flush(WAIT_S), 0)
        self.assertEqual([error for error in errors if error], [])

    def assert_right(self, member):
        for name in ("copy", "sums"):
            self.status(member, name, state="running", records_in=self.count)
        self.assert_equal_to(member, "copy", COPY)
        self.assert_equal_to(member, "sums", SUMS)

    def test_queries_follow_the_leader_of_their_state(self):
        first, second = self.run_members(self.member(7), self.member(8))
        self.write(first)
        self.rows(first, f"CREATE MATERIALIZED VIEW copy WITH (commit = '5ms') AS {COPY}")
        self.rows(second, f"CREATE MATERIALIZED VIEW sums "
                  f"WITH (commit = '5ms', parallelism = 2) AS {SUMS}")
        self.controller.elect(7, STATE)
        by_key = next(name for name in self.controller.ids if name.endswith(".by-key"))
        self.controller.elect(8, by_key)
        self.controller.elect(8, TRANSACTIONS)
        self.write(first)
        self.status(second, "sums", node=7)
        self.assert_right(second)
        self.until(lambda: self.rows(second, f'SELECT count(*) AS n FROM "{by_key}" '
                                     "WHERE _offset = 0"), lambda rows: rows == [{"n": 0}])

        # The frozen node wakes up with old positions, an old epoch and input to process.
        self.controller.elect(7)
        self.write(first)
        first.process.send_signal(signal.SIGSTOP)
        self.controller.elect(8, is_alone=True)
        self.until(lambda: self.ask(second, "SELECT node FROM sys.queries").rows,
                   lambda rows: rows == [{"node": 8}] * 2)
        self.write(second)
        self.assert_right(second)
        first.process.send_signal(signal.SIGCONT)
        self.status(first, "sums", node=8)
        self.rows(first, "ALTER MATERIALIZED VIEW sums PAUSE")
        self.status(second, "sums", state="paused")
        self.rows(second, "ALTER MATERIALIZED VIEW sums RESUME")
        self.write(second)
        self.assert_right(first)

        # A node that was down during a DROP deletes its state file once it has caught up.
        self.controller.elect(7)
        second.kill()
        self.controller.elect(7, is_alone=True)
        self.write(first)
        self.assert_right(first)
        files = second.data / "continuous"
        self.assertEqual(len(list(files.glob("*.db"))), 5)
        self.rows(first, "DROP MATERIALIZED VIEW sums")
        self.assertEqual(sorted(name for name in self.controller.ids if name[0] != "_"),
                         ["copy", "copy.dead", "orders"])
        second.start()
        self.status(second, "copy", state="running", node=7, records_in=self.count)
        self.until(lambda: list(files.glob("*.db")), lambda paths: len(paths) == 1)
        self.assertEqual([first.stop(), second.stop()], [0, 0])

    def test_a_thawed_node_does_not_take_a_trimmed_by_key_topic_for_a_loss(self):
        first, second = self.run_members(self.member(7), self.member(8))
        self.rows(first, f"CREATE MATERIALIZED VIEW sums "
                  f"WITH (commit = '5ms', parallelism = 2) AS {SUMS}")
        self.write(first)
        self.status(first, "sums", records_in=self.count, lag=0)
        by_key = next(name for name in self.controller.ids if name.endswith(".by-key"))
        self.controller.elect(7, STATE)
        self.controller.elect(8, by_key)
        self.write(first)
        self.status(first, "sums", state="running", node=7, records_in=self.count, lag=0)
        self.assert_equal_to(first, "sums", SUMS)
        self.controller.uninformed = 7
        first.process.send_signal(signal.SIGSTOP)
        self.controller.elect(8, is_alone=True)
        self.status(second, "sums", node=8)
        self.write(second)
        self.assert_equal_to(second, "sums", SUMS)
        self.until(lambda: self.rows(second, f'SELECT _offset FROM "{by_key}"'),
                   lambda rows: rows == [])
        first.process.send_signal(signal.SIGCONT)
        said = self.until(first.tail, lambda text: "has continued" in text or "deleted b" in text)
        self.assertNotIn("deleted before", said)
        self.controller.uninformed = None
        self.status(first, "sums", state="running", node=8)

    def test_a_backlog_of_a_view_on_another_node_closes_no_window_early(self):
        first, second = self.run_members(self.member(7), self.member(8))
        self.rows(first, "CREATE MATERIALIZED VIEW timed WITH (commit = '5ms') AS "
                         "SELECT shop AS _key, id * 100 AS at FROM orders")
        before = set(self.controller.ids)
        self.rows(first, "CREATE MATERIALIZED VIEW counted WITH (commit = '5ms', idle = 'off') AS "
                         "SELECT count(*) AS n FROM TUMBLE(timed, at, 100000) "
                         "GROUP BY window_start")
        self.controller.elect(7, STATE)
        self.controller.elect(8, next(name for name in set(self.controller.ids) - before
                                      if name.startswith(STATE)))
        self.write(first, 14)
        self.status(second, "counted", node=8, records_in=14)
        self.status(second, "timed", node=7, records_out=14)
        self.rows(first, "ALTER MATERIALIZED VIEW timed PAUSE")
        self.write(first, 30100 - 14)
        self.rows(first, "ALTER MATERIALIZED VIEW timed RESUME")
        self.status(second, "counted", records_in=30100, records_out=30, dead_letters=0)
        self.assertEqual(self.rows(second, "SELECT DISTINCT n FROM counted"), [{"n": 1000}])

    def test_a_lookup_sees_the_records_that_replace_truncated_ones(self):
        def put(member, key):
            producer = confluent_kafka.Producer(case.connect(member.address))
            producer.produce("orders", order(0), key, partition=0)
            self.assertEqual(producer.flush(WAIT_S), 0)

        def finds(*keys):
            self.until(lambda: self.ask(first, "SELECT _key FROM LATEST(orders) WHERE _key IN "
                                               "('kept', 'lost', 'new') ORDER BY 1").rows,
                       lambda rows: rows == [{"_key": key} for key in keys])

        first, second = self.run_members(self.member(7), self.member(8))
        put(first, "kept")
        second.kill()
        self.controller.elect(7, is_alone=True)
        put(first, "lost")
        finds("kept", "lost")
        first.process.send_signal(signal.SIGSTOP)
        second.start()
        self.until(second.report, lambda report: report["state"] == "running")
        with self.controller.changed:
            for fields in self.controller.partitions.values():
                self.controller.change(fields, leader=8, isr=[8],
                                       leader_epoch=fields["leader_epoch"] + 1)
            self.controller.changed.notify_all()
        put(second, "new")
        first.process.send_signal(signal.SIGCONT)
        self.until(lambda: self.ask(first, "SELECT 1 FROM orders WHERE _key = 'new'").rows, bool)
        self.assertEqual(self.rows(first, "SELECT _offset FROM LATEST(orders) WHERE _key = 'new'"),
                         [{"_offset": 1}])
        finds("kept", "new")

    def test_a_view_is_not_read_without_its_definition(self):
        first, second = self.run_members(self.member(7), self.member(8))
        self.rows(first, f"CREATE MATERIALIZED VIEW sums AS {SUMS}")
        for _ in range(2):
            self.write(first)
            self.status(first, "sums", records_in=self.count)
        self.controller.elect(7, "__queries")
        self.controller.elect(8, "sums")
        self.assert_equal_to(second, "sums", SUMS)
        self.assertEqual(second.stop(), 0)
        first.kill()
        second.start()
        select = "SELECT sum(n) AS n FROM sums"
        answer = self.until(lambda: self.ask(second, select),
                            lambda answer: not answer.error or "__queries" in answer.text)
        self.assertEqual(answer.status, 500, answer.rows)
        first.start()
        answer = self.until(lambda: self.ask(second, select), lambda answer: not answer.error)
        self.assertEqual(answer.rows, [{"n": self.count}])

    def test_a_starting_node_waits_for_its_topics(self):
        first, second = self.run_members(self.member(7), self.member(8))
        self.rows(first, f"CREATE MATERIALIZED VIEW sums AS {SUMS}")
        self.assertEqual(second.stop(), 0)
        second.start()
        began_s = time.monotonic()
        answer = self.ask(second, "SELECT n FROM sums")
        if answer.error and "has not loaded the topics" in answer.text:
            self.assertGreater(time.monotonic() - began_s, 4)

    def test_a_source_is_not_read_without_its_definition(self):
        first, second = self.run_members(self.member(7), self.member(8))
        producer = confluent_kafka.Producer(case.connect(first.address))
        for number in 1, 2:
            producer.produce("orders", order(number), "same")
        self.assertEqual(producer.flush(WAIT_S), 0)
        create = "CREATE SOURCE orders (id INT) WITH (envelope = 'upsert')"
        self.assertIn("orders retention.ms=-1", self.ask(first, create).text)
        self.controller.set("retention.ms", -1, topic="orders")
        self.until(lambda: self.ask(first, create).status, lambda status: status == 200)
        select = "SELECT id FROM orders"
        self.controller.elect(8)
        self.until(lambda: self.ask(second, select).rows, lambda rows: rows == [{"id": 2}])
        with self.controller.changed:
            fields = self.controller.partitions[self.controller.ids["__queries"], 0]
            self.controller.change(fields, leader=-1, leader_epoch=fields["leader_epoch"] + 1)
            self.controller.changed.notify_all()
        self.assertEqual(first.stop(), 0)
        first.start()
        answer = self.until(lambda: self.ask(first, select),
                            lambda answer: not answer.error or "__queries" in answer.text)
        self.assertEqual(answer.status, 500, answer.rows)
        self.assertTrue(self.rows(first, "SELECT * FROM sys.partitions"))
        self.assertEqual(self.rows(second, select), [{"id": 2}])
        self.controller.elect(8, "__queries")
        self.assertEqual(self.rows(first, select), [{"id": 2}])

    def test_statements_at_two_nodes_at_once(self):
        members = self.run_members(self.member(7), self.member(8))
        self.write(members[0])

        def race(*statements):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                return list(pool.map(self.ask, members, statements))
        answers = race(*[f"CREATE MATERIALIZED VIEW copy AS {COPY}"] * 2)
        self.assertEqual(sorted(each.status for each in answers), [200, 400],
                         [each.text for each in answers])
        self.assertIn("already exists", "".join(each.text for each in answers))
        window = "FROM TUMBLE({0}, {1}, INTERVAL '{2}' SECOND) GROUP BY window_start"
        answers = race("CREATE SOURCE orders (id INTEGER, shop TEXT, ts INTEGER, "
                       "WATERMARK FOR ts AS ts)", f"CREATE MATERIALIZED VIEW sums AS {SUMS}")
        self.assertEqual([each.error for each in answers], [None, None])
        self.assertEqual(sum(name.startswith(STATE) for name in self.controller.ids), 2)
        self.assert_right(members[1])

        # A view takes the watermark of a view that runs on the other node.
        for node, name, select in (
                (7, "fine", "count(*) AS n " + window.format("orders", "ts", 1)),
                (8, "coarse", "sum(n) AS n " + window.format("fine", "_timestamp", 3))):
            before = set(self.controller.ids)
            self.rows(members[0], f"CREATE MATERIALIZED VIEW {name} WITH (idle = 'off') AS "
                      f"SELECT window_start AS since, {select}")
            self.controller.elect(node, min(set(self.controller.ids) - before))
        self.status(members[0], "coarse", node=8, state="running")
        self.write(members[0], 25)
        self.until(lambda: self.ask(members[0], "SELECT since, n FROM coarse ORDER BY 1").rows,
                   lambda rows: rows == [{"since": START_MS + i, "n": 30} for i in (0, 3000)])

        # The other node completes a statement whose node never learns that the topic exists.
        self.controller.elect(8)
        self.controller.triggers["orphan"] = members[0].kill
        with self.assertRaises(OSError):
            self.ask(members[0], f"CREATE MATERIALIZED VIEW orphan AS {COPY}")
        self.controller.elect(8, is_alone=True)
        self.status(members[1], "orphan", node=8, records_in=self.count)
        self.assert_equal_to(members[1], "orphan", COPY)

    def test_the_queries_of_a_standalone_server_rest_while_it_is_a_member(self):
        member = self.member(7, role="no").start()
        client = jetstream.Client(member.nats_port)
        self.addCleanup(client.close)
        client.api("STREAM.CREATE.events", {"name": "events", "subjects": ["events"]})
        self.write(member, 1)
        self.rows(member, "CREATE MATERIALIZED VIEW alone AS SELECT id FROM orders")
        self.status(member, "alone", records_out=1)
        self.assertEqual(member.stop(), 0)
        address = f"127.0.0.1:{self.controller.port}"
        member.write(address, "broker", 7, SETTINGS)
        self.run_members(member)
        self.assertIn("are kept, but do not run", "".join(member.lines))
        self.write(member)
        self.rows(member, f"CREATE MATERIALIZED VIEW copy AS {COPY}")
        self.assertEqual(self.rows(member, "SELECT name FROM sys.queries"), [{"name": "copy"}])
        for statement in ("CREATE SINK s INTO events AS SELECT * FROM orders",
                          "CREATE MATERIALIZED VIEW v AS SELECT * FROM events"):
            self.assertIn("events exists only on this node", self.ask(member, statement).text)
        self.rows(member, "DROP MATERIALIZED VIEW copy")
        self.assertEqual(member.stop(), 0)
        self.assertEqual(len(list((member.data / "continuous").glob("*.db"))), 1)
        member.write(address, "no", 7, SETTINGS)
        member.start()
        self.count = 2
        self.write(member, 1)
        self.status(member, "alone", records_out=2)

    def test_an_acl_on_all_topics_does_not_reach_the_definitions(self):
        def acl(number, resource, name, operation):
            self.controller.add(controller.record(
                18, "access_control_entry", 0, id=bytes([number]) * 16, resource_type=resource,
                resource_name=name, pattern_type=3, principal="User:ANONYMOUS", host="*",
                operation=operation, permission_type=3))
        acl(1, 2, "*", 2)  # all operations on all topics
        member, = self.run_members(self.member(7, extra=(
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")))
        self.write(member)
        self.rows(member, f"CREATE MATERIALIZED VIEW copy AS {COPY}")
        self.status(member, "copy", records_in=self.count)
        client = api.Client(member.port)
        self.addCleanup(client.close)

        def codes():
            names = [name for name in self.controller.ids if name.startswith("__queries")]
            fetched = client.ask("Fetch", 12, replica_id=-1, session_epoch=-1, topics=[
                {"topic": name, "partitions": [{"partition": 0, "partition_max_bytes": 1}]}
                for name in names])["responses"]
            written = client.ask("Produce", 12, acks=1, topic_data=[
                {"name": name, "partition_data": [{"index": 0, "records": b""}]}
                for name in names])["responses"]
            return ([each["partitions"][0]["error_code"] for each in fetched]
                    + [each["partition_responses"][0]["error_code"] for each in written])
        self.assertEqual(codes(), [TOPIC_AUTHORIZATION_FAILED] * 4)

        # Nor does a mask. The topic that follows it shows when it has arrived.
        self.controller.set("leat.mask.all", json.dumps(
            {"prefix": "_", "rules": ["id=null"], "users": ["ANONYMOUS"]}))
        with self.controller.changed:
            self.controller.create({"name": "later", "num_partitions": 1}, False)
            self.controller.changed.notify_all()
        self.until(lambda: self.ask(member, "SELECT * FROM later").status, lambda code: code == 200)
        self.assertEqual(codes(), [TOPIC_AUTHORIZATION_FAILED] * 4)
        self.assertEqual(self.ask(member, "SELECT * FROM __queries").status, 403)

        # The controller would permit these requests, so they must not reach it.
        for name in [name for name in self.controller.ids if name.startswith("__queries")]:
            resources = [{"resource_type": 2, "resource_name": name, "configs": []}]
            for request, version, fields in (
                    ("CreateTopics", 7, {"topics": [{"name": "other"}, {"name": name}]}),
                    ("CreatePartitions", 3, {"topics": [{"name": name, "count": 9}]}),
                    ("DeleteTopics", 5, {"topic_names": ["orders", name]}),
                    ("DeleteTopics", 6, {"topics": [{"name": name}]}),
                    ("DeleteTopics", 6, {"topics": [{"name": None,
                                                     "topic_id": self.controller.ids[name]}]}),
                    ("AlterConfigs", 2, {"resources": resources}),
                    ("IncrementalAlterConfigs", 1, {"resources": resources})):
                self.assertEqual(browser.error_codes(client.ask(request, version, **fields)),
                                 {TOPIC_AUTHORIZATION_FAILED}, request)
        # A producer that asks for its topic before the node knows it causes a CreateTopics.
        self.assertEqual([(name, request) for name, request, _ in self.controller.envelopes
                          if name != "CreateTopics" or len(request["topics"]) > 1], [])
        acl(2, 4, "kafka-cluster", 9)  # ClusterAction
        self.until(codes, lambda found: TOPIC_AUTHORIZATION_FAILED not in found)
        client.ask("DeleteTopics", 6, topics=[
            {"name": None, "topic_id": self.controller.ids["__queries"]}])
        self.assertNotIn("__queries", self.controller.ids)

    def test_an_unreadable_definition_pauses_only_its_query(self):
        first, second = self.run_members(self.member(7), self.member(8))
        self.write(first)
        for name in "kept", "later":
            self.rows(first, f"CREATE MATERIALIZED VIEW {name} AS {SUMS}")
        self.status(first, "later", records_in=self.count)
        value = self.rows(first, "SELECT CAST(_value AS TEXT) AS v FROM __queries "
                                 "WHERE _key = 'qlater' ORDER BY _offset")[-1]["v"]
        producer = confluent_kafka.Producer(case.connect(first.address))
        producer.produce("__queries", value.replace(" AS ", " WITH (next = 1) AS ", 1), "qlater")
        self.assertEqual(producer.flush(WAIT_S), 0)
        for member in first, second:
            self.assertIn("cannot read", self.status(member, "later", state="paused")["reason"])
        self.write(first)
        self.status(second, "kept", state="running", records_in=self.count)
        self.rows(second, "DROP MATERIALIZED VIEW later")
        self.assertNotIn("later", self.controller.ids)
        self.assertEqual(sum(name.startswith(STATE) for name in self.controller.ids), 1)

    def test_definitions_are_not_stored_in_a_topic_that_a_client_has_created(self):
        member, = self.run_members(self.member(7))
        client = api.Client(member.port)
        self.addCleanup(client.close)
        for name in ("__queries", "wanted"):
            client.ask("Metadata", 12, topics=[{"name": name}], allow_auto_topic_creation=True)
        self.controller.wait(lambda node: node.envelopes)
        self.assertEqual(self.controller.envelopes[0][1]["topics"][0]["name"], "wanted")
        with self.controller.changed:  # as through a Java broker
            self.controller.create({"name": "__queries", "num_partitions": 1}, False)
            self.controller.changed.notify_all()
        statement = f"CREATE MATERIALIZED VIEW copy AS {COPY}"
        self.write(member)
        self.assertIn("must have cleanup.policy=compact", self.ask(member, statement).text)
        self.assertEqual(self.rows(member, "SELECT * FROM __queries"), [])
        self.controller.set("cleanup.policy", "compact", topic="__queries")
        self.controller.set("delete.retention.ms", 315360000000, topic="__queries")
        self.until(lambda: self.ask(member, statement), lambda answer: not answer.error)
        self.status(member, "copy", records_in=self.count)


if __name__ == "__main__":
    unittest.main()
