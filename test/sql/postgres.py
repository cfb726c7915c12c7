"""The PostgreSQL listener: message sequences, types, endless queries and the catalog."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import decimal
import struct
import unittest
import urllib.request

import psycopg

from lib import batch
from lib import case
from lib import postgres
from lib import raw
from lib.postgres import SYNC
from lib.postgres import bind
from lib.postgres import execute
from lib.postgres import message
from lib.postgres import packet
from lib.postgres import parse
from lib.postgres import query
from lib.postgres import startup
from lib.postgres_exchanges import EXCHANGES

UTC = datetime.UTC
FOREVER = "WITH RECURSIVE n(a) AS (SELECT 0 UNION ALL SELECT a + 1 FROM n) SELECT "


class Case(postgres.PostgresCase):
    def connect(self, **options):
        connection = psycopg.connect(host="127.0.0.1", port=self.port, user="guest",
                                     **{"autocommit": True, **options})
        self.addCleanup(connection.close)
        return connection

    def metric(self, name):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics") as page:
            return next(int(line.split()[1]) for line in page.read().decode().splitlines()
                        if line.startswith(name + " "))


class ProtocolTest(Case):
    def test_the_responses_are_those_of_postgresql(self):
        for name, steps in EXCHANGES.items():
            with self.subTest(name):
                client = self.client()
                for messages, expected in steps:
                    self.assertEqual(" | ".join(client.ask(messages)), expected, messages)

    def test_the_startup(self):
        client = self.client(user=None)
        for code in 80877104, 80877103:
            client.send(packet(code))
            self.assertEqual(client.file.read(1), b"N")
        found = client.ask(startup(3 << 16 | 2, user="a", options=r"-c application_name=x\ y",
                                   TimeZone="GMT-01:00"))
        self.assertEqual(found[:2] + found[-2:], ["v", "R", "K", "Z:I"])
        self.assertLessEqual({"S:application_name=x y", "S:server_version=15.0"}, set(found))
        self.assertIn("D:1970-01-01 01:00:00+01",
                      client.ask(query("SELECT TIMESTAMP '1970-01-01T00:00:00Z'")))

    def test_bad_input_closes_the_connection(self):
        for user, data, code in (
                (None, b"GET / HTTP/1.1\r\n\r\n", "08P01"),
                (None, struct.pack(">i", 10001), "08P01"),
                (None, packet(80877103) + startup(user="a"), "08P01"),
                (None, startup(2 << 16, user="a"), "0A000"),
                (None, startup(database="a"), "28000"),
                (None, startup(user="a", client_encoding="LATIN1"), "22023"),
                ("a", message("?"), "08P01"),
                ("a", b"Q" + struct.pack(">i", 1 << 20), "54000")):
            with self.subTest(data=data):
                self.assertEqual(self.client(user).ask(data), [f"E:{code}", "closed"])

    def test_a_long_pipeline_is_answered_in_order(self):
        client = self.client()
        padding = " " * 1000  # the input exceeds what a session queues
        found = client.ask(*(parse(f"SET application_name = a{i}{padding}") + bind() + execute()
                             for i in range(200)), SYNC)
        self.assertEqual(found, ["1", "2", "C:SET"] * 200 + ["S:application_name=a199", "Z:I"])

    def test_an_error_has_its_position_in_characters(self):
        text = "SELECT 'ää'; SELECT name, nme FROM sys.topics"
        with self.assertRaises(psycopg.errors.UndefinedColumn) as raised:
            self.connect().execute(text)
        self.assertEqual(int(raised.exception.diag.statement_position), text.index("nme") + 1)

    def test_connections_are_reported(self):
        before = self.metric("leat_postgres_statements_total")
        connection = self.connect(application_name="reported")
        self.assertEqual(connection.execute("SELECT protocol, user FROM sys.connections "
                                            "WHERE name = 'reported'").fetchall(),
                         [("postgres", "ANONYMOUS")])
        self.assertEqual(self.metric("leat_postgres_statements_total"), before + 1)


class TypesTest(Case):
    def test_values_in_both_formats(self):
        topic = self.topic([{"i": -2**63, "r": 0.1, "t": "ä'\\", "b": True, "j": {"a": [1]},
                             "d": "-12345678901234567890.050", "day": "1969-12-31",
                             "at": "2026-07-01T10:00:00.000012Z"}, {}])
        connection = self.connect(options="-c TimeZone=Europe/Berlin")
        connection.execute(f"CREATE SOURCE {topic} (i INTEGER, r REAL, t TEXT, b BOOLEAN, j JSON, "
                           "d DECIMAL(30, 3), day DATE, at TIMESTAMP(6))")
        written = datetime.datetime.fromtimestamp(1700000000, UTC)
        expected = (-2**63, 0.1, "ä'\\", True, {"a": [1]},
                    decimal.Decimal("-12345678901234567890.050"), datetime.date(1969, 12, 31),
                    datetime.datetime(2026, 7, 1, 10, 0, 0, 12, UTC), True, written, b"\0\xff")
        for binary in False, True:
            found = connection.execute(
                f"SELECT i, r, t, b, j, d, day, at, i < 0, _timestamp, x'00ff' FROM {topic} "
                "ORDER BY _offset", binary=binary).fetchall()
            self.assertEqual(found[0], expected)
            self.assertEqual([type(value) for value in found[0]], [type(v) for v in expected])
            self.assertEqual(found[1][:9], (None,) * 9)
        for marker in "%t", "%b":
            for column, value in zip(("i", "r", "t", "b", None, "d", "day", "at"), expected):
                if column:
                    self.assertEqual(connection.execute(
                        f"SELECT _offset FROM {topic} WHERE {column} = {marker}",
                        [value]).fetchall(), [(0,)], (column, marker))
        self.assertEqual(connection.execute(f"SELECT count(*) FROM {topic} WHERE d = %s",
                                            [expected[5] + decimal.Decimal("0.0001")]).fetchone(),
                         (0,))
        self.assertEqual(connection.execute(f"SELECT count(*) FROM {topic} WHERE at > %s AND "
                                            "at < '2026-07-01 12:00:01'",
                                            ["2026-07-01 12:00:00"]).fetchone(), (1,))

    def test_the_spellings_of_drivers(self):
        client = self.client(user=None)
        self.assertIn("S:client_encoding=UTF8",
                      client.ask(startup(user="a", client_encoding="'utf-8'")))
        clock = struct.pack(">q", 45000500000)
        for text, value, form, expected in (
                ("$1::date", b"2026-12-24 +01", 0, "2026-12-24"),
                ("$1::interval", b"0 years 0 mons 1 days 2 hours 0 mins 0.5 secs", 0,
                 "1 day 02:00:00.5"),
                ("$1::uuid", b"0123456789ab" * 2 + b"cdef0123", 0,
                 "01234567-89ab-0123-4567-89abcdef0123"),
                ("$1::time", b"12:30:00.500000", 0, "12:30:00.5"),
                ("CAST($1 AS time)", clock, 1, "12:30:00.5"),
                ("$1::timetz", clock + struct.pack(">i", -19800), 1, "12:30:00.5+05:30"),
                (r"$1::bytea = '\x00ff'", b"\0\xff", 1, "t"),
                ("$1::timestamptz - '1 day 01:00'", b"2026-01-03", 0, "2026-01-01 23:00:00+00"),
                ("$1::float > '-Infinity'::float", b"-1", 0, "t"),
                (r"$1 = ANY(ARRAY['];', E'\\'])", b"\\", 0, "t")):
            self.assertEqual(client.ask(parse("SELECT " + text), bind(value, formats=[form]),
                                        execute(), SYNC)[2], "D:" + expected, text)
        self.assertEqual(client.ask(query("SELECT 'NaN'::float"))[0], "E:22P02")
        self.assertEqual(client.ask(query("SELECT pg_advisory_unlock_all(); UNLISTEN *"))[-2:],
                         ["C:UNLISTEN", "Z:I"])

    def test_arrays(self):
        first = {"i": -7, "t": 'a "b",\\', "b": True, "y": "AP8=", "d": "0.10",
                 "day": "2026-12-24", "at": "2026-07-01T10:00:00.000012Z"}
        topic = self.topic([first | {"s": "1"}, {"i": 1, "t": "NULL", "b": False, "y": "", "d": "1",
                                    "day": "1969-12-31", "at": "2026-07-01T10:00:00Z"}])
        connection, client = self.connect(), self.client()

        def offsets(condition, *values):
            return [row[0] for row in connection.execute(
                f"SELECT _offset FROM {topic} WHERE {condition}", values)]
        for condition in ("i = ANY('{-7, 2}')", """i = ANY('{"-7"}')""", "b = ANY('{t}')",
                          "s = ANY('{a,1}')"):
            self.assertEqual(offsets(condition), [0], condition)  # the fields have no type yet
        connection.execute(f"CREATE SOURCE {topic} (i INTEGER, t TEXT, b BOOLEAN, y BYTES, "
                           "d DECIMAL(5, 2), day DATE, at TIMESTAMP(6))")
        values = connection.execute(f"SELECT {', '.join(first)} FROM {topic}").fetchone()
        for marker in "%t", "%b":
            for name, value in zip(first, values):
                self.assertEqual([offsets(f"{name} = ANY({marker})", [value, None]),
                                  offsets(f"{name} <> ALL({marker})", [value]),
                                  offsets(f"{name} <> ALL({marker})", []),
                                  offsets(f"{name} <> ALL({marker})", None)],
                                 [[0], [1], [0, 1], []], (name, marker))
        self.assertEqual(offsets("i = ANY(%s)", "[1]"), [1])
        self.assertEqual(offsets("""t = ANY('{NULL, "NULL" }')"""), [1])
        self.assertEqual(offsets("day = ANY(ARRAY['1969-12-31']::date[])"), [1])
        self.assertEqual(connection.execute("SELECT %b, %t::text[], 'a' = ANY(%t)",
                                            [[1, None], ['"'], ["a"]]).fetchone(),
                         ([1, None], ['"'], True))
        text = f"SELECT 1 FROM {topic} WHERE i = ANY($1) OR at <> ALL($2) OR t = ANY($3::uuid[])"
        self.assertEqual(client.ask(parse(text), postgres.describe("S"), SYNC)[1],
                         "t:1016,1185,2951")
        for array in "{1", "{1,}", "{1}2", "{{1}}", "{x}", '{"1}':
            with self.assertRaisesRegex(psycopg.errors.SyntaxError, "The array"):
                offsets(f"i = ANY('{array}')")
        for array in (2, 0, 20, 1, 1, 1, 1), (1, 0, 20, 2, 1, -1), (1, 0, 20, 1, 1, 9, 0, 0):
            value = struct.pack(f">{len(array)}i", *array)
            self.assertEqual(client.ask(parse("SELECT 1 = ANY($1)"), bind(value, formats=[1]),
                                        SYNC)[1], "E:22P03")

    def test_copy_in_binary(self):
        cursor = self.connect().cursor()
        row = struct.pack(">hiqi", 2, 8, 1, -1)
        for count in 0, 2:
            with cursor.copy(f"COPY (SELECT 1, NULL FROM (VALUES (1), (2)) LIMIT {count}) "
                             "TO STDOUT (FORMAT binary)") as copy:
                self.assertEqual(b"".join(copy),
                                 b"PGCOPY\n\xff\r\n" + bytes(9) + row * count + b"\xff\xff")
        topic = self.topic([{"n": 1, "f": True, "t": "1"}])

        def count(condition):
            with cursor.copy(f"COPY (SELECT n FROM {topic} WHERE {condition}) TO STDOUT BINARY") \
                    as copy:
                b"".join(copy)
            return cursor.rowcount
        self.assertEqual([count("t = '1' COLLATE \"C\""), count("n = ANY('{1}')")], [1, 1])
        for condition in "n = '1'", "n IN ('1', '2')", "f = 'true'":  # as DuckDB writes them
            with self.assertRaisesRegex(psycopg.ProgrammingError, "Remove its quotes"):
                count(condition)

    def test_a_numeric_parameter_is_exact(self):
        self.assertEqual(self.connect().execute("SELECT %s / 2, 3 * %s", [
            decimal.Decimal(5), decimal.Decimal("0.1")]).fetchone(), (2.5, decimal.Decimal("0.3")))

    def test_undeclared_fields_get_the_types_of_their_sample(self):
        topic = self.topic([{"n": 1, "f": True, "o": {"a": 1}, "m": 1},
                            {"n": 1e21, "f": False, "o": [], "m": "x"}])
        client = self.client()
        self.assertEqual(client.ask(query(f"SELECT n, f, o, m FROM {topic}"))[:3],
                         ["T:n/1700,f/16,o/114,m/25", 'D:1,t,{"a": 1},1',
                          f"D:{10**21},f,[],x"])
        self.assertEqual(client.ask(query(f"SELECT max(k) AS a, sum(k) * 2 AS b, max(m) AS c FROM "
                                          f"(SELECT n AS k, m FROM {topic})"))[0],
                         "T:a/1700,b/1700,c/25")
        # Grafana's macro $__timeEpoch needs a number.
        self.assertEqual(client.ask(query(
            f"SELECT extract(epoch from _timestamp) AS t, extract(second from _timestamp) AS s "
            f"FROM {topic}"))[:2], ["T:t/1700,s/1700", "D:1700000000,20"])
        self.assertEqual(
            client.ask(parse(f"SELECT _offset FROM {topic} WHERE n < $1 AND f = $2"),
                       postgres.describe("S"), bind(b"1.5", b"true"), execute(), SYNC),
            ["1", "t:1700,16", "T:_offset/20", "2", "D:0", "C:SELECT 1", "Z:I"])

    def test_a_prepared_statement_keeps_its_types_or_fails(self):
        topic = self.topic([{"n": 1}])
        client = self.client()
        client.ask(parse(f"SELECT n FROM {topic}", "one"), parse(f"SELECT * FROM {topic}", "all"),
                   SYNC)
        self.produce(topic, [{"n": "many", "more": 1}])
        self.assertEqual(client.ask(bind(statement="one"), execute(), SYNC),
                         ["2", "D:1", "E:22P02", "Z:I"])
        self.assertEqual(client.ask(bind(statement="all"), execute(), SYNC),
                         ["2", "E:0A000", "Z:I"])


class EndlessTest(Case):
    def test_a_cursor_follows_a_topic(self):
        topic = self.topic([{"n": 0}])
        client = self.client()
        client.ask(query(f"BEGIN; DECLARE c CURSOR FOR SELECT n FROM {topic} EMIT CHANGES"))
        self.assertEqual(client.ask(query("FETCH 5 c WITH (timeout = '10ms')")),
                         ["T:n/1700", "C:FETCH 0", "Z:T"])
        self.produce(topic, [{"n": 1}, {"n": 2}, {"n": 3}])
        self.assertEqual(client.ask(query("FETCH 2 c"))[1:4], ["D:1", "D:2", "C:FETCH 2"])
        self.assertEqual(client.ask(query("FETCH ALL c WITH (timeout = '10ms'); CLOSE c"))[1:],
                         ["D:3", "C:FETCH 1", "C:CLOSE CURSOR", "Z:T"])

    def test_copy_sends_rows_as_they_come_until_it_is_cancelled(self):
        topic = self.topic([{"n": 0}])
        client = self.client()
        client.send(query(f"COPY (SELECT n FROM {topic} EMIT CHANGES) TO STDOUT"))
        self.assertEqual(client.receive(), "H")
        client.cancel(client.key[:4] + bytes(byte ^ 1 for byte in client.key[4:]))
        self.produce(topic, [{"n": 1}])
        self.assertEqual(client.receive(), "d:1")
        client.cancel()
        self.assertEqual(client.ask(), ["E:57014", "Z:I"])
        self.assertIn("D:1", client.ask(query("SELECT 1")))

    def test_statement_timeout(self):
        found = self.client().ask(query(f"SET statement_timeout = 20; {FOREVER} max(a) FROM n"))
        self.assertEqual(found[-2:], ["E:57014", "Z:I"])

    def test_a_client_that_leaves_releases_its_query(self):
        topic = self.topic([{"n": 0}])
        for _ in range(70):  # more than the server runs at once
            client = postgres.Client(self.port)
            client.send(parse(f"COPY (SELECT n FROM {topic} EMIT CHANGES) TO STDOUT"), bind(),
                        execute(), SYNC)
            self.assertEqual([client.receive() for _ in range(3)], ["1", "2", "H"])
            client.close()

    def test_a_slow_client_holds_its_query_back(self):
        client = self.client()
        client.send(query(FOREVER + "a, printf('%.1000c', 'x') FROM n"))
        self.assertEqual(client.receive()[0], "T")
        sent = [None]

        def has_stopped():
            sent.append(self.rows("SELECT max(bytes_out) AS n FROM sys.connections "
                                  "WHERE protocol = 'postgres'")[0]["n"])
            return len(set(sent[-5:])) == 1
        case.eventually(has_stopped, postgres.TIMEOUT_S)
        self.assertLess(sent[-1], 16 << 20)
        for number in range(sent[-1] // 1000 + 1000):
            self.assertEqual(client.receive().split(",")[0], f"D:{number}")

    def test_psycopg_reads_a_named_cursor_in_binary(self):
        topic = self.topic([{"n": n} for n in range(250)])
        with self.connect(autocommit=False).cursor("rows", binary=True) as cursor:
            cursor.execute(f"SELECT n FROM {topic} WHERE n >= %s", [5])
            self.assertEqual(list(cursor), [(n,) for n in range(5, 250)])

    def test_a_stop_ends_idle_and_running_connections(self):
        # A node of a cluster loses its topics first, which only some of the queries notice.
        idle, *running = (self.client() for _ in range(24))
        topic = self.topic([{"n": 0}])
        for client in running:
            client.send(query(f"SELECT n FROM {topic} EMIT CHANGES"))
            self.assertEqual(client.receive()[0], "T")
        self.assertEqual(self.server.stop(), 0)
        for client in idle, *running:
            self.assertEqual(client.ask(), ["E:57P01", "closed"])


class PsqlTest(Case):
    def psql(self, *commands):
        code, out = postgres.psql(self.port, *commands)
        self.assertEqual(code, 0, out)
        return out.splitlines()

    def test_a_view_from_its_creation_to_its_removal(self):
        topic = self.topic([{"k": "a", "n": 1}, {"k": "a", "n": 2}])
        create = f"CREATE MATERIALIZED VIEW sums AS SELECT k, sum(n) AS s FROM {topic} GROUP BY k"
        self.assertEqual(self.psql("EXPLAIN " + create)[0], "plan")
        self.assertEqual(self.psql(create)[-1], "CREATE MATERIALIZED VIEW")
        case.eventually_equal(lambda: self.psql("SELECT k, s FROM public.sums"),
                              ["k|s", "a|3", "(1 row)"], postgres.TIMEOUT_S)
        self.assertIn("public|sums|materialized view|ANONYMOUS", self.psql(r"\dm"))
        self.assertEqual(self.client().ask(query("BEGIN READ ONLY; DROP MATERIALIZED VIEW sums")),
                         ["C:BEGIN", "E:25006", "Z:E"])
        self.assertEqual(self.psql("ALTER MATERIALIZED VIEW sums PAUSE")[-1],
                         "ALTER MATERIALIZED VIEW")
        found = self.client().ask(query("BEGIN; DROP MATERIALIZED VIEW sums"))
        self.assertEqual(found[-3:], ["N:01000", "C:DROP MATERIALIZED VIEW", "Z:T"])

    def test_the_catalog(self):
        self.topic([{"id": 1, "note": "a"}], name="Orders.eu")
        self.psql('CREATE SOURCE "Orders.eu" (id INTEGER, total DECIMAL(12, 2))')
        self.assertIn("public|Orders.eu|table|ANONYMOUS", self.psql(r"\dt"))
        self.assertNotIn("__", "".join(self.psql(r"\dt+")))
        for command in r'\d "Orders.eu"', r'\d+ "Orders.eu"':
            columns = [line.split("|")[:2] for line in self.psql(command)]
            for column in (["id", "bigint"], ["total", "numeric(12,2)"],
                           ["_timestamp", "timestamp with time zone"]):
                self.assertIn(column, columns)
        self.assertIn("partitions|bigint|||", self.psql(r"\d sys.topics"))
        self.assertIn("public|ANONYMOUS", self.psql(r"\dn"))
        # The columns of this command and of \du depend on the version of psql.
        self.assertRegex(self.psql(r"\l")[2],
                         r"^guest\|ANONYMOUS\|UTF8\|(C\|C\|\|libc|libc\|C\|C\|\|)\|$")
        self.assertEqual(self.psql("SELECT current_user, current_schema(), current_database()")[:2],
                         ["current_user|current_schema|current_database", "ANONYMOUS|public|guest"])
        self.assertEqual(
            self.rows("SELECT type FROM sys.columns WHERE table_name = 'Orders.eu' "
                      "AND name = 'id'"), [{"type": "bigint"}])

    def test_keys_views_and_roles(self):
        self.topic([], name="keyed")
        view = "SELECT a, count(*) AS n\nFROM public.keyed GROUP BY public.keyed.a"
        self.psql('CREATE SOURCE keyed (a INTEGER, "B" TEXT, c TEXT, PRIMARY KEY ("B", a))',
                  "CREATE MATERIALIZED VIEW counted AS " + view)
        self.addCleanup(self.psql, "DROP MATERIALIZED VIEW counted")
        self.assertEqual(self.psql(r"\d keyed")[-5:],
                         ["a|bigint||not null|", "B|text||not null|", "c|text|||", "Indexes:",
                          '    "keyed_pkey" PRIMARY KEY, btree ("B", a)'])
        self.assertIn("View definition:\n" + view, "\n".join(self.psql(r"\d+ counted")))
        self.assertEqual(postgres.psql(self.port, r"\sv counted"),
                         (1, '"public.counted" is not a view\n'))
        self.assertIn(self.psql(r"\du")[2:], (["ANONYMOUS||{}"], ["ANONYMOUS|"]))
        self.assertEqual(self.psql(r"\df", r"\dx")[-1], "(0 rows)")
        # SQLAlchemy and the JDBC driver expand the columns of a key in these ways.
        for number, place in (
                ("unnest(pg_index.indkey)", "generate_subscripts(pg_index.indkey, 1) + 1"),
                ("(information_schema._pg_expandarray(i.indkey)).x",
                 "(information_schema._pg_expandarray(i.indkey)).n")):
            self.assertEqual(self.psql(
                f"SELECT attname, attrelid::regclass, atttypid::regtype::text FROM (SELECT {number}"
                f" AS n, {place} AS place, indrelid FROM pg_index {'i' * ('_pg' in place)}) k JOIN "
                "pg_attribute ON attrelid = indrelid AND attnum = n WHERE "
                "indrelid = CAST('public.keyed' AS regclass) AND place = 1")[1:-1],
                             ["B|keyed|text"])

    def test_names_with_their_schema(self):
        self.topic([{"id": 1, "public": {"t": {"id": 2}}}], name="named")
        self.topic([], name="latest")
        self.psql("CREATE SOURCE latest (id INTEGER PRIMARY KEY)")
        with raw.Client(self.server.port, timeout_s=postgres.TIMEOUT_S) as client:
            client.produce("latest", 0, batch.build([(b"1", b"{}", ())] * 2, 1700000000000))
        connection = self.connect()
        for text in ("WITH latest AS (SELECT * FROM public.latest) SELECT id FROM latest",
                     "SELECT public.named.id FROM public.named",
                     'SELECT "public"."named"."id" FROM named a, "public".named',
                     "SELECT id FROM (SELECT public.named.* FROM public.named)",
                     "SELECT public.t.id - 1 AS id FROM named",
                     "SELECT id FROM TUMBLE(public.named, _timestamp, INTERVAL '1' DAY)",
                     "WITH named AS (SELECT 5 AS id) SELECT id FROM public.named",
                     "WITH a AS (SELECT 1), named(id) AS (SELECT id FROM public.named), "
                     "b AS (SELECT * FROM named) SELECT b.id FROM a, b, named"):
            cursor = connection.execute(text)
            self.assertEqual((cursor.description[0].name, cursor.fetchall()), ("id", [(1,)]), text)
            self.assertEqual(self.rows(text), [{"id": 1}], text)

    def test_an_unknown_catalog_query_fails_and_is_logged(self):
        connection = self.connect(application_name="tool")
        for text, reason in (("SELECT * FROM pg_catalog.pg_trigger", "table pg_catalog.pg_trigger"),
                             ("SELECT * FROM information_schema.routines", "schema.routines"),
                             ("SELECT relfilenode FROM pg_class", "relfilenode"),
                             ("SELECT pg_sleep(1)", "pg_sleep")):
            with self.assertRaisesRegex(psycopg.ProgrammingError,
                                        reason + ".*only a part of PostgreSQL's catalog"):
                connection.execute(text)

        def is_logged():  # the log has at most one such line a second
            with self.assertRaises(psycopg.ProgrammingError):
                connection.execute("SELECT * FROM pg_catalog.pg_trigger")
            return '"tool" failed: There is no table pg_catalog.pg_trigger.' in self.server.tail()
        case.eventually(is_logged, postgres.TIMEOUT_S)


class MemoryTest(Case):
    def test_a_session_takes_at_most_a_quarter_of_the_memory(self):
        client, text = self.client(), f"SELECT 1 /* {'x' * 300_000} */"
        for number in range(self.metric("leat_memory_limit_bytes") // 4 // len(text) + 1):
            found = client.ask(parse(text, str(number)), SYNC)
            if found != ["1", "Z:I"]:
                break
        self.assertEqual(found[0], "E:54000")
        self.assertEqual(self.client().ask(parse(text), SYNC), ["1", "Z:I"])


class DialectTest(PsqlTest):
    """The catalog and the arrays are translated into SQL that both dialects accept."""

    dialect = "postgres"
    test_arrays = TypesTest.test_arrays
    test_the_spellings_of_drivers = TypesTest.test_the_spellings_of_drivers


if __name__ == "__main__":
    unittest.main()
