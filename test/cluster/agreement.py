"""With a node dead, the commands, the metrics of all nodes and the console report one state."""
# SPDX-License-Identifier: Apache-2.0
#
# This script runs the check under the mock controller, and compat/agreed.py on a founded cluster.
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import unittest
import urllib.request

from lib import api
from lib import browser
from lib import case
from lib import command
from lib import exposition
from lib.cluster import trio
from lib.cluster.settled import SETTINGS
from lib.cluster.settled import wait_settled

RECORDS = 10  # in each partition
# Each group has committed the start of its topic. A node takes one partition of `single` with it.
GROUPS = {"billing": "triple", "audit": "single"}
PAGES = ("/metrics", "/metrics/kafka", "/public_metrics")
REGISTRY = "__leat_metadata"
PROMTOOL = os.environ.get("LEAT_PROMTOOL") or shutil.which("promtool")
CLUSTER_ALERTS = "Leat(Partitions.*|NodeFenced|ControllerMissing|VoterBehind)"


def sql(node, statement):
    status, body = browser.Client(node.http_port).post("sql", json.dumps({"sql": statement}))
    assert status == 200 and b'"@error"' not in body, body
    return [json.loads(line) for line in body.splitlines()]


def leat(node, *words):
    done = command.run(node.address, "--timeout", f"{trio.WAIT_S}s", *words, "--format", "json")
    assert done.out, done
    return json.loads(done.out)


def scrape(node):
    """Returns (name, labels, value) for each series of the node's three pages."""
    found = []
    for path in PAGES:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}{path}",
                                    timeout=trio.WAIT_S) as page:
            for family in exposition.read(page.read().decode()).values():
                found += [(name, dict(labels), value)
                          for (name, labels), value in family.series.items()]
    return found


def total(series, wanted, **having):
    """Returns the sum of a metric without the registry's series, or None if it has no series."""
    values = [value for name, labels, value in series if name == wanted
              and having.items() <= labels.items() and REGISTRY not in labels.values()]
    return sum(values) if values else None


def fill(node, ids):
    """Creates the topics, the groups and a continuous query."""
    turns = [ids[i:] + ids[:i] for i in range(3)]
    with contextlib.closing(api.Client(node.port, timeout_s=trio.WAIT_S)) as client:
        created = client.ask("CreateTopics", timeout_ms=trio.WAIT_S * 1000, topics=[
            {"name": name, "num_partitions": -1, "replication_factor": -1,
             "configs": [{"name": "min.insync.replicas", "value": str(in_sync_min)}],
             "assignments": [{"partition_index": index, "broker_ids": replicas}
                             for index, replicas in enumerate(assignment)]}
            for name, assignment, in_sync_min in (
                ("triple", turns, 2), ("single", [[each] for each in ids], 1),
                ("strict", [ids], 3))])
    assert not browser.error_codes(created), created

    def succeeds(*words, stdin=None):
        trio.until(lambda: command.run(node.address, "--timeout", f"{trio.WAIT_S}s", *words,
                                       stdin=stdin).code == command.OK, lambda: words)
    trio.until(lambda: [row["end_offset"] for row in sql(
        node, "SELECT end_offset FROM sys.partitions WHERE topic IN ('triple', 'single')")]
        == [0] * 6)
    for group, topic in GROUPS.items():
        for partition in "012":
            succeeds("produce", topic, "-p", partition, stdin='{"n": 1}\n' * RECORDS)
        succeeds("group", "seek", group, topic, "--to", "start", "--yes")
    succeeds("sql", "--http", f"127.0.0.1:{node.http_port}",
             "CREATE MATERIALIZED VIEW IF NOT EXISTS counts AS SELECT n, count(*) AS c FROM triple "
             "GROUP BY n")


class Agreement:
    """A subclass sets `voters`, and has the class methods start(), which returns three running
    nodes, and kill(node)."""

    voters = 0
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.start()
        ids = [node.report()["node_id"] for node in cls.nodes]
        fill(cls.nodes[0], ids)
        trio.until(lambda: sql(cls.nodes[0], "SELECT sum(records) AS n FROM sys.topics "
                                             "WHERE name = 'counts'")[0]["n"])
        wait_settled(cls.nodes)
        cls.before = [scrape(node) for node in cls.nodes]
        cls.all_before = [each for series in cls.before for each in series]
        cls.kill(cls.nodes[1])
        cls.live, cls.dead_id = [cls.nodes[0], cls.nodes[2]], ids[1]
        wait_settled(cls.live, ids[1])
        cls.status = leat(cls.live[0], "cluster", "status")

    def setUp(self):
        self.addCleanup(lambda: case.has_failed(self) and print(
            *(f"--- {node.name}\n{node.tail()}" for node in self.live), file=sys.stderr))

    def expect(self, read, wanted):
        """Waits, because new leaders and coordinators need a moment to load their state."""
        case.eventually_equal(read, wanted, trio.WAIT_S, 0.5)

    def test_the_status_is_the_same_at_every_node(self):
        self.assertEqual((len(self.status["brokers"]), self.status["without_leader"]), (2, 1))
        self.assertGreaterEqual(self.status["under_replicated"], 4)
        for node in self.live:
            status = leat(node, "cluster", "status")
            for key in ("partitions", "without_leader", "under_replicated", "not_in_sync"):
                self.assertEqual(status[key], self.status[key], key)

    def test_the_status_of_the_dead_node_says_that_it_is_down(self):
        done = command.run(self.live[0].address, "cluster", "status", str(self.dead_id))
        self.assertEqual((done.code, "is down" in done.err), (3, True), done)

    def test_reading_a_topic_without_all_its_leaders_is_a_partial_success(self):
        def read():
            done = command.run(self.live[0].address, "consume", "single", "--exit")
            return done.code, len(done.out.splitlines())
        self.expect(read, (8, 2 * RECORDS))

    def test_the_doctor_agrees(self):
        for node in self.live:
            text = "\n".join(row["what"] for row in leat(
                node, "doctor", "--http", f"127.0.0.1:{node.http_port}") if row["result"] != "ok")
            self.assertIn(f"1 of {self.status['partitions']} partitions has no leader", text)
            self.assertRegex(
                text, f"(?m)^{self.status['under_replicated']} partitions are under-replicated")
            self.assertEqual(len(re.findall(r"(?m)^broker \d+.* is down or fenced$", text)), 1)
            self.assertEqual(len(re.findall("controller at .* is down", text)), self.voters // 3)

    def test_a_whole_cluster_has_healthy_metrics(self):
        wanted = {"kafka_brokers": 3, "redpanda_cluster_brokers": 3, "leat_cluster_nodes": 3,
                  "leat_cluster_voters": self.voters, "leat_partitions": self.status["partitions"],
                  "leat_cluster_nodes_fenced": 0, "leat_cluster_voters_behind": 0,
                  "leat_cluster_controller_missing": 0, "leat_partitions_offline": 0,
                  "leat_partitions_under_replicated": 0, "leat_partitions_under_min_isr": 0}
        for series in self.before:
            self.assertEqual({name: total(series, name) for name in wanted}, wanted)
        self.assertEqual(total(self.all_before, "kafka_controller_kafkacontroller_"
                               "activecontrollercount"), self.voters // 3)

    def test_the_metrics_of_each_node_agree(self):
        wanted = {
            "kafka_brokers": 2, "redpanda_cluster_brokers": 3, "leat_cluster_nodes_fenced": 1,
            "leat_cluster_voters_behind": self.voters // 3, "leat_cluster_controller_missing": 0,
            "leat_partitions": self.status["partitions"], "leat_partitions_under_min_isr": 1,
            "redpanda_cluster_partitions": self.status["partitions"],
            "leat_partitions_under_replicated": self.status["under_replicated"],
            "leat_partitions_offline": 1, "leat_partition_offline": 1,
            "redpanda_cluster_unavailable_partitions": 1,
            "kafka_controller_kafkacontroller_offlinepartitionscount": 1}
        for node in self.live:
            def read(node=node):
                series = scrape(node)
                return {name: total(series, name) for name in wanted}
            self.expect(read, wanted)

    def test_the_sums_of_the_metrics_agree(self):
        under_replicated = self.status["under_replicated"]
        wanted = {
            "kafka_server_replicamanager_underreplicatedpartitions": under_replicated,
            "kafka_topic_partition_under_replicated_partition": under_replicated,
            "leat_partition_under_replicated": under_replicated,
            "leat_partition_under_min_isr": 1,
            "kafka_server_replicamanager_leadercount": self.status["partitions"] - 1,
            "kafka_server_replicamanager_partitioncount":
                sum(each["replicas"] for each in self.status["brokers"]),
            "kafka_controller_kafkacontroller_activecontrollercount": self.voters // 3}

        def read():
            series = [each for node in self.live for each in scrape(node)]
            return {name: total(series, name) for name in wanted}
        self.expect(read, wanted)

    def test_the_lag_of_the_command_and_the_console_agree(self):
        wanted = {"billing": 3 * RECORDS, "audit": None}  # a partition of audit has no leader
        for node in self.live:
            self.expect(lambda node=node: {row["name"]: row["lag"] for row in sql(
                node, "SELECT name, lag FROM sys.groups")}, wanted)
            self.assertEqual({row["group"]: row["lag"]
                              for row in leat(node, "group", "lag", *GROUPS)}, wanted)

    def test_the_lag_metrics_agree(self):
        def lags(series, group):
            return (total(series, "leat_group_lag", group=group),
                    total(series, "kafka_consumergroup_lag", consumergroup=group),
                    total(series, "kafka_consumergroup_lag_sum", consumergroup=group),
                    total(series, "redpanda_kafka_consumer_group_lag_sum", redpanda_group=group))
        whole = (3 * RECORDS,) * 4
        self.assertEqual([lags(self.all_before, group) for group in GROUPS], [whole, whole])

        def read():
            series = [each for node in self.live for each in scrape(node)]
            return [lags(series, group) for group in GROUPS]
        self.expect(read, [whole, (2 * RECORDS, 2 * RECORDS, None, None)])

    @unittest.skipUnless(PROMTOOL, "there is no promtool; ./dev test unpacks it")
    def test_the_generated_alerts_fire(self):
        def scenario(scrapes, alerts):
            """The nodes report these values for 20 minutes, and then exactly these alerts fire."""
            return {"interval": "1m", "input_series": [
                {"series": name + "{" + ",".join(f'{key}="{text}"' for key, text in (
                    labels | {"job": "leat", "instance": number}).items()) + "}",
                 "values": f"{value:.0f}+0x20"}
                for number, series in enumerate(scrapes) for name, labels, value in series
                if name.startswith(("leat_cluster", "leat_partition"))],
                "promql_expr_test": [{
                    "expr": f'group by (alertname) (ALERTS{{alertname=~"{CLUSTER_ALERTS}", '
                            'alertstate="firing"})', "eval_time": "20m",
                    "exp_samples": [{"labels": f'{{alertname="Leat{name}"}}', "value": 1}
                                    for name in alerts]}]}
        self.expect(lambda: total([each for node in self.live for each in scrape(node)],
                                  "leat_partition_under_min_isr"), 1)
        folder = self.live[0].folder
        (folder / "alerts.yml").write_text(command.run("", "generate", "alerts").out, "utf-8")
        (folder / "test.yml").write_text(json.dumps({"rule_files": ["alerts.yml"], "tests": [
            scenario(self.before, []),
            scenario([scrape(node) for node in self.live],
                     ["PartitionsOffline", "PartitionsUnderMinIsr", "PartitionsUnderReplicated",
                      "NodeFenced", *["VoterBehind"] * (self.voters > 0)])]}), "utf-8")
        done = subprocess.run([PROMTOOL, "test", "rules", folder / "test.yml"],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_cluster_page_agrees(self):
        if browser.Client(self.live[0].http_port).post("login")[0] == 405:
            self.skipTest("leatd was built without the console")
        for node in self.live:
            brokers = browser.Client(node.http_port).kafka(
                "describe", "DescribeCluster", endpoint_type=1,
                include_fenced_brokers=True)["brokers"]
            self.assertEqual({each["broker_id"] for each in brokers if not each["is_fenced"]},
                             {each["broker"] for each in self.status["brokers"]})
            (counts,) = sql(node, f"""SELECT count(*) AS partitions,
                sum(leader < 0) AS without_leader,
                sum(json_array_length(isr) < json_array_length(replicas)) AS under_replicated
                FROM sys.partitions WHERE topic != '{REGISTRY}'""")
            self.assertEqual(counts, {key: self.status[key] for key in counts})

    def test_the_source_of_the_overview_agrees(self):
        wanted = {"leat_cluster_nodes_fenced": 1, "leat_partitions_offline": 1,
                  "leat_partitions_under_replicated": self.status["under_replicated"]}
        for node in self.live:
            rows = sql(node, f"SELECT name, value FROM sys.metrics WHERE name IN {tuple(wanted)}")
            self.assertEqual({row["name"]: row["value"] for row in rows}, wanted)

    def test_the_lists_have_only_the_topics_of_users(self):
        wanted = ["counts", "counts.dead", "single", "strict", "triple"]
        for node in self.live:
            self.assertEqual([row["name"] for row in sql(
                node, "SELECT name FROM sys.topics WHERE NOT internal ORDER BY name")], wanted)
            self.assertEqual([row["topic"] for row in leat(node, "topic", "list")], wanted)


class FirstWriteTest(unittest.TestCase):
    def test_produce_waits_for_a_slow_creation_until_its_timeout(self):
        def refuse(request):
            if request["topics"][0]["name"] != "first" or not refusals:
                return None
            return {"topics": [{"name": "first", "error_code": refusals.pop()}]}
        cluster = trio.start(self, count=1, routes=False, jetstream=False, cores=1)
        refusals = [38] * 55  # too few brokers are unfenced; leat asks 10 times in a second
        cluster.controller.before["CreateTopics"] = refuse
        done = command.run(cluster[1].address, "produce", "first", "a", "--timeout", "60s")
        self.assertEqual((done.code, refusals), (command.OK, []), done.err)


class MockTest(Agreement, unittest.TestCase):

    @classmethod
    def start(cls):
        cls.cluster = trio.Trio(
            settings="".join(f"{name}={value}\n" for name, value in SETTINGS.items()))
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.controller.report_no_authorizer()
        return list(cls.cluster.start())

    @classmethod
    def kill(cls, node):
        cls.cluster.kill(node)


if __name__ == "__main__":
    unittest.main()
