"""The example of change data capture equals PostgreSQL, with the real Debezium and across kills."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_KILLS is the number of kills. With LEAT_TEST_CLUSTER=founded, the topics have three replicas,
# and each kill hits one of three nodes.
import collections
import contextlib
import datetime
import decimal
import glob
import os
import pathlib
import random
import re
import subprocess
import tempfile
import threading
import unittest

import psycopg

from lib import case
from lib import controllers
from lib import founders
from lib import leatd
from lib import postgres
from lib import seed

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = dict(re.findall(r"(?ms)^```\w+ file=(\S+)\n(.*?)^```",
                       (ROOT / "docs" / "change-data-capture.md").read_text(encoding="utf-8")))
KILLS = int(os.environ.get("LEAT_KILLS", "2"))
KILLS_PER_COMPARISON = 5
TIMEOUT_S = 180 * case.SLOWER
START = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
CUSTOMERS, ORDERS = 30, 400

# Each column of the table "kinds": its types in PostgreSQL and in Leat, and some values.
KINDS = {
    "price": ("numeric(12, 2)", "DECIMAL(12, 2)", "-0.01", "9999999999.99", "0",
              "-26588.24"),  # this is "1234" in base64
    "approximate": ("numeric(6, 2)", "REAL", "2.25"),
    "hundreds": ("numeric(5, -2)", "DECIMAL(7, 0)", "1200"),
    "free": ("numeric", "DECIMAL(38, 10)", "1e20", "-0.0000000001"),
    "local": ("timestamp", "TIMESTAMP(6)", "2026-03-29 02:30:00.000001", "1969-12-31 23:59:59.9"),
    "coarse": ("timestamp(3)", "TIMESTAMP(3)", "1900-01-01 00:00:00.001"),
    "zoned": ("timestamptz", "TIMESTAMP(6)", "2026-10-25 02:30:00.123456+02", "1800-01-01Z"),
    "day": ("date", "DATE", "0001-01-01", "2026-12-24"),
    "flag": ("boolean", "BOOLEAN", "true", "false"),
    "big": ("bigint", "INTEGER", "-9223372036854775808", "9007199254740993"),
    "ratio": ("float8", "REAL", "0.1", "1e308"),
    "bytes": ("bytea", "BYTES", "\\x00ff", "\\x"),
    "note": ("text", "TEXT", "", "é\n\"😀\\", "12"),
}


def run(*command, **options):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          timeout=600, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


def connect(port, database="shop"):
    return psycopg.connect(host="127.0.0.1", port=port, user="postgres", dbname=database,
                           autocommit=True)


class Shop(threading.Thread):
    """Changes the tables at random, in transactions of several statements."""

    def __init__(self, port, draw):
        super().__init__(daemon=True)
        self.port, self.draw, self.count = port, draw, 0
        self.is_over = threading.Event()

    def change(self):
        draw = self.draw
        values = {
            "c": draw.randrange(CUSTOMERS), "c2": draw.randrange(CUSTOMERS),
            "o": draw.randrange(ORDERS), "o2": draw.randrange(ORDERS),
            "country": draw.choice(("DE", "SE", "日本", "1", "", None)),
            "status": draw.choice(("open", "open", "paid", "paid", "cancelled", None)),
            "total": decimal.Decimal(draw.randrange(-10 ** 3, 10 ** draw.randint(1, 12))) / 100
            if draw.random() < 0.95 else None,
            "placed": START + datetime.timedelta(microseconds=draw.randrange(300 * 10 ** 6))}
        return draw.choice((
            *["INSERT INTO orders VALUES (%(o)s, %(c)s, %(total)s, %(status)s, %(placed)s)"] * 4,
            "UPDATE orders SET total = %(total)s WHERE id = %(o)s",
            "UPDATE orders SET status = %(status)s, placed = %(placed)s WHERE id = %(o)s",
            "UPDATE orders SET customer = %(c)s WHERE id = %(o)s",
            "UPDATE orders SET total = round(total / 3, 2) WHERE customer = %(c)s",
            "UPDATE orders SET id = %(o2)s WHERE id = %(o)s",
            "DELETE FROM orders WHERE id = %(o)s",
            *["INSERT INTO customers VALUES (%(c)s, 'name', %(country)s)"] * 2,
            "UPDATE customers SET country = %(country)s WHERE id = %(c)s",
            "UPDATE customers SET id = %(c2)s WHERE id = %(c)s",
            "DELETE FROM customers WHERE id = %(c)s")), values

    def run(self):
        with connect(self.port) as database:
            while not self.is_over.wait(0.03):
                with contextlib.suppress(psycopg.errors.UniqueViolation), database.transaction():
                    self.count += sum(database.execute(*self.change()).rowcount
                                      for _ in range(self.draw.randint(1, 3)))


class DebeziumTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        print(f"LEAT_SEED={seed.SEED}")
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.start_postgres()
        cls.start_leat()
        cls.start_connect()

    @classmethod
    def start_postgres(cls):
        programs = pathlib.Path(max(glob.glob("/usr/lib/postgresql/*/bin/initdb"))).parent
        cls.folder.chmod(0o777)
        cls.port = leatd.free_port()
        options = {"cwd": cls.folder, "user": "nobody" if os.getuid() == 0 else None}
        run(programs / "initdb", "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8",
            "--locale=C", "--no-sync", **options)
        run(programs / "pg_ctl", "-D", "data", "-l", "log", "-w", "start", "-o",
            f"-p {cls.port} -h 127.0.0.1 -c unix_socket_directories= -c timezone=UTC "
            "-c wal_level=logical -c fsync=off", **options)
        cls.addClassCleanup(run, programs / "pg_ctl", "-D", "data", "-m", "immediate", "stop",
                            **options)
        with connect(cls.port, "postgres") as database:
            database.execute("CREATE DATABASE shop")
        cls.database = cls.enterClassContext(connect(cls.port))
        cls.database.execute(PAGE["tables.sql"])
        for table in "customers", "orders":  # the view's SELECT then runs here too
            cls.database.execute(f'CREATE VIEW "shop.public.{table}" AS TABLE {table}')

    @classmethod
    def start_leat(cls):
        cls.nodes = ([founders.Node(name) for name in ("n1", "n2", "n3")] if leatd.IS_FOUNDED
                     else [leatd.Server()])
        for node in cls.nodes:
            cls.addClassCleanup(node.close)
            node.postgres_port = leatd.free_port()
            node.config = PAGE["leat.conf"].replace("5433", str(node.postgres_port))
            if leatd.IS_FOUNDED:
                node.variables = controllers.variables()
                node.configure(cls.nodes, more=node.config + (
                    'kafka { listen: "KAFKA_ADDRESS", broker.session.timeout.ms: 6000, '
                    "num.partitions: 3, transaction.state.log.num.partitions: 3 }"))
            node.start()
        cls.wait_whole()

    @classmethod
    def start_connect(cls):
        jars = run(ROOT / "tools/jars/debezium", ROOT / "build" / "compat")
        places = {"127.0.0.1:9092": ",".join(node.address for node in cls.nodes),
                  "8083": str(leatd.free_port()), "5432": str(cls.port)}
        files = "worker.properties", "shop.properties"
        for name in files:
            (cls.folder / name).write_text(
                re.sub("|".join(places), lambda found: places[found[0]], PAGE[name]))
        with open(cls.folder / "connect.log", "wb") as log:
            worker = subprocess.Popen(
                ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp",
                 f"{jars}/*", "org.apache.kafka.connect.cli.ConnectStandalone", *files],
                cwd=cls.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        cls.addClassCleanup(worker.wait)
        cls.addClassCleanup(worker.kill)

    @classmethod
    def wait_whole(cls):
        def is_whole(report):
            return (report["state"] == "running"
                    and [each["current"] for each in report["voters"]] == [True] * 3
                    and [each["fenced"] for each in report["brokers"]] == [False] * 3
                    and all(len(each["isr"]) == len(each["replicas"])
                            for each in report["partitions"]))
        for node in cls.nodes if leatd.IS_FOUNDED else ():
            case.eventually(lambda node=node: is_whole(node.report("?topics=1")), TIMEOUT_S, 0.3,
                            node.report)

    def tearDown(self):
        if case.has_failed(self):
            print(*(node.tail() for node in self.nodes),
                  (self.folder / "connect.log").read_text()[-4000:], sep="\n---\n")

    def ask(self, query):
        """Returns the rows from a running node, or the error as a string."""
        node = random.choice([node for node in self.nodes if node.is_alive()])
        try:
            with connect(node.postgres_port) as connection:
                return connection.execute(query).fetchall()
        except psycopg.Error as error:
            return str(error)

    def until(self, query, check):
        case.eventually(lambda: isinstance(rows := self.ask(query), list) and check(rows),
                        TIMEOUT_S, 0.1, lambda: (query, self.ask(query), self.ask(
                            "SELECT name, state, reason, lag, dead_letters FROM sys.queries")))

    def define(self, statements):
        for topic in re.findall(r'SOURCE ("\S+")', statements):
            self.until(f"SELECT _offset FROM {topic} LIMIT 1", bool)
        (self.folder / "define.sql").write_text(statements)
        status, output = postgres.psql(self.nodes[0].postgres_port, r"\set ON_ERROR_STOP on",
                                       rf"\i {self.folder}/define.sql")
        self.assertEqual(status, 0, output)

    def compare(self, ours, theirs):
        wanted = collections.Counter(self.database.execute(theirs).fetchall())
        self.assertTrue(wanted)
        try:
            self.until(ours, lambda rows: collections.Counter(rows) == wanted)
        except AssertionError as error:
            raise AssertionError(f"{error}\nPostgreSQL has {list(wanted)}") from None

    def wait_for_progress(self, count):
        """Waits until the view has processed more records."""
        query, seen = "SELECT records_in FROM sys.queries WHERE name = 'revenue'", []

        def has_grown(rows):
            seen.extend(records for records, in rows if records)
            return seen and seen[-1] >= seen[0] + count
        self.until(query, has_grown)

    def kill(self, draw, counts):
        self.wait_for_progress(draw.randrange(1, 50))
        victim = draw.choice(self.nodes)
        if leatd.IS_FOUNDED:
            counts.update(self.roles(victim))
        victim.kill()
        counts["kills"] += 1
        if leatd.IS_FOUNDED and draw.random() < 0.5:
            self.wait_for_progress(1)
            counts["progress without the node"] += 1
        victim.start()
        self.wait_whole()

    def roles(self, node):
        report = node.report("?topics=1")
        names = {each["id"]: each["name"] for each in report["topics"]}
        led = {names[each["topic"]] for each in report["partitions"]
               if each["leader"] == report["node_id"]}
        roles = {"led an input": any(name.startswith("shop.") for name in led),
                 "led the view": "revenue" in led,
                 "ran the query": self.ask("SELECT node FROM sys.queries WHERE name = 'revenue'")
                 == [(report["node_id"],)]}
        return [role for role, has_it in roles.items() if has_it]

    def test_the_page(self):
        draw, counts = random.Random(seed.SEED), collections.Counter()
        select = PAGE["view.sql"].partition("VIEW revenue AS")[2].rstrip(";\n")
        self.define(PAGE["view.sql"])
        self.until("SELECT country, total::text FROM revenue ORDER BY 1",
                   lambda rows: rows == [("DE", "20.00"), ("SE", "250.00")])
        while counts["kills"] < KILLS:
            shop = Shop(self.port, random.Random(draw.random()))
            shop.start()
            self.addCleanup(shop.is_over.set)
            for _ in range(min(KILLS_PER_COMPARISON, KILLS - counts["kills"])):
                self.kill(draw, counts)
            self.wait_for_progress(50)
            shop.is_over.set()
            shop.join()
            self.compare("SELECT country, minute, orders, total FROM revenue", select)
            counts.update({"changed rows": shop.count, "comparisons": 1})
            print(dict(counts), flush=True)
        self.compare(select, select)
        # This is how Grafana expands the macro.
        panel = re.sub(r"\$__timeFilter\((\w+)\)",
                       r"\1 BETWEEN '2026-01-01T00:00:30.123Z' AND '2026-01-01T00:03:00Z'",
                       PAGE["panel.sql"])
        self.compare(panel, f"WITH revenue AS ({select}) {panel}")
        self.until("SELECT state, dead_letters FROM sys.queries WHERE name = 'revenue'",
                   lambda rows: rows == [("running", 0)])

    def test_types_and_changes_of_a_table(self):
        execute, names = self.database.execute, ", ".join(KINDS)
        theirs, ours = (", ".join(f"{name} {kind[i]}" for name, kind in KINDS.items())
                        for i in (0, 1))
        execute(f"CREATE TABLE kinds (id numeric(4, 1) PRIMARY KEY, {theirs})")
        for number in range(5):
            execute(f"INSERT INTO kinds VALUES (%s{', %s' * len(KINDS)})", [number, *(
                kind[2 + number] if 2 + number < len(kind) else None for kind in KINDS.values())])
        self.define(f'CREATE SOURCE "shop.public.kinds" (id DECIMAL(4, 1), {ours}, '
                    "PRIMARY KEY (id)) WITH (envelope = 'debezium');"
                    "CREATE MATERIALIZED VIEW kinds AS "
                    f'SELECT id, {names} FROM "shop.public.kinds"')
        reference = "SELECT id, {} FROM kinds".format(", ".join(
            f"{name}::timestamptz" if "TIMESTAMP" in kind[1] else name
            for name, kind in KINDS.items()))
        large = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1000) n)"
        for change in (
                "DELETE FROM kinds WHERE id = 4",
                "ALTER TABLE kinds ALTER price TYPE numeric(14, 4); UPDATE kinds SET big = 1",
                f"UPDATE kinds SET id = 7, note = {large}, bytes = {large}::bytea WHERE id = 1"):
            execute(change)
            self.compare(f'SELECT id, {names} FROM "shop.public.kinds"', reference)
        # Debezium leaves out large values that have not changed, unless PostgreSQL logs old rows.
        for change in (
                "UPDATE kinds SET big = 2",
                "ALTER TABLE kinds REPLICA IDENTITY FULL; UPDATE kinds SET id = 8 WHERE id = 7",
                "TRUNCATE kinds; INSERT INTO kinds (id) VALUES (9)"):
            execute(change)
            self.compare(f"SELECT id, {names} FROM kinds", reference)
        execute(f"ALTER TABLE kinds REPLICA IDENTITY DEFAULT; UPDATE kinds SET note = {large};"
                "UPDATE kinds SET id = 10")
        self.until("SELECT _headers->>'Leat-Message' FROM \"kinds.dead\"",
                   lambda rows: ["REPLICA IDENTITY FULL" in text for text, in rows] == [True])


if __name__ == "__main__":
    unittest.main()
