"""SQL decodes keys and values with the registry's schemas, in the forms that serializers write."""
# SPDX-License-Identifier: Apache-2.0
import json
import struct
import unittest
import urllib.request
import uuid

import confluent_kafka

from lib import case
from lib import leatd

DEADLINE_S = 30 * case.SLOWER

# The descriptor that Confluent's serializer for Python registers for
# message Outer { map<string, string> tags = 1; message A { int32 a = 1; }
#                 map<string, string> more = 2; message B { int32 b = 1; } }
NESTED = ("CgxuZXN0ZWQucHJvdG8iwQEKBU91dGVyEh4KBHRhZ3MYASADKAsyEC5PdXRlci5UYWdzRW50cnkSHgoEbW9yZRgC"
          "IAMoCzIQLk91dGVyLk1vcmVFbnRyeRorCglUYWdzRW50cnkSCwoDa2V5GAEgASgJEg0KBXZhbHVlGAIgASgJOgI4"
          "ARoOCgFBEgkKAWEYASABKAUaKwoJTW9yZUVudHJ5EgsKA2tleRgBIAEoCRINCgV2YWx1ZRgCIAEoCToCOAEaDgoB"
          "QhIJCgFiGAEgASgFYgZwcm90bzM=")


def record(**fields):
    return json.dumps({"type": "record", "name": "R", "fields": [
        {"name": name, "type": kind} for name, kind in fields.items()]})


class DecodingTest(case.ServerCase):

    @classmethod
    def setUpClass(cls):
        cls.http_port = leatd.free_port()
        cls.config = f"http: 127.0.0.1:{cls.http_port}\n"
        super().setUpClass()

    def post(self, path, **body):
        request = urllib.request.Request(f"http://127.0.0.1:{self.http_port}{path}",
                                         json.dumps(body).encode(),
                                         {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=DEADLINE_S) as answer:
            return [json.loads(line) for line in answer]

    def register(self, subject, schema, kind="AVRO"):
        """Registers a schema; returns its id and its GUID, each encoded as in a record."""
        answer = self.post(f"/subjects/{subject}/versions", schema=schema, schemaType=kind)[0]
        return struct.pack(">bi", 0, answer["id"]), b"\1" + uuid.UUID(answer["guid"]).bytes

    def produce(self, topic, *records):
        producer = confluent_kafka.Producer(case.connect(self.server.address))
        for one in records:
            producer.produce(topic, **(one if isinstance(one, dict) else {"value": one}))
        self.assertEqual(producer.flush(DEADLINE_S), 0)

    def rows(self, sql):
        return [list(row.values()) for row in self.post("/api/v1/sql", sql=sql)]

    def test_decimals_floats_and_dates(self):
        head, _ = self.register("prices-value", record(
            price={"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2},
            rate="float", day={"type": "int", "logicalType": "date"}))
        self.produce("prices", *(head + price + struct.pack("<f", rate) + b"\x0a" for price, rate in
                                 ((b"\x0412", 19.99), (b"\x021", float("inf")),
                                  (b"\x04\x01\xf4", float("-inf")))))
        self.assertEqual(self.rows("SELECT round(sum(price), 2), max(rate) > 1e308,"
                                   " min(rate) < -1e308 FROM prices"), [[131.43, 1, 1]])
        self.assertEqual(self.rows("SELECT price, rate, day FROM prices WHERE _offset = 0"),
                         [[125.94, 19.99, 5]])

    def test_nested_messages_beside_maps(self):
        head, _ = self.register("nested-value", NESTED, "PROTOBUF")
        self.produce("nested", head + b"\4\0\2\x08\3", head + b"\4\0\6\x08\4",
                     head + b"\0\n\6\n\1x\x12\1y")
        self.assertEqual(self.rows("SELECT _value FROM nested"),
                         [['{"a":3}'], ['{"b":4}'], ['{"tags":{"x":"y"},"more":{}}']])

    def test_concatenated_messages_are_merged(self):
        head, _ = self.register("merged-value", """syntax = "proto3";
            message M { oneof o { string a = 1; string b = 2; } P p = 3; }
            message P { int32 x = 1; int32 y = 2; }""", "PROTOBUF")
        self.produce("merged", head + b"\0" + b"\n\1a\x1a\2\x08\1" + b"\x12\1b\x1a\2\x10\2")
        self.assertEqual(self.rows("SELECT _value FROM merged"), [['{"p":{"x":1,"y":2},"b":"b"}']])

    def test_a_descriptor_matches_and_succeeds_its_text_with_maps(self):
        old, _ = self.register("folded-value", """syntax = "proto3"; message Outer {
            map<string, string> tags = 1; map<string, string> more = 2;
            message A { int32 a = 1; } message B { int32 b = 1; } }""", "PROTOBUF")
        found = self.post("/subjects/folded-value", schema=NESTED, schemaType="PROTOBUF")[0]
        self.assertEqual(struct.pack(">bi", 0, found["id"]), old)
        self.post("/subjects/folded-value/versions", schema=NESTED, schemaType="PROTOBUF")
        found = self.post("/subjects/folded-value", schema=NESTED, schemaType="PROTOBUF")[0]
        self.assertEqual(found["version"], 2)

    def test_well_known_types(self):
        head, _ = self.register("known-value", """syntax = "proto3";
            import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
            import "google/protobuf/duration.proto"; import "google/protobuf/field_mask.proto";
            import "google/type/dayofweek.proto"; import "google/type/money.proto";
            import "confluent/type/decimal.proto";
            message M { google.protobuf.StringValue name = 1; google.protobuf.Struct more = 2;
                        google.protobuf.Duration took = 3; google.protobuf.FieldMask mask = 4;
                        google.type.DayOfWeek day = 5; google.type.Money cost = 6;
                        confluent.type.Decimal price = 7; }""", "PROTOBUF")
        self.produce("known", head + b"\0\n\5\n\3ann"
                     b"\x12%\n#\n\1a\x12\x1e2\x1c\n\t\x11\0\0\0\0\0\0\xf8?\n\2\x08\0\n\3\x1a\1x"
                     b"\n\2 \1\n\2*\0\x1a\x08\x08\1\x10\x80\xca\xb5\xee\1\"\x08\n\3a_b\n\1c(\1"
                     b"2\7\n\3EUR\x10\2:\6\n\2\4\xe2\x18\2")
        self.assertEqual(
            self.rows("SELECT more, took, mask, day, cost, price FROM known WHERE name = 'ann'"),
            [['{"a":[1.5,null,"x",true,{}]}', "1.500s", "aB,c", "MONDAY",
              '{"currency_code":"EUR","units":2,"nanos":0}', 12.5]])

    def test_keys(self):
        head, _ = self.register("keyed-key", record(id="long"))
        self.produce("keyed", *({"key": head + key, "value": b"v"}
                                for key in (b"\xd2\x0f", b"\x02", b"\xd2\x0f", b"\x80\x80\x01")))
        self.assertEqual(self.rows("SELECT _key ->> 'id' FROM keyed"),
                         [[1001], [1], [1001], [8192]])
        where = """ FROM keyed WHERE _key = '{"id":1001}'"""
        self.assertEqual(self.rows("SELECT _offset" + where), [[0], [2]])
        self.assertEqual(self.rows("SELECT count(*)" + where), [[2]])
        # In another topic the last key is a 64-bit integer that only looks like an id.
        self.produce("numbered", {"key": head + b"\x80\x80\x01", "value": b"v"})
        self.assertEqual(self.rows("SELECT length(CAST(_key AS BLOB)) FROM numbered"), [[8]])

    def test_string_keys_have_no_quotes(self):
        head, _ = self.register("named-key", '"string"')
        self.produce("named", *({"key": head + key} for key in (b"\x06ann", b'\x06a"b', b"\0")))
        self.assertEqual(self.rows("SELECT _key FROM named"), [["ann"], ['a"b'], [""]])
        self.assertEqual(self.rows("SELECT _offset FROM named WHERE _key = 'ann'"), [[0]])

    def test_schemas_named_in_headers(self):
        _, avro = self.register("headed-value", record(n="int"))
        _, key = self.register(":.elsewhere:headed-key", record(k="int"))
        _, protobuf = self.register("other", 'syntax = "proto3"; message A { int32 a = 1; }'
                                             " message B { int32 n = 1; }", "PROTOBUF")
        self.produce("headed",
                     {"value": b"\x06", "headers": {"a": "b", "__value_schema_id": avro}},
                     {"value": b"\x08\x04",
                      "headers": {"__value_schema_id": protobuf + b"\x02\x02"}},
                     {"key": b"\x0e", "headers": {"__key_schema_id": key}},
                     {"value": b"\x06", "headers": {"__value_schema_id": b"\1short"}})
        self.assertEqual(self.rows("SELECT n, _key FROM headed"),
                         [[3, None], [4, None], [None, '{"k":7}'], [None, None]])
        self.assertEqual(self.rows("SELECT _headers ->> '__value_schema_id' FROM headed LIMIT 1"),
                         [[str(uuid.UUID(bytes=avro[1:]))]])

    def test_the_context_with_the_topics_subject_is_used(self):
        self.register("unrelated-value", record(what="string"))
        eu, _ = self.register(":.eu:payments-value", record(iban="string"))
        us, _ = self.register(":.us:wires-value", record(routing="string"))
        self.assertEqual(eu, us)
        self.produce("payments", eu + b"\x08DE00")
        self.produce("wires", us + b"\x02x")
        self.assertEqual(self.rows("SELECT _value FROM payments"), [['{"iban":"DE00"}']])
        self.assertEqual(self.rows("SELECT _value FROM wires"), [['{"routing":"x"}']])

    def test_unknown_ids_do_not_stop_known_schemas(self):
        head, _ = self.register("mixed-value", record(m="int"))
        others = [struct.pack(">bi", 0, 9000 + i) for i in range(20)]
        self.produce("mixed", head + b"\x02", *others, head + b"\x04")
        self.assertEqual(self.rows("SELECT sum(m) FROM mixed"), [[3]])


if __name__ == "__main__":
    unittest.main()
