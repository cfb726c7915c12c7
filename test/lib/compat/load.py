"""A producer and a consumer for a cluster that retry forever and record what they see."""
# SPDX-License-Identifier: Apache-2.0
import threading
import time

import confluent_kafka

from lib import batch
from lib import case
from lib import history

CLIENT = {"log_level": 0, "reconnect.backoff.ms": 50, "reconnect.backoff.max.ms": 500,
          "socket.timeout.ms": 10000, "topic.metadata.refresh.interval.ms": 5000}


class Load:
    """An idempotent producer with acks=all and one request in flight. With more, librdkafka bumps
    its epoch after some errors and resends records that may already be stored."""

    def __init__(self, servers, topic, partitions, rate=400):
        self.topic, self.partitions, self.rate = topic, partitions, rate
        self.sends = []
        self.acknowledged = 0
        self.errors = []
        self.slowest_s = 0.0
        self.last_s = time.monotonic()
        self.is_over = threading.Event()
        self.producer = confluent_kafka.Producer({
            **CLIENT, "bootstrap.servers": servers, "client.id": "load", "acks": "all",
            "enable.idempotence": True, "max.in.flight": 1, "message.timeout.ms": 0,
            "request.timeout.ms": 5000, "linger.ms": 5})
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def delivered(self, error, message, send):
        now_s = time.monotonic()
        self.slowest_s = max(self.slowest_s, now_s - self.last_s)
        self.last_s = now_s
        if error:
            self.errors.append(f"{send.value}: {error}")
            return
        send.ended_ns, send.offset = time.monotonic_ns(), message.offset()
        send.outcome = history.ACKNOWLEDGED
        self.acknowledged += 1

    def run(self):
        begun_s = time.monotonic()
        while not self.is_over.is_set():
            due = int((time.monotonic() - begun_s) * self.rate)
            while len(self.sends) < due:
                count = len(self.sends)
                partition = count % self.partitions
                send = history.Send(b"%d" % count, partition, "load", count, True,
                                    time.monotonic_ns())
                try:
                    self.producer.produce(
                        self.topic, send.value, partition=partition,
                        on_delivery=lambda error, message, send=send: self.delivered(
                            error, message, send))
                except BufferError:
                    break
                self.sends.append(send)
            try:
                self.producer.poll(0.01)
            except confluent_kafka.KafkaException as error:  # poll() raises a fatal error
                self.errors.append(f"the producer gives up: {error}")
                return

    def goes_on(self, timeout_s=60 * case.SLOWER):
        """Returns whether more records are acknowledged within the timeout, without an error."""
        before = self.acknowledged
        return case.within(lambda: self.errors or self.acknowledged > before + 100, timeout_s,
                           0.05) and not self.errors

    def stop(self, timeout_s=90 * case.SLOWER):
        self.is_over.set()
        self.thread.join()
        unanswered = self.producer.flush(timeout_s)
        if unanswered:
            self.errors.append(f"{unanswered} records have no answer")


def consumer(servers, topic, partitions, **more):
    """Returns a consumer that reads all partitions from the start, without a group."""
    reader = confluent_kafka.Consumer({
        **CLIENT, "bootstrap.servers": servers, "client.id": "reader", "group.id": "none",
        "enable.auto.commit": False, "enable.auto.offset.store": False,
        "auto.offset.reset": "error", "fetch.wait.max.ms": 100, "check.crcs": True, **more})
    reader.assign([confluent_kafka.TopicPartition(topic, i, 0) for i in range(partitions)])
    return reader


class Reader:
    """A consumer that runs for the whole test."""

    def __init__(self, servers, topic, partitions):
        self.polls = []
        self.errors = []
        self.is_over = threading.Event()
        self.consumer = consumer(servers, topic, partitions)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.is_over.is_set():
            began_ns = time.monotonic_ns()
            for message in self.consumer.consume(500, 0.1):
                if not message.error():
                    self.polls.append(history.Poll(
                        "reader", message.partition(), [(message.offset(), message.value())],
                        began_ns))
                elif message.error().code() == confluent_kafka.KafkaError._AUTO_OFFSET_RESET:
                    self.errors.append(f"the consumer: {message.error()}")
        self.consumer.close()

    def stop(self):
        self.is_over.set()
        self.thread.join()


def scan(servers, topic, partitions, timeout_s=60 * case.SLOWER, **more):
    """Returns all records of the partitions."""
    reader = consumer(servers, topic, partitions, **{"enable.partition.eof": True, **more})
    found, ended = {i: [] for i in range(partitions)}, set()
    deadline_s = time.monotonic() + timeout_s
    while len(ended) < partitions:
        if time.monotonic() > deadline_s:
            raise AssertionError(f"only the partitions {ended} could be read to their ends")
        for message in reader.consume(500, 0.2):
            if not message.error():
                found[message.partition()].append((message.offset(), message.value()))
            elif message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
                ended.add(message.partition())
    reader.close()
    return [history.Scan(partition, records) for partition, records in found.items()]


def judge(load, reader, scans):
    """Returns messages for the errors found. The load and the reader must be stopped."""
    seen = history.History()
    seen.sends, seen.polls, seen.scans = load.sends, reader.polls, scans
    anomalies = seen.check()
    return (load.errors[:5] + reader.errors[:5]
            + ([history.report(anomalies)] if anomalies else []))


def batches(folder):
    """Returns (base offset, bytes) for each batch of a log. The node must be stopped."""
    # A segment may end with zeros, or with a part of a batch that a truncation has removed.
    return [(each.offset, each.data) for path in sorted(folder.glob("*.log"))
            for each in batch.split(path.read_bytes())]
