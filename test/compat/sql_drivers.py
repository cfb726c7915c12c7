"""Drivers and the tools on them give the same results on Leat as on PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
#
# Both servers have the same tables. LEAT_TEST_CLUSTER=founded runs the tests through a node that
# leads no topic.
import asyncio
import base64
import datetime
import decimal
import json
import math
import pathlib
import unittest
import uuid

import adbc_driver_postgresql.dbapi
import asyncpg
import connectorx
import pandas
import psycopg
import psycopg2
import psycopg2.extras
import sqlalchemy
from sqlalchemy.ext.asyncio import create_async_engine

from lib import batch
from lib import postgres
from lib import postgres_peers as peers
from lib import raw

HERE = pathlib.Path(__file__).resolve().parent
D = decimal.Decimal
AT = datetime.datetime(2026, 7, 1, 10, 0, 0, 12, datetime.UTC)
HOUR = datetime.timedelta(hours=1)
# The name, the type in Leat and in PostgreSQL, and the values of the rows 1 to 3. Row 4 has NULL.
COLUMNS = (
    ("b", "BOOLEAN", "boolean", (True, False, True)),
    ("i", "INTEGER", "bigint", (7, -2**63, 2**40)),
    ("r", "REAL", "double precision", (0.5, -1e300, 0.1)),
    ("d", "DECIMAL(25, 3)", "numeric(25, 3)", (D("1.500"), D("-12345678901234567890.050"), D(2))),
    ("t", "TEXT", "text", ("7", "ä'\\\" ]; {x},\n", "NULL")),
    ("y", "BYTES", "bytea", (b"\0\xff", b"", b"\\'a")),
    ("day", "DATE", "date",
     (datetime.date(2026, 12, 24), datetime.date(1969, 12, 31), datetime.date(2000, 1, 1))),
    ("at", "TIMESTAMP(6)", "timestamptz", (AT, AT + 26 * HOUR, AT - 500000 * HOUR)),
    ("u", "UUID", "uuid", tuple(uuid.UUID(int=0xabc << 100 | n) for n in range(3))),
    ("clock", "TEXT", "time", tuple(map(datetime.time, (12, 0, 23), (30, 0, 59)))),
    ("j", "JSON", "json", ({"k": "a"}, {"k": "b"}, [1])))
VALUES = {name: values for name, _, _, values in COLUMNS}
FIELDS = "id, b, i, r, d, t, y, day, at, j"  # those with the same type on both servers


def conditions():
    """Yields conditions with the marker ?, and their values."""
    for name, _, kind, values in COLUMNS[:-1]:
        cast = f"::{kind}" if name in ("u", "clock") else ""
        array = cast and cast + "[]"
        for value in (*values, None):
            yield f"{name} = ?{cast}", value
        yield f"{name} > ?{cast}", values[0]
        for some in list(values[:2]), [values[2], None], [], None:
            yield f"{name} = ANY(?{array})", some
            yield f"{name} <> ALL(?{array})", some
        yield f"{name} = ANY(?::{kind}[])", list(values[1:])
    yield "id = ANY(?)", list(range(3, 20000))
    yield "id IN (SELECT n FROM unnest(?::int[]) AS x(n))", [1, 3]
    yield "t IN (SELECT s FROM unnest(?::text[]) AS x(s))", list(VALUES["t"][:2])
    yield "d = ?", D("1.5001")
    yield "d < ?::numeric", D("1.5001")
    yield "r < ?", math.inf
    yield "r > ?", -math.inf
    yield "at = ?::timestamp without time zone", AT.replace(tzinfo=None)
    yield "at = ?", AT.astimezone(datetime.timezone(5.5 * HOUR))
    for span in 26 * HOUR, 25.99 * HOUR, -499999.5 * HOUR, datetime.timedelta(milliseconds=1):
        yield "at >= '2026-07-01 10:00:00.000012Z'::timestamptz + ?", span
    yield "j ->> 'k' = ?::json ->> 'k'", '{"k": "b"}'
    yield "j ->> 'k' = ?::jsonb ->> 'k'", '{"k": "a"}'


def queries(marker):
    """Yields queries and their parameters."""
    for condition, value in conditions():
        yield f"SELECT id FROM things WHERE {condition.replace('?', marker)} ORDER BY id", [value]
    yield f"SELECT {FIELDS} FROM things WHERE id > {marker} ORDER BY id", [0]
    for name, _, kind, values in COLUMNS[:8]:
        yield f"SELECT {marker}::{kind} AS {name}", [values[0]]
    yield f"SELECT {marker}::interval AS span", [25.5 * HOUR]


def in_json(value):
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    return value.isoformat() if hasattr(value, "isoformat") else str(value)


def plain(rows):
    return [[bytes(value) if isinstance(value, memoryview) else value for value in row]
            for row in rows]


class DriversTest(postgres.PostgresCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        control = cls.enterClassContext(peers.postgresql())
        cls.control, cls.leat = (f"postgresql://127.0.0.1:{port}/postgres?user=postgres"
                                 for port in (control, cls.port))
        rows = [{"id": n + 1, **{name: VALUES[name][n] for name in VALUES}} for n in range(3)]
        rows.append({"id": 4, **dict.fromkeys(VALUES)})
        test = cls()
        for name in "things", "Pairs.eu", "plain":
            test.topic([], name=name)
        with raw.Client(cls.server.port, timeout_s=postgres.TIMEOUT_S) as client:
            records = [(str(row["id"]).encode(), json.dumps(row, default=in_json).encode(), ())
                       for row in rows]
            assert client.produce("things", 0, batch.build(records, 1700000000000))[0] == 0
        for url, verb, at in (cls.leat, "SOURCE", 1), (cls.control, "TABLE", 2):
            columns = ", ".join(f"{column[0]} {column[at]}" for column in COLUMNS)
            with psycopg.connect(url, autocommit=True) as connection:
                connection.execute(f"CREATE {verb} things (id bigint PRIMARY KEY, {columns})")
                connection.execute(f'CREATE {verb} "Pairs.eu" (a bigint, "B" text, c text, '
                                   'PRIMARY KEY ("B", a))')
                connection.execute(f"CREATE {verb} plain (n bigint)")
                if verb == "TABLE":
                    connection.cursor().executemany(
                        f"INSERT INTO things VALUES ({', '.join(['%s'] * len(rows[0]))})",
                        [[*list(row.values())[:-1], row["j"] and json.dumps(row["j"])]
                         for row in rows])
                connection.execute("CREATE MATERIALIZED VIEW sums AS "
                                   "SELECT n, count(*) AS c FROM public.plain GROUP BY n")

    def compare(self, ask):
        """ask(url) returns a dict of results. None of PostgreSQL's is an error."""
        expected, found = ask(self.control), ask(self.leat)
        self.assertEqual({key: value for key, value in expected.items()
                          if isinstance(value, Exception)}, {})
        self.assertTrue(expected)
        self.assertEqual(list(found), list(expected))
        differences = [f"{key:.200}: {found[key]!s:.400}, not {expected[key]!s:.400}"
                       for key in expected if found[key] != expected[key]]
        self.assertEqual(len(differences), 0, "\n" + "\n".join(differences))

    def compare_cursor(self, connect, marker, **options):
        def ask(url):
            found, connection = {}, connect(url)
            connection.autocommit = True
            for text, values in queries(marker):
                try:
                    with connection.cursor(**options) as cursor:
                        cursor.execute(text, values)
                        found[f"{text} {values}"] = plain(cursor.fetchall())
                except (psycopg.Error, psycopg2.Error) as error:
                    found[f"{text} {values}"] = error
            connection.close()
            return found
        self.compare(ask)

    def test_psycopg2(self):
        psycopg2.extras.register_uuid()
        self.compare_cursor(psycopg2.connect, "%s")

    def test_psycopg_in_text(self):
        self.compare_cursor(psycopg.connect, "%t")

    def test_psycopg_in_binary(self):
        self.compare_cursor(psycopg.connect, "%b", binary=True)

    def test_asyncpg(self):
        async def ask(url):
            found = {}
            async with asyncpg.create_pool(url, min_size=1, max_size=1) as pool:
                async with pool.acquire() as connection, connection.transaction():
                    found["first array in a transaction"] = await connection.fetchval(
                        "SELECT count(*) FROM things WHERE id = ANY($1)", [1, 2])
                for text, values in queries("$1"):
                    try:
                        rows = await pool.fetch(text, *values)
                        found[f"{text} {values}"] = plain(rows)
                    except (asyncpg.PostgresError, asyncpg.InterfaceError) as error:
                        found[f"{text} {values}"] = error
            return found
        self.compare(lambda url: asyncio.run(ask(url)))

    def compare_lines(self, run):
        """run(url) returns lines with a key, a tab and a result."""
        self.compare(lambda url: {key: RuntimeError(value) if value.startswith("error") else value
                                  for key, value in (line.split("\t") for line in run(url))})

    def test_pgx(self):
        self.compare_lines(lambda url: peers.run("go", "run", "-buildvcs=false", "./parameters",
                                                 url, cwd=HERE / "pgx"))

    def test_jdbc(self):
        for version in peers.JDBC_VERSIONS:
            with self.subTest(version):
                jar = peers.jdbc(version)
                self.compare_lines(lambda url, jar=jar: peers.run(
                    "java", "-Duser.timezone=Asia/Kolkata", "-cp", jar,
                    HERE / "PostgresCompared.java", "jdbc:" + url))

    def reflect(self, connection):
        found, inspector = {}, sqlalchemy.inspect(connection)
        for name in ("table_names", "view_names", "materialized_view_names", "sequence_names",
                     "temp_table_names", "foreign_table_names", "enums", "domains"):
            found[name] = sorted(set(getattr(inspector, "get_" + name)()) - {"sums.dead"})
        found["has"] = [inspector.has_table("things"), inspector.has_table("absent"),
                        inspector.has_schema("public"), "public" in inspector.get_schema_names()]
        found["definition"] = inspector.get_view_definition("sums").split()[0]
        for name, schema in ("things", None), ("Pairs.eu", "public"), ("plain", None):
            for part in ("pk_constraint", "foreign_keys", "indexes", "unique_constraints",
                         "check_constraints", "table_comment", "table_options"):
                found[f"{part} {name}"] = getattr(inspector, "get_" + part)(name, schema)
            found[f"columns {name}"] = [
                {**column, "type": repr(column["type"])}
                for column in inspector.get_columns(name, schema)
                if column["name"][0] != "_" and column["name"] not in ("u", "clock")]
        tables = sqlalchemy.MetaData(schema="public")
        things = sqlalchemy.Table("things", tables, autoload_with=connection)
        other = things.alias()
        found["rows"] = plain(connection.execute(
            sqlalchemy.select(*(things.c[name] for name in FIELDS.split(", ")), other.c.t)
            .where(things.c.id == other.c.id, things.c.day.in_(VALUES["day"][:2]),
                   things.c.at <= AT + 26 * HOUR).order_by(things.c.id)))
        tables.reflect(connection, views=True)
        found["all"] = {name: [column.name for column in table.primary_key]
                        for name, table in tables.tables.items() if name != "public.sums.dead"}
        return found

    def test_sqlalchemy(self):
        def ask(url, driver):
            engine = sqlalchemy.create_engine(url.replace(":", f"+{driver}:", 1))
            self.addCleanup(engine.dispose)
            with engine.connect() as connection:
                return self.reflect(connection)
        for driver in "psycopg2", "psycopg":
            with self.subTest(driver):
                self.compare(lambda url, driver=driver: ask(url, driver))

    def test_sqlalchemy_on_asyncpg(self):
        async def ask(url):
            engine = create_async_engine("postgresql+asyncpg://",
                                         async_creator=lambda: asyncpg.connect(url))
            async with engine.connect() as connection:
                found = await connection.run_sync(self.reflect)
            await engine.dispose()
            return found
        self.compare(lambda url: asyncio.run(ask(url)))

    def test_pandas(self):
        def ask(url):
            engine = sqlalchemy.create_engine(url.replace(":", "+psycopg2:", 1))
            self.addCleanup(engine.dispose)
            frames = (
                pandas.read_sql_table("things", engine, schema="public")[FIELDS.split(", ")],
                pandas.read_sql_query(f"SELECT {FIELDS} FROM things WHERE id = ANY(%(ids)s)",
                                      engine, params={"ids": [1, 2, 4]}))
            return {f"{at} {name}": (column.dtype, repr(plain([column])))
                    for at, frame in enumerate(frames)
                    for name, column in frame.sort_values("id").items()}
        self.compare(ask)

    def test_adbc(self):
        def ask(url):
            with adbc_driver_postgresql.dbapi.connect(url) as connection, \
                    connection.cursor() as cursor:
                found = {"schema": connection.adbc_get_table_schema("things").field("at").type}
                objects = connection.adbc_get_objects(table_name_filter="things").read_all()
                found["objects"] = [
                    (table["table_constraints"], table["table_columns"][-1]["column_name"])
                    for catalog in objects.to_pylist() for schema in catalog["catalog_db_schemas"]
                    for table in schema["db_schema_tables"]]
                for where, values in ("", None), ("WHERE id < 0", None), ("WHERE t = $1", ["7"]):
                    cursor.execute(f"SELECT {FIELDS} FROM things {where} ORDER BY id", values)
                    found[where] = cursor.fetch_arrow_table().to_pylist()
                return found
        self.compare(ask)

    def test_connectorx(self):
        self.compare(lambda url: {protocol: connectorx.read_sql(
            url, "SELECT id, b, i, r, t, y, day, at FROM things ORDER BY id", return_type="arrow",
            protocol=protocol).to_pylist() for protocol in ("binary", "cursor")})

    def test_psql(self):
        def ask(url):
            def lines(command):
                return peers.run("psql", "-XA", url, "-c", command)
            return {"key": [line for line in lines(r'\d "Pairs.eu"') if line[0] != "_"],
                    "indexes": [line.split("|")[1::3] for line in lines(r"\di")],
                    **{command: lines(command) for command in (r"\df", r"\dT", r"\ds")}}
        self.compare(ask)


class DialectTest(DriversTest):
    dialect = "postgres"


if __name__ == "__main__":
    unittest.main()
