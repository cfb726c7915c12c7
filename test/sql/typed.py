"""Typed values on their way into and out of queries: sources, envelopes and typed_output."""
# SPDX-License-Identifier: Apache-2.0
import base64
import decimal
import json
import struct
import unittest

from lib import case
from lib.sql_cases import continuous
from lib.sql_cases.typed import ISO
from lib.sql_cases.typed import MS
from lib.sql_cases.typed import TypedCase
from lib.sql_cases.typed import exact


class InputTest(TypedCase):
    def test_wrong_definitions_are_refused(self):
        topic = self.source(None)
        for definition, message in (
                ("(a DECIMAL)", "precision and scale"), ("(a DECIMAL(39, 2))", "up to 38"),
                ("(a MONEY)", "expected INTEGER"), ("(a TEXT FORMAT 'iso')", "Other types"),
                ("(a TIMESTAMP FORMAT 'days')", "'seconds'"),
                ("(a INT) WITH (time_zone = 'Mars/Olympus')", "no time zone Mars/Olympus"),
                ("(a INT) WITH (ttl = '1s')", "options of a source"),
                ("(a INT) WITH (envelope = 'canal')", "'upsert' or 'debezium'"),
                ("(a INT, PRIMARY KEY (b))", "declared columns"),
                ("(a INT PRIMARY KEY, PRIMARY KEY (a))", "only one PRIMARY KEY"),
                ("(a AS b + 1, b INT)", "b"), ("(a AS random())", "only on its record"),
                ("(a AS (SELECT 1))", "no subqueries"), ("(a INT, b AS sum(a))", "aggregate"),
                ("(_key AS 1)", "Every topic"),
                ("(a DATE, WATERMARK FOR a AS a)", "TIMESTAMP or INTEGER"),
                ("(a TEXT, b AS upper(a), WATERMARK FOR b AS b)", "TIMESTAMP or INTEGER")):
            with self.subTest(definition):
                self.refused(f"CREATE SOURCE {topic} {definition}", 400, message)

    def test_each_form_of_a_value(self):
        micros = "2024-03-05T10:00:00.123456Z"
        cases = (
            ("TIMESTAMP(3) NOT NULL", MS, ISO), ("TIMESTAMP", "2024-03-05T11:00:00.1239+01", ISO),
            ("TIMESTAMP", "2024-03-05 11:00:00.123", ISO),
            ("TIMESTAMP", "2024-07-01 12:00:00", "2024-07-01T10:00:00.000Z"),
            ("TIMESTAMP FORMAT 'seconds'", 1709632800.123, ISO),
            ("TIMESTAMP FORMAT 'millis'", str(MS), ISO),
            ("TIMESTAMP FORMAT 'micros'", -1, "1969-12-31T23:59:59.999Z"),
            ("TIMESTAMP(6) FORMAT 'micros'", MS * 1000 + 456, micros),
            ("TIMESTAMP(6) FORMAT 'nanos'", MS * 1000000 + 456999, micros),
            ("DATE", 19787, "2024-03-05"), ("DATE", "2024-03-05", "2024-03-05"),
            ("DATE FORMAT 'seconds'", 1709595000, "2024-03-05"),
            ("DECIMAL(38, 2)", 10**35 + 1, decimal.Decimal(10**35 + 1)),
            ("DECIMAL(5, 2)", "-1.005", decimal.Decimal("-1.01")),
            ("DECIMAL(5, 2) FORMAT 'base64'", "z8c=", decimal.Decimal("-123.45")),
            ("DECIMAL(5, 2)", {"scale": 1, "value": "AQA="}, decimal.Decimal("25.6")),
            ("BYTES", "AP8=", {"base64": "AP8="}), ("BYTES", {"base64": ""}, {"base64": ""}),
            ("ARRAY<ROW<a INT, b MAP<STRING, INT>>>", [1], "[1]"), ("DATE", None, None))
        columns = ", ".join(f"c{i} {kind}" for i, (kind, _, _) in enumerate(cases))
        topic = self.source(f"({columns}) WITH (time_zone = 'Europe/Berlin')",
                            {f"c{i}": value for i, (_, value, _) in enumerate(cases)})
        names = ", ".join(f"c{i}" for i in range(len(cases)))
        wanted = [value for _, _, value in cases]
        self.assertEqual(self.table(f"SELECT {names} FROM {topic}"), [wanted])
        record, = self.view("forms", f"SELECT * FROM {topic}", records_out=1)
        self.assertEqual(list(exact(record.value()).values()), [*wanted[:-2], [1], None])
        self.assertEqual(self.table(f"SELECT {names} FROM forms"), [wanted])
        self.assertEqual(self.table("SELECT count(*) FROM forms WHERE c0 = c1 AND c13 < -1 "
                                    "AND c7 > '2024-03-05T10:00:00.123Z'"), [[1]])

    def test_a_value_that_does_not_fit(self):
        bad = ({"at": MS * 1000}, {"at": "yesterday"}, {"at": True}, {"at": "2023-02-29"},
               {"price": 1000}, {"price": "MDk="}, {"price": [1]})
        topic = self.source("(n INT, at TIMESTAMP, price DECIMAL(5, 2))", *bad,
                            {"at": MS, "price": 1})
        answer = self.sql(f"SELECT count(at), count(price) FROM {topic}", stats=True)
        self.assertEqual(list(answer.rows[0].values()), [1, 1])
        self.assertIn("Offset 0 of partition 0", answer.end["note"])
        self.assertIn("FORMAT, such as 'micros'", answer.end["note"])
        self.view("misfits", f"SELECT at, price FROM {topic}", records_in=8, records_out=1)
        self.assertEqual(self.reasons("misfits"), ["bad_value"] * 7)
        self.view("unread", f"SELECT n FROM {topic}", records_in=8, records_out=8)

    def test_a_computed_time_drives_windows(self):
        topic = self.source(
            "(placed TEXT, cents INT, total AS CAST(cents AS DECIMAL(10, 0)) * 2, twice AS total "
            "* 2, ts AS CAST(placed AS TIMESTAMP(3)), arrived AS PROCTIME(), "
            "WATERMARK FOR ts AS ts - INTERVAL '1' SECOND) WITH (time_zone = 'Europe/Berlin')",
            *({"placed": f"2024-03-05 11:{time}", "cents": 5}
              for time in ("00:00.000001", "00:59.999999", "01:00", "soon", "03:00")))
        self.assertEqual(self.table(f"SELECT twice, ts, arrived FROM {topic} LIMIT 1"),
                         [[20, "2024-03-05T10:00:00.000Z", ISO]])
        select = (f"SELECT window_start, sum(twice) AS sum FROM TUMBLE({topic}, ts, "
                  "INTERVAL '1' MINUTE) GROUP BY window_start")
        wanted = [["2024-03-05T10:00:00.000Z", 40], ["2024-03-05T10:01:00.000Z", 20]]
        records = self.view("minutes", select, ", idle = 'off'", records_out=2, dead_letters=1)
        self.assertEqual([list(json.loads(record.value()).values()) for record in records], wanted)
        self.assertEqual([record.key().decode() for record in records], [row[0] for row in wanted])
        self.assertEqual(self.reasons("minutes"), ["bad_value"])
        self.assertEqual(self.table(select)[:2], wanted)
        self.assertEqual(self.status("minutes")["watermark"], MS - 123 + 179000)

    def test_a_span_over_microseconds(self):
        start = MS * 1000
        last = {"id": 9, "ts": start + 10**8}
        left = self.source(None, {"id": 1, "ts": start}, last)
        right = self.source(None, *({"id": 1, "ts": start + us}
                                    for us in (-1, 0, 1000999, 1001000)), last)
        select = (f"SELECT b.ts FROM {left} a JOIN {right} b ON a.id = b.id "
                  "AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' SECOND")

        def declare(digits):
            for topic in (left, right):
                self.rows(f"CREATE OR REPLACE SOURCE {topic} (id INT, ts TIMESTAMP({digits}) "
                          "FORMAT 'micros', WATERMARK FOR ts AS ts)")
        declare(6)
        records = self.view("exact", select, ", idle = 'off'", records_in=7, records_out=2)
        self.assertEqual([json.loads(record.value())["ts"][17:] for record in records],
                         ["00.123000Z", "40.123000Z"])
        declare(3)
        records = self.view("paired", select, ", idle = 'off'", records_in=7, records_out=2)
        self.assertEqual([json.loads(record.value())["ts"][17:] for record in records],
                         ["00.123Z", "01.123Z"])

    @continuous.needs_leat
    def test_times_in_another_unit_are_reported(self):
        for name, time, words in (("micros", MS * 1000, "FORMAT 'micros'"),
                                  ("seconds", MS // 1000, "FORMAT 'seconds'"),
                                  ("millis", MS, None)):
            topic = self.source(None, {"ts": time})
            self.view(name, f"SELECT window_start, count(*) FROM TUMBLE({topic}, ts, "
                      "INTERVAL '1' HOUR) GROUP BY 1", records_in=1, state="running")
            if words:
                self.assertIn(words, self.status(name)["reason"])
                self.assertIn(words, self.leat("query", "why", name))
            else:
                self.assertIsNone(self.status(name)["reason"])

    def test_a_tombstone_has_null_fields(self):
        topic = self.source(None, (b"a", {"n": 1, "ts": MS}), (b"a", None),
                            (b"b", {"n": 2, "ts": MS + 60000}))
        pausing = ", on_error = 'pause'"
        records = self.view("deletes", f"SELECT n FROM {topic}", pausing, records_out=3)
        self.assertEqual([json.loads(record.value())["n"] for record in records], [1, None, 2])
        self.view("windows", f"SELECT window_start, count(*) FROM TUMBLE({topic}, ts, "
                  "INTERVAL '1' SECOND) GROUP BY 1", pausing, records_in=3, records_out=1)

    def test_nested_names_are_compared_without_escapes(self):
        topic = self.source(None, {"o": {"größe": 9, "in": {"é": "\"é\":"}}})
        select = f"SELECT o ->> 'größe' AS a, o ->> '$.in.é' AS b FROM {topic}"
        self.assertEqual(self.table(select), [[9, "\"é\":"]])
        record, = self.view("escapes", select, records_out=1)
        self.assertEqual(json.loads(record.value()), {"a": 9, "b": "\"é\":"})

    def test_a_key_equals_its_bytes(self):
        topic = self.source(None, (b"\1\2\3\4", {"n": 1}), (b"\0\0\0\1", {"n": 2}),
                            (b"a'", {"n": 3}))
        for condition, wanted in (("_key = x'01020304'", [1]), ("x'6127' = _key", [3]),
                                  ("_key <> x'01020304'", [2, 3]),
                                  ("_key IN (x'01020304', x'00000001')", [1, 2])):
            self.assertEqual(self.table(f"SELECT n FROM {topic} WHERE {condition}"),
                             [[n] for n in wanted], condition)


class EnvelopeTest(TypedCase):
    def test_a_primary_key_gives_the_current_rows(self):
        topic = self.source("(id INT, name TEXT, PRIMARY KEY (id) NOT ENFORCED)",
                            (1, {"id": 1, "name": "old"}), (2, {"id": 2}), (1, {"name": "new"}),
                            (2, None), (struct.pack(">i", -3), {"name": "int"}),
                            ({"id": 4}, {"name": "object"}))
        self.assertEqual(self.table(f"SELECT id, name FROM {topic} ORDER BY id"),
                         [[-3, "int"], [1, "new"], [4, "object"]])
        topic = self.source("(a TEXT, b DATE, n INT, PRIMARY KEY (b, a))",
                            (["2024-03-05", "x"], {"n": 1}),
                            ({"schema": {}, "payload": {"a": "y", "b": 0}}, {"n": 2}))
        self.assertEqual(self.table(f"SELECT a, b FROM {topic} ORDER BY n"),
                         [["x", "2024-03-05"], ["y", "1970-01-01"]])

    def test_debezium(self):
        def event(operation, number, **after):
            row = {"id": number, **after}
            return {"id": number}, {"before": None, "after": row if after else None,
                                    "source": {"op": "d"}, "op": operation}
        key, wrapped = event("r", 3, total=base64.b64encode(b"\1\0").decode())
        events = (event("c", 1, total="AQ=="), event("c", 2, total="Ag=="), event("d", 2),
                  event("u", 1, total="MDk=", at=MS * 1000),
                  (key, {"schema": {}, "payload": wrapped}))
        topic = self.source("(id INT PRIMARY KEY, total DECIMAL(10, 2) FORMAT 'base64', "
                            "at TIMESTAMP FORMAT 'micros') WITH (envelope = 'debezium')", *events)
        select = f"SELECT id, total, at FROM {topic} ORDER BY id"
        self.assertEqual(self.table(select), [[1, decimal.Decimal("123.45"), ISO],
                                              [3, decimal.Decimal("2.56"), None]])
        self.assertEqual(self.table(f"SELECT count(*) FROM {topic}"), [[2]])
        stream = self.source(None, *({"n": n} for n in (1, 2, 3)))
        records = self.view("looked_up", f"SELECT n, total FROM {stream} s "
                            f"LEFT JOIN LATEST({topic}) t ON t.id = s.n WHERE n <> 2 OR total > 0",
                            records_in=8, records_out=2)
        self.assertEqual([record.value() for record in records],
                         [b'{"n":1,"total":123.45}', b'{"n":3,"total":2.56}'])
        for count, change, total in (
                (4, event("u", 1, total="__debezium_unavailable_value"), 123.45),
                (5, {"op": "t"}, None)):
            self.put(topic.strip('"'), change)
            self.assertEqual([float(row[1]) for row in self.table(select)],
                             [total, 2.56] if total else [])
            self.put(stream.strip('"'), {"n": 1})
            self.until("looked_up", records_in=2 * count + 2, records_out=count - 1)
            self.assertEqual(json.loads(self.consume("looked_up")[-1].value())["total"], total)

        sampled = self.source("WITH (envelope = 'debezium')", *events)
        row = self.rows(f"SELECT * FROM {sampled} WHERE id = 1")[0]
        self.assertEqual({name: row[name] for name in row if name[0] != "_"},
                         {"id": 1, "total": "MDk=", "at": MS * 1000})

    def test_the_schema_of_kafka_connect(self):
        def event(number, scale, unit):
            columns = [{"name": "org.apache.kafka.connect.data.Decimal", "field": "total",
                        "parameters": {"scale": scale}},
                       {"name": f"io.debezium.time.{unit}Timestamp", "field": "at"}]
            return {"id": number}, {"schema": {"fields": [{"fields": columns, "field": "after"}]},
                                    "payload": {"op": "c", "after": {"total": "1234", "at": 5000}}}
        topic = self.source("(id INT PRIMARY KEY, total DECIMAL(10, 2), at TIMESTAMP(3)) "
                            "WITH (envelope = 'debezium')",
                            event(1, "2", "Micro"), event(2, "0", ""))
        self.assertEqual(self.table(f"SELECT total, at FROM {topic} ORDER BY id"),
                         [[decimal.Decimal("-26588.24"), "1970-01-01T00:00:00.005Z"],
                          [decimal.Decimal("-2658824"), "1970-01-01T00:00:05.000Z"]])


class OutputTest(TypedCase):
    LARGE = "12345678901234567890.10"

    def prices(self):
        return self.source("(price DECIMAL(30, 2), day DATE, ok BOOLEAN, at TIMESTAMP(6))",
                           {"price": self.LARGE, "day": 1, "ok": True, "at": ISO})

    def test_ad_hoc(self):
        select = f"SELECT price, day, ok, price > 1 AS big, _timestamp FROM {self.prices()}"
        for typed, last, types in (
                (False, f"1,1,{MS}", ["BOOLEAN", "INTEGER", "INTEGER"]),
                (True, f"true,true,{ISO}", ["BOOLEAN", "BOOLEAN", "TIMESTAMP(3)"])):
            csv = self.sql(select, format="csv", typed_output=typed).text
            self.assertEqual(csv.splitlines()[1], f"{self.LARGE},1970-01-02,{last}")
            answer = self.sql(select, stats=True, typed_output=typed)
            self.assertEqual([column["type"] for column in answer.columns],
                             ["DECIMAL(30,2)", "DATE", *types])
            self.assertIn(f'{{"price":{self.LARGE},"day":"1970-01-02","ok":{last.split(",")[0]},',
                          answer.text)

    @continuous.needs_leat
    def test_the_command_keeps_all_digits(self):
        select = f"SELECT price, _timestamp FROM {self.prices()}"
        for form in ("text", "json", "yaml", "csv"):
            output = self.leat("sql", select, "--format", form, "--typed-output")
            self.assertIn(self.LARGE, output)
            self.assertIn(ISO, output)

    def test_records(self):
        topic = self.prices()
        select = f"SELECT price AS _key, at + INTERVAL '1' SECOND AS _timestamp, ok, " \
                 f"price > 1 AS big, _timestamp AS seen FROM {topic}"
        for name, options, value in (
                ("plain", "", {"ok": True, "big": 1, "seen": MS}),
                ("typed", ", typed_output = true", {"ok": True, "big": True, "seen": ISO})):
            record, = self.view(name, select, options, records_out=1)
            self.assertEqual((record.key().decode(), record.timestamp()[1]),
                             (self.LARGE, MS + 1000))
            self.assertEqual(record.value().decode(), json.dumps(value, separators=(",", ":")))
            self.assertEqual(self.table(f"SELECT big, seen FROM {name} WHERE seen = '{ISO}'",
                                        typed_output=True), [[True, ISO]])

    def test_keys_of_groups(self):
        topic = self.prices()
        for name, terms, key in (("by_day", "day", "1970-01-02"),
                                 ("by_both", "price, day", f'[{self.LARGE},"1970-01-02"]')):
            select = f"SELECT {terms}, count(*) AS n FROM {topic} GROUP BY {terms}"
            record, = self.view(name, select, records_out=1)
            self.assertEqual(record.key().decode(), key)

    def test_types_survive_a_restart(self):
        topic = self.source("(p DECIMAL(5, 2), s TIMESTAMP FORMAT 'seconds', d AS p + p)")
        self.view("lasting", f"SELECT s, d FROM {topic}", state="running")
        self.rows(f"DROP SOURCE {topic}")
        self.server.restart()
        self.put(topic.strip('"'), {"p": 0.1, "s": 1})
        case.eventually(lambda: self.consume("lasting"), continuous.TIMEOUT_S)
        self.assertEqual(self.consume("lasting")[0].value(),
                         b'{"s":"1970-01-01T00:00:01.000Z","d":0.20}')


if __name__ == "__main__":
    unittest.main()
