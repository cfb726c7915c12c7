"""Test cases for sinks into Iceberg tables, and for their stored samples."""
# SPDX-License-Identifier: Apache-2.0
import base64
import collections
import contextlib
import datetime
import decimal
import http.client
import itertools
import json
import math
import os
import pathlib
import shutil
import tarfile
import unittest

import confluent_kafka

from lib import bucket
from lib import case
from lib import command
from lib import iceberg
from lib import leatd
from lib import sql
from lib.upgrade import make

WAIT_S = 60 * case.SLOWER
KILLS = int(os.environ.get("LEAT_TABLE_KILLS", "0"))  # in each test of kills, at least
SAMPLE = pathlib.Path(__file__).parents[2] / "upgrade/iceberg-sink-killed.tar.xz"
KEEP = ", keep_old_rows = true"
SELECT = "SELECT _partition AS part, _offset, CAST(n AS INTEGER) AS n FROM orders"
TYPES = ("id INTEGER, score REAL, note TEXT, paid BOOLEAN, more JSON, at TIMESTAMP(6), day DATE, "
         "small DECIMAL(5, 2), middle DECIMAL(18, 0), total DECIMAL(20, 4), huge DECIMAL(38, 10), "
         "raw BYTES")


def typed(value, kind):
    """Converts a value of an ad-hoc query to the type of the table's column."""
    if value is None:
        return None
    if kind == "timestamptz":
        return (iceberg.EPOCH + datetime.timedelta(milliseconds=value) if isinstance(value, int)
                else datetime.datetime.fromisoformat(value))
    if kind.startswith("decimal"):
        return decimal.Decimal(value)
    if kind == "binary":
        return base64.b64decode(value["base64"])
    if kind == "date":
        return datetime.date.fromisoformat(value)
    return float(value) if kind == "double" else value


class TableCase(unittest.TestCase):
    """A server and a bucket for each test."""

    config = ""
    memory = "128m"
    user = None  # its password is its name
    has_nats = False
    maxDiff = 3000

    def setUp(self):
        self.bucket = self.enterContext(bucket.Bucket())
        self.http_port = leatd.free_port()
        self.server = leatd.Server(memory=self.memory, nats=self.has_nats)
        self.addCleanup(self.server.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.server.tail()))
        self.configure(self.bucket.config(more=f"key_file: \"{self.key_file()}\""))
        self.server.start()
        self.numbers = itertools.count()

    def key_file(self):
        path = self.server.folder / "bucket.key"
        path.write_text("0123456789abcdef" * 4)
        path.chmod(0o600)
        return path

    def configure(self, block):
        self.server.config = f'http: "127.0.0.1:{self.http_port}"\n{block}\n{self.config}'

    def request(self, method, path, body=None, user=None):
        user = user or self.user
        login = base64.b64encode(f"{user}:{user}".encode()).decode()
        web = self.enterContext(contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=WAIT_S)))
        web.request(method, path, body, {"Content-Type": "application/json"} | (
            {"Authorization": f"Basic {login}"} if user else {}))
        return web.getresponse()

    def sql(self, query, user=None):
        return sql.Answer(self.request("POST", "/api/v1/sql", json.dumps({"sql": query}), user))

    def rows(self, query, user=None):
        answer = self.sql(query, user)
        self.assertEqual((answer.status, answer.error), (200, None), query)
        return answer.rows

    def refused(self, query, status, words, user=None):
        answer = self.sql(query, user)
        self.assertEqual(answer.status, status, answer.text)
        self.assertIn(words, answer.error["message"])

    def catalogue(self, path, method="GET", user=None):
        response = self.request(method, f"/iceberg/v1/{path}", user=user)
        return response.status, json.loads(response.read() or "null")

    def cluster_id(self):
        return json.load(self.request("GET", "/v3/clusters"))["data"][0]["cluster_id"]

    def login(self):
        return {"security.protocol": "sasl_plaintext", "sasl.mechanism": "SCRAM-SHA-256",
                "sasl.username": self.user, "sasl.password": self.user} if self.user else {}

    def leat(self, *args):
        flags = [f"-X{name}={value}" for name, value in self.login().items()]
        done = command.run(self.server.address, "--timeout", f"{WAIT_S}s", *flags, *args)
        self.assertEqual(done.code, 0, done.out + done.err)

    def make_topic(self, name="orders"):
        self.leat("topic", "create", name, "--partitions", "2")

    def send(self, records, topic="orders"):
        """Produces the records; a number stands for that many with the next values of n."""
        if isinstance(records, int):
            records = [{"n": next(self.numbers)} for _ in range(records)]
        producer = confluent_kafka.Producer(
            {**case.connect(self.server.address), **self.login(), "enable.idempotence": True,
             "batch.size": 65536})
        errors = []
        for i, record in enumerate(records):
            producer.produce(topic, record if isinstance(record, bytes) else json.dumps(record),
                             partition=i % 2, on_delivery=lambda error, _: errors.append(error))
        self.assertEqual((producer.flush(WAIT_S), set(errors)), (0, {None}))

    def create(self, select=SELECT, options="", verb="CREATE", user=None):
        self.rows(self.statement(select, options, verb), user)

    @staticmethod
    def statement(select=SELECT, options="", verb="CREATE"):
        commit = "" if "commit" in options else ", commit = '10ms'"
        return (f"{verb} SINK lake INTO t WITH (connector = 'iceberg'{commit}, unencrypted = true"
                f"{options}) AS {select}")

    def status(self):
        return self.rows("SELECT * FROM sys.queries WHERE name = 'lake'")[0]

    def until(self, words="", **wanted):
        def has_it():
            status = self.status()
            return wanted.items() <= status.items() and words in (status["reason"] or "")
        case.eventually(has_it, WAIT_S, 0.02, self.status)

    def table(self):
        return iceberg.Table(self.bucket, "t")

    def readings(self):
        """Returns the rows of the table, by the name of the reader."""
        return {"lib/iceberg.py": self.table().rows()}

    def assert_table(self, select=SELECT):
        """Waits until the table has as many rows as the ad-hoc query, and compares them."""
        found = [json.loads(line, parse_float=decimal.Decimal)
                 for line in self.sql(select).text.splitlines()]
        self.assertTrue(found)
        self.until(state="running", lag=0, records_out=len(found))
        kinds = [field["type"] for field in self.table().fields]
        self.assert_rows(tuple(map(typed, row.values(), kinds)) for row in found)

    def assert_rows(self, rows):
        wanted = collections.Counter(rows)
        for reader, read in self.readings().items():
            # A NaN in a tuple equals only the same object.
            read = collections.Counter(
                tuple(math.nan if isinstance(value, float) and math.isnan(value) else value
                      for value in row) for row in read)
            self.assertEqual((list(wanted - read)[:5], list(read - wanted)[:5]), ([], []), reader)

    def assert_no_garbage(self):
        """A merge may be in flight."""
        case.eventually(lambda: not self.table().garbage(), WAIT_S, 0.02,
                        lambda: self.table().garbage())

    def files(self):
        table = self.table()
        return table.files(table.snapshots[-1])

    def until_files(self, count):
        case.eventually(lambda: len(self.files()) == count, WAIT_S, 0.02, self.files)

    def commit(self, count=2):
        """Adds records and waits for them."""
        self.send(count)
        self.until(state="running",
                   records_out=self.rows("SELECT count(*) AS c FROM orders")[0]["c"])


class SampleCase(TableCase):
    config = f"kafka {{ {make.NO_EXPIRY} }}"

    def leave_a_file_pending(self):
        """The table has two rows, and the sink has chosen a file with two more."""
        self.make_topic()
        self.create()
        self.commit()
        self.leave_pending(2)

    def leave_pending(self, records):
        self.bucket.fault = lambda method, key: (
            503 if method == "PUT" and "/manifest-" in key else None)
        self.send(records)
        self.until(state="retrying")

    def save(self, sample):
        self.server.kill()
        for name, data in self.bucket.objects.items():
            (self.server.folder / "bucket" / name).parent.mkdir(parents=True, exist_ok=True)
            (self.server.folder / "bucket" / name).write_bytes(data)
        with tarfile.open(sample, "x:xz") as archive:
            for name in ("data", "bucket"):
                archive.add(self.server.folder / name, name)

    def load(self, sample):
        self.server.kill()
        shutil.rmtree(self.server.data)
        with tarfile.open(sample) as archive:
            archive.extractall(self.server.folder)
        root = self.server.folder / "bucket"
        self.bucket.objects = {str(path.relative_to(root)): path.read_bytes()
                               for path in root.rglob("*") if path.is_file()}


WITH_ACLS = """
        authorization { users: [{user: admin, password: admin}, {user: ana, password: ana}] }
        accounts { SHOP { users: [{user: carol, password: carol}] } }
        kafka { nats_users: true, super.users: "User:admin;User:carol", leat.audit.log: true
            listener.security.protocol.map: "PLAINTEXT:SASL_PLAINTEXT"
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer }"""
