"""A transactional producer that a test drives one request at a time."""
# SPDX-License-Identifier: Apache-2.0
import struct
import time

from lib import batch
from lib import raw

ADD_PARTITIONS, END, MARKERS, TXN_COMMIT = 24, 26, 27, 28
TRANSACTIONAL = 0x10


def places(indexes):
    return raw.compact_array([struct.pack(">i", index) for index in indexes])


def topics_of(reader):
    """Parses a topic list into {topic: [(partition, error code), ...]}."""
    def topic():
        name = reader.compact()
        parts = reader.compact_array(lambda: reader.take("ihb")[:2])
        reader.take("b")
        return name, parts
    return dict(reader.compact_array(topic))


class Producer:
    """A producer driven by the test. Version 1 adds partitions explicitly; version 2 does not."""

    def __init__(self, client, name, version, timeout_ms=60000):
        self.client, self.name, self.version = client, name, version
        self.sequence = 0
        reader = client.call(raw.INIT_PRODUCER_ID, 1,
                             raw.string(name) + struct.pack(">i", timeout_ms))
        reader.take("i")
        self.code, self.id, self.epoch = reader.take("hqh")

    def batch(self, **fields):
        fields = {"attributes": TRANSACTIONAL, "producer_id": self.id,
                  "producer_epoch": self.epoch, "sequence": self.sequence, **fields}
        self.sequence += 1
        return batch.build([(None, b"x", ())], int(time.time() * 1000), **fields)

    def send(self, topic, partition=0, name=..., **fields):
        """Sends one batch without waiting for the response."""
        data = self.batch(**fields)
        name = self.name if name is ... else name
        head = struct.pack(">hi", -1, 30000)
        if self.version == 1:
            one = struct.pack(">ii", partition, len(data)) + data
            self.client.send(raw.PRODUCE, 7, raw.string(name) + head + raw.array(
                [raw.string(topic) + raw.array([one])]))
            return
        one = struct.pack(">i", partition) + raw.varint(len(data) + 1) + data + b"\0"
        self.client.send(raw.PRODUCE, 12, b"\0" + raw.compact(name) + head + raw.compact_array(
            [raw.compact(topic) + raw.compact_array([one]) + b"\0"]) + b"\0")

    def answer(self):
        """Returns (error code, base offset) of the next response."""
        _, reader = self.client.receive()
        if self.version == 1:
            return self.client.produce_answer(reader)[:2]
        reader.take("b")
        found = reader.compact_array(
            lambda: (reader.compact(), reader.compact_array(lambda: reader.take("ihq"))[0]))
        return found[0][1][1:]

    def produce(self, topic, partition=0, **fields):
        self.send(topic, partition, **fields)
        return self.answer()[0]

    def add(self, topics, version=1):
        """Sends AddPartitionsToTxn; returns {(topic, partition): error code}."""
        body = raw.string(self.name) + struct.pack(">qh", self.id, self.epoch) + raw.array(
            [raw.string(topic) + raw.array([struct.pack(">i", index) for index in indexes])
             for topic, indexes in topics.items()])
        reader = self.client.call(ADD_PARTITIONS, version, body)
        reader.take("i")
        found = reader.array(lambda: (reader.string(), reader.array(lambda: reader.take("ih"))))
        return {(topic, index): code for topic, parts in found for index, code in parts}

    def verify(self, topic, indexes):
        """Sends the inter-broker AddPartitionsToTxn v4; returns {partition: error code}."""
        one = (raw.compact(self.name) + struct.pack(">qh?", self.id, self.epoch, True)
               + raw.compact_array([raw.compact(topic) + places(indexes) + b"\0"]) + b"\0")
        reader = self.client.call_compact(ADD_PARTITIONS, 4, raw.compact_array([one]) + b"\0")
        reader.take("ih")
        found = reader.compact_array(
            lambda: (reader.compact(), topics_of(reader), reader.take("b")))
        return dict(found[0][1][topic])

    def commit_offset(self, group, topic, offset, version):
        """Sends TxnOffsetCommit; returns the error code."""
        one = struct.pack(">iqi", 0, offset, -1) + raw.compact("") + b"\0"
        body = (raw.compact(self.name) + raw.compact(group) + struct.pack(">qhi", self.id,
                self.epoch, -1) + raw.compact("") + raw.compact(None) + raw.compact_array(
                    [raw.compact(topic) + raw.compact_array([one]) + b"\0"]) + b"\0")
        reader = self.client.call_compact(TXN_COMMIT, version, body)
        reader.take("i")
        return topics_of(reader)[topic][0][1]

    def mark(self, topic, partition, commit):
        """Sends WriteTxnMarkers as an admin client does; returns the error code."""
        one = (struct.pack(">qh?", self.id, self.epoch, commit) + raw.compact_array(
            [raw.compact(topic) + places([partition]) + b"\0"]) + struct.pack(">i", 0) + b"\0")
        reader = self.client.call_compact(MARKERS, 1, raw.compact_array([one]) + b"\0")
        found = reader.compact_array(lambda: (reader.take("q"), topics_of(reader)))
        return found[0][1][topic][0][1]

    def end(self, commit, version=None, epoch=None):
        """Sends EndTxn and returns the error code; with version 5, adopts the new epoch."""
        version = version or (1 if self.version == 1 else 5)
        tail = struct.pack(">qh?", self.id, self.epoch if epoch is None else epoch, commit)
        if version < 3:
            reader = self.client.call(END, version, raw.string(self.name) + tail)
            return reader.take("ih")[1]
        reader = self.client.call_compact(END, version, raw.compact(self.name) + tail + b"\0")
        _, code, producer_id, new = reader.take("ihqh")
        if code == 0:
            self.sequence = 0 if new != self.epoch else self.sequence
            self.id, self.epoch = producer_id, new
        return code
