"""Confluent's deserializers read masked Avro, Protobuf and JSON Schema values, under ACLs."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import json
import re
import unittest
import uuid

import confluent_kafka
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField
from confluent_kafka.serialization import SerializationContext

from lib import api
from lib import case
from lib import masked
from lib.compat.protobuf import OLD_FORMAT
from lib.compat.protobuf import message_class

PAYMENT = json.dumps({"type": "record", "name": "Payment", "fields": [
    {"name": "id", "type": "long"},
    {"name": "card", "type": "string"},
    {"name": "note", "type": ["string", "null"]},
    {"name": "born", "type": {"type": "int", "logicalType": "date"}},
    {"name": "user", "type": {"type": "string", "logicalType": "uuid"}},
    {"name": "sum", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9}},
    {"name": "tags", "type": {"type": "array", "items": "string"}}]})
PERSON = json.dumps({"title": "Person", "type": "object", "required": ["name", "age"],
                     "properties": {"name": {"type": "string"}, "age": {"type": "integer"},
                                    "note": {"type": ["string", "null"]}}})


class DeserializersTest(masked.MaskedCase):
    def registry(self, user):
        return SchemaRegistryClient({"url": f"http://{self.http}",
                                     "basic.auth.user.info": f"{user}:{user}"})

    def read_masked(self, topic, serializer, value, *rules):
        """Writes the value, and returns the arguments of a deserializer for its masked form."""
        context = SerializationContext(topic, MessageField.VALUE)
        self.leat("topic", "create", topic)
        self.leat("acl", "allow", "ana", "read", "_schemas", "group:g")
        self.mask(topic, *rules)
        producer = confluent_kafka.Producer(case.connect(self.kafka) | self.login("admin"))
        producer.produce(topic, serializer(value, context), partition=0)
        self.assertEqual(producer.flush(30 * case.SLOWER), 0)
        consumer = confluent_kafka.Consumer(
            case.connect(self.kafka) | self.login("ana") | {"group.id": "g"})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
        record = consumer.poll(30 * case.SLOWER)
        self.assertIsNone(record.error())
        return record.value(), context

    def test_avro(self):
        clear = {"id": 7, "card": "4111111111111111", "note": "x", "user": uuid.UUID(int=1),
                 "born": datetime.date(1990, 1, 2), "sum": decimal.Decimal(5), "tags": ["a", "b"]}
        found = AvroDeserializer(self.registry("ana"))(*self.read_masked(
            "avro", AvroSerializer(self.registry("admin"), PAYMENT), clear, "card=last:4",
            "note=null", "born=hash", "user=hash", "sum=null", "tags[]=const:X"))
        self.assertNotIn(found.pop("user"), (clear["user"], uuid.UUID(int=0)))
        self.assertEqual(found, {"id": 7, "card": "****1111", "note": None, "sum": 0,
                                 "born": datetime.date(1970, 1, 1), "tags": ["X", "X"]})

    def test_protobuf(self):
        order = message_class()
        clear = order(id=7, text="secret", counts={"a": 1, "b": 2}, time={"seconds": 9})
        found = ProtobufDeserializer(order, OLD_FORMAT)(*self.read_masked(
            "protobuf", ProtobufSerializer(order, self.registry("admin"), OLD_FORMAT), clear,
            "text=last:2", "counts.a=const:300", "time=null"))
        self.assertEqual(found, order(id=7, text="****et", counts={"a": 300, "b": 2}))

    def test_json_schema(self):
        """This deserializer validates the value against the schema."""
        found = JSONDeserializer(PERSON)(*self.read_masked(
            "json", JSONSerializer(PERSON, self.registry("admin")),
            {"name": "Zoe", "age": 30, "note": "x"}, "--others", "null"))
        self.assertEqual(found, {"name": "", "age": 0, "note": None})


class SecureServerTest(masked.MaskedCase):
    """ana gets the rights of the guide's producer."""

    def test_the_producer_serializes(self):
        self.leat("topic", "create", "orders")
        text = (api.ROOT / "docs/security.md").read_text(encoding="utf-8")
        for grant in re.findall(r"^leat acl allow shop ([^#\n]*)", text, re.M):
            self.leat("acl", "allow", "ana", *grant.split())
        registry = SchemaRegistryClient({"url": f"http://{self.http}",
                                         "basic.auth.user.info": "ana:ana"})
        context = SerializationContext("orders", MessageField.VALUE)
        producer = confluent_kafka.Producer(case.connect(self.kafka) | self.login("ana"))
        producer.produce("orders", AvroSerializer(registry, '"string"')("one", context))
        self.assertEqual(producer.flush(30 * case.SLOWER), 0)
        self.leat("produce", "orders", "--schema", "orders-value", '"two"', user="ana")
        found = self.leat("sql", "--format", "csv", "SELECT _value ->> '$' AS v FROM orders").out
        self.assertCountEqual(found.split(), ["v", "one", "two"])


if __name__ == "__main__":
    unittest.main()
