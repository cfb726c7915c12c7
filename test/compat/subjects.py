"""NATS clients and queries at a leatd see a Kafka cluster's topics, whichever broker leads."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import time
import unittest

import confluent_kafka

from lib import api
from lib import case
from lib import leatd
from lib import nats
from lib.compat.cluster import SESSION_S
from lib.compat.cluster import WithCluster

PARTITIONS = 4
WAIT_S = 60 * case.SLOWER


class ViewsTest(WithCluster):
    def setUp(self):
        self.nats_port = leatd.free_port()
        self.member = self.member(member="broker", nats_port=self.nats_port)
        self.wait_state(self.member, "running")
        self.kafka_client = api.Client(self.kafka.ports["broker"])
        self.addCleanup(self.kafka_client.close)
        self.seen = []  # (partition, offset, value)

    def client(self, subject):
        client = nats.Client(self.nats_port, WAIT_S)
        self.addCleanup(client.close)
        client.send(f"SUB {subject} 1\r\n".encode())
        client.flush()
        return client

    def places(self, topic):
        """Returns the leader and the ISR of each partition, as the member sees them."""
        report = self.member.report("?topics=1")
        ids = [each["id"] for each in report["topics"] if each["name"] == topic]
        return {each["partition"]: (each["leader"], set(each["isr"]))
                for each in report["partitions"] if each["topic"] in ids}

    def create(self, topic, *replicas):
        """Creates a topic. The first replica of each partition is its leader."""
        answer = self.kafka_client.ask("CreateTopics", timeout_ms=60000, topics=[
            {"name": topic, "num_partitions": -1, "replication_factor": -1, "assignments": [
                {"partition_index": i, "broker_ids": ids} for i, ids in enumerate(replicas)]}])
        self.assertEqual(answer["topics"][0]["error_code"], 0, answer)
        wanted = {i: (ids[0], set(ids)) for i, ids in enumerate(replicas)}
        case.eventually(lambda: self.places(topic) == wanted, SESSION_S, 0.1,
                        what=lambda: self.places(topic))

    def move(self, topic, *replicas):
        """Reassigns the topic's only partition and elects the first replica."""
        answer = self.kafka_client.ask("AlterPartitionReassignments", timeout_ms=60000, topics=[
            {"name": topic, "partitions": [{"partition_index": 0, "replicas": replicas}]}])
        self.assertEqual(answer["error_code"], 0, answer)

        def is_led():
            self.kafka_client.ask("ElectLeaders", election_type=0, timeout_ms=60000,
                                  topic_partitions=[{"topic": topic, "partitions": [0]}])
            return self.places(topic)[0] == (replicas[0], set(replicas))
        case.eventually(is_led, SESSION_S, 0.5, what=lambda: self.places(topic))

    def take(self, reader, count):
        for _ in range(count):
            line, payload = reader.message()
            head, value = payload.split(b"\r\n\r\n", 1)
            offset = head.split(b"Leat-Offset: ")[1].split(b"\r\n")[0]
            self.seen.append((int(line.split()[1].split(b".")[-1]), int(offset), value.decode()))

    def publish(self, topic, *values):
        """Publishes each value with its own key and waits for the PubAcks."""
        inbox = f"_INBOX.{next(case.names)}"
        client = self.client(inbox)
        for value in values:
            head = f"NATS/1.0\r\nLeat-Key: {value}\r\n\r\n"
            client.send(f"HPUB kafka.{topic} {inbox} {len(head)} {len(head) + len(value)}\r\n"
                        f"{head}{value}\r\n".encode())
        answers = [json.loads(client.message()[1]) for _ in values]
        self.assertEqual([each for each in answers if "error" in each], [])
        return answers

    def consume(self, topic, count):
        """Reads the topic with a Kafka client; the result has the same format as in take()."""
        consumer = confluent_kafka.Consumer({
            "bootstrap.servers": f"127.0.0.1:{self.kafka.ports['broker']}", "group.id": "none",
            "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition(topic, i, 0) for i in self.places(topic)])
        messages = consumer.consume(count, WAIT_S)
        return sorted((each.partition(), each.offset(), each.value().decode())
                      for each in messages)

    def test_both_leaders(self):
        self.create("orders", *[[1, 7], [7, 1]] * (PARTITIONS // 2))
        reader = self.client("kafka.orders.*")
        answers = self.publish("orders", *(f"n{i}" for i in range(40)))
        self.assertEqual({each["partition"] for each in answers}, set(range(PARTITIONS)))
        producer = confluent_kafka.Producer({
            "bootstrap.servers": f"127.0.0.1:{self.kafka.ports['broker']}"})
        for i in range(40):
            producer.produce("orders", f"k{i}", f"k{i}")
        self.assertEqual(producer.flush(WAIT_S), 0)
        self.take(reader, 80)
        self.assertEqual(sorted(self.seen), self.consume("orders", 80))
        for partition in range(PARTITIONS):
            offsets = [offset for at, offset, _ in self.seen if at == partition]
            self.assertEqual(offsets, list(range(len(offsets))))

    def query(self, sql):
        connection = http.client.HTTPConnection("127.0.0.1", self.member.http_port, timeout=WAIT_S)
        self.addCleanup(connection.close)
        connection.request("POST", "/api/v1/sql", json.dumps({"sql": sql}),
                           {"Content-Type": "application/json"})
        return [tuple(json.loads(line).values()) for line in connection.getresponse()]

    def test_queries(self):
        """Queries see the same records as a read_committed consumer, from both leaders."""
        self.create("queried", [1, 7], [7, 1])
        now_ms = int(time.time() * 1000)
        count = 0
        for name, is_committed, codec in (("a", True, "zstd"), ("b", False, "none"),
                                          ("c", True, "lz4")):
            producer = confluent_kafka.Producer({
                "bootstrap.servers": f"127.0.0.1:{self.kafka.ports['broker']}",
                "transactional.id": name, "compression.type": codec})
            producer.init_transactions(WAIT_S)
            producer.begin_transaction()
            for i in range(500):
                producer.produce("queried", f"{name}{i} {'x' * 200}", partition=i % 2,
                                 timestamp=now_ms + count * 500 + i)
            self.assertEqual(producer.flush(WAIT_S), 0)
            if is_committed:
                producer.commit_transaction(WAIT_S)
                count += 1
            else:
                producer.abort_transaction(WAIT_S)
        wanted = self.consume("queried", 1000)
        self.assertEqual(len(wanted), 1000)
        rows = "SELECT _partition, _offset, _value FROM queried"
        self.assertEqual(sorted(self.query(rows)), wanted)
        self.assertEqual(sorted(self.query(rows + " ORDER BY _offset DESC")), wanted)
        self.assertEqual(self.query("SELECT _partition, count(*) FROM queried GROUP BY 1"),
                         [(0, 500), (1, 500)])
        self.assertEqual(self.query("SELECT count(*) FROM queried "
                                    f"WHERE _timestamp >= {now_ms + 500}"), [(500,)])
        self.assertEqual(self.query("SELECT leader, replicas FROM sys.partitions "
                                    "WHERE topic = 'queried'"), [(1, "[1,7]"), (7, "[7,1]")])

    def test_leaders_change(self):
        """No record is lost or duplicated while leadership moves back and forth."""
        self.create("moves", [1, 7])
        reader = self.client("kafka.moves.0")
        count = 0
        for replicas in ([7, 1], [1, 7], [7, 1]):
            self.publish("moves", *(str(count + i) for i in range(20)))
            count += 20
            self.move("moves", *replicas)
        self.publish("moves", str(count))
        self.take(reader, count + 1)
        self.assertEqual(self.seen, [(0, i, str(i)) for i in range(count + 1)])


if __name__ == "__main__":
    unittest.main()
