"""Types and names of JSON fields, keys, joins by key, and the functions that a query may call."""
# SPDX-License-Identifier: Apache-2.0
import json
import socket
import sqlite3
import time
import unittest

from lib import batch
from lib import case
from lib import sql

TIME_MS = int(time.time() * 1000)


class ValuesCase(sql.SqlCase):
    def topic(self, values, keys=None):
        """A new topic with these records; returns its name in quotes."""
        name = self.make_topic(1)
        self.write(name, values, keys)
        return f'"{name}"'

    def write(self, topic, values, keys=None):
        records = [(keys[i] if keys else None,
                    value if isinstance(value, bytes) else json.dumps(value).encode(), ())
                   for i, value in enumerate(values)]
        with self.raw() as client:
            self.assertEqual(client.produce(topic, 0, batch.build(records, TIME_MS))[0], 0)

    def column(self, query, **params):
        return [next(iter(row.values())) for row in self.rows(query, **params)]

    def error(self, query):
        answer = self.sql(query)
        self.assertEqual(answer.status, 400, answer.text)
        return answer.error["message"]


class FieldsTest(ValuesCase):
    def test_a_value_has_the_type_of_its_own_record(self):
        topic = self.topic([{"a": 7}, {"a": 1.5}, {"a": 9007199254740993}])
        self.assertEqual(self.column(f"SELECT a / 2 FROM {topic} WHERE _offset = 0"), [3])
        self.assertEqual(self.column(f"SELECT a FROM {topic} WHERE a = 9007199254740993"),
                         [9007199254740993])
        self.assertEqual(self.sql(f"SELECT a FROM {topic}", stats=True).columns,
                         [{"name": "a", "type": "REAL"}])
        for many, one, literal in ((1234, "01234", "'01234'"), ("1234", 1234, "1234")):
            topic = self.topic([{"zip": one}] + [{"zip": many}] * 150)
            for order in ("", " ORDER BY _timestamp DESC LIMIT 5"):
                self.assertEqual(
                    self.column(f"SELECT zip FROM {topic} WHERE zip = {literal}{order}"), [one])

    def test_unsigned_64_bit_integers_keep_their_digits(self):
        topic = self.topic([{"u": 2**64 - 1}, {"u": 2**64 - 2}, {"u": 2**63 - 1}])
        self.assertEqual(self.column(f"SELECT DISTINCT u FROM {topic}"),
                         [str(2**64 - 1), str(2**64 - 2), 2**63 - 1])

    def test_names_are_compared_without_escapes(self):
        topic = self.topic([{"größe": 3}, b'{"a\\/b": 5}', b'\xef\xbb\xbf{"a/b": 6}'])
        self.assertEqual(self.column(f"SELECT größe FROM {topic}"), [3, None, None])
        self.assertEqual(self.column(f'SELECT "a/b" FROM {topic}'), [None, 5, 6])

    def test_names_that_differ_in_case(self):
        topic = self.topic([{"id": 1}, {"ID": 2}, {"Id": 3}])
        self.assertEqual(self.rows(f"SELECT id FROM {topic}"), [{"id": n} for n in (1, 2, 3)])
        topic = self.topic([{"e": "trade", "E": 1672515782136}])
        self.assertEqual(self.rows(f'SELECT "E" FROM {topic}'), [{"E": 1672515782136}])
        self.assertEqual(self.rows(f"SELECT e, _value ->> 'E' AS E FROM {topic}"),
                         [{"e": "trade", "E": 1672515782136}])
        self.assertIn("differ only in case", self.error(f'SELECT e, "E" FROM {topic}'))

    def test_a_field_that_the_newest_records_lack(self):
        rare = self.topic([{"id": 0, "coupon": "X", "a.b": 2}] + [{"id": 1}] * 150)
        other = self.topic([{"id": 0, "price": 5}])
        for query in (f"SELECT coupon FROM {rare} WHERE \"a.b\" = 2",
                      f"SELECT coupon FROM (SELECT * FROM {rare}) WHERE coupon NOTNULL",
                      f"SELECT coupon FROM {rare} JOIN {other} USING (id)",
                      f"SELECT r.coupon FROM {other} o JOIN {rare} r ON o.id = r.id",
                      f"SELECT coupon FROM {rare} a JOIN {rare} b USING (coupon)"):
            self.assertEqual(self.column(query), ["X"], query)
        self.assertIn("There is no column cupon", self.error(f"SELECT cupon FROM {rare}"))

    def test_a_qualified_name_is_neither_an_outer_column_nor_an_alias(self):
        rare = self.topic([{"id": 0, "coupon": "X"}] + [{"id": 1}] * 150)
        known = self.topic([{"coupon": "X"}, {"coupon": "Y"}])
        self.assertEqual(self.column(
            f"SELECT coupon FROM {known} WHERE coupon IN (SELECT r.coupon FROM {rare} r)"), ["X"])
        self.assertEqual(self.column(
            f"SELECT id AS coupon FROM {rare} r WHERE r.coupon = 'X'"), [0])

    def test_a_number_that_is_cut_off_is_null(self):
        topic = self.topic([{"f": 123}, b'{"f":12'])
        self.assertEqual(self.column(f"SELECT f FROM {topic}"), [123, None])

    def test_a_field_of_a_topic_that_is_too_large_to_search(self):
        name = self.make_topic(1)
        self.write(name, [{"coupon": "X"}])
        filler = batch.build([(None, b'{"status":1}', ())] * 1000, TIME_MS)
        with self.raw() as client:
            for _ in range(101):
                self.assertEqual(client.produce(name, 0, filler)[0], 0)
        self.assertEqual(self.column(f'SELECT count(coupon) FROM "{name}"'), [1])
        answer = self.sql(f'SELECT statu FROM "{name}" LIMIT 1', stats=True)
        self.assertEqual(answer.rows, [{"statu": None}])
        self.assertIn("no field statu. Did you mean status?", answer.end["note"])

    def test_a_field_of_records_that_are_yet_to_come(self):
        name = self.make_topic(1)
        body = json.dumps({"sql": f'SELECT id FROM "{name}" EMIT CHANGES', "stats": True})
        with socket.create_connection(("127.0.0.1", self.http_port), 60 * case.SLOWER) as client:
            client.sendall(f"POST /api/v1/sql HTTP/1.0\r\nHost: localhost:{self.http_port}\r\n"
                           f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            with client.makefile("rb") as answer:
                lines = (json.loads(line) for line in answer if line.startswith(b"{"))
                self.assertIn("@columns", next(lines))
                self.write(name, [{"id": 4}])
                self.assertEqual(next(lines), {"id": 4})


class KeysTest(ValuesCase):
    def test_binary_keys(self):
        topic = self.topic([1, 2, 3], [(42).to_bytes(8, "big"), b"\xff\x01", b"ab"])
        for condition, offsets in (("_key = x'000000000000002a'", [0]), ("_key = x'ff01'", [1]),
                                   ("_key IN (x'000000000000002a', 'ab')", [0, 2]),
                                   ("_raw_key = x'6162'", [2])):
            self.assertEqual(self.column(f"SELECT _offset FROM {topic} WHERE {condition}"), offsets)

    def test_stored_bytes(self):
        name = self.make_topic(1)
        record = (b"", b"text", ((b"a", b"\xff\0"), (b"a", None)))
        with self.raw() as client:
            client.produce(name, 0, batch.build([record], TIME_MS))
        self.assertEqual(self.rows(f'SELECT _raw_key, _raw_value, _raw_headers FROM "{name}"'), [{
            "_raw_key": {"base64": ""}, "_raw_value": {"base64": "dGV4dA=="},
            "_raw_headers": '[["61","ff00"],["61",null]]'}])
        self.assertNotIn("_raw_key", self.rows(f'SELECT * FROM "{name}"')[0])

    def test_joins_give_the_rows_of_ordinary_tables(self):
        keys = ["007", "7", "7.0", "1", "x"]
        mixed = [7, "7", "007", 7.0, "x", 1, "1", None]
        topics = {"keys": self.topic([{"m": key} for key in keys], [key.encode() for key in keys]),
                  "nums": self.topic([{"n": 7, "r": 1.0}] * 5),
                  "mixed": self.topic([{"m": m} for m in mixed])}
        database = sqlite3.connect(":memory:")
        self.addCleanup(database.close)
        database.executescript("CREATE TABLE keys(_offset INTEGER, _key TEXT, m);"
                               "CREATE TABLE nums(_offset INTEGER, n INTEGER, r REAL);"
                               "CREATE TABLE mixed(_offset INTEGER, m)")
        database.executemany("INSERT INTO keys VALUES (?1, ?2, ?2)", enumerate(keys))
        database.executemany("INSERT INTO nums VALUES (?, 7, 1.0)", [(i,) for i in range(5)])
        database.executemany("INSERT INTO mixed VALUES (?, ?)", enumerate(mixed))
        pairs = "SELECT a._offset, b._offset FROM "
        queries = [pairs + f"{{nums}} a {join} JOIN {{keys}} b ON {condition}"
                   for join in ("LEFT", "CROSS", "")
                   for condition in ("b._key = '007'", "b._key = a.n", "a.r = b._key", "b._key = 7",
                                     "b._key = a._offset", "b.m = a._offset",
                                     "b.m = 'X' COLLATE NOCASE AND b._key = 'x'")]
        queries += [pairs + "{mixed} a LEFT JOIN {mixed} b ON a.m = b.m",
                    "SELECT _offset, (SELECT count(*) FROM {keys} WHERE _key = '007' "
                    "AND a._offset >= 0) FROM {nums} a",
                    "SELECT _offset, m FROM {mixed} WHERE m IN (SELECT _offset FROM {mixed})",
                    "SELECT _offset, m FROM {keys} WHERE _key IN (SELECT n FROM {nums})"]
        for query in queries:
            expected = database.execute(query.format(**{name: name for name in topics})).fetchall()
            found = [tuple(row.values()) for row in self.rows(query.format(**topics))]
            self.assertCountEqual(found, expected, query)


class FunctionsTest(ValuesCase):
    def test_extensions_of_sqlite_are_not_there(self):
        for call in ("fts3_tokenizer('simple')", "load_extension('x')", "rtreedepth(x'0000')",
                     "sqlite_log(1, 'x')"):
            self.assertIn("There is no function", self.error(f"SELECT {call}"))
        for table in ("fts3tokenize", "dbstat", "sqlite_stmt", "leat_topic", "leat_system"):
            self.assertIn(f"There is no topic {table}", self.error(f"SELECT * FROM {table}"))
        self.error("SELECT * FROM pragma_database_list")

    def test_replaced_functions_give_the_results_of_sqlite(self):
        database = sqlite3.connect(":memory:")
        self.addCleanup(database.close)
        values = ("NULL", "''", "'größe a%a'", "'ß'", "'a'", "'%A'", "'*[a-c]'", "x'61'", "x'6261'",
                  "12.5", "2")
        calls = [call.format(a, b) for a in values for b in values for call in (
            "instr({}, {})", "replace({}, {}, '<>')", "replace('aba', {}, {})", "{} LIKE {}",
            "{} LIKE {} ESCAPE 'a'", "{} GLOB {}", "trim({}, {})", "rtrim({}, {})")]
        # Later versions of SQLite return these numbers as text. Leat keeps the result of 3.40.
        for number in "12.5", "2":
            calls.remove(f"replace({number}, '', '<>')")
            self.assertEqual(self.rows(f"SELECT quote(replace({number}, '', '<>')) AS q"),
                             [{"q": number}])
        calls.append("""json_array(json_patch('{"a":1,"b":2}', '{"a":null}'))""")
        calls += ["printf()", "printf(NULL)", "format('%d %Q %s')", "printf('%', 1)",
                  "printf('%5.2f|%-*s|%Q|%.3c', 1.5, 4, 'ä', 'a''b', 'ß')", "printf('%d %Q', 1)",
                  "printf('%%.*c %*d %.*c', 2, 2000000000, 2, 'x')"]
        query = "SELECT " + ", ".join(f"quote({call})" for call in calls)
        self.assertEqual(dict(zip(calls, self.rows(query)[0].values())),
                         dict(zip(calls, database.execute(query).fetchone())))
        self.assertIn("single character", self.error("SELECT 'a' LIKE 'b' ESCAPE 'cd'"))

    def test_no_single_call_runs_for_hours(self):
        text, part = "printf('%.*c', 2400000, 'a')", "printf('%.*c', 1000000, 'a') || 'b'"
        self.assertEqual(self.column(f"SELECT instr({text}, {part})"), [0])
        self.assertEqual(self.column(f"SELECT length(replace({text}, {part}, ''))"), [2400000])
        for call in (f"trim({text}, {part})", f"json_patch({text}, {part})",
                     f"{text} LIKE '%' || printf('%.*c', 900, 'a') || 'b'"):
            self.assertIn("too large for one call", self.error(f"SELECT {call}"))

    def test_printf_refuses_a_huge_precision(self):
        for call in ("printf('%.*c', 2000000000, 'x')", "format('%.2000000000c', 'x')",
                     "printf('%% %n %d %-*.*lc', 1, 2, '-2000000000', 'x')",
                     "printf('%.200000000c%.200000000c', 'x', 'y')"):
            self.assertIn("too large for one call", self.error(f"SELECT {call}"))


if __name__ == "__main__":
    unittest.main()
