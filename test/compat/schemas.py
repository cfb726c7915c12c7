"""Confluent's Python client and serializers against leatd's schema registry."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import importlib
import json
import unittest
import urllib.request

from confluent_kafka import Producer
from confluent_kafka.schema_registry import Metadata
from confluent_kafka.schema_registry import MetadataProperties
from confluent_kafka.schema_registry import Schema
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry import SchemaRegistryError
from confluent_kafka.schema_registry import header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2
from google.protobuf import descriptor_pool
from google.protobuf import json_format
from google.protobuf import message_factory
from google.protobuf import timestamp_pb2

from lib import case
from lib import leatd
from lib.compat.protobuf import OLD_FORMAT
from lib.compat.protobuf import message_class

ORDER = """{"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "long"},
    {"name": "text", "type": ["null", "string"], "default": null}]}"""
NARROW = '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "string"}]}'
POINT = '{"type": "object", "title": "Point", "properties": {"x": {"type": "integer"}}}'


def message_classes(file, *names):
    pool = descriptor_pool.Default()
    pool.Add(file)
    return [message_factory.GetMessageClass(pool.FindMessageTypeByName(name)) for name in names]


def nested_classes():
    """Two nested messages, with a map entry type before and between them."""
    file = descriptor_pb2.FileDescriptorProto(name="nested.proto", syntax="proto3")
    outer = file.message_type.add(name="Outer")
    for number, (field, name) in enumerate((("tags", "A"), ("more", "B")), 1):
        entry = outer.nested_type.add(name=field.title() + "Entry")
        entry.options.map_entry = True
        entry.field.add(name="key", number=1, type=9, label=1)
        entry.field.add(name="value", number=2, type=9, label=1)
        outer.field.add(name=field, number=number, type=11, label=3,
                        type_name=".Outer." + entry.name)
        outer.nested_type.add(name=name).field.add(name=name.lower(), number=1, type=5, label=1)
    return message_classes(file, "Outer", "Outer.A", "Outer.B")


def known_class(**types):
    """A message with a field for each (module, type)."""
    file = descriptor_pb2.FileDescriptorProto(name="known.proto", syntax="proto3")
    message = file.message_type.add(name="Known")
    for number, (field, (module, name)) in enumerate(types.items(), 1):
        imported = importlib.import_module(module + "_pb2").DESCRIPTOR
        if imported.name not in file.dependency:
            file.dependency.append(imported.name)
        message.field.add(name=field, number=number, label=1,
                          type=14 if name in imported.enum_types_by_name else 11,
                          type_name=f".{imported.package}.{name}")
    return message_classes(file, "Known")[0]


class ClientTest(case.ServerCase):

    @classmethod
    def setUpClass(cls):
        cls.port = leatd.free_port()
        cls.http_port = leatd.free_port()
        cls.config = f"schema_registry: 127.0.0.1:{cls.port}\nhttp: 127.0.0.1:{cls.http_port}\n"
        super().setUpClass()

    def setUp(self):
        super().setUp()
        self.client = self.fresh()

    def fresh(self):
        return SchemaRegistryClient({"url": f"http://127.0.0.1:{self.port}"})

    def test_avro(self):
        context = SerializationContext("orders", MessageField.VALUE)
        data = AvroSerializer(self.client, ORDER)({"id": 5, "text": "tea"}, context)
        self.assertEqual(AvroDeserializer(self.fresh())(data, context), {"id": 5, "text": "tea"})

    def test_json(self):
        context = SerializationContext("points", MessageField.VALUE)
        data = JSONSerializer(POINT, self.client)({"x": 3}, context)
        reader = JSONDeserializer(None, schema_registry_client=self.fresh())
        self.assertEqual(reader(data, context), {"x": 3})

    def test_protobuf(self):
        context = SerializationContext("messages", MessageField.VALUE)
        order = message_class()(id=3, text="tea", counts={"a": 1},
                                time=timestamp_pb2.Timestamp(seconds=9))
        data = ProtobufSerializer(type(order), self.client, OLD_FORMAT)(order, context)
        for client in (self.client, self.fresh()):
            reader = ProtobufDeserializer(type(order), OLD_FORMAT, client)
            self.assertEqual(reader(data, context), order)
        text = self.client.get_latest_version("messages-value").schema.schema_str
        self.assertIn("map<string, int32> counts = 3;", text)

    def shown(self, topic, *records):
        """The key and value that SQL shows for each record."""
        producer = Producer(case.connect(self.server.address))
        for record in records:
            producer.produce(topic, **record)
        self.assertEqual(producer.flush(30), 0)
        query = json.dumps({"sql": f"SELECT _key, _value FROM {topic}"}).encode()
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/api/v1/sql", query) as rows:
            return [tuple(text and json.loads(text) for text in json.loads(row).values())
                    for row in rows]

    def test_sql_shows_avro_with_keys_headers_and_contexts(self):
        schema = json.dumps({"type": "record", "name": "Sale", "fields": [
            {"name": "price", "type": {"type": "bytes", "logicalType": "decimal",
                                       "precision": 10, "scale": 2}},
            {"name": "day", "type": {"type": "int", "logicalType": "date"}},
            {"name": "rate", "type": "float"}]})
        sale = {"price": decimal.Decimal("-125.94"), "day": datetime.date(1970, 1, 9), "rate": 0.1}
        client = SchemaRegistryClient({"url": f"http://127.0.0.1:{self.port}/contexts/.eu"})
        records = []
        for conf in ({}, {"schema.id.serializer": header_schema_id_serializer}):
            headers = {}
            key = AvroSerializer(client, ORDER, conf=conf)(
                {"id": 7}, SerializationContext("sales", MessageField.KEY, headers))
            value = AvroSerializer(client, schema, conf=conf)(
                sale, SerializationContext("sales", MessageField.VALUE, headers))
            records.append({"key": key, "value": value, "headers": headers})
        self.assertEqual(self.shown("sales", *records),
                         2 * [({"id": 7, "text": None}, {"price": -125.94, "day": 8, "rate": 0.1})])

    def test_sql_shows_nested_protobuf_messages(self):
        outer, a, b = nested_classes()
        context = SerializationContext("nested", MessageField.VALUE)
        records = [{"value": ProtobufSerializer(type(one), self.client, OLD_FORMAT)(one, context)}
                   for one in (a(a=3), b(b=4), outer(tags={"x": "y"}))]
        self.assertEqual([value for _, value in self.shown("nested", *records)],
                         [{"a": 3}, {"b": 4}, {"tags": {"x": "y"}, "more": {}}])
        reader = ProtobufDeserializer(b, OLD_FORMAT, self.fresh())
        self.assertEqual(reader(records[1]["value"], context).b, 4)

    def test_sql_shows_well_known_types(self):
        known = known_class(
            name=("google.protobuf.wrappers", "StringValue"),
            rate=("google.protobuf.wrappers", "FloatValue"),
            took=("google.protobuf.duration", "Duration"),
            more=("google.protobuf.struct", "Struct"), any=("google.protobuf.any", "Any"),
            mask=("google.protobuf.field_mask", "FieldMask"),
            day=("google.type.dayofweek", "DayOfWeek"), date=("google.type.date", "Date"),
            price=("confluent_kafka.schema_registry.confluent.type.decimal", "Decimal"))
        wanted = {"name": "ann", "rate": 0.1, "took": "1.500s", "mask": "a.userId,b",
                  "more": {"a": [1.5, None, "x", True, {}]}, "day": "MONDAY",
                  "any": {"@type": "type.googleapis.com/google.protobuf.BoolValue", "value": True},
                  "date": {"year": 2026, "month": 1, "day": 2}}
        message = json_format.ParseDict({**wanted, "price": {"value": "BOI=", "scale": 2}}, known())
        value = ProtobufSerializer(known, self.client, OLD_FORMAT)(
            message, SerializationContext("known", MessageField.VALUE))
        self.assertEqual(self.shown("known", {"value": value}), [(None, {**wanted, "price": 12.5})])

    def test_latest_with_metadata(self):
        for release in ("1 a", "2"):
            metadata = Metadata(None, MetadataProperties({"release": release}), None)
            self.client.register_schema("tagged", Schema('"int"', "AVRO", metadata=metadata))
        found = self.fresh().get_latest_with_metadata("tagged", {"release": "1 a"})
        self.assertEqual(found.version, 1)

    def test_administration(self):
        client = self.client
        number = client.register_schema("things", Schema(ORDER, "AVRO"))
        self.assertEqual(client.lookup_schema("things", Schema(ORDER, "AVRO")).schema_id, number)
        self.assertFalse(client.test_compatibility("things", Schema(NARROW, "AVRO")))
        with self.assertRaises(SchemaRegistryError) as caught:
            client.register_schema("things", Schema(NARROW, "AVRO"))
        self.assertEqual(caught.exception.http_status_code, 409)
        client.set_compatibility("things", "NONE")
        self.assertEqual(client.get_compatibility("things"), "NONE")
        self.assertNotEqual(client.register_schema("things", Schema(NARROW, "AVRO")), number)
        self.assertEqual(client.get_versions("things"), [1, 2])
        self.assertEqual(client.delete_subject("things"), [1, 2])
        self.assertEqual(client.delete_subject("things", permanent=True), [1, 2])
        self.assertNotIn("things", client.get_subjects())


if __name__ == "__main__":
    unittest.main()
