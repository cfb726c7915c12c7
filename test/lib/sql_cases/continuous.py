"""Test cases that feed continuous queries, and wait for their state."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import os
import struct
import subprocess
import unittest

import confluent_kafka
from confluent_kafka import admin

from lib import batch
from lib import case
from lib import jetstream
from lib import sql

KILLS = int(os.environ.get("LEAT_KILLS", "3"))
TIMEOUT_S = 60 * case.SLOWER
QUICK = "commit = '5ms'"
needs_leat = unittest.skipUnless("LEAT" in os.environ, "ThreadSanitizer's build has no leat")


def in_order(rows):
    return sorted(rows, key=lambda row: json.dumps(row, sort_keys=True))


class ContinuousCase(sql.SqlCase):
    """Adds Kafka clients, and waits for the state of a query."""

    kafka = "log.retention.ms: -1, transaction.state.log.num.partitions: 1"
    user = None

    def post(self, body, headers=None):
        login = base64.b64encode(f"{self.user}:secret".encode()).decode()
        return super().post(body, {"Authorization": f"Basic {login}"} if self.user else headers)

    def client_settings(self):
        login = {"security.protocol": "sasl_plaintext", "sasl.mechanism": "PLAIN",
                 "sasl.username": self.user, "sasl.password": "secret"}
        return {**case.connect(self.server.address), **(login if self.user else {})}

    def write(self, topic, values, key=None, **options):
        """Produces each value as JSON, unless it is bytes."""
        producer = confluent_kafka.Producer({**self.client_settings(), "linger.ms": 1,
                                             "partitioner": "murmur2"})
        errors = []
        for value in values:
            producer.produce(topic, value if isinstance(value, bytes) else json.dumps(value),
                             key and key(value), on_delivery=lambda error, _: errors.append(error),
                             **options)
        self.assertEqual(producer.flush(TIMEOUT_S), 0)
        self.assertEqual([error for error in errors if error], [])

    def consume(self, topic):
        """Returns all committed records of the topic."""
        consumer = confluent_kafka.Consumer({
            **self.client_settings(), "group.id": "reader", "enable.auto.commit": False,
            "enable.partition.eof": True, "fetch.wait.max.ms": 10})
        left = set(consumer.list_topics(topic, TIMEOUT_S).topics[topic].partitions)
        consumer.assign([confluent_kafka.TopicPartition(topic, index, 0) for index in left])
        records = []
        while left:
            record = consumer.poll(TIMEOUT_S)
            self.assertIsNotNone(record)
            if record.error():
                self.assertEqual(record.error().name(), "_PARTITION_EOF")
                left.discard(record.partition())
            else:
                records.append(record)
        consumer.close()
        return records

    def values(self, topic):
        return in_order(json.loads(record.value()) for record in self.consume(topic))

    def status(self, name):
        return self.rows("SELECT * FROM sys.queries WHERE name = :name", name=name)[0]

    def until(self, name, **wanted):
        """Waits until the query's row in sys.queries has these values, and returns the row."""
        def matching():
            row = self.status(name)
            return row if wanted.items() <= row.items() else None
        return case.eventually(matching, TIMEOUT_S, what=lambda: f"{wanted}: {self.status(name)}")

    def refused(self, statement, status, message):
        answer = self.sql(statement)
        self.assertEqual(answer.status, status, answer.text)
        self.assertIn(message, answer.error["message"])

    def topics(self):
        return {row["name"] for row in self.rows("SELECT name FROM sys.topics")}

    def nats_client(self):
        client = jetstream.Client(self.server.nats_port)
        self.addCleanup(client.close)
        return client

    def rewrite(self, *pairs):
        """Replaces text of the same length in the stored definitions, as a later release would."""
        self.assertEqual(self.server.stop(), 0)
        path, = (each for each in self.server.data.glob("logs/*/*.log")
                 if b'"statement"' in each.read_bytes())
        data = b""
        for each in batch.split(path.read_bytes()):
            tail = each.data[21:]
            for old, new in pairs:
                tail = tail.replace(old, new)
            data += each.data[:17] + struct.pack(">I", batch.crc32c(tail)) + tail
        path.write_bytes(data)
        self.server.start()


@needs_leat
class RightsCase(ContinuousCase):
    user = "admin"
    kafka = ContinuousCase.kafka + """, leat.audit.log: true
        super.users: "User:admin;User:carol"
        authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
        users { admin: secret, alice: secret, bob: secret }"""
    settings = """authorization { users: [{ user: pub, password: secret, permissions {
                      publish: "news.ok", subscribe: ">" } }] }
                  accounts { SHOP { users: [{ user: carol, password: secret }] } }"""

    @classmethod
    def serve(cls, **options):
        cls.kafka += '\nlistener.security.protocol.map: "PLAINTEXT:SASL_PLAINTEXT"'
        super().serve(**options)
        cls.server.intruders.enter("SHOP", cls.server.port, "carol", "secret")

    def admin(self):
        client = admin.AdminClient(self.client_settings())
        self.addCleanup(lambda: client)  # A client must outlive its requests.
        return client

    def make_topic(self, partitions=1, settings=None, name=None):
        topic = admin.NewTopic(name, partitions, 1, config=settings or {})
        self.admin().create_topics([topic])[name].result(TIMEOUT_S)

    def acl(self, user, operation, prefix, action=("allow",)):
        """Adds or deletes the ACL that allows the operation on topics with the prefix."""
        properties = " ".join(f"{name}={value}" for name, value in self.client_settings().items()
                              if name.startswith(("sasl", "security")))
        subprocess.run([os.environ["LEAT"], "acl", *action, user, operation, "--prefix", prefix],
                       env={"LEAT_BOOTSTRAP": self.server.address, "LEAT_PROPERTIES": properties},
                       check=True, capture_output=True)

    def as_user(self, user, function, *arguments, **options):
        self.user = user
        try:
            return function(*arguments, **options)
        finally:
            del self.user
