"""leat demo --all fills every panel of its dashboard, and ./dev demo cleans up after itself."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import decimal
import http.client
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

from lib import api
from lib import case
from lib import command
from lib import leatd

WAIT_S = 60 * case.SLOWER
KINDS = {"lines", "areas", "bars", "points", "figure", "table"}


def parse(text):
    return json.loads(text, parse_float=decimal.Decimal)


def line_with(process, words):
    lines = []
    for line in process.stdout:
        if words in line:
            return line
        lines.append(line)
    raise AssertionError(f"the process ended with {process.wait()}: {''.join(lines)}")


class DemoCase(command.CommandCase):
    has_mqtt = True

    @classmethod
    def setUpClass(cls):
        cls.http, cls.mqtt = (f"127.0.0.1:{leatd.free_port()}" for _ in range(2))
        cls.config = f'http: "{cls.http}"\n' + cls.has_mqtt * f'mqtt {{ listen: "{cls.mqtt}" }}\n'
        cls.serve(nats=True)
        cls.enterClassContext(mock.patch.dict(
            os.environ, LEAT_HTTP=cls.http, NATS_URL=f"127.0.0.1:{cls.server.nats_port}"))

    def sql(self, statement):
        return parse(self.leat("sql", "--format", "json", statement))

    def panel_rows(self, sql, params):
        """Returns the rows that a panel has at first. A subscription marks their end."""
        sql += " WITH (progress = true)" * sql.startswith("SUBSCRIBE")
        with contextlib.closing(http.client.HTTPConnection(self.http, timeout=WAIT_S)) as client:
            client.request("POST", "/api/v1/panels",
                           json.dumps({"queries": [{"sql": sql, "params": params}]}),
                           {"Content-Type": "application/json"})
            response, rows = client.getresponse(), []
            self.assertEqual(response.status, 200)
            for line in map(parse, response):
                if isinstance(line, list):
                    if len(line) == 2:
                        self.assertEqual(line[1], {"status": 200}, sql)
                        break
                elif line.get("_op") == "progress":
                    break
                elif not any(key.startswith("@") for key in line):
                    rows.append(line)
            return rows

    def check_panels(self):
        document = parse(self.leat("dashboard", "export", "demo"))
        self.assertEqual({panel["chart"]["kind"] for panel in document["panels"]}, KINDS)
        (variable,) = document["variables"]
        now_ms = int(time.time() * 1000)
        params = {"shop": variable["value"], "to": now_ms,
                  "from": now_ms - document["range_seconds"] * 1000}
        for panel in document["panels"]:
            sql, chart = panel["sql"], panel["chart"]
            # A sum is NULL until its view has read a record.
            row = case.eventually(lambda sql=sql: [
                row for row in self.panel_rows(sql, params)
                if all(value is not None for key, value in row.items() if key[0] != "_")],
                WAIT_S, 0.1, sql)[0]
            for column in chart.get("y", ()):
                self.assertIsInstance(row[column], (int, decimal.Decimal), sql)
            self.assertLessEqual({chart.get("x", ""), chart.get("series", "")}, {"", *row}, sql)
            if ":from" in sql:
                self.assertEqual(self.panel_rows(sql, params | {"from": now_ms * 2}), [], sql)
        shops = self.sql("SELECT DISTINCT shop FROM orders ORDER BY shop")
        self.assertEqual([row["shop"] for row in shops], sorted(variable["options"]))


class MqttTest(DemoCase):
    def check_sums(self):
        orders = [parse(line) for line in self.leat("consume", "orders", "--exit").splitlines()]
        self.assertEqual(len({order["id"] for order in orders}), len(orders))
        case.eventually_equal(
            lambda: self.sql("SELECT orders, revenue FROM demo_totals"),
            [{"orders": len(orders), "revenue": sum(order["total"] for order in orders)}],
            WAIT_S, 0.1)
        self.sql("REFRESH MATERIALIZED VIEW demo_sales")
        windows = self.sql("SELECT shop, window_start, revenue FROM demo_sales")
        self.assertGreater(len(windows), 6)
        for row in windows:
            self.assertEqual(row["revenue"], sum(
                order["total"] for order in orders if order["shop"] == row["shop"]
                and 0 <= order["ts"] - row["window_start"] < 10_000), row)
        return len(orders)

    def test_two_runs(self):
        done = self.leat_both("demo", "--all", "--mqtt", self.mqtt, "-n", "600")
        self.assertEqual(done.out, f"The dashboard is at http://{self.http}/#/dashboards/demo\n")
        self.check_panels()
        self.assertEqual(self.check_sums(), 600)
        self.assertEqual(self.sql("SELECT max(celsius) < 0 AS is_cold FROM demo_freezers"),
                         [{"is_cold": 1}])
        self.assertIn("demo_freezers-value", self.leat("schema", "list"))

        edited = json.loads(self.leat("dashboard", "export", "demo")) | {"title": "Mine"}
        self.leat("dashboard", "import", "demo", "--replace", stdin=json.dumps(edited))
        count = "SELECT count(*) AS n FROM demo_readings"
        before = self.sql(count)[0]["n"]
        with subprocess.Popen([command.BINARY, "demo", "--all", "--quiet", "--mqtt", self.mqtt,
                               "--timeout", f"{WAIT_S}s"], stdout=subprocess.PIPE, text=True,
                              env=command.environment(self.server.address)) as process:
            try:
                self.assertEqual(line_with(process, "dashboard"), done.out)
                case.eventually(lambda: self.sql(count)[0]["n"] > before, WAIT_S, 0.1)
                self.assertTrue(self.sql("SELECT id FROM sys.connections WHERE protocol = 'mqtt'"))
                process.terminate()
                self.assertEqual(process.wait(WAIT_S), command.OK)
            finally:
                process.kill()
        self.assertGreater(self.check_sums(), 600)
        self.assertEqual(json.loads(self.leat("dashboard", "export", "demo")), edited)


class NatsTest(DemoCase):
    has_mqtt = False

    def test_without_mqtt(self):
        self.leat("demo", "--all", "a", "b", code=command.USAGE)
        self.leat("demo", "--mqtt", self.mqtt, code=command.USAGE)
        self.leat("demo", "--all", "--mqtt", self.mqtt, code=command.UNREACHABLE)
        self.assertIn("add mqtt { listen", self.leat_both("demo", "--all", "-n", "600").err)
        self.check_panels()


class ToolTest(unittest.TestCase):
    def test_a_signal_stops_all_and_removes_the_data(self):
        """The tool takes the default ports, so it gets its own network."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        build = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, path in ("leatd", leatd.BINARY), ("leat", command.BINARY):
            (build / name).symlink_to(pathlib.Path(path).resolve())
        with subprocess.Popen(
                [*leatd.UNSHARE, "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-",
                 sys.executable, api.ROOT / "tools/dev/demo.py", build],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                env=os.environ | {"TMPDIR": str(folder)}) as process:
            try:
                self.assertIn("http://127.0.0.1:8222/#/", line_with(process, "dashboard"))
                line_with(process, "Ctrl-C")
                children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children")
                pids = children.read_text(encoding="ascii").split()
                self.assertEqual((len(pids), len(list(folder.iterdir()))), (2, 1))
            finally:
                process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(WAIT_S), 0)
        self.assertEqual([pid for pid in pids if os.path.exists(f"/proc/{pid}")], [])
        self.assertEqual(list(folder.iterdir()), [])


if __name__ == "__main__":
    unittest.main()
