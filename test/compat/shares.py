"""Share groups in a real Kafka cluster, with Java and leatd as leaders and coordinators."""
# SPDX-License-Identifier: Apache-2.0
import collections
import json
import subprocess
import unittest

import confluent_kafka

from lib import api
from lib import case
from lib.compat.cluster import JAVA
from lib.compat.cluster import START_S
from lib.compat.cluster import WithCluster

STATE, OFFSETS = "__share_group_state", "__consumer_offsets"
DISCONNECTED = "unexpected error"  # as the Java client reports it


class Reader:
    """A share group member that accepts every record and logs its events."""

    def __init__(self, test, servers, topic, group):
        self.path = test.kafka.folder / f"{group}-{next(case.names)}.txt"
        with open(self.path, "w", encoding="utf-8") as out:
            self.process = subprocess.Popen(
                [*JAVA, "org.apache.kafka.tools.VerifiableShareConsumer", "--bootstrap-server",
                 servers, "--topic", topic, "--group-id", group, "--acknowledgement-mode", "sync",
                 "--offset-reset-strategy", "earliest", "--verbose"], stdout=out, stderr=out)
        test.addCleanup(self.process.wait)
        test.addCleanup(self.process.kill)
        test.addCleanup(lambda: case.has_failed(test) and print(
            self.path.name, self.path.read_text(encoding="utf-8")[-3000:]))

    def events(self, name):
        lines = self.path.read_text(encoding="utf-8").splitlines()
        found = [json.loads(line) for line in lines if line[:1] == "{" and line[-1:] == "}"]
        return [each for each in found if each["name"] == name]

    def acknowledged(self):
        """Returns how many acknowledgements of each offset the server confirmed."""
        return collections.Counter(
            (part["partition"], offset) for event in self.events("offsets_acknowledged")
            if event["success"] for part in event["partitions"] for offset in part["offsets"])

    def unanswered(self):
        """Returns the offsets of the acknowledgements that lost their connection."""
        return {(part["partition"], offset) for event in self.events("offsets_acknowledged")
                if DISCONNECTED in event.get("error", "")
                for part in event["partitions"] for offset in part["offsets"]}

    def stop(self):
        self.process.terminate()
        self.process.wait(START_S)


class SharesTest(WithCluster):
    settings = ("offsets.topic.num.partitions=1\nshare.coordinator.state.topic.num.partitions=1\n"
                "share.coordinator.state.topic.replication.factor=1\n"
                "share.coordinator.state.topic.min.isr=1\n")

    def setUp(self):
        self.member = self.member(member="broker", node=14, extra=self.settings)
        self.wait_state(self.member, "running")
        self.servers = f"127.0.0.1:{self.kafka.ports['broker']},127.0.0.1:{self.member.port}"
        self.written, self.has_killed = 0, False

    def ask(self, name, version, **fields):
        """Sends a request to Kafka's broker, which is always running."""
        client = api.Client(self.kafka.ports["broker"])
        answer = client.ask(name, version, **fields)
        client.close()
        return answer

    def create(self, topic, replicas, policy="delete"):
        answer = self.ask("CreateTopics", 7, topics=[
            {"name": topic, "num_partitions": -1, "replication_factor": -1,
             "assignments": [{"partition_index": 0, "broker_ids": replicas}],
             "configs": [{"name": "cleanup.policy", "value": policy}]}])
        self.assertEqual(answer["topics"][0]["error_code"], 0, answer)

    def wait_led(self, topic, leader, in_sync):
        def places():
            part = self.ask("Metadata", 12, topics=[{"name": topic}])["topics"][0]["partitions"][0]
            return (part["leader_id"], sorted(part["replica_nodes"]), sorted(part["isr_nodes"]))
        wanted = (leader, sorted(in_sync), sorted(in_sync))
        case.eventually(lambda: places() == wanted, START_S, 0.2, what=places)

    def move(self, replicas, *topics):
        """Reassigns the topics. The first replica leads if the current leader is removed."""
        answer = self.ask("AlterPartitionReassignments", 0, topics=[
            {"name": topic, "partitions": [{"partition_index": 0, "replicas": replicas}]}
            for topic in topics])
        self.assertEqual(answer["error_code"], 0, answer)
        for topic in topics:
            self.wait_led(topic, replicas[0], replicas)

    def write(self, count=500):
        producer = confluent_kafka.Producer({"bootstrap.servers": self.servers, "acks": "all",
                                             "message.timeout.ms": 120000})
        for _ in range(count):
            producer.produce("led", b"%d" % self.written)
            self.written += 1
        self.assertEqual(producer.flush(START_S), 0)

    def read_all(self, *readers):
        """Checks that each record is acknowledged exactly once. A killed leader may have stored an
        acknowledgement without confirming it."""
        def seen():
            return sum((reader.acknowledged() for reader in readers), collections.Counter())

        def done():
            return set(seen()).union(*(each.unanswered() for each in readers if self.has_killed))
        case.eventually(lambda: len(done()) >= self.written, START_S, 0.5,
                        lambda: f"{len(done())} of {self.written}")
        found = seen()
        self.assertEqual([each for each, times in found.items() if times > 1], [])

    def test_roles_move(self):
        self.create("led", [14, 1])
        self.create(OFFSETS, [1], "compact")
        self.create(STATE, [1])
        reader = Reader(self, self.servers, "led", "g")
        self.write()
        self.read_all(reader)
        self.move([14], STATE)          # the member loads Kafka's state
        self.write()
        self.read_all(reader)
        self.move([14], OFFSETS)
        other = Reader(self, self.servers, "led", "g")
        self.write()
        self.read_all(reader, other)

        self.move([14, 1], STATE, OFFSETS)
        self.write()
        self.member.kill()              # and Kafka loads the member's
        self.has_killed = True
        self.write()
        self.read_all(reader, other)
        self.member.start()
        self.wait_led("led", 1, [14, 1])
        self.move([14], "led", STATE, OFFSETS)
        self.write()
        self.read_all(reader, other)
        self.assertEqual([each.process.poll() for each in (reader, other)], [None, None])
        self.assertEqual(self.member.stop(), 0, self.member.tail())


if __name__ == "__main__":
    unittest.main()
