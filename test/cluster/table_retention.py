"""The default retention deletes no row of a keyed source while its limits cannot be lifted."""
# SPDX-License-Identifier: Apache-2.0
import json
import time
import unittest

from lib import api
from lib import batch
from lib import browser
from lib.cluster import trio

TOPIC, CLUSTER_REFUSED = 2, 31
OLD_MS = int(time.time() * 1000) - 30 * 86_400_000
KEPT = {"retention.ms": "-1"}


class TableRetentionTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, routes=False, jetstream=False,
                                  settings="log.retention.check.interval.ms=50\n")

    def sql(self, statement):
        http = browser.Client(self.cluster[1].http_port)
        body = json.dumps({"sql": statement})
        trio.until(lambda: http.post("sql", body)[0] == 200, lambda: http.post("sql", body))

    def write_old_record(self, topic):
        with api.Client(self.cluster[2].port, trio.WAIT_S) as client:
            records = batch.build([(b"a", b'{"k":"a"}', [])], OLD_MS)
            trio.until(lambda: client.produce(topic, 0, records)[0] == 0)

    def start_of(self, topic):
        with api.Client(self.cluster[2].port, trio.WAIT_S) as client:
            earliest = {"partition_index": 0, "timestamp": -2, "current_leader_epoch": -1}
            answer = client.ask("ListOffsets", replica_id=-1,
                                topics=[{"name": topic, "partitions": [earliest]}])
        return answer["topics"][0]["partitions"][0]["offset"]

    def let_retention_run(self):
        """Waits until the leader has applied a topic's own limit twice."""
        for _ in range(2):
            name = f"clock{len(self.cluster.topics())}"
            self.cluster.create_topic(name, [[2]], {"retention.ms": "1000"})
            self.write_old_record(name)
            trio.until(lambda name=name: self.start_of(name) == 1)

    def refuse_lifts(self):
        self.cluster.controller.before["IncrementalAlterConfigs"] = lambda request: {"responses": [
            {"resource_type": TOPIC, "resource_name": each["resource_name"],
             "error_code": CLUSTER_REFUSED} for each in request["resources"]]}

    def wait_lifted(self, topics):
        lifted = {"retention.ms": "-1", "retention.bytes": "-1"}
        trio.until(lambda: all(self.cluster.controller.configs[TOPIC, topic] == lifted
                               for topic in topics))

    def test_a_new_topic_keeps_its_rows_while_the_controller_refuses(self):
        self.cluster.create_topic("stock", [[2, 3]], KEPT)
        self.sql("CREATE SOURCE IF NOT EXISTS stock (k TEXT PRIMARY KEY)")
        self.wait_lifted(["stock"])
        self.refuse_lifts()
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
        self.refuse_lifts()
        self.sql("CREATE SOURCE IF NOT EXISTS stock (k TEXT PRIMARY KEY)")
        self.cluster.freeze(3, fence=False)
        with self.cluster.controller.changed:  # as through a broker that knows no sources
            for topic in "stock", "events":
                self.cluster.controller.configure(TOPIC, topic, {"retention.ms": None})
            self.cluster.controller.commit()
        self.let_retention_run()
        self.assertEqual([self.start_of("stock"), self.start_of("events")], [0, 0])

        self.cluster.thaw(3)
        trio.until(lambda: self.start_of("events") == 1)
        self.let_retention_run()
        self.assertEqual(self.start_of("stock"), 0)

    def test_many_topics_are_lifted_and_a_refused_one_holds_up_no_other(self):
        topics = [f"t{number:03}" for number in range(200)]
        self.cluster.ask("CreateTopics", timeout_ms=30000, topics=[
            {"name": topic, "num_partitions": 1, "replication_factor": 1,
             "configs": [{"name": "retention.ms", "value": "-1"}]} for topic in topics])
        self.refuse_lifts()
        for topic in topics:
            self.sql(f"CREATE SOURCE IF NOT EXISTS {topic} (k TEXT PRIMARY KEY)")
        refuse = self.cluster.controller.before["IncrementalAlterConfigs"]
        self.cluster.controller.before["IncrementalAlterConfigs"] = lambda request: (
            refuse(request) if request["resources"][0]["resource_name"] == topics[0] else None)
        self.wait_lifted(topics[1:])


if __name__ == "__main__":
    unittest.main()
