"""psql, three drivers and Grafana's kinds of queries on Leat, and our exchanges on PostgreSQL."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import datetime
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest

import psycopg
from psycopg.rows import dict_row

from lib import case
from lib import leatd
from lib import pki
from lib import postgres
from lib import postgres_peers as peers
from lib.postgres_exchanges import EXCHANGES

HERE = pathlib.Path(__file__).resolve().parent
CREATE = ("CREATE MATERIALIZED VIEW counts AS "
          "SELECT page, sum(n) AS n FROM clicks GROUP BY page")
SALES = [{"id": 1, "shop": "a", "total": "1.99", "paid": False, "at": "2026-01-01T00:00:10Z"},
         {"id": 2, "shop": "a", "total": "2.05", "paid": True, "at": "2026-01-01T00:01:00.5Z"},
         {"id": 3, "shop": "b", "total": "7.00", "paid": True, "at": "2026-01-01T00:01:10Z"}]


class ReferenceTest(unittest.TestCase):
    def test_postgresql_gives_the_expected_responses(self):
        port = self.enterContext(peers.postgresql())
        for name, steps in EXCHANGES.items():
            client = postgres.Client(port)
            self.addCleanup(client.close)
            for messages, expected in steps:
                self.assertEqual(" | ".join(client.ask(messages)), expected, (name, messages))


class ClientsTest(postgres.PostgresCase):
    """Every client logs in with SCRAM over TLS."""

    maxDiff = None

    @classmethod
    def serve(cls, **options):
        cls.ca = pki.Authority(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.ca.sign("server")
        cls.port = leatd.free_port()
        cls.config = (f'postgres {{ listen: "127.0.0.1:{cls.port}", tls: true }}\n'
                      f'{cls.ca.block("server")}kafka {{ anonymous: true }}\n'
                      "authorization { user: ann, password: secret }\n")
        cls.url = (f"postgresql://localhost:{cls.port}/leat?user=ann&password=secret&"
                   f"sslmode=verify-full&sslrootcert={cls.ca.certificate}")
        case.ServerCase.serve.__func__(cls, **options)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        test = cls()
        test.topic(SALES, name="sales")
        test.topic([{"n": 1}, {"n": 2}, {"n": 3}], name="plain")
        test.topic([{"User": "x"}], name="odd.name")
        test.topic([], name="other")
        cls.connection = cls.enterClassContext(psycopg.connect(cls.url, autocommit=True))
        cls.connection.execute("CREATE SOURCE sales (id INTEGER, shop TEXT, total DECIMAL(8, 2), "
                               "paid BOOLEAN, at TIMESTAMP(3))")

    def rows(self, query, **params):
        return self.connection.execute(query).fetchall()

    @contextlib.contextmanager
    def clicks(self):
        """A topic for the client's view, which is named counts."""
        self.topic([{"page": "a", "n": 1}], name="clicks")
        try:
            yield
        finally:
            self.connection.execute("DROP MATERIALIZED VIEW IF EXISTS counts")
            self.raw().delete_topic("clicks")

    def follow(self, *command, **options):
        """Returns the lines of a client, and changes its view when it has printed the first row."""
        lines = []
        with self.clicks(), subprocess.Popen(["timeout", "300", *map(str, command)], text=True,
                                             stdout=subprocess.PIPE, **options) as client:
            for line in client.stdout:
                lines.append(line.rstrip("\n"))
                if re.fullmatch(r"upsert\s(.*\s)?a\s1", lines[-1]):
                    self.produce("clicks", [{"page": "a", "n": 2}])
                elif command[0] == "stdbuf" and lines[-1].endswith("a\t3"):
                    client.send_signal(signal.SIGINT)
        self.assertEqual(client.returncode, command[0] == "stdbuf", lines)
        return lines

    def test_psql(self):
        lines = self.follow("stdbuf", "-oL", "psql", "-X", self.url, "-c", CREATE,
                            "-c", "COPY (SUBSCRIBE counts) TO STDOUT")
        self.assertEqual(lines[0], "CREATE MATERIALIZED VIEW")
        self.assertEqual([(line.split()[0], *line.split()[-2:]) for line in lines[1:]],
                         [("upsert", "a", "1"), ("upsert", "a", "3")])

    def test_psycopg(self):
        with self.clicks(), psycopg.connect(self.url, autocommit=True, row_factory=dict_row) as own:
            own.execute(CREATE)
            with contextlib.closing(own.cursor().stream("SUBSCRIBE counts WHERE page = %s",
                                                        ["a"])) as rows:
                self.assertEqual(next(rows)["n"], 1)
                self.produce("clicks", [{"page": "a", "n": 2}])
                self.assertEqual(next(rows)["n"], 3)
            with own.transaction(), own.cursor("named") as cursor:
                self.assertEqual(cursor.execute("SUBSCRIBE counts").fetchone()["n"], 3)
                self.assertFalse(own.execute("FETCH named WITH (timeout = '10ms')").fetchall())

    def test_pgx(self):
        self.assertEqual(self.follow("go", "run", "-buildvcs=false", ".", self.url,
                                     cwd=HERE / "pgx"),
                         ["row 2 2.05 true 2026-01-01T00:01:00.5Z"] * 5 +
                         ["batch 2 5", "table sales", "error 42P01", "cancel 57014",
                          "upsert a 1", "upsert a 3", "cancel 57014"])

    def test_jdbc(self):
        for version in peers.JDBC_VERSIONS:
            self.assertEqual(
                self.follow("java", "-Duser.timezone=Asia/Kolkata", "-cp", peers.jdbc(version),
                            HERE / "PostgresJdbc.java", "jdbc:" + self.url),
                ["valid true public", *["row 2 2.05 true 2026-01-01T00:01:00.500Z"] * 7,
                 "span 1", "schema pg_catalog", "schema public", "schema sys",
                 "table sales TABLE", "column total numeric 8 2", "column _timestamp timestamptz",
                 "fetched 1", "fetched 2", "fetched 3", "cancel 57014", "upsert a 1", "upsert a 3"],
                version)

    def test_the_constructs_of_grafanas_editor(self):
        self.assertEqual(self.rows("SELECT current_setting('server_version_num')::int / 100"),
                         [(1500,)])
        self.assertEqual(self.rows("SELECT extname FROM pg_extension"), [])
        path = "string_to_array(current_setting('search_path'),',')"
        on_path = ("quote_ident(table_schema) IN (SELECT CASE WHEN trim(p[n]) <> '' THEN p[n] END "
                   f"FROM {path} p, generate_series(1, array_upper({path}, 1)) n)")
        self.assertEqual(self.rows("SELECT quote_ident(table_name) FROM information_schema.tables "
                                   f"WHERE {on_path} ORDER BY 1"),
                         [('"odd.name"',), ("other",), ("plain",), ("sales",)])
        for name, column in ('"odd.name"', ('"User"', "text")), ("sys.topics", ("size", "bigint")):
            parts = f"parse_ident('{name}')"
            self.assertIn(column, self.rows(
                "SELECT quote_ident(column_name), data_type FROM information_schema.columns WHERE "
                f"(array_length({parts},1) = 1 AND quote_ident(table_name) = '{name}') OR "
                f"(table_schema = ({parts})[1] AND table_name = ({parts})[2])"))

    def test_the_expansions_of_grafanas_macros(self):
        start = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
        within = "at BETWEEN '2026-01-01T00:00:00.123456789Z' AND '2026-01-01T00:01:05Z'"
        self.assertEqual(
            [(float(time), str(total)) for time, total in self.rows(
                'SELECT floor(extract(epoch from at)/60)*60 AS "time", sum(total) FROM sales '
                f"WHERE {within} GROUP BY 1 ORDER BY 1")],
            [(start.timestamp(), "1.99"), (start.timestamp() + 60, "2.05")])
        self.assertEqual(self.rows('SELECT at AS "time" FROM public.sales WHERE id = 1'),
                         [(start + datetime.timedelta(seconds=10),)])
        self.assertEqual(self.rows('SELECT _timestamp AS "time", sum(n) FROM plain WHERE '
                                   "_timestamp < '2026-01-01T00:00:00Z' GROUP BY 1"),
                         [(datetime.datetime.fromtimestamp(1700000000, datetime.UTC), 6)])


if __name__ == "__main__":
    unittest.main()
