"""Confluent's deserializers read the Avro and Protobuf that continuous queries write."""
# SPDX-License-Identifier: Apache-2.0
import base64
import datetime
import decimal
import json
import random
import unittest

import confluent_kafka
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.confluent.types import decimal_pb2
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import MessageField
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2
from google.protobuf import descriptor_pool
from google.protobuf import message_factory
from google.protobuf import timestamp_pb2
from google.type import date_pb2

from lib import case
from lib import sql

TIMEOUT_S = 60 * case.SLOWER
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
TYPES = {"id": "long", "ratio": "double", "name": "string", "ok": "boolean", "raw": "bytes",
         "at": {"type": "long", "logicalType": "timestamp-micros"},
         "day": {"type": "int", "logicalType": "date"},
         "price": {"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 4}}
COLUMNS = ("id BIGINT, ratio DOUBLE, name STRING, ok BOOLEAN, raw BYTES, at TIMESTAMP(6), "
           "day DATE, price DECIMAL(38, 4)")


def random_row(dice):
    row = {"id": dice.choice((0, -2**63, 2**63 - 1, dice.getrandbits(40))),
           "ratio": dice.uniform(-1e9, 1e9), "name": dice.choice(("", "größe", '"\n', "{}")),
           "ok": dice.random() < 0.5, "raw": dice.choice((b"", b"AP8=", dice.randbytes(9))),
           "at": EPOCH + datetime.timedelta(microseconds=dice.randint(-10**16, 10**17)),
           "day": EPOCH.date() + datetime.timedelta(days=dice.randint(-10**5, 10**6)),
           "price": decimal.Decimal(f"{dice.randint(-10**37, 10**37) >> dice.randint(0, 123)}e-4")}
    return {name: None if dice.random() < 0.1 else value for name, value in row.items()}


def plain(value):
    """Converts the message of a field to the value that Avro's deserializer gives."""
    kind = getattr(getattr(value, "DESCRIPTOR", None), "full_name", None)
    if kind == timestamp_pb2.Timestamp.DESCRIPTOR.full_name:
        return EPOCH + datetime.timedelta(seconds=value.seconds, microseconds=value.nanos // 1000)
    if kind == date_pb2.Date.DESCRIPTOR.full_name:
        return datetime.date(value.year, value.month, value.day)
    if kind == decimal_pb2.Decimal.DESCRIPTOR.full_name:
        return decimal.Decimal(f"{int.from_bytes(value.value, 'big', signed=True)}e-{value.scale}")
    return value


class FormatsTest(sql.SqlCase):
    kafka = "log.retention.ms: -1"

    def consume(self, topic, count):
        consumer = confluent_kafka.Consumer({**case.connect(self.server.address), "group.id": "g"})
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
        records = consumer.consume(count, TIMEOUT_S)
        consumer.close()
        self.assertEqual(len(records), count, self.rows("SELECT * FROM sys.queries"))
        return [record.value() for record in records]

    def message_class(self, registry, subject):
        """Builds the class from the registered schema, as protoc would."""
        number = registry.get_latest_version(subject).schema_id
        text = registry.get_schema(number, subject, "serialized").schema_str
        file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(text))
        file.name = f"{subject}.proto"
        for index, name in enumerate(file.dependency):
            if name.startswith("confluent/"):
                file.dependency[index] = decimal_pb2.DESCRIPTOR.name
        pool = descriptor_pool.Default()
        pool.Add(file)
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(f"{file.package}.Value"))

    def test_rows_arrive_unchanged(self):
        dice = random.Random(7)
        rows = [random_row(dice) for _ in range(500)]
        url = {"url": f"http://127.0.0.1:{self.http_port}"}
        registry = SchemaRegistryClient(url)
        topic = self.make_topic(1)
        serializer = AvroSerializer(registry, json.dumps({
            "type": "record", "name": "Row",
            "fields": [{"name": name, "type": ["null", kind]} for name, kind in TYPES.items()]}))
        producer = confluent_kafka.Producer(case.connect(self.server.address))
        context = SerializationContext(topic, MessageField.VALUE)
        for row in rows:
            producer.produce(topic, serializer(row, context))
        self.assertEqual(producer.flush(TIMEOUT_S), 0)
        self.rows(f'CREATE SOURCE "{topic}" ({COLUMNS})')
        for name, form, source in (("first", "protobuf", topic), ("second", "avro", "first")):
            self.rows(f"CREATE MATERIALIZED VIEW {name} WITH (format = '{form}') AS "
                      f"SELECT {', '.join(TYPES)} FROM \"{source}\"")

        read = ProtobufDeserializer(self.message_class(SchemaRegistryClient(url), "first-value"),
                                    {"use.deprecated.format": False})
        messages = [read(value, SerializationContext("first", MessageField.VALUE))
                    for value in self.consume("first", len(rows))]
        self.assertEqual([{name: plain(getattr(message, name)) if message.HasField(name) else None
                           for name in TYPES} for message in messages], rows)
        read = AvroDeserializer(registry)
        self.assertEqual([read(value, SerializationContext("second", MessageField.VALUE))
                          for value in self.consume("second", len(rows))], rows)


if __name__ == "__main__":
    unittest.main()
