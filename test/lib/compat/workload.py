"""Clients of both protocols that continue through failures, and note what was acknowledged."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import copy
import dataclasses
import itertools
import threading

import confluent_kafka

from lib import case
from lib.compat import founded
from lib.compat import load

TOPIC, PARTITIONS, GROUP = "payments", 3, "billing"
STREAM, CONSUMER = "EVENTS", "WORKER"
ABORT_EVERY = 4
PAUSE_S, REQUEST_S = 0.3, 15 * case.SLOWER


@dataclasses.dataclass
class Acknowledged:
    """A transaction writes its number to every partition, and a message has a number too."""
    transactions: set = dataclasses.field(default_factory=set)
    messages: set = dataclasses.field(default_factory=set)
    offsets: dict = dataclasses.field(default_factory=dict)  # of the group, by partition
    sequence: int = 0  # the highest that the stream's consumer has acknowledged


def is_aborted(number):
    return number % ABORT_EVERY == 0


class Workload:
    """A transactional producer, a group, a publisher and a durable consumer. The numbers continue
    when it starts again, so that no record after a restore equals a lost one."""

    def __init__(self):
        self.nodes, self.servers, self.threads = [], "", []
        self.is_over, self.lock = threading.Event(), threading.Lock()
        self.acknowledged = Acknowledged()
        self.transaction = self.message = 0  # the numbers that are being written
        self.consumed, self.delivered = set(), set()  # to the group, and to the stream's consumer
        self.failures = {}  # the last one of each Kafka client

    def connect(self, nodes):
        self.nodes, self.servers = list(nodes), ",".join(node.address for node in nodes)

    def start(self):
        self.is_over.clear()
        self.message += 1
        self.threads = [threading.Thread(target=run, args=(client,), daemon=True)
                        for run, client in ((self.run_kafka, self.produce),
                                            (self.run_kafka, self.consume),
                                            (self.run_nats, self.publish),
                                            (self.run_nats, self.pull))]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join()

    def snapshot(self):
        with self.lock:
            return copy.deepcopy(self.acknowledged)

    def settings(self):
        return {**load.CLIENT, "bootstrap.servers": self.servers}

    def run_kafka(self, client):
        while not self.is_over.wait(PAUSE_S):
            try:
                client()
            except confluent_kafka.KafkaException as failure:
                self.failures[client.__name__] = str(failure)

    def run_nats(self, client):
        nodes = itertools.cycle(self.nodes)
        while not self.is_over.wait(PAUSE_S):
            founded.attempt(next(nodes), client)

    def produce(self):
        producer = confluent_kafka.Producer({**self.settings(), "transactional.id": "payer"})
        producer.init_transactions(REQUEST_S)
        while not self.is_over.is_set():
            self.transaction += 1
            producer.begin_transaction()
            for partition in range(PARTITIONS):
                producer.produce(TOPIC, b"%d" % self.transaction, partition=partition)
            self.is_over.wait(PAUSE_S)  # so that a failure or a backup meets an open transaction
            if is_aborted(self.transaction):
                producer.abort_transaction(REQUEST_S)
                continue
            producer.commit_transaction(REQUEST_S)
            with self.lock:
                self.acknowledged.transactions.add(self.transaction)

    def member(self):
        return contextlib.closing(confluent_kafka.Consumer({
            **self.settings(), "group.id": GROUP, "enable.auto.commit": False,
            "isolation.level": "read_committed", "auto.offset.reset": "earliest",
            "session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}))

    def consume(self):
        with self.member() as consumer:
            consumer.subscribe([TOPIC])
            while not self.is_over.is_set():
                records = [each for each in consumer.consume(500, PAUSE_S) if not each.error()]
                self.consumed.update([(each.partition(), int(each.value())) for each in records])
                ends = {each.partition(): each.offset() + 1 for each in records}
                if not ends:
                    continue
                done = consumer.commit(asynchronous=False, offsets=[
                    confluent_kafka.TopicPartition(TOPIC, *each) for each in ends.items()])
                with self.lock:
                    self.acknowledged.offsets.update(
                        {each.partition: each.offset for each in done if not each.error})

    def publish(self, client):
        while not self.is_over.wait(PAUSE_S) and "error" not in client.request(
                "events", str(self.message), [("Nats-Msg-Id", self.message)]).json():
            with self.lock:
                self.acknowledged.messages.add(self.message)
            self.message += 1

    def pull(self, client):
        while not self.is_over.is_set():
            message = client.request(f"$JS.API.CONSUMER.MSG.NEXT.{STREAM}.{CONSUMER}",
                                     '{"batch":1,"expires":1000000000}')
            if not message.reply:
                return
            self.delivered.add(int(message.data))
            if not client.request(message.reply, "+ACK").headers:
                with self.lock:
                    self.acknowledged.sequence = max(self.acknowledged.sequence,
                                                     int(message.reply.split(".")[-4]))

    def read_topic(self):
        """Returns the committed numbers of each partition."""
        return [[int(value) for _, value in scan.records] for scan in load.scan(
            self.servers, TOPIC, PARTITIONS, **{"isolation.level": "read_committed"})]

    def read_offsets(self):
        """Returns the group's offsets by partition, or None after an error."""
        with self.member() as consumer, contextlib.suppress(confluent_kafka.KafkaException):
            return {each.partition: each.offset for each in consumer.committed(
                [confluent_kafka.TopicPartition(TOPIC, i) for i in range(PARTITIONS)], REQUEST_S)}
        return None

    def read_stream(self):
        """Returns the numbers and the consumer's last sequence, or None after an error."""
        def read(client):
            last = client.must(f"STREAM.INFO.{STREAM}")["state"]["last_seq"]
            found = [client.must(f"STREAM.MSG.GET.{STREAM}", {"seq": i + 1}) for i in range(last)]
            return ([int(base64.b64decode(each["message"]["data"])) for each in found],
                    client.must(f"CONSUMER.INFO.{STREAM}.{CONSUMER}")["delivered"]["stream_seq"])
        return founded.attempt(self.nodes[0], read)
