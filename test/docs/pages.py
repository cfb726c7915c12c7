"""The commands and programs of the quick start and the task pages work as they are written."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import tempfile
import unittest
from unittest import mock

from lib.docs import runner
from lib.docs.pages import KAFKA_JARS
from lib.docs.pages import NATS_TOOLS
from lib.docs.pages import ROOT
from lib.docs.pages import Case

CONTROLLER_JARS = os.environ.get("LEAT_KAFKA_JARS")
SECURE_CLUSTER = ("security.md#One server", "security.md#Three nodes")
ABORTED = """```python file=abort.py
import confluent_kafka
producer = confluent_kafka.Producer({
    "bootstrap.servers": "localhost:19093", "security.protocol": "sasl_ssl",
    "ssl.ca.location": "kafka/ca.crt", "sasl.mechanism": "PLAIN", "sasl.username": "admin",
    "sasl.password": "admin-secret", "transactional.id": "aborted"})
producer.init_transactions()
producer.begin_transaction()
for partition in range(3):
    producer.produce("payments", b"aborted", partition=partition)
producer.flush()
producer.abort_transaction()
```
```console
$ python3 abort.py 2>abort.log && old consume payments --uncommitted -e -q | grep -c aborted
3
```
"""
# Runs the panels of the tutorial's stored dashboard as the console does, until each has the rows
# that the page has caused, with the columns that its chart names.
PANELS = """```python file=panels.py
import json, urllib.request
API = "http://127.0.0.1:8222/api/v1"
panels = json.load(urllib.request.urlopen(f"{API}/dashboards?name=shops"))["dashboard"]["panels"]
for panel, count in zip(panels, (9, 2, 1), strict=True):
    chart, rows = panel["chart"], []
    names = [chart.get("series") or chart.get("x", "shop"), *chart.get("y", ["peak"])]
    body = json.dumps({"queries": [{"sql": panel["sql"]}]}).encode()
    with urllib.request.urlopen(f"{API}/panels", body) as response:
        while len(rows) < count:
            line = json.loads(response.readline())
            if isinstance(line, dict) and line.get("_op") in ("insert", "upsert"):
                assert chart.get("x", "shop") in line, line
                rows.append([line[name] for name in names])
    print(panel["title"], *max(rows, key=lambda row: row[1]))
```
```console
$ python3 panels.py
Freezers berlin -4.0
Orders berlin 62.25
Failures berlin -4.0
```
"""


class PagesTest(Case):
    """The suite runs the blocks of these pages that need only Debian packages and npm."""

    def test_quickstart(self):
        self.follow("quickstart.md")

    def test_secure_server(self):
        self.follow("security.md#One server")

    def test_privacy(self):
        self.follow("privacy.md")

    def test_stream_processing(self):
        self.follow("stream-processing.md")

    def test_patterns(self):
        self.follow("patterns.md")

    def test_events(self):
        blocks = runner.blocks_of(ROOT / "docs/events.md")
        self.assertEqual([b.place for b in blocks if b.marks.keys() & {"skip", "needs"}], [])
        (self.folder / "panels.md").write_text(PANELS, encoding="utf-8")
        self.follow("events.md", self.folder / "panels.md")

    def test_sql(self):
        self.follow("sql.md")

    def test_postgres(self):
        self.follow("postgres.md")

    def test_schemas(self):
        self.follow("schemas.md")

    def test_audit_log(self):
        self.follow("audit-log.md")

    def test_quotas(self):
        self.follow("operation.md#Quotas")

    def test_dead_letters(self):
        self.follow("operation.md#Dead letters of share groups")

    def test_two_views(self):
        self.follow("two-views.md")

    def test_http(self):
        self.follow("http.md")

    def test_mqtt(self):
        self.follow("mqtt.md")

    def test_edge(self):
        self.follow("leaf-nodes.md#A device, an edge box and a hub")

    def test_leaf_nodes(self):
        self.follow("leaf-nodes.md#Connect a site", "leaf-nodes.md#JetStream over a link")

    def test_nats_cluster(self):
        self.follow("nats-cluster.md")

    def test_gateways(self):
        self.follow("gateways.md")

    def test_damage(self):
        self.follow("troubleshooting.md#Damaged data")

    def test_sizing(self):
        self.follow("sizing.md")

    def test_accounts(self):
        self.follow("accounts.md")


class ReferenceTest(Case):
    """Only ./dev docs-test runs the examples of the ACLs and in the reference."""

    def test_acls(self):
        self.follow("acls.md")

    def test_cluster(self):
        self.follow("reference/cluster.md")

    def test_continuous_queries(self):
        self.follow("reference/continuous-queries.md")


class MigrationTest(Case):
    """Only ./dev docs-test runs these, because every block needs Kafka or nats-server."""

    def test_from_kafka(self):
        self.follow("migrate-kafka.md#Replace a single broker")

    def test_from_nats(self):
        self.follow("migrate-nats.md#Replace a single server")

    @mock.patch.object(runner, "OUTPUT_TIMEOUT_S", runner.TIMEOUT_S)  # two JVMs must start
    def test_joining_and_replacing_java_brokers(self):
        self.follow("migrate-kafka.md#Join a Kafka cluster",
                    "migrate-kafka.md#Replace the brokers of a cluster")

    @mock.patch.object(runner, "OUTPUT_TIMEOUT_S", runner.TIMEOUT_S)  # three JVMs must start
    def test_from_a_jetstream_cluster_and_losing_a_node(self):
        self.follow("migrate-nats.md#Replace a JetStream cluster", "cluster.md#Monitor a cluster",
                    LEAT_KAFKA_JARS=CONTROLLER_JARS)


@mock.patch.object(runner, "OUTPUT_TIMEOUT_S", runner.TIMEOUT_S)  # several JVMs must start
class MirrorMakerTest(Case):
    """Only ./dev docs-test runs these, because they need Kafka."""

    def edited(self, page, old, new):
        text = (ROOT / "docs" / page).read_text(encoding="utf-8")
        self.assertEqual(text.count(old), 1, old)
        (self.folder / page).write_text(text.replace(old, new), encoding="utf-8")
        return self.folder / page

    def migration(self):
        """Returns the section with an aborted transaction, which also shifts the offsets."""
        heading = "### 2. Start the copy\n"
        page = self.edited("migrate-kafka.md", heading, ABORTED + heading)
        return f"{page}#Copy with MirrorMaker"

    def test_to_a_server_and_back(self):
        self.follow("security.md#One server", self.migration())

    def test_to_a_cluster_and_back(self):
        self.follow(*SECURE_CLUSTER, self.migration(), LEAT_KAFKA_JARS=CONTROLLER_JARS)


class ToolsTest(Case):
    """Only ./dev docs-test runs these, because they need the nats tool or Kafka's controller."""

    def test_jetstream(self):
        self.follow("jetstream.md")

    @mock.patch.object(runner, "OUTPUT_TIMEOUT_S", runner.TIMEOUT_S)  # three JVMs must start
    def test_secure_cluster(self):
        self.follow(*SECURE_CLUSTER, LEAT_KAFKA_JARS=CONTROLLER_JARS)


class ConnectorsTest(Case):
    """Only ./dev docs-test runs this, because it needs Kafka Connect."""

    def test_connectors(self):
        (self.folder / "libs").symlink_to(KAFKA_JARS)
        self.follow("sinks.md#Kafka Connect", KAFKA_HOME=str(self.folder))


class RunnerTest(Case):
    def follow_text(self, text, heading=""):
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        (folder / "page.md").write_text(text)
        session = runner.Session(folder, dict(os.environ))
        self.addCleanup(session.close)
        return session.follow(folder / "page.md", is_complete=False, heading=heading)

    def test_correct_page(self):
        left_out = self.follow_text(
            "```text file=a/b\none\n```\n```sh\nword=two\n```\n"
            "```console\n$ cat a/b; echo \\\n  $word three\none\n... three\n"
            "$ { echo ready; tail -f /dev/null; } &\nready\n```\n"
            "```console retry\n$ echo >>count; wc -l <count\n3\n```\n"
            '```sh fails\nfalse\n```\n```sh skip="a reason"\nfalse\n```\n')
        self.assertEqual(left_out, ["page.md:22: a reason"])

    def test_section(self):
        text = "# Page\n" + "".join(f'{heading}\n```sh skip="{heading[-1]}"\nfalse\n```\n'
                                    for heading in ("## a", "## b", "### c", "## d"))
        self.assertEqual(self.follow_text(text, "b"), ["page.md:7: b", "page.md:11: c"])
        self.assertEqual(self.follow_text(text, "d"), ["page.md:15: d"])

    def test_wrong_pages(self):
        for block in ("sh\nfalse | cat", "sh\nexit", "sh fails\ntrue", "console\n$ echo a\nb",
                      "console\n$ echo a", "sh skip\ntrue", "sh need=go\ntrue", "python\npass",
                      "\ntrue", "sh\necho 'a.c:1: check failed'"):
            with self.subTest(block), self.assertRaises(AssertionError):
                self.follow_text(f"```{block}\n```\n")


if __name__ == "__main__":
    OTHERS = (["ReferenceTest", "MigrationTest", "MirrorMakerTest", "ToolsTest", "ConnectorsTest"]
              if NATS_TOOLS else ["RunnerTest"])
    unittest.main(defaultTest=["PagesTest", *OTHERS])
