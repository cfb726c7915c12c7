"""Charts and dashboards in Chromium: their plotted values equal the rows of their queries."""
# SPDX-License-Identifier: Apache-2.0
import datetime
import json
import os
import pathlib
import subprocess
import time
import unittest

import confluent_kafka

from lib import browser
from lib import case
from lib import leatd
from lib import raw

FOLDER = pathlib.Path(__file__).resolve().parent

from lib.cluster import trio

WAIT_S = 60 * leatd.SLOWER
GUARDED = """
authorization { users: [ { user: admin, password: a }, { user: vera, password: v } ] }
kafka { anonymous: true, super.users: "User:admin"
        authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer }
"""
STATEMENTS = (
    "CREATE SOURCE stock (id INT PRIMARY KEY, shelf TEXT, price REAL)",
    "CREATE MATERIALIZED VIEW shelves AS SELECT shelf, sum(price) AS worth FROM stock GROUP BY 1",
    "CREATE MATERIALIZED VIEW per_shop AS SELECT shop, count(*) AS n FROM orders GROUP BY shop",
    """CREATE MATERIALIZED VIEW revenue AS SELECT shop, window_start, sum(total) AS total
       FROM TUMBLE(orders, ts, INTERVAL '1' MINUTE) GROUP BY shop, window_start""")


class ChartsTest(unittest.TestCase):
    def serve(self, more=""):
        self.port = leatd.free_port()
        self.server = leatd.Server(nats=True, config=f'http: "127.0.0.1:{self.port}"\n{more}')
        self.addCleanup(self.server.close)
        self.server.start()

    def post(self, client, path, body=None):
        status, text = client.post(path, json.dumps(body) if body else b"")
        self.assertEqual(status, 200, text)
        leatd.settle()

    def fill(self):
        """Writes an hour of orders, and of two freezers' readings, one of which is missing."""
        with raw.Client(self.server.port) as client:
            for name, settings in ("orders", {}), ("freezers", {}), (
                    "stock", {"cleanup.policy": "compact"}):
                self.assertEqual(client.create_topic(name, 1 + (name == "orders"), settings)[0], 0)
        producer = confluent_kafka.Producer(case.connect(self.server.address))
        start = (int(time.time()) // 60 - 60) * 60_000
        for n in range(300):
            ts = start + n * 12_000
            iso = datetime.datetime.fromtimestamp(ts / 1000, datetime.UTC).isoformat()
            producer.produce("orders", json.dumps({
                "id": n, "shop": ("Oslo", "Lima", "Pune")[n % 3], "customer": f"c{n % 70}",
                "status": ("paid", "open")[n % 2], "total": n + 0.5, "items": n * 7 % 11, "ts": ts,
                "iso": iso, "buyer": {"note": None if n % 10 else "it's <b>"}}), partition=n % 2)
        for n in range(60):
            for device, degrees in ("back", -20.0 - n % 5 / 2), ("front", -12.0 + n % 7):
                producer.produce("freezers", json.dumps({
                    "ts": start + n * 60_000, "device": device,
                    "degrees": None if (n, device) == (30, "back") else degrees}))
        self.assertEqual(producer.flush(WAIT_S), 0)
        for text in STATEMENTS:
            self.post(browser.Client(self.port), "sql", {"sql": text})

    def browse(self, script, port, steps=(), **environment):
        with subprocess.Popen(
                ["node", FOLDER / script, f"http://127.0.0.1:{port}/", str(leatd.SLOWER),
                 os.environ.get("LEAT_SHOTS", "")], env=os.environ | environment,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as node:
            self.addCleanup(node.kill)
            for step in steps:
                self.assertEqual(node.stdout.readline(), "step\n")
                step()
                print(file=node.stdin, flush=True)
            self.assertEqual((node.communicate()[0], node.returncode), ("fine\n", 0))

    def test_charts(self):
        self.serve()
        self.fill()
        self.browse("charts.mjs", self.port, TZ="Asia/Kolkata")

    def test_dashboards(self):
        self.serve()
        self.fill()
        self.browse("dashboards.mjs", self.port)

    def test_a_masked_viewer(self):
        self.serve(GUARDED)
        admin = browser.Client(self.port, "admin", "a")
        for topic in "payments", "salaries":
            self.post(admin, f"topics/create?topic={topic}&partitions=1")
        for card, total in ("991111", 5), ("992222", -7):
            self.post(admin, "publish?topic=payments", {"card": card, "total": total})
        self.post(admin, "masks/create", {
            "name": "support",
            "definition": {"topic": "payments", "rules": ["card=last:4", "total=keep"]}})
        self.post(admin, "masks/allow", {"name": "support", "user": "vera"})
        admin.kafka("alter", "CreateAcls", creations=[{
            "resource_type": 2, "resource_name": "_dashboards", "resource_pattern_type": 3,
            "principal": "User:vera", "host": "*", "operation": 3, "permission_type": 3}])
        self.browse("dashboards.mjs", self.port, LEAT_TASKS="masked", LEAT_LOGIN="admin:a")

    def test_killed_nodes(self):
        cluster = trio.start(self, settings="default.replication.factor=3\n"
                             "transaction.state.log.num.partitions=1")
        cluster.create_topic("orders", [[1, 2, 3]])

        def kill(node):
            cluster.start()
            cluster.wait_in_sync()
            cluster.kill(node)
        self.browse("dashboards.mjs", cluster[2].http_port, LEAT_TASKS="failures",
                    steps=(lambda: kill(1), lambda: kill(2), cluster.start))


if __name__ == "__main__":
    unittest.main()
