"""Iceberg tables whose columns follow the schemas of the registry, and tables of changing rows."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import itertools
import json
import math
import re
import struct
import threading
import unittest

import confluent_kafka

from lib import case
from lib.bucket_cases import sinks
from lib.bucket_cases.schemas import ALL
from lib.bucket_cases.schemas import DaysCase
from lib.bucket_cases.schemas import MergedCase
from lib.bucket_cases.schemas import SchemaCase
from lib.bucket_cases.schemas import avro
from lib.bucket_cases.schemas import logical

MOMENT = datetime.datetime(2026, 1, 2, 3, 4, 5, 678901, datetime.UTC)
HUGE = "1234567890" * 4 + ".25"


def protobuf(fields, before=""):
    imports = "".join(f'import "{path}.proto";' for path in (
        "google/protobuf/timestamp", "google/protobuf/wrappers", "google/protobuf/duration",
        "google/type/date", "google/type/decimal"))
    numbered = "".join(f"{field} = {i};" for i, field in enumerate(fields, 1))
    return {"schemaType": "PROTOBUF",
            "schema": f'syntax = "proto3"; {imports} {before} message R {{ {numbered} }}'}


def money(precision, scale=2):
    return logical("bytes", "decimal", precision=precision, scale=scale)


class TypesTest(SchemaCase):
    def check(self, cases, schema):
        """Each case has a field's type, its value, the column's type, and the value there."""
        self.write(schema, {name: each[1] for name, each in cases.items()})
        self.create(ALL)
        self.expect(tuple(each[3] for each in cases.values()))
        self.assertEqual(self.columns(), {name: each[2] for name, each in cases.items()})

    def test_each_type_of_avro(self):
        text, uuid = MOMENT.isoformat(), "00112233-4455-6677-8899-aabbccddeeff"
        cases = {f"f{i}": each for i, each in enumerate((
            ("boolean", True, "boolean", True),
            ("int", -7, "long", -7),
            (["null", "long"], 2**63 - 1, "long", 2**63 - 1),
            (["null", "long"], None, "long", None),
            ("float", 0.1, "double", 0.1),
            ("double", 1e19, "double", 1e19),
            ("string", "007", "string", "007"),
            ("bytes", "AP8=", "binary", b"AP8="),
            ({"type": "fixed", "name": "F", "size": 2}, {"base64": "AP8="}, "binary", b"\0\xff"),
            ({"type": "enum", "name": "E", "symbols": ["A", "B"]}, "B", "string", "B"),
            (money(30), "9" * 28 + ".99", "decimal(30, 2)", decimal.Decimal("9" * 28 + ".99")),
            (money(50), HUGE, "string", HUGE),
            (logical("bytes", "big-decimal"), HUGE, "string", HUGE),
            (logical("fixed", "uuid", size=16) | {"name": "U"}, uuid, "string", uuid),
            (logical("int", "date"), "2026-01-02", "date", MOMENT.date()),
            (logical("int", "time-millis"), 1500, "long", 1500),
            (logical("long", "timestamp-millis"), 1767323045678, "timestamptz",
             MOMENT.replace(microsecond=678000)),
            (logical("long", "timestamp-micros"), text, "timestamptz", MOMENT),
            (logical("long", "timestamp-nanos"), text, "timestamptz", MOMENT),
            (logical("long", "local-timestamp-micros"), text[:-6], "timestamptz", MOMENT),
            (["long", "string"], 5, "string", "5"),
            ({"type": "array", "items": "int"}, [1, 2], "string", "[1,2]"),
            (json.loads(avro(a="int")["schema"]) | {"name": "N"}, {"a": 1}, "string", '{"a":1}')))}
        self.check(cases, avro(**{name: each[0] for name, each in cases.items()}))

    def test_each_type_of_protobuf(self):
        cases = {f"f{i}": each for i, each in enumerate((
            ("bool", False, "boolean", False),
            ("sint32", -7, "long", -7),
            ("uint32", 2**32 - 1, "long", 2**32 - 1),
            ("optional int64", None, "long", None),
            ("uint64", 2**64 - 1, "decimal(20, 0)", decimal.Decimal(2**64 - 1)),
            ("float", 0.1, "double", 0.1),
            ("string", "", "string", ""),
            ("bytes", "AP8=", "binary", b"AP8="),
            ("bytes", "", "binary", b""),
            ("E", "B", "string", "B"),
            ("E", 9, "string", "9"),
            ("google.protobuf.Timestamp", MOMENT.isoformat(), "timestamptz", MOMENT),
            ("google.type.Date", {"year": 2026, "month": 1, "day": 2}, "date", MOMENT.date()),
            ("google.type.Decimal", HUGE, "string", HUGE),
            ("google.protobuf.Duration", "1.500s", "string", "1.500s"),
            ("google.protobuf.Int32Value", 3, "long", 3),
            ("google.protobuf.BytesValue", "AP8=", "binary", b"AP8="),
            ("repeated int32", [1, 2], "string", "[1,2]"),
            ("map<string, int32>", {"a": 1}, "string", '{"a":1}'),
            ("First", {"a": 1}, "string", '{"a":1}')))}
        self.check(cases, protobuf([f"{each[0]} {name}" for name, each in cases.items()],
                                   "enum E { A = 0; B = 1; } message First { int32 a = 1; }"))

    def test_nan_and_infinities_are_stored_and_merged(self):
        values = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf, 2.0**62: 2.0**62}
        self.write(avro(d="double", f="float", o=["null", "double"]), {"d": 0, "f": 0, "o": None})
        self.create("SELECT * FROM orders")
        rows = [(0, 0, None)]
        schemas = (avro(d="double", f="float", o=["null", "double"]),
                   protobuf(["double d", "float f", "google.protobuf.DoubleValue o"]))
        for schema, (given, value) in [*itertools.product(schemas * 2, values.items())][:15]:
            self.until(records_out=len(rows))
            single = given if isinstance(given, str) else 0.5
            self.write(schema, {"d": given, "f": single, "o": given})
            rows.append((value, values.get(single, single), value))
        self.expect(*rows)
        self.until_files(1)
        self.assert_rows(rows)

    def test_a_nan_in_a_declared_field_a_union_and_a_joined_table(self):
        self.make_topic("names")
        self.registry("/subjects/names-value/versions", avro(n="int", x="double"))
        self.leat("produce", "names", "--key", "1", "--schema", "names-value", "--http",
                  f"127.0.0.1:{self.http_port}", '{"n": 1, "x": "NaN"}')
        self.rows("CREATE SOURCE names (n INTEGER, x REAL)")
        (record,) = self.encode(avro(n="int", u=["double", "boolean"]), {"n": 1, "u": 0.5})
        self.send([record[:-8] + struct.pack("<d", math.nan)])
        self.create("SELECT u, x, n + 1 AS y FROM orders JOIN LATEST(names) USING (n)")
        self.expect(("NaN", math.nan, 2))

    def test_a_nan_in_an_expression_is_a_dead_letter(self):
        plain = {"a": 1, "b": 1, "c": 1, "d": 1}
        self.write(avro(**dict.fromkeys(plain, "double")), plain,
                   *(plain | {name: "NaN"} for name in plain))
        self.create("SELECT a, b + 1 AS sum, CAST(c AS INTEGER) AS n FROM orders WHERE d > 0")
        self.until(state="running", records_out=2, dead_letters=3)
        self.assert_rows([(1.0, 2.0, 1), (math.nan, 2.0, 1)])

    def test_a_nan_in_a_simple_condition_is_a_dead_letter(self):
        self.write(avro(a="double"), {"a": 1}, {"a": "NaN"}, {"a": -1})
        self.create("SELECT a FROM orders WHERE a > 0")
        self.until(state="running", records_out=1, dead_letters=1)

    def test_timestamps_that_lose_nanoseconds_are_counted(self):
        def metric():
            return int(re.search(rb'leat_query_rounded_timestamps_total{query="lake"} (\d+)',
                                 self.request("GET", "/metrics").read())[1])
        times = [{"at": MOMENT.isoformat()[:-6] + f"{digits}Z"} for digits in ("000", "999")]
        self.write(avro(at=logical("long", "timestamp-nanos")), times[0])
        self.create("SELECT *, CAST(_value ->> 'at' AS INTEGER) % 1000 AS rest FROM orders")
        self.expect((MOMENT, 0))
        self.assertEqual(metric(), 0)
        self.write(avro(at=logical("long", "timestamp-nanos")), times[1])
        self.write(protobuf(["google.protobuf.Timestamp at"]), *times)
        rows = (MOMENT, 0), (MOMENT, 999), (MOMENT, 678), (MOMENT, 678)
        self.expect(*rows)
        case.eventually(lambda: "without their nanoseconds" in "".join(self.server.lines),
                        sinks.WAIT_S)
        self.server.restart(kill=True)
        self.expect(*rows)
        self.assertEqual(metric(), 2)

    def test_a_statement_that_needs_no_schema_keeps_its_results(self):
        self.write(avro(b="boolean"), {"b": True})
        self.create("SELECT CAST(b AS TEXT) AS b FROM orders")
        self.expect(("1",))
        self.send([{"b": "plain JSON"}])
        self.expect(("1",), ("plain JSON",))


class ChangesTest(SchemaCase):
    def follow(self, first, second):
        old = self.encode(first, *({"n": n, "gone": f"g{n}"} for n in range(4)))
        self.create(ALL)
        self.send(old[:2])
        self.assert_columns("n", "gone")
        new = self.encode(second, *({"n": 2**40 + n, "added": n + 0.5} for n in range(4)))
        self.send([old[2], *new, old[3]])
        self.assert_columns("n", "gone", "added")
        self.server.restart(kill=True)
        self.create(ALL, verb="CREATE OR REPLACE")
        self.send([*new, *old])
        self.assert_columns("n", "gone", "added")

    def test_avro_adds_removes_and_promotes_fields(self):
        self.follow(avro(n="int", gone="string"), avro(added="double", n="long"))

    def test_protobuf_adds_removes_and_promotes_fields(self):
        self.follow(protobuf(["int32 n", "string gone"]), protobuf(["int64 n", "double added"]))

    def test_a_new_column_does_not_update_the_copy_of_a_function(self):
        define = "CREATE OR REPLACE FUNCTION scaled(x INT) RETURNS INT RETURN x * "
        self.rows(define + "10")
        self.write(avro(n="int"), {"n": 1})
        self.create("SELECT scaled(n) AS m, * FROM orders")
        self.rows(define + "100")
        self.write(avro(n="int", added="int"), {"n": 2, "added": 3})
        self.expect((10, 1, None), (20, 2, 3))

    def test_a_backlog_with_older_versions_and_another_subject(self):
        self.write(avro(n="int", gone="string"), {"n": 1, "gone": "g"})
        self.send(self.encode(avro(n="int", other="int"), {"n": 2, "other": 3}, subject="R"))
        self.write(avro(n="double"), {"n": 0.5})
        self.create(ALL, ", commit = '1h'")
        self.expect((1.0, "g", None), (2.0, None, 3), (0.5, None, None))

    def test_a_kill_at_each_request_while_a_column_is_added(self):
        fields, rows = {"n": "int"}, []
        self.encode(avro(**fields), {"n": 0})
        self.create(ALL)
        for point in itertools.count(0, 3):
            self.until(state="running", records_out=len(rows))
            fields[f"f{point}"] = "int"
            rows.append(dict.fromkeys(fields, point))
            records = self.encode(avro(**fields), rows[-1])
            counter, keys, reached = itertools.count(), [], threading.Event()

            def fault(method, key, point=point, counter=counter, keys=keys, reached=reached):
                keys.append(key)
                if next(counter) < point and not key.endswith(".parquet"):
                    return None
                reached.set()
                return "stall"
            self.bucket.fault = fault
            self.send(records)
            self.assertTrue(reached.wait(sinks.WAIT_S))
            self.server.kill()
            self.bucket.fault = lambda *_: None
            self.server.start()
            if any(key.endswith(".parquet") for key in keys):
                break
        self.assertGreater(len(rows), 3)
        self.expect(*(tuple(row.get(name) for name in fields) for row in rows))

    def test_an_incompatible_field_pauses_the_sink_until_it_has_a_new_column(self):
        good = self.encode(avro(n="int", x="int"), {"n": 1, "x": 1})
        self.create(ALL)
        self.rows("ALTER SINK lake PAUSE")
        bad = self.encode(avro(n="int", x="string"), {"n": 2, "x": "two"})
        self.send([*good, *good, *bad])
        self.rows("ALTER SINK lake RESUME")
        self.until("has the field x with the type TEXT", state="paused")
        advice = "CAST(NULL AS INTEGER) AS x, x AS x_2"
        self.assertIn(advice, self.status()["reason"])
        self.assert_rows([(1, 1)] * 2)
        self.rows("CREATE SOURCE orders (n INTEGER, x TEXT)")
        self.create(f"SELECT n, {advice} FROM orders", sinks.KEEP, "CREATE OR REPLACE")
        self.expect((1, 1, None), (1, 1, None), (2, None, "two"))

    def test_changes_that_a_column_cannot_follow(self):
        for i, (first, second, value, words) in enumerate((
                (money(5), {"x": money(9)}, 1, "DECIMAL(9,2), which does not fit its column"),
                ("long", {"x": "double"}, 1, "the type REAL"),
                ("string", {"x": "bytes"}, "a", "the type BYTES"),
                (logical("int", "time-millis"), {"x": logical("long", "time-micros")}, 1,
                 "INTEGER of microseconds"),
                ("int", {"x": "int", "X": "int"}, 1, "the field X, whose name"),
                ("int", {"_key": "int"}, 1, "the field _key, whose name"),
                ("int", {"place": "int"}, 1, "another column named place"))):
            self.make_topic(f"in{i}")
            self.encode(avro(x=first), {"x": value}, subject=f"in{i}-value")
            self.rows(self.statement(f"SELECT *, _offset AS place FROM in{i}").replace(
                "INTO t", f"INTO t{i}"))
            self.send(self.encode(avro(**second), dict.fromkeys(second, value),
                                  subject=f"in{i}-value"), f"in{i}")
            self.until(words, state="paused", records_out=0)
            kept = re.search(r"CAST\(NULL AS .*\) AS x", self.status()["reason"])
            self.rows(self.statement(
                f"SELECT {kept[0] if kept else 'CAST(NULL AS INTEGER) AS x'}, "
                f"CAST(_value ->> '{[*second][-1]}' AS TEXT) AS x_2 FROM in{i}",
                sinks.KEEP, "CREATE OR REPLACE").replace("INTO t", f"INTO t{i}"))
            self.until(state="running", records_out=1)
            self.rows("DROP SINK lake")

    def test_only_the_fields_that_the_sink_uses_matter(self):
        self.write(avro(n="int", x="int"), {"n": 1, "x": 1})
        self.create("SELECT n FROM orders")
        self.write(avro(n="int", x="string", _key="int"), {"n": 2, "x": "", "_key": 1})
        self.expect((1,), (2,))

    def test_a_value_without_a_schema_or_that_would_be_rounded_is_a_dead_letter(self):
        self.write(avro(n="long"), {"n": 2**53 + 1}, {"n": 1})
        self.write(avro(n="double"), {"n": 0.5})
        self.send([{"n": 2, "more": 3}])
        self.create(ALL)
        self.until(state="running", records_out=2, dead_letters=2)
        self.assert_rows([(1.0,), (0.5,)])

    def test_a_joined_table_gains_a_field_and_a_later_source_is_ignored(self):
        def name(schema, value):
            self.registry("/subjects/names-value/versions", schema)
            self.leat("produce", "names", "--key", str(value["n"]), "--schema", "names-value",
                      "--http", f"127.0.0.1:{self.http_port}", json.dumps(value))
        self.make_topic("names")
        name(avro(n="int", name="string"), {"n": 1, "name": "one"})
        self.write(avro(n="int"), {"n": 1})
        self.create("SELECT * FROM orders JOIN LATEST(names) USING (n)")
        self.expect((1, "one"))
        self.rows("CREATE SOURCE orders (n TEXT)")
        name(avro(n="int", name="string", size="int"), {"n": 2, "name": "two", "size": 5})
        self.write(avro(n="int"), {"n": 1}, {"n": 2})
        self.expect((1, "one", None), (1, "one", None), (2, "two", 5))


class TransactionsTest(DaysCase):
    def test_aborted_records_add_no_column_no_partition_and_no_row(self):
        self.records("2201-01-01")
        self.create(ALL, self.options)
        producer = confluent_kafka.Producer({**case.connect(self.server.address),
                                             "transactional.id": "t"})
        producer.init_transactions(sinks.WAIT_S)
        for i in range(16):
            for end, record in (
                    (producer.abort_transaction, self.records("2202-01-01", aborted=1)[0]),
                    (producer.commit_transaction, self.records("2201-01-01")[0])):
                producer.begin_transaction()
                producer.produce("orders", record, partition=0)
                self.assertEqual(producer.flush(sinks.WAIT_S), 0)
                end(sinks.WAIT_S)
            self.until(state="running", records_out=i + 1)
        self.until_files(1)
        self.assert_rows((n, datetime.date(2201, 1, 1)) for n in range(2, 33, 2))


class SampleTest(MergedCase):
    sample = sinks.SAMPLE.with_name("iceberg-merged-killed.tar.xz")

    def write(self):
        """`table_schemas.py SampleTest.write` has written the sample."""
        self.populate()
        self.save(self.sample)

    def test_the_stored_sample_continues(self):
        self.load(self.sample)
        self.resume()


class RightsTest(SchemaCase):
    has_nats, user, config = True, "admin", sinks.WITH_ACLS

    def test_a_new_field_has_the_mask_and_the_rights_of_the_creator(self):
        http = ("--http", f"127.0.0.1:{self.http_port}")
        self.server.intruders.enter("SHOP", self.server.port, "carol", "carol")
        self.write(avro(n="int"), {"n": 1})
        self.encode(avro(n="int", unused="int"), {"n": 0, "unused": 0})
        self.leat("mask", "create", "cards", "orders", "card=const:x", *http,
                  "--others", "keep", "--unchecked")
        self.leat("mask", "allow", "cards", "ana", *http)
        self.leat("acl", "allow", "ana", "alter", "cluster:")
        self.leat("acl", "allow", "ana", "write", "t")
        self.create(ALL, ", on_error = 'skip'", user="ana")
        self.write(avro(n="int", card="string"), {"n": 2, "card": "4111"})
        self.expect((1, None), (2, "x"))
        self.leat("acl", "delete", "--yes", "ana", "alter", "cluster:")
        self.write(avro(n="int", late="int"), {"n": 3, "late": 3})
        self.until("needs Alter on the cluster", state="paused", records_out=2)
        self.assertEqual([*self.columns()], ["n", "card"])
        self.leat("acl", "allow", "ana", "alter", "cluster:")
        self.expect((1, None, None), (2, "x", None), (3, None, 3))


class ChangingRowsTest(sinks.TableCase):
    def test_the_advice_of_the_refusal_works(self):
        counts = "SELECT n, count(*) AS c FROM orders GROUP BY n"
        self.make_topic()
        self.leat("topic", "create", "keyed", "-c", "cleanup.policy=compact")
        self.rows("CREATE SOURCE keyed (n INTEGER, PRIMARY KEY (n))")
        self.send([{"n": 1}])
        self.rows(f"CREATE MATERIALIZED VIEW v AS {counts}")
        for select in (counts, "SELECT CAST(c AS INTEGER) AS c FROM v", "SELECT n FROM keyed"):
            self.refused(self.statement(select), 400, "envelope = 'debezium', and select CAST(op")
        self.make_topic("events")
        self.rows(f"CREATE SINK changes INTO events WITH (envelope = 'debezium') AS {counts}")
        self.create("SELECT CAST(op AS TEXT) AS op, CAST(before AS TEXT) AS before, "
                    "CAST(after AS TEXT) AS after FROM events")
        self.until(records_out=1)
        self.send([{"n": 1}])
        self.until(records_out=2)
        self.assert_rows([("c", None, '{"n":1,"c":1}'), ("u", '{"n":1,"c":1}', '{"n":1,"c":2}')])


if __name__ == "__main__":
    unittest.main()
