"""The keys of Kafka's serializers, the options of Debezium, and values that do not fit."""
# SPDX-License-Identifier: Apache-2.0
import base64
import decimal
import hashlib
import json
import random
import struct
import unittest
import uuid

from lib.sql_cases import encoded
from lib.sql_cases import laws
from lib.sql_cases import typed

DEBEZIUM = "envelope = 'debezium'"
TIMES = "io.debezium.time"


def field(name, kind, logical=None, **more):
    return {"type": kind, "field": name, **({"name": logical} if logical else {}), **more}


def wrapped(fields, payload, name="shop.t.Value"):
    return {"schema": {"type": "struct", "fields": fields, "name": name}, "payload": payload}


def event(fields, after):
    return wrapped([field("after", "struct", fields=fields)], {"op": "c", "after": after},
                   "shop.t.Envelope")


class CapturedCase(laws.LawCase):
    def assert_rows(self, select, count, wanted):
        """Checks the ad-hoc query, and a view that has read that many records."""
        name = self.start(select)
        self.assertCountEqual(self.table(select), wanted)
        self.until(name, records_in=count, lag=0, backfilling=0, state="running")
        columns = ", ".join(column["name"] for column in self.sql(select, stats=True).columns)
        self.assertCountEqual(self.table(f"SELECT {columns} FROM {name}"), wanted)


class KeysTest(CapturedCase):
    def test_binary_integers(self):
        rng = random.Random(1)
        for layout, ids in (
                (">i", [*range(20_000_000, 20_000_200), 16_843_009, -1,
                        *struct.unpack(">4i", b'null"ab"[1,x1.5 ')]),
                (">q", [int.from_bytes(bytes(rng.randrange(1, 128) for _ in range(8)))
                        for _ in range(200)])):
            topic = self.source("(id INTEGER PRIMARY KEY, v INTEGER)",
                                *((struct.pack(layout, n), {"id": n} if n % 2 else {})
                                  for n in ids),
                                *((struct.pack(layout, n), None) for n in ids[:100]))
            self.assert_rows(f"SELECT id FROM {topic}", len(ids) + 100, [[n] for n in ids[100:]])
            self.assertEqual(self.table(f"SELECT id FROM {topic} WHERE id = {ids[150]}"),
                             [[ids[150]]])

    def test_text_of_the_same_size(self):
        keys = (b"1234", b"-123", b'"12"', b"[13]", b"12345678", b'{"id":7}')
        topic = self.source("(id INTEGER PRIMARY KEY)", *((key, {}) for key in keys))
        self.assert_rows(f"SELECT id FROM {topic}", 6,
                         [[1234], [-123], [12], [13], [12345678], [7]])

    def test_key_format(self):
        number, = struct.unpack(">i", b"1234")
        topic = self.source("(id INTEGER PRIMARY KEY)", (b"1234", {"id": number}))
        self.view("doubtful", f"SELECT id FROM {topic}", dead_letters=1)
        letter, = self.consume("doubtful.dead")
        self.assertIn(b"key_format", dict(letter.headers())["Leat-Message"])
        for form, key, wanted in ("binary", b"1234", number), ("text", b"abcd", "abcd"):
            topic = self.source(f"(id INTEGER PRIMARY KEY) WITH (key_format = '{form}')", (key, {}))
            self.assert_rows(f"SELECT id FROM {topic}", 1, [[wanted]])
        self.refused(f"CREATE OR REPLACE SOURCE {topic} (id TEXT PRIMARY KEY) "
                     "WITH (key_format = 'binary')", 400, "one INTEGER column")


class DebeziumTest(CapturedCase):
    def test_flattened_rows(self):
        fields = [field("id", "int32"), field("country", "string"),
                  field("total", "bytes", "org.apache.kafka.connect.data.Decimal",
                        parameters={"scale": "2"}),
                  field("at", "int64", f"{TIMES}.MicroTimestamp")]
        def record(number, has_row=True):
            row = {"id": number, "country": "DE", "total": "MDk=", "at": typed.MS * 1000}
            return (wrapped(fields[:1], {"id": number}), wrapped(fields, row if has_row else None))
        columns = "country TEXT, total DECIMAL(10, 2), at TIMESTAMP"
        wanted = [[1, "DE", decimal.Decimal("123.45"), typed.ISO]]
        select = "SELECT id, country, total, at FROM {} WHERE country = 'DE' OR id > 1"
        self.assert_rows(select.format(self.source(f"(id INT, {columns})", record(1))), 1, wanted)
        table = self.source(f"(id INT PRIMARY KEY, {columns})", record(1), record(2), record(3),
                            record(2, False), (record(3)[0], None))
        self.assert_rows(select.format(table), 5, wanted)
        for definition in None, "(payload JSON)":
            topic = self.source(definition, record(1))
            self.assert_rows(f"SELECT payload ->> 'country' AS c FROM {topic}", 1, [["DE"]])

    def test_a_flattened_row_keeps_an_unchanged_value(self):
        topic = self.source("(id INT PRIMARY KEY, n INT, body TEXT)",
                            (1, wrapped([], {"n": 1, "body": "long"})),
                            (1, wrapped([], {"n": 2, "body": "__debezium_unavailable_value"})))
        self.assert_rows(f"SELECT n, body FROM {topic} WHERE body = 'long'", 2, [[2, "long"]])
        self.assert_rows(f"SELECT body FROM {self.source(None, {'k': 1})} "
                         f"JOIN LATEST({topic}) ON id = k", 1, [["long"]])

    def test_the_precision_mode_changes_nothing(self):
        local_ms = 1709632800000
        connect = "org.apache.kafka.connect.data"
        modes = (((f"{TIMES}.Date", 19787), (f"{TIMES}.MicroTimestamp", local_ms * 1000)),
                 ((f"{connect}.Date", 19787), (f"{connect}.Timestamp", local_ms)),
                 ((f"{TIMES}.IsoDate", "2024-03-05Z"), (f"{TIMES}.IsoTimestamp",
                                                        "2024-03-05T10:00:00Z")))
        columns = "(id INT PRIMARY KEY, d DATE, t TIMESTAMP, z TIMESTAMP)"
        for form, options in (event, f", {DEBEZIUM}"), (wrapped, ""):
            records = [(n, form([field("d", "", day[0]), field("t", "", time[0]),
                                 field("z", "string", f"{TIMES}.ZonedTimestamp")],
                                {"d": day[1], "t": time[1], "z": typed.ISO}))
                       for n, (day, time) in enumerate(modes)]
            topic = self.source(f"{columns} WITH (time_zone = 'Europe/Berlin'{options})", *records)
            self.assert_rows(f"SELECT d, t, z FROM {topic}", 3,
                             [["2024-03-05", "2024-03-05T09:00:00.000Z", typed.ISO]] * 3)

    def test_the_schema_applies_to_elements(self):
        fields = [field("id", "int32"),
                  field("prices", "array", items=field(
                      None, "bytes", "org.apache.kafka.connect.data.Decimal",
                      parameters={"scale": "2"})),
                  field("times", "array", items=field(None, "int64", f"{TIMES}.MicroTimestamp")),
                  field("raw", "array", items=field(None, "int64", f"{TIMES}.MicroTimestamp"))]
        local_us = 1709632800000001
        row = {"id": 1, "prices": ["BNI=", None, "/w=="], "times": [local_us], "raw": [local_us]}
        topic = self.source("(id INT, prices ARRAY<DECIMAL(9, 2)>, times TIMESTAMP(6)[], "
                            "raw ARRAY<BIGINT>) WITH (time_zone = 'Europe/Berlin')",
                            json.dumps(wrapped(fields, row)).encode())
        self.assert_rows(f"SELECT (prices[1] + prices[3])::text AS a, prices[2] AS b, "
                         f"times[1] AS c, raw[1] AS d FROM {topic}", 1,
                         [["12.33", None, "2024-03-05T09:00:00.000001Z", local_us]])

    def test_mongodb(self):
        def change(number, operation):
            document = {"_id": {"$oid": f"a{number}"}, "n": {"$numberLong": "5"}, "s": 'é"',
                        "at": {"$date": typed.MS}}
            after = json.dumps(document) if operation != "d" else None
            return {"id": str(number)}, {"after": after, "op": operation}
        events = change(1, "r"), change(2, "c"), change(2, "d")
        topic = self.source(f"(_id TEXT, n BIGINT, s TEXT, at TIMESTAMP) WITH ({DEBEZIUM})",
                            *events)
        self.assert_rows(f"SELECT _id, n, s, at FROM {topic}", 3, [["a1", 5, 'é"', typed.ISO]])
        topic = self.source(f"WITH ({DEBEZIUM})", *events)
        self.assertEqual(self.rows(f"SELECT * FROM {topic}")[0]["s"], 'é"')

    def test_an_invalid_event_deletes_its_row(self):
        topic = self.source(f"(id INT PRIMARY KEY, n INT) WITH ({DEBEZIUM})",
                            (1, event([], {"n": 1})), (2, event([], {"n": 2})), (2, {"op": "u"}))
        self.view("valid", f"SELECT id, n FROM {topic}", records_in=3, dead_letters=1,
                  records_out=1)
        for name in topic, "valid":
            self.assertEqual(self.table(f"SELECT id, n FROM {name}"), [[1, 1]])
        self.assertIn("not a change event", self.note(f"SELECT id, n FROM {topic}"))

    def test_bytes_and_placeholders(self):
        fields = [field("b", "string")]
        placeholder = "__debezium_unavailable_value"
        events = ((1, event(fields, {"b": "deadbeef", "h": {"a": "b"}})),
                  (1, event(fields, {"b": placeholder.encode().hex(),
                                     "h": {placeholder: placeholder}})))
        events = [(key, json.dumps(value, separators=(",", ":")).encode()) for key, value in events]
        definition = f"(id INT PRIMARY KEY, h JSON, b BYTES {{}}) WITH ({DEBEZIUM})"
        select = "SELECT hex(b) AS b, h ->> 'a' AS a FROM {}"
        self.assert_rows(select.format(self.source(definition.format("FORMAT 'hex'"), *events)), 2,
                         [["DEADBEEF", "b"]])
        topic = self.source(definition.format("FORMAT 'base64'"), events[0])
        self.assertEqual(self.table(select.format(topic)), [["75E69D6DE79F", "b"]])
        topic = self.source(definition.format(""), events[0])
        self.assertEqual(self.table(select.format(topic)), [["", "b"]])
        self.assertIn("'base64' or 'hex'", self.note(select.format(topic)))

    def test_a_custom_placeholder(self):
        text = "<left out>"
        raw = text.encode()
        forms = (text, [text], base64.b64encode(raw).decode(), raw.hex(), list(raw), {text: text},
                 json.dumps({text: text}, separators=(",", ":")),
                 [str(uuid.UUID(bytes=hashlib.md5(raw).digest(), version=3))])
        events = [(n, json.dumps(event([], {"v": value}), separators=(",", ":")).encode())
                  for n, form in enumerate(forms) for value in ("long", form)]
        definition = f"(id INT PRIMARY KEY, v TEXT) WITH ({DEBEZIUM}, unavailable_value = '{{}}')"
        topic = self.source(definition.format(text), *events)
        self.assert_rows(f"SELECT id FROM {topic} WHERE v = 'long'", len(events),
                         [[n] for n in range(len(forms))])
        for wrong in definition.format("hex:00"), "(v TEXT) WITH (unavailable_value = 'x')":
            self.refused(f"CREATE OR REPLACE SOURCE {topic} {wrong}", 400, "unavailable_value")


class AvroTest(CapturedCase, encoded.EncodedCase):
    def test_the_precision_mode_changes_nothing(self):
        local_ms = 1709632800000
        modes = (("long", f"{TIMES}.MicroTimestamp", encoded.varint(local_ms * 1000)),
                 ("long", "org.apache.kafka.connect.data.Timestamp", encoded.varint(local_ms)),
                 ("string", f"{TIMES}.IsoTimestamp", b"\x282024-03-05T10:00:00Z"))
        records = []
        for n, (kind, name, value) in enumerate(modes):
            schema = {"type": "record", "name": "Value", "namespace": "shop.t", "fields": [
                {"name": "t", "type": ["null", {"type": kind, "connect.name": name}]}]}
            records.append(self.register(f"mode{n}", json.dumps(schema)) + b"\2" + value)
        instant = encoded.record(t={"type": "long", "connect.name": modes[1][1]})
        records.append(self.register("instant", instant) + modes[1][2])
        topic = self.source("(t TIMESTAMP) WITH (time_zone = 'Europe/Berlin')", *records)
        self.assert_rows(f"SELECT t FROM {topic}", 4,
                         [["2024-03-05T09:00:00.000Z"]] * 3 + [["2024-03-05T10:00:00.000Z"]])

    def test_undeclared_times_have_the_unit_of_their_schema(self):
        head = self.register("units", encoded.record(
            day={"type": "int", "logicalType": "date"},
            us={"type": "long", "logicalType": "timestamp-micros"},
            ns={"type": "long", "connect.name": f"{TIMES}.NanoTimestamp"}))
        topic = self.source(None, head + b"".join(
            map(encoded.varint, (19787, typed.MS * 1000, typed.MS * 10**6))))
        terms = {"day": 19787, "CAST(day AS DATE)": "2024-03-05", "(day + 1)::date": "2024-03-06",
                 "coalesce(day, NULL)::date": "2024-03-05", "date(1 + day)": "2024-03-06",
                 "year(day)": 2024,
                 "day = '2024-03-05'": 1, "day < DATE '2024-03-01'": 0, "day = 19787": 1,
                 "DATE '2024-03-07' - day": 2, "date(day)": "2024-03-05",
                 "day + INTERVAL '1' HOUR": "2024-03-05T01:00:00.000Z",
                 "us::timestamp(3)": typed.ISO, "ns::timestamp(3)": typed.ISO,
                 "us::date": "2024-03-05", "ns < '2025-01-01'": 1, "hour(us)": 10}
        items = ", ".join(f"{term} AS x{n}" for n, term in enumerate(terms))
        for table in topic, f"(SELECT day, us, ns FROM {topic})":
            self.assert_rows(f"SELECT {items} FROM {table}", 1, [list(terms.values())])
        self.assert_rows(f"SELECT max(day)::date AS x FROM {topic}", 1, [["2024-03-05"]])


class UndeclaredTest(CapturedCase):
    def test_nested_values_keep_their_form(self):
        items, address = [{"sku": "p"}], {"town": "Oslo"}
        topic = self.source(None, (1, {"id": 1, "ts": 1, "items": items, "s": "[1]", "c": {
            "address": address, "vip": True, "note": "[2]"}}))
        terms = {"items": items, "s": "[1]", "c.address": address, "c.note": "[2]",
                 "items[1]": items[0]}
        for table in topic, f"LATEST({topic})":
            listed = ", ".join(f"{term} AS x{n}" for n, term in enumerate(terms))
            names = [f"x{n}" for n in range(len(terms))]
            inner = f"(SELECT id, {listed} FROM {table})"
            for form, parts, source, end in (
                    ("array_agg({})", terms, table, "GROUP BY id"),
                    ("array_agg({})", names, inner, "GROUP BY id"),
                    ("json_array({})", terms, table, ""), ("json_array({})", names, inner, ""),
                    ("json_array({})", names, inner.replace("SELECT", "SELECT DISTINCT"), "")):
                select = "SELECT {} FROM {} {}".format(", ".join(
                    f"{form.format(part)} AS y{n}" for n, part in enumerate(parts)), source, end)
                wanted = [[value] for value in terms.values()]
                with self.subTest(select):
                    self.assertEqual([json.loads(text) for text in self.table(select)[0]], wanted)
                    self.assertEqual(list(self.written(self.start(select), 1)[0].values()), wanted)
        for form in "SELECT {0} FROM {1}", "SELECT {0} FROM {1} GROUP BY {0}":
            select = form.format(", ".join(names), inner)
            self.assertEqual(list(self.written(self.start(select), 1)[0].values()),
                             list(terms.values()), select)

    def test_casts_need_no_sample(self):
        terms = {"day::date": "2024-03-05", "day > DATE '2024-03-04'": 1, "ms::date": "2024-03-05",
                 "CAST(o AS TEXT)": '{"s":"x"}', "TRY_CAST(o.s AS TEXT)": "x",
                 "(o -> 's')::text": '"x"', "json_array(day)::text": "[19787]"}
        topic = self.source(None)
        items = ", ".join(f"{term} AS x{n}" for n, term in enumerate(terms))
        names = [self.start(f"SELECT {items} FROM {topic}", f", dialect = '{dialect}'")
                 for dialect in ("sqlite", "postgres")]
        self.put(topic.strip('"'), b'{"day":19787,"ms":%d,"o":{"s":"x"}}' % typed.MS)
        self.assertEqual(self.table(f"SELECT {items} FROM {topic}"), [list(terms.values())])
        for name in names:
            self.assertEqual(list(self.written(name, 1)[0].values()), list(terms.values()))

    def test_a_key_of_several_columns_needs_separators(self):
        select = "SELECT {} AS _key, count(*) AS n FROM " + self.source(None) + " GROUP BY a, b"
        for key, warns in (("a || b", True), ("'k' || a || b", True), ("a + b", True),
                           ("concat(a, b)", True), ("a || ':' || b", False),
                           ("concat(a, ':', b)", False)):
            self.assertEqual("are lost" in self.message(select.format(key)), warns, key)

    def test_two_names_of_unnest_need_an_object(self):
        topic = self.source(None, {"items": [{"sku": "p", "qty": 2}]}, {"items": {"p": 3}})
        select = f"SELECT sum(qty) AS n FROM {topic} CROSS JOIN UNNEST(items) AS u(sku, qty)"
        self.refused(select, 400, "needs an object")
        self.view("unnested", select, records_in=2, dead_letters=1, lag=0)
        self.assertEqual(self.table("SELECT n FROM unnested"), [[3]])


class MisfitsTest(CapturedCase):
    def test_an_ad_hoc_query_counts_them(self):
        topic = self.source("(n INT, day DATE)", {"day": "5.3.2024"}, {"n": 1, "day": 1},
                            {"n": "N/A", "day": "soon"}, b"text", {"n": "1,200"}, None)
        self.assertRegex(self.note(f"SELECT n, day FROM {topic} WHERE day IS NULL"),
                         "^Offset 0 .* day does not fit the type DATE.* read 4 records")
        self.assertRegex(self.note(f"SELECT n FROM {topic} WHERE n > 100"),
                         "^Offset 2 .* keep their own type.* read 3 records")
        self.assertEqual(self.note(f"SELECT n, day FROM {topic} WHERE _offset IN (1, 5)"), "")

    def test_the_table_of_a_lookup_reports_them_once(self):
        table = self.source("(day DATE)", (b"a", {"day": "soon"}), (b"b", {"day": 1}), (b"c", None))
        stream = self.source(None, {"k": "a"}, {"k": "b"})
        for name, options in ("single", ""), ("divided", ", parallelism = 2"):
            records = self.view(name, f"SELECT day FROM {stream} s JOIN LATEST({table}) t "
                                "ON t._key = s.k", options, records_out=2, dead_letters=1, lag=0)
            self.assertEqual([json.loads(record.value())["day"] for record in records],
                             [None, "1970-01-02"])
            self.assertEqual(self.reasons(name), ["bad_value"])


if __name__ == "__main__":
    unittest.main()
