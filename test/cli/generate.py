"""Files that leat generates for other programs use only metrics and labels that exist."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import re
import shutil
import subprocess
import unittest
import urllib.request

from lib import bucket
from lib import command
from lib import exposition
from lib import jetstream
from lib import leatd

# A metric name and its label selector; a function name is followed by a parenthesis instead.
METRIC = re.compile(r"\b((?:leat|nats|process)_\w+|up\b)(?:\{([^}]*)\})?")
GROUPED = re.compile(r"\bby \(([^)]*)\)")
SHOWN = re.compile(r"\{\{ ?(?:\$labels\.)?(\w+) ?\}\}")
OF_PROMETHEUS = {"instance", "job"}


class Generate(command.CommandCase):
    nats = True

    @classmethod
    def serve(cls, **options):
        cls.http_port = leatd.free_port()
        store = cls.enterClassContext(bucket.Bucket())
        cls.config = f"http: 127.0.0.1:{cls.http_port}\n{store.config()}"
        super().serve(**options)
        address = cls.server.address
        for arguments in (("topic", "create", "t"), ("produce", "t", "one"),
                          ("consume", "t", "-e", "-g", "g"), ("topic", "describe", "none")):
            command.run(address, *arguments)
        client = jetstream.Client(cls.server.nats_port)
        client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["S"]})
        client.must("CONSUMER.CREATE.S.c", {"stream_name": "S", "config": {"name": "c"}})
        client.close()

    def setUp(self):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}/metrics") as page:
            self.page = page.read()
        families = exposition.read(self.page.decode())
        self.labels = {}  # series name: label names
        for family in families.values():
            for name, labels in family.series:
                self.labels.setdefault(name, set()).update(dict(labels))
        self.labels["up"] = set()

    def promtool(self, *arguments, data=b""):
        """Runs promtool on the data and returns its output."""
        binary = os.environ.get("LEAT_PROMTOOL") or shutil.which("promtool")
        self.assertTrue(binary, "no promtool: ./dev test unpacks it")
        done = subprocess.run([binary, *arguments], input=data, check=False, capture_output=True)
        said = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, 0, said)
        return said

    def check(self, expression, shown=""):
        names = set()
        for name, selected in METRIC.findall(expression):
            self.assertIn(name, self.labels)
            names |= self.labels[name] | OF_PROMETHEUS
            self.assertLessEqual(set(re.findall(r"(\w+)=", selected)),
                                 self.labels[name] | OF_PROMETHEUS, expression)
        self.assertTrue(names, expression)
        grouped = {name for found in GROUPED.findall(expression) for name in found.split(", ")}
        self.assertLessEqual(grouped | set(SHOWN.findall(shown)), names, expression)

    def test_dashboard(self):
        dashboard = json.loads(self.leat("generate", "dashboard"))
        taken = set()
        count = 0
        for panel in dashboard["panels"]:
            at = panel["gridPos"]
            cells = {(x, y) for x in range(at["x"], at["x"] + at["w"])
                     for y in range(at["y"], at["y"] + at["h"])}
            self.assertFalse(cells & taken, panel["title"])
            self.assertLessEqual(at["x"] + at["w"], 24)
            taken |= cells
            for target in panel.get("targets", ()):
                self.check(target["expr"], target["legendFormat"])
                count += 1
        self.assertGreater(count, 20)

    def test_alerts(self):
        rules = self.leat("generate", "alerts")
        expressions = [json.loads(line.split(": ", 1)[1]) for line in rules.splitlines()
                       if line.startswith("        expr: ")]
        self.assertGreater(len(expressions), 5)
        for expression in expressions:
            self.check(expression)
        file = pathlib.Path(self.server.folder) / "alerts.yml"
        file.write_text(rules, encoding="utf-8")
        self.assertIn(f"{len(expressions)} rules found", self.promtool("check", "rules", file))

    def test_metrics(self):
        """Metric names and help follow Prometheus conventions, except nats-server's metrics."""
        own = [line for line in self.page.splitlines(keepends=True)
               if not re.match(rb"(# (HELP|TYPE) )?nats_", line)]
        self.assertGreater(len(own), 100)
        self.assertEqual(self.promtool("check", "metrics", data=b"".join(own)), "")


if __name__ == "__main__":
    unittest.main()
