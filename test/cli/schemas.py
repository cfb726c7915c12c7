"""leat schema, and records that leat produce encodes and leat consume decodes."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import unittest
import urllib.request
import zlib

from lib import command
from lib import sql

AVRO = json.dumps({"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "long"},
    {"name": "note", "type": ["null", "string"], "default": None},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 6,
                               "scale": 2}},
    {"name": "debt", "type": {"type": "fixed", "name": "Debt", "size": 5, "logicalType": "decimal",
                              "precision": 9, "scale": 3}},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "clock", "type": {"type": "int", "logicalType": "time-millis"}},
    {"name": "uid", "type": {"type": "string", "logicalType": "uuid"}},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]},
     "default": "PAID"},
    {"name": "rate", "type": ["null", "float", "double"]},
    {"name": "raw", "type": "bytes"},
    {"name": "lines", "type": {"type": "array", "items": {"type": "map", "values": "int"}}}]})
AVRO_VALUE = (
    '{"id":9007199254740993,"note":"ä","price":1.28,"debt":-0.129,'
    '"at":"2026-11-22T08:30:00.000001+01:00","day":"1969-12-31","clock":"01:02:03.004",'
    '"uid":"123e4567-e89b-12d3-a456-426614174000","rate":0.1,"raw":{"base64":"/wA="},'
    '"lines":[{"a":-1},{}]}')
PROTO = """syntax = "proto3";
import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
import "google/protobuf/struct.proto"; import "google/protobuf/wrappers.proto";
import "google/protobuf/any.proto"; import "google/protobuf/field_mask.proto";
message Line { string what = 1; }
message Order {
  enum State { NEW = 0; PAID = 1; }
  uint64 big = 20; int32 id = 1; sint64 delta = 2; string shop_name = 3; repeated int32 sizes = 4;
  map<int32, Line> lines = 5; State state = 6; optional int32 zero = 7; bool plain = 8;
  float rate = 9; sfixed32 fix = 10; oneof pay { string card = 11; string cash = 12; }
  google.protobuf.Timestamp at = 13; google.protobuf.Duration wait = 14;
  google.protobuf.Struct more = 15; google.protobuf.Int32Value count = 16;
  google.protobuf.Any any = 17; google.protobuf.FieldMask mask = 18;
}"""
PROTO_VALUE = (
    '{"big":"18446744073709551615","id":-1,"delta":-3,"shopName":"ä","sizes":[1,300],'
    '"lines":{"7":{"what":"x"}},"state":"PAID","zero":0,"plain":false,"rate":0.1,"fix":-2,'
    '"cash":"","at":"1969-12-31T23:59:59.5Z","wait":"-1.5s","more":{"a":[1,null,"b",true]},'
    '"count":0,"any":{"@type":"type.googleapis.com/Line","what":"y"},"mask":"shopName,id"}')
# The output of Confluent's serializers for Python for these values, after the schema id.
AVRO_HEX = ("82808080808080200204c3a4040080ffffffff7f82b8839e8eb6b00601f8bbc60348313233653435"
              "36372d653839622d313264332d613435362d34323636313431373430303002049a9999999999b93f"
              "04ff000402026101000000")
PROTO_HEX = ("020208ffffffffffffffffff0110051a02c3a4220301ac022a07080712030a0178300138004dcdcc"
              "cc3d55feffffff62006a1108ffffffffffffffffff011080cab5ee01721608ffffffffffffffffff"
              "011080b6ca91feffffffff017a210a1f0a0161121a32180a0911000000000000f03f0a0208000a03"
              "1a01620a0220018201008a011f0a18747970652e676f6f676c65617069732e636f6d2f4c696e6512"
              "030a017992010f0a0973686f705f6e616d650a026964a001ffffffffffffffffff01")
JSON = json.dumps({"type": "object", "required": ["id"], "additionalProperties": False,
                   "properties": {"id": {"type": "integer", "minimum": 1},
                                  "zip": {"type": ["string", "null"], "pattern": "^[0-9]+$"}}})


class SchemasTest(sql.SqlCase, command.CommandCase):

    def run_leat(self, *args, **more):
        return self.leat_both(*args, "--http", f"127.0.0.1:{self.http_port}", **more)

    def register(self, subject, text, *more):
        done = self.run_leat("schema", "create", subject, "-", "--json", *more, stdin=text)
        return f"00{json.loads(done.out)['id']:08x}"

    def read(self, topic, *more):
        return self.run_leat("consume", topic, "-e", *more).out

    def test_bytes_are_those_of_confluent(self):
        for topic, schema, value, payload, more in (
                ("avro", AVRO, AVRO_VALUE, AVRO_HEX, ()),
                ("proto", PROTO, PROTO_VALUE, PROTO_HEX, ("--message", "Order")),
                ("json", JSON, '{"id": 1, "zip": null}', b'{"id":1,"zip":null}'.hex(), ())):
            head = self.register(f"{topic}-value", schema)
            self.run_leat("produce", topic, "--schema", "topic", *more, stdin=f"{value}\n\n")
            decoded = self.read(topic, "--decode")
            self.assertIsInstance(json.loads(decoded), dict)
            self.run_leat("produce", topic, "--schema", f"{topic}-value:1", *more, stdin=decoded)
            self.assertEqual(self.read(topic, "-f", "%v{hex} ").split(), [head + payload] * 2)

    def test_keys_references_and_other_records(self):
        self.register("money", '{"type":"fixed","name":"Money","size":2}')
        self.register("keyed-value", '["null","Money"]', "--reference", "Money=money:1")
        head = self.register("keyed-key", '"string"')
        self.run_leat("produce", "keyed", "-k", "42", '"ab"', "", "-Z", "--schema", "topic",
                      "--key-schema", "topic")
        self.leat("produce", "keyed", "-f", "%v{hex}\\n", stdin="6869\n0000007f7f78\n")
        self.assertEqual(self.read("keyed", "-n", "1", "-f", "%k{hex}"), head + "043432")
        self.leat("consume", "keyed", "-e", "-d", "-g", "g", "--http", "127.0.0.1:1",
                  code=command.UNREACHABLE)
        done = self.run_leat("consume", "keyed", "-e", "-d", "-g", "g", "-f", "%k=%v;")
        self.assertEqual(done.out, '"42"="ab";"42"=;=hi;=\0\0\0\x7f\x7fx;')
        self.assertIn("offset 3: the value is printed undecoded", done.err)
        self.assertEqual(self.leat_json("group", "lag", "g")[0]["lag"], 0)

    def test_errors_name_the_field(self):
        for name, schema in (("A", AVRO), ("P", PROTO), ("J", JSON)):
            self.register(name, schema)
        for subject, value, words in (
                ("A", AVRO_VALUE.replace("1.28", "1.285"), "field price: the number has more than"),
                ("A", AVRO_VALUE.replace("-1}", '"x"}'), 'field lines[0].a: expected a 32-bit'),
                ("A", AVRO_VALUE.replace("12-31", "02-30"), "field day: expected a date"),
                ("A", '{"idd":1}', "did you mean id?"), ("A", "{}", "the field id is missing"),
                ("A", '{"id":', "not valid JSON"),
                ("P", '{"card":"a","cash":"b"}', "only one of card and cash"),
                ("P", '{"sizes":[1,4294967296]}', "field sizes[1]: expected a 32-bit integer"),
                ("J", '{"id":0}', 'field id: the value violates "minimum"'),
                ("J", '{"id":1,"zip":"x"}', "field zip: the string does not match")):
            done = self.run_leat("produce", "wrong", "--schema", subject, "--message", "Order",
                                 stdin=f"\n{value}\n", code=command.FAILED)
            for part in ("line 2, record 1: ", words, "No records were written"):
                self.assertIn(part, done.err)

    def test_csv_cells_take_the_types_of_the_schema(self):
        self.register("cells-value", JSON)
        self.register("cells-key", '"long"')
        arguments = ("produce", "cells", "-f", "csv", "--schema", "topic", "--key-column", "id",
                     "--key-schema", "topic")
        done = self.run_leat(*arguments, stdin="id;zip\n1;01\nx;2\n", code=command.FAILED)
        self.assertIn("line 3, record 2: expected a 64-bit integer", done.err)
        self.run_leat(*arguments, stdin="id;zip\n007;01234\n8;\n")
        self.assertEqual(self.read("cells", "-d", "-f", "%k%v"),
                         '7{"id":7,"zip":"01234"}8{"id":8}')

    def test_csv_numbers_with_an_unknown_decimal_mark(self):
        self.register("marks-value", '{"type":"record","name":"R","fields":['
                      '{"name":"code","type":"string"},{"name":"n","type":["null","double"]}]}')
        arguments = ("produce", "marks", "-f", "csv", "--schema", "topic")
        done = self.run_leat(*arguments, stdin="code;n\n1.000;2\nx;1.500\n", code=command.FAILED)
        self.assertIn("line 3, record 2: field n: the point in 1.500 may be a thousands", done.err)
        self.run_leat(*arguments, "--decimal-mark", "point", stdin="code;n\na;1.500\n")
        self.run_leat(*arguments, "--decimal-mark", "comma", stdin="code;n\nb;2,500\n")
        self.assertEqual(self.read("marks", "-d", "-f", "%v"),
                         '{"code":"a","n":1.5}{"code":"b","n":2.5}')

    def test_the_route(self):
        head = self.register("routed", AVRO)
        body = json.dumps({"records": [AVRO_VALUE, "{}", AVRO_VALUE]}).encode()
        with urllib.request.urlopen(
                f"http://127.0.0.1:{self.http_port}/subjects/routed/versions/latest/encode",
                body, timeout=command.TIMEOUT_S) as response:
            answer = json.load(response)
        self.assertEqual([base64.b64decode(one).hex() for one in answer["records"]],
                         [head + AVRO_HEX])
        self.assertIn("the field id is missing", answer["error"])

    def encode(self, schema, value, query=""):
        """Returns the payload in hex, or the error."""
        subject = f"one-{zlib.crc32(schema.encode())}"
        kind = "protobuf" if "syntax" in schema else "avro" if '"type"' in schema[:7] else "json"
        self.register(subject, schema, "--type", kind)
        with urllib.request.urlopen(
                f"http://127.0.0.1:{self.http_port}/subjects/{subject}/versions/1/encode{query}",
                json.dumps({"records": [value]}).encode(), timeout=command.TIMEOUT_S) as response:
            answer = json.load(response)
        return answer.get("error") or base64.b64decode(answer["records"][0])[5:].hex()

    def test_values_that_are_refused(self):
        for schema, value, words in (
                ('syntax = "proto3"; package google.protobuf; '
                 'message Int32Value { Int32Value value = 1; }', "1", "too complex"),
                ('syntax = "proto3"; import "google/protobuf/timestamp.proto"; '
                 'message A { google.protobuf.Timestamp t = 1; }', '{"t":1700000000000000}',
                 "years 1 to 9999"),
                ('{"type":"fixed","name":"F","size":4}', '"ab"', "expected 4 bytes, found 2"),
                ('{"properties":{"id":{"type":"integer"}}}', ' {"id":"x"}', "field id: expected"),
                ('{"not":{"required":["a"]},"properties":{"a":{"format":"date"}}}', '{"a":"x"}',
                 'violates "not"'),
                *(('{"type":"int","logicalType":"time-millis"}', time, "ISO 8601")
                  for time in ('"00:30+01:00"', '"08:30.5"', '"12:00:61"'))):
            self.assertIn(words, self.encode(schema, value))

    def test_names_of_messages_and_fields(self):
        schema = ('syntax = "proto3"; package p; message A { message B { int32 x = 1; } } '
                  'message B { int32 x = 2 [json_name = "Y"]; }')
        for message, value, payload in (("B", '{"x":1}', "02021001"),
                                        ("p.B", '{"Y":1}', "02021001"),
                                        ("A.B", '{"x":1}', "0400000801")):
            self.assertEqual(self.encode(schema, value, f"?message={message}"), payload)

    def test_an_unchecked_keyword_refuses_nothing(self):
        for schema, value in (('{"oneOf":[{"format":"date"},{"format":"email"}]}', '"a@b.c"'),
                              ('{"not":{"contains":{"const":1}},"properties":{}}', "[2]")):
            self.assertEqual(self.encode(schema, value), value.encode().hex())

    def test_life_of_a_subject(self):
        self.register("life/1", '"int"'.encode("utf-16"), "--encoding", "utf-16")
        self.run_leat("schema", "check", "life/1", "-", stdin='"long"')
        done = self.run_leat("schema", "check", "life/1", "-", stdin='"string"', code=1)
        self.assertIn("not compatible", done.out)
        self.assertIn("NONE", self.run_leat("schema", "compatibility", "life/1", "none").out)
        self.register("life/1", '"string"')
        self.assertEqual(self.run_leat("schema", "show", "life/1:1").out, '"int"\n')
        for verb, versions in (("list", [2]), ("versions", [1, 2])):
            rows = json.loads(self.run_leat("schema", verb, "life/1", "--json").out)
            self.assertEqual([row["version"] for row in rows], versions)
        self.run_leat("schema", "delete", "life/1", code=command.USAGE)
        self.run_leat("schema", "delete", "life/1", "--yes")
        self.run_leat("schema", "show", "life/1", code=command.NOT_FOUND)
        self.run_leat("schema", "delete", "life/1", "--yes", "--permanent")


if __name__ == "__main__":
    unittest.main()
