"""A test case with Kafka and NATS clients of one log."""
# SPDX-License-Identifier: Apache-2.0
import json

import confluent_kafka
from confluent_kafka import admin

from lib import case
from lib import nats

DEADLINE_S = 30 * case.SLOWER


def block(lines):
    return ("NATS/1.0\r\n" + "".join(line + "\r\n" for line in lines) + "\r\n").encode("latin-1")


class Publisher:
    """Publishes and asks for answers on one raw connection."""

    def __init__(self, client):
        self.client = client
        self.inbox = f"_INBOX.{next(case.names)}"
        client.send(f"SUB {self.inbox} 1\r\n".encode())
        client.flush()

    def send(self, subject, payload, lines=None, reply=""):
        if lines:
            head = block(lines)
            self.client.send(f"HPUB {subject} {reply} {len(head)} {len(head) + len(payload)}\r\n"
                             .encode() + head + payload + b"\r\n")
        else:
            self.client.send(f"PUB {subject} {reply} {len(payload)}\r\n".encode() +
                             payload + b"\r\n")

    def ask(self, subject, payload, lines=None):
        self.send(subject, payload, lines, self.inbox)
        return self.answer()

    def answer(self):
        line, payload = self.client.message()
        assert line.startswith(f"MSG {self.inbox} 1 ".encode()), line
        return json.loads(payload)


class ViewsCase(case.ServerCase):
    nats = True

    def client(self):
        client = nats.Client(self.server.nats_port, DEADLINE_S)
        self.addCleanup(client.close)
        return client

    def publisher(self):
        return Publisher(self.client())

    def create(self, topic, partitions=1, **settings):
        maker = admin.AdminClient(case.connect(self.server.address))
        new = admin.NewTopic(topic, partitions, 1, config=settings)
        maker.create_topics([new])[topic].result(DEADLINE_S)

    def read(self, topic, count, partition=0):
        consumer = confluent_kafka.Consumer({
            **case.connect(self.server.address), "group.id": "nobody",
            "enable.auto.commit": False, "auto.offset.reset": "error"})
        try:
            consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0)])
            got = []
            deadline = case.time.monotonic() + DEADLINE_S
            while len(got) < count and case.time.monotonic() < deadline:
                for message in consumer.consume(count - len(got), 0.5):
                    if message.error():
                        raise confluent_kafka.KafkaException(message.error())
                    got.append(message)
            self.assertEqual(len(got), count)
            return got
        finally:
            consumer.close()


def parse(message):
    """(subject, header lines, payload) of a message."""
    line, whole = message
    words = line.split()
    if words[0] == b"MSG":
        return words[1].decode(), [], whole
    assert words[0] == b"HMSG", line
    size = int(words[-2])
    head, payload = whole[:size], whole[size:]
    assert head.startswith(b"NATS/1.0\r\n") and head.endswith(b"\r\n\r\n"), head
    return words[1].decode(), head[10:-4].decode().split("\r\n"), payload
