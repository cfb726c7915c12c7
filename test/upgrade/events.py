"""Patterns, the outboxes of sinks, stored definitions and regions continue from samples."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import shutil
import types
import unittest
import unittest.mock

import psycopg

from lib import case
from lib import command
from lib import copies
from lib import leatd
from lib import postgres_peers
from lib.mqtt import device
from lib.sql_cases import webhooks
from lib.upgrade import make
from lib.upgrade import operators
from lib.upgrade import regions
from lib.upgrade import secured
from lib.upgrade import streams
from lib.upgrade import views
from upgrade import resumed


def wait_equal(find, wanted):
    case.eventually_equal(find, wanted, 2 * secured.TIMEOUT_S, 0.05)


class PatternsTest(resumed.PlansTest):
    kind = "patterns"
    QUERY_COUNT = 5  # in the samples

    def prepare(self):
        self.prepare_server()
        self.enterContext(
            unittest.mock.patch.dict(operators.QUERIES, operators.QUERIES_0_6, clear=True))


class OutboxesTest(resumed.Sample, unittest.TestCase):
    """Each sink has delivered the numbers 0 to 2, and has 3 to 7 in its outbox or its receiver.

    The input has been deleted. The sample includes database.sql, and the receiver's requests."""

    kind = "outboxes"
    forms = make.PLAIN_FORMS
    maxDiff = None
    # name: (target, options, SELECT). The database has committed the last batch of `applied`, with
    # a refused row, but the server has missed the response. `idle` has an empty outbox.
    SINKS = {
        "single": ("hook", "'http'", "SELECT n FROM numbers"),
        "batched": ("hook", "'http', batch = 2", "SELECT n FROM numbers"),
        "devices": ("devices", "'mqtt'", "SELECT 'cmd.a' AS _subject, n AS _value FROM numbers"),
        "changing": ("totals", "'postgres', endpoint = 'shop'",
                     "SELECT n % 3 AS rest, sum(n) AS total FROM numbers GROUP BY n % 3 "
                     "HAVING sum(n) <> 7"),
        **{name: (f"{name}_rows", "'postgres', endpoint = 'shop'", "SELECT n FROM numbers")
           for name in ("waiting", "applied", "idle")},
    }
    TABLES = """CREATE TABLE totals (rest int PRIMARY KEY, total bigint NOT NULL);
        CREATE TABLE waiting_rows (n int);
        CREATE TABLE applied_rows (n int CHECK (n <> 4));
        CREATE TABLE idle_rows (n int)"""

    @classmethod
    def setUpClass(cls):
        port = cls.enterClassContext(postgres_peers.postgresql())
        cls.url = f"postgresql://postgres@127.0.0.1:{port}/postgres?sslmode=disable"
        cls.database = cls.enterClassContext(psycopg.connect(cls.url, autocommit=True))
        cls.receiver = webhooks.Receiver()
        cls.addClassCleanup(cls.receiver.shutdown)

    def write_samples(self, commit):
        try:
            self.setUpClass()
            super().write_samples(commit)
        finally:
            self.doClassCleanups()

    def prepare(self):
        self.receiver.reset()
        self.database.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        self.server = self.enterContext(contextlib.closing(views.Server()))
        self.server.packed = "data", "database.sql", "requests.json"
        self.mqtt_port = leatd.free_port()
        self.mqtt = f'mqtt {{ listen: "127.0.0.1:{self.mqtt_port}" }}'
        self.server.config += f"""
            endpoints {{ shop {{ url: "{self.url}", users: admin }}
                hook {{ url: "http://127.0.0.1:{self.receiver.server_port}/", users: admin
                        {webhooks.endpoint_files(self.server.folder)} }} }}
            {self.mqtt}"""

    def device(self):
        return self.enterContext(contextlib.closing(
            device.Device(self.mqtt_port, "pump", login=("admin", "a"))))

    def put(self, numbers):
        with self.server.kafka("kate") as client:
            operators.send(client, "numbers", [("key", {"n": n}) for n in numbers])

    def table(self, name):
        return self.database.execute(f"SELECT * FROM {name} ORDER BY 1").fetchall()

    def requests(self):
        return [[headers["webhook-id"], body.decode(), status]
                for headers, body, status, _ in list(self.receiver.requests)]

    def rename(self, names, old, new):
        for name in names:
            self.database.execute(f"ALTER TABLE {name}{old} RENAME TO {name}{new}")

    def populate(self):
        self.database.execute(self.TABLES)
        server = self.server.start()
        server.leat("topic", "create", "numbers", "--partitions", "1")
        self.device().subscribe("cmd/#", 1).leave()
        for name, (target, options, select) in self.SINKS.items():
            server.sql(f"CREATE SINK {name} INTO {target} WITH (connector = {options}, "
                       f"start = 'earliest', commit = '10ms') AS {select}")
        self.put(range(3))
        wait_equal(lambda: server.sql("SELECT DISTINCT records_in FROM sys.queries"), [[3]])
        operators.settle(server)
        wait_equal(lambda: len(self.requests()), 5)

        server.config = server.config.replace(self.mqtt, "")
        server.restart()
        self.receiver.decide = lambda body: 503 if b"5" in body else 200
        self.rename(("totals", "waiting_rows", "applied_rows"), "", "_away")
        self.put(range(3, 8))
        wait_equal(lambda: server.sql("SELECT name FROM sys.queries WHERE state <> 'retrying'"),
                   [["idle"]])
        wait_equal(lambda: len(self.table("idle_rows")), 8)
        with server.kafka("kate") as client:
            self.assertEqual(client.delete_records("numbers", 0, 8)[1], 0)

    def pack(self, path):
        """A copy of the server applies one batch, as if the original had missed the response."""
        server = self.server
        (server.folder / "requests.json").write_text(json.dumps(self.requests()))
        original = shutil.copytree(server.data, server.folder / "original",
                                   ignore=shutil.ignore_patterns("*.socket"))
        self.rename(["applied_rows"], "_away", "")
        server.start()
        wait_equal(lambda: len(self.table("applied_rows")), 7)
        server.kill()
        shutil.rmtree(server.data)
        original.rename(server.data)
        self.rename(("totals", "waiting_rows"), "_away", "")
        dump = postgres_peers.run("pg_dump", "--inserts", "--no-owner", "--no-acl", self.url)
        (server.folder / "database.sql").write_text("".join(
            f"{line}\n" for line in dump
            if line and not line.startswith(("--", "\\", "SET ", "SELECT "))))
        super().pack(path)

    def assert_delivered(self, earlier, count):
        def accepted():
            bodies = {}
            for key, body, _ in earlier + self.requests():
                self.assertEqual(bodies.setdefault(key, body), body)
            keys = dict.fromkeys(key for key, _, code in earlier + self.requests() if code == 200)
            found = [json.loads(bodies[key]) for key in keys]
            return ([each["n"] for each in found if isinstance(each, dict)],
                    [row["n"] for each in found if isinstance(each, list) for row in each],
                    len(bodies) - len(keys))  # a refused request returns with its own id
        numbers = list(range(count))
        wait_equal(accepted, (numbers, numbers, 0))
        totals = [(rest, sum(numbers[rest::3])) for rest in range(3)]
        wanted = {"totals": [each for each in totals if each[1] != 7],
                  "waiting_rows": [(n,) for n in numbers], "idle_rows": [(n,) for n in numbers],
                  "applied_rows": [(n,) for n in numbers if n != 4]}
        wait_equal(lambda: {name: self.table(name) for name in wanted}, wanted)
        operators.settle(self.server)
        wait_equal(lambda: self.server.sql('SELECT n FROM "applied.dead"'), [[4]])

    def resume(self):
        self.database.execute((self.server.folder / "database.sql").read_text())
        earlier = json.loads((self.server.folder / "requests.json").read_text())
        self.assertEqual([len(self.table(name)) for name in (
            "totals", "waiting_rows", "applied_rows", "idle_rows")], [3, 3, 7, 8])
        self.server.start()
        self.assert_delivered(earlier, 8)
        self.put(range(8, 11))
        self.assert_delivered(earlier, 11)
        self.assertEqual([int(each.payload) for each in self.device().take(11)], list(range(11)))


class DefinitionsTest(resumed.Sample, unittest.TestCase):
    """Two accounts have plain views, functions and dashboards with the same names."""

    kind = "definitions"
    forms = make.PLAIN_FORMS
    maxDiff = None
    FACTORS = {"admin": 2, "ann": 3}
    BEFORE_RESTART = (
        "CREATE FUNCTION scaled(n INTEGER) RETURNS INTEGER RETURN n * 100",
        "CREATE FUNCTION dropped(n INTEGER) RETURNS INTEGER RETURN n",
        "CREATE FUNCTION domain_of(text) RETURNS text WITH (dialect = 'postgres') "
        "AS $$ SELECT coalesce(split_part($1, '@', 2), 'none') $$ LANGUAGE sql STRICT",
        "CREATE VIEW earlier (number) AS SELECT id FROM orders WHERE id % 2 = 1",
        "CREATE VIEW gone AS SELECT 1 AS one",
        "CREATE MATERIALIZED VIEW total AS SELECT sum(scaled(number)) AS n FROM earlier")
    AFTER_RESTART = (
        "CREATE OR REPLACE FUNCTION scaled(n INTEGER) RETURNS INTEGER RETURN n * {factor}",
        "DROP FUNCTION dropped", "DROP VIEW gone", "ALTER VIEW earlier RENAME TO odd",
        "CREATE VIEW nested AS SELECT scaled(number) AS n FROM odd")

    def prepare(self):
        self.server = self.enterContext(contextlib.closing(views.Server()))

    def document(self, title):
        return {"title": title, "range_seconds": 900,
                "variables": [{"name": "shop", "value": "Tromsø", "options": ["Tromsø", "Lima"]}],
                "panels": [{"sql": "SELECT n FROM nested WHERE :shop > ''",
                            "chart": {"kind": "figure", "y": ["n"]}}]}

    def dashboards(self, user, method, query="", body=None):
        status, text = self.server.http(method, f"/api/v1/dashboards{query}", body, user)
        self.assertEqual(status, 200, text)
        return json.loads(text)

    def change_dashboard(self, user, method, name, body=None):
        version = self.dashboards(user, "GET", f"?name={name}")["version"]
        self.dashboards(user, method, f"?name={name}&version={version}", body)

    def produce(self, user, numbers):
        self.server.leat("produce", "orders", *(json.dumps({"id": n}) for n in numbers),
                         user=user.replace("admin", "kate"))

    def populate(self):
        server = self.server.start()
        for user in self.FACTORS:
            server.leat("topic", "create", "orders", "-p", "1", user=user.replace("admin", "kate"))
            self.produce(user, range(4))
            for statement in self.BEFORE_RESTART:
                server.sql(statement, user)
            for name in "shops", "gone":
                self.dashboards(user, "PUT", f"?name={name}", self.document("First"))
        server.restart()
        for user, factor in self.FACTORS.items():
            for statement in self.AFTER_RESTART:
                server.sql(statement.format(factor=factor), user)
            self.change_dashboard(user, "PUT", "shops", self.document(f"Shops of {user}"))
            self.change_dashboard(user, "DELETE", "gone")
            wait_equal(lambda user=user: server.sql("SELECT n FROM total", user), [[400]])

    def check(self, user, factor):
        def sql(statement):
            return self.server.sql(statement, user)
        self.produce(user, [5])
        wait_equal(lambda: sql("SELECT n FROM total"), [[900]])  # by its copy of the function
        self.assertEqual(sql("SELECT name FROM sys.views ORDER BY 1"), [["nested"], ["odd"]])
        self.assertEqual(sql("SELECT name, outdated_in FROM sys.functions ORDER BY 1, 2"),
                         [["domain_of", None], ["scaled", None], ["scaled", "total"]])
        self.assertEqual(sql("SELECT n FROM nested ORDER BY 1"), [[n * factor] for n in (1, 3, 5)])
        self.assertEqual(sql("SELECT domain_of('a@b.org') AS a, domain_of(NULL) AS b"),
                         [["b.org", None]])
        self.assertEqual([(each["name"], each["by"]) for each in
                          self.dashboards(user, "GET")["dashboards"]], [("shops", user)])
        self.assertEqual(self.dashboards(user, "GET", "?name=shops")["dashboard"],
                         self.document(f"Shops of {user}"))
        self.change_dashboard(user, "PUT", "shops", self.document("Later"))
        sql("CREATE OR REPLACE VIEW odd (number) AS SELECT 7")
        wait_equal(lambda: sql("SELECT n FROM nested"), [[7 * factor]])

    def resume(self):
        self.server.start()
        for user, factor in self.FACTORS.items():
            self.check(user, factor)


class RegionsTest(resumed.Sample, unittest.TestCase):
    """The east has excused the west, lags behind its stream ORDERS, and has then created LATER."""

    kind = "gateways"
    forms = make.PLAIN_FORMS
    NAME_IS_DISTANT, SUBJECTS_OVERLAP = 10008, 10065

    def prepare(self):
        self.east, self.west = regions.pair(self.enterContext)
        self.server = self.east

    def pack(self, path):
        self.west.data.rename(self.east.folder / "west")
        make.pack(types.SimpleNamespace(folder=self.east.folder, packed=("data", "west")), path)

    def unpack(self, name):
        super().unpack(name)
        (self.east.folder / "west").rename(self.west.data)

    def publish(self, client, letters):
        for letter in letters:
            self.assertIn("seq", client.request("orders.new", letter).json())

    def wait_members(self):
        for each in self.east, self.west:
            each.wait_other(state="member", connected=True)

    def populate(self):
        self.east.start()
        self.west.start()
        self.wait_members()
        with self.east.nats() as client:
            client.must("STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders.>"],
                                                 "placement": {"cluster": "west"}})
            client.must("STREAM.CREATE.COPY", {"name": "COPY", "mirror": {"name": "ORDERS"}})
            self.publish(client, "ab")
            streams.consume(client, "ORDERS", "half", streams.CONSUMERS["half"], 2)
            copies.wait_for(client, "COPY", messages=2)
        self.assertEqual(self.east.stop(), 0)
        with self.west.nats() as client:
            self.publish(client, "cd")

    def end(self, is_kill):
        self.server = self.west
        super().end(is_kill)
        self.server = self.east.start()
        done = command.run(self.east.address, "gateway", "excuse", "west", "--yes", "--nats",
                           f"127.0.0.1:{self.east.nats_port}")
        self.assertEqual(done.code, command.OK, done)
        with self.east.nats() as client:
            client.must("STREAM.CREATE.LATER", {"name": "LATER"})
        super().end(is_kill)

    def resume(self):
        self.east.start().wait_other(state="excused", streams=1)
        client = self.enterContext(self.east.nats())
        for name, code in ("ORDERS", self.NAME_IS_DISTANT), ("OTHER", self.SUBJECTS_OVERLAP):
            refusal = client.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": ["orders.*"]})
            self.assertEqual(refusal["error"]["err_code"], code, refusal)
        client.must("STREAM.CREATE.NEW", {"name": "NEW"})
        self.assertEqual(copies.contents(client, "COPY"), {1: "a", 2: "b"})

        self.west.start().wait_other(streams=3)
        self.wait_members()
        self.publish(client, "e")
        wait_equal(lambda: copies.contents(client, "COPY"), dict(enumerate("abcde", 1)))
        messages, _ = client.pull("ORDERS", "half", 3, secured.TIMEOUT_S)
        self.assertEqual([each.data for each in messages], [b"c", b"d", b"e"])
        self.assertEqual(client.must("CONSUMER.INFO.ORDERS.half")["num_ack_pending"], 4)


KINDS = PatternsTest, OutboxesTest, DefinitionsTest, RegionsTest

if __name__ == "__main__":
    unittest.main()
