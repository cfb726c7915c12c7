"""The default retention deletes no row of a keyed source while its limits cannot be lifted."""
# SPDX-License-Identifier: Apache-2.0
import json
import signal
import time
import unittest

from lib import api
from lib import batch
from lib import browser
from lib import bucket
from lib import tiered
from lib.cluster import tiering
from lib.cluster import trio

TOPIC, CLUSTER_REFUSED, NOT_CONTROLLER = 2, 31, 41
OLD_MS = int(time.time() * 1000) - 30 * 86_400_000
KEPT = {"retention.ms": "-1"}


def run_sql(http_port, statement):
    http = browser.Client(http_port)
    body = json.dumps({"sql": statement})
    trio.until(lambda: http.post("sql", body)[0] == 200, lambda: http.post("sql", body))


def refuse_lifts(controller):
    controller.before["IncrementalAlterConfigs"] = lambda request: {"responses": [
        {"resource_type": TOPIC, "resource_name": each["resource_name"],
         "error_code": CLUSTER_REFUSED} for each in request["resources"]]}


def reset_retention(controller, *topics):
    """Changes the settings as through a broker that knows no sources."""
    with controller.changed:
        for topic in topics:
            controller.configure(TOPIC, topic, {"retention.ms": None})
        controller.commit()


class TableRetentionTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, routes=False, jetstream=False,
                                  settings="log.retention.check.interval.ms=50\n")
        self.leader = self.cluster[2]

    def sql(self, statement):
        run_sql(self.cluster[1].http_port, statement)

    def write_old_record(self, topic):
        with api.Client(self.leader.port, trio.WAIT_S) as client:
            records = batch.build([(b"a", b'{"k":"a"}', [])], OLD_MS)
            trio.until(lambda: client.produce(topic, 0, records)[0] == 0)

    def start_of(self, topic):
        with api.Client(self.leader.port, trio.WAIT_S) as client:
            earliest = {"partition_index": 0, "timestamp": -2, "current_leader_epoch": -1}
            answer = client.ask("ListOffsets", replica_id=-1,
                                topics=[{"name": topic, "partitions": [earliest]}])
        return answer["topics"][0]["partitions"][0]["offset"]

    def let_retention_run(self):
        """Waits until the leader has applied a topic's own limit twice."""
        for _ in range(2):
            name = f"clock{len(self.cluster.topics())}"
            self.cluster.create_topic(name, [[self.leader.id]], {"retention.ms": "1000"})
            self.write_old_record(name)
            trio.until(lambda name=name: self.start_of(name) == 1)

    def wait_lifted(self, topics):
        lifted = {"retention.ms": "-1", "retention.bytes": "-1"}
        trio.until(lambda: all(self.cluster.controller.configs[TOPIC, topic] == lifted
                               for topic in topics))

    def test_a_new_topic_keeps_its_rows_while_the_controller_refuses(self):
        self.cluster.create_topic("stock", [[2, 3]], KEPT)
        self.sql("CREATE SOURCE IF NOT EXISTS stock (k TEXT PRIMARY KEY)")
        self.wait_lifted(["stock"])
        refuse_lifts(self.cluster.controller)
        self.cluster.ask("DeleteTopics", topics=[{"name": "stock"}], timeout_ms=30000)
        for topic in "stock", "events":
            self.cluster.create_topic(topic, [[2, 3]])
            self.write_old_record(topic)
        trio.until(lambda: self.start_of("events") == 1)
        self.let_retention_run()
        self.assertEqual(self.start_of("stock"), 0)

        self.cluster.restart(2, kill=True)
        self.cluster.wait_in_sync("stock")
        self.cluster.lead(2, "stock")
        self.let_retention_run()
        self.assertEqual(self.start_of("stock"), 0)

        del self.cluster.controller.before["IncrementalAlterConfigs"]
        self.wait_lifted(["stock"])
        self.assertEqual(self.start_of("stock"), 0)

    def test_a_limit_waits_until_the_leader_has_read_the_definitions(self):
        for topic in "stock", "events":
            self.cluster.create_topic(topic, [[2]], KEPT)
            self.write_old_record(topic)
        self.sql("CREATE SOURCE IF NOT EXISTS events (k TEXT)")
        self.cluster.lead(3, "__queries")
        refuse_lifts(self.cluster.controller)
        self.sql("CREATE SOURCE IF NOT EXISTS stock (k TEXT PRIMARY KEY)")
        self.cluster.freeze(3, fence=False)
        reset_retention(self.cluster.controller, "stock", "events")
        self.let_retention_run()
        self.assertEqual([self.start_of("stock"), self.start_of("events")], [0, 0])

        self.cluster.thaw(3)
        trio.until(lambda: self.start_of("events") == 1)
        self.let_retention_run()
        self.assertEqual(self.start_of("stock"), 0)

    def test_a_leader_of_the_definitions_must_know_which_are_committed(self):
        self.cluster.create_topic("first", [[1]])
        self.sql("CREATE SOURCE IF NOT EXISTS first (k TEXT)")
        self.leader = self.cluster.add()  # has no replica of the definitions
        for topic in "stock", "events":
            self.cluster.create_topic(topic, [[self.leader.id]], KEPT | {"min.insync.replicas": 1})
            self.write_old_record(topic)
        self.cluster.create_topic("early", [[self.leader.id]], {"min.insync.replicas": 1})
        self.write_old_record("early")
        trio.until(lambda: self.start_of("early") == 1)  # so it has read the first definition
        self.cluster.lead(1, "__queries")
        refuse_lifts(self.cluster.controller)
        self.cluster.freeze(self.leader, fence=False)
        self.sql("CREATE SOURCE IF NOT EXISTS stock (k TEXT PRIMARY KEY)")
        for node in 3, 2, 1:
            self.cluster.kill(node)
        # Without a second replica in sync, the leader keeps the high watermark that it has stored.
        self.cluster.controller.before["AlterPartition"] = lambda _: {"error_code": NOT_CONTROLLER}
        for node in 1, 2:
            self.cluster.start_node(node)
        self.cluster.wait_serving("__queries")
        self.cluster.thaw(self.leader)
        reset_retention(self.cluster.controller, "stock", "events")
        for _ in range(10):  # The node polls the definitions several times meanwhile.
            self.let_retention_run()
        self.assertEqual(self.start_of("stock"), 0)

        del self.cluster.controller.before["AlterPartition"]
        trio.until(lambda: self.start_of("events") == 1)
        self.let_retention_run()
        self.assertEqual(self.start_of("stock"), 0)

    def test_many_topics_are_lifted_and_a_refused_one_holds_up_no_other(self):
        topics = [f"t{number:03}" for number in range(200)]
        self.cluster.ask("CreateTopics", timeout_ms=30000, topics=[
            {"name": topic, "num_partitions": 1, "replication_factor": 1,
             "configs": [{"name": "retention.ms", "value": "-1"}]} for topic in topics])
        refuse_lifts(self.cluster.controller)
        for topic in topics:
            self.sql(f"CREATE SOURCE IF NOT EXISTS {topic} (k TEXT PRIMARY KEY)")
        refuse = self.cluster.controller.before["IncrementalAlterConfigs"]
        self.cluster.controller.before["IncrementalAlterConfigs"] = lambda request: (
            refuse(request) if request["resources"][0]["resource_name"] == topics[0] else None)
        self.wait_lifted(topics[1:])


class TieredTest(tiering.Case):
    """The records are an hour old. `stock` also keeps the copied ones on the disk."""

    def nodes(self, kafka, **options):
        return super().nodes(kafka=f"{kafka}\nlog.retention.ms: 60000\n"
                                   "log.retention.check.interval.ms: 50", **options)

    def objects(self, topic):
        with self.log.client() as client:
            (found,) = client.ask("Metadata", topics=[{"name": topic}])["topics"]
        name = bucket.id_text(found["topic_id"])
        return {key for key in list(self.bucket.objects)
                if name in key and key.endswith((".v1", ".v2"))}

    def filled(self, topic, settings):
        self.create(topic, tiered.SETTINGS | KEPT | settings, replicas=(1, 2))
        log = tiered.Log(topic, self.log.port)
        log.fill(2)
        self.until(lambda: self.objects(topic))
        if not settings:
            log.wait_tiered()
        return log

    def wait_expired(self, log):
        self.until(lambda: log.offset(tiered.EARLIEST) == len(log.sent)
                   and not self.objects(log.name))

    def test_no_record_leaves_the_disk_or_the_bucket(self):
        orders, events, clock = (self.filled(name, {}) for name in ("orders", "events", "clock"))
        stock = self.filled("stock", {"local.retention.bytes": "-2"})
        objects = {log: self.objects(log.name) for log in (orders, events, stock)}
        refuse_lifts(self.quorum)
        for topic in "orders", "stock":
            run_sql(self.members[1].http_port,
                    f"CREATE SOURCE IF NOT EXISTS {topic} (k TEXT PRIMARY KEY)")

        def check(*logs):
            for log in logs:
                self.assertEqual(log.offset(tiered.EARLIEST), 0, log.name)
                log.check()
                self.assertLessEqual(objects[log], self.objects(log.name))
            self.assertEqual(stock.offset(tiered.EARLIEST_LOCAL), 0)

        self.until(lambda: self.quorum.elect(3, "__queries"))
        self.members[3].process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.members[3].process.send_signal, signal.SIGCONT)
        reset_retention(self.quorum, "orders", "events", "stock")
        with self.quorum.changed:
            self.quorum.configure(TOPIC, "clock", {"retention.ms": "60000"})
            self.quorum.commit()
        self.wait_expired(clock)
        check(orders, events, stock)

        self.members[3].process.send_signal(signal.SIGCONT)
        self.wait_expired(events)
        check(orders, stock)


if __name__ == "__main__":
    unittest.main()
