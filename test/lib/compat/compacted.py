"""Writes to a compacted topic of a cluster; every replica must keep the last value of each key."""
# SPDX-License-Identifier: Apache-2.0
import threading
import time

import confluent_kafka

from lib import batch
from lib import case
from lib.compat import load

TOPIC = "compacted"
SETTINGS = {"cleanup.policy": "compact", "segment.bytes": str(1 << 20),
            "min.cleanable.dirty.ratio": "0.01"}
RATE = 50              # records per second
PADDING = bytes(4000)  # a segment fills in five seconds
WRITES_OF_A_KEY = 3
KEYS_AT_A_TIME = 200


def key_of(number):
    """Each key is written a few times, some segments apart, and then never again."""
    return b"%d" % (number // (KEYS_AT_A_TIME * WRITES_OF_A_KEY) * KEYS_AT_A_TIME
                    + number % KEYS_AT_A_TIME)


class Load:
    """An idempotent producer with acks=all for the topic's one partition."""

    def __init__(self, servers):
        self.last = {}  # by key: the offset of its last acknowledged record
        self.errors = []
        self.is_over = threading.Event()
        self.producer = confluent_kafka.Producer({
            **load.CLIENT, "bootstrap.servers": servers, "client.id": "compacted", "acks": "all",
            "enable.idempotence": True, "max.in.flight": 1, "message.timeout.ms": 0,
            "request.timeout.ms": 5000, "batch.size": 1 << 17})
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def delivered(self, error, message):
        if error:
            self.errors.append(f"{TOPIC}: key {message.key()}: {error}")
        else:
            self.last[message.key()] = message.offset()

    def run(self):
        begun_s, count = time.monotonic(), 0
        while not self.is_over.is_set():
            try:
                if count < (time.monotonic() - begun_s) * RATE:
                    self.producer.produce(TOPIC, PADDING, key_of(count), partition=0,
                                          on_delivery=self.delivered)
                    count += 1
                self.producer.poll(0.01)
            except confluent_kafka.KafkaException as error:
                self.errors.append(f"{TOPIC}: the producer gives up: {error}")
                return

    def stop(self, timeout_s=90 * case.SLOWER):
        self.is_over.set()
        self.thread.join()
        unanswered = self.producer.flush(timeout_s)
        if unanswered:
            self.errors.append(f"{TOPIC}: {unanswered} records have no answer")

    def judge(self, node, folder):
        """Returns messages for the errors in the replica in `folder`. Its broker must be
        stopped."""
        found = {key: offset for _, data in load.batches(folder)
                 for offset, key, _, _ in batch.Batch(data).records()}
        wrong = [key for key, offset in self.last.items() if found.get(key) != offset]
        return [f"{TOPIC}: broker {node} has key {key} at offset {found.get(key)}, "
                f"not at {self.last[key]}" for key in wrong[:5]]
