"""A test case that executes the manual's procedures on a cluster under load."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import itertools
import json
import shutil
import sys

from lib import case
from lib import command
from lib.compat import founded
from lib.compat import load
from lib.compat import manual

CLUSTER, NATS = "cluster.md", "nats-cluster.md"
RECOVERY = "recovery.md"
METADATA = "Back up and restore the metadata"
WHOLE = "Restore from the backups of single nodes"
ID_BASE = 1_000_000
# All nodes share the processors and the disk of the test machine, however full that is.
KAFKA = """broker.session.timeout.ms: 6000
num.partitions: 3
offsets.topic.num.partitions: 3
leat.repair.interval.ms: 500
leat.repair.disk.max.percent: 100
"""
changes = itertools.count(10**12)


class Publisher(founded.Publisher):

    def publish(self, client):
        while not self.is_over.wait(0.1) and "error" not in client.request(
                "events.load", str(self.count), [("Nats-Msg-Id", self.count)]).json():
            self.count += 1


def get(node, path):
    """Returns the status and the JSON body of a page."""
    with contextlib.closing(http.client.HTTPConnection(
            "127.0.0.1", node.http_port, timeout=manual.TIMEOUT_S)) as web:
        web.request("GET", path)
        response = web.getresponse()
        return response.status, json.load(response)


def health(node):
    return get(node, "/healthz")[0]


class ProcedureCase(founded.FoundedCase):
    """self.nodes has the machines that belong to the cluster and should be running."""
    timeout_s = 120 * case.SLOWER

    def until(self, check, what=None):
        return case.eventually(check, self.timeout_s, 0.3, what)

    def machines(self, count):
        self.all = []
        for number in range(1, count + 1):
            self.all.append(manual.Machine(f"n{number}", self.all))
            self.addCleanup(self.close, self.all[-1])

    def close(self, node):
        output = node.folder / "controller.out"
        if case.has_failed(self) and output.exists():
            print(f"--- {node.name}'s controller\n{output.read_text()[-1000:]}", file=sys.stderr)
        super().close(node)

    def found(self, kafka="", more="", count=5):
        """Follows "Three machines in five minutes". A sixth machine is installed as a spare."""
        heading = "Three machines in five minutes"
        self.machines(6)
        for node in self.all:
            node.install(KAFKA + kafka, more)
        self.nodes = self.all[:count]
        for node in reversed(self.nodes):
            node.run(*manual.inline(CLUSTER, heading))
        self.wait_whole()
        self.nodes[0].run(*manual.blocks(CLUSTER, heading)[2])
        self.cluster = self.nodes[0].confirmed()
        self.load_start()

    def load_start(self, first=0):
        self.servers = ",".join(node.address for node in self.nodes)
        self.load = load.Load(self.servers, founded.TOPIC, founded.PARTITIONS, 10)
        self.reader = load.Reader(self.servers, founded.TOPIC, founded.PARTITIONS)
        self.publisher = Publisher(self.all)
        self.publisher.count = first
        self.publisher.start()
        for each in (self.load, self.reader, self.publisher):
            self.addCleanup(each.is_over.set)
        self.acknowledges()

    def acknowledges(self):
        """Requires acknowledgements from every partition, the stream, and the controllers."""
        sent, published = len(self.load.sends), self.publisher.count
        self.until(lambda: self.load.acknowledged >= sent + founded.PARTITIONS,
                   lambda: f"the producer has no acknowledgement: {self.load.errors}")
        self.until(lambda: self.publisher.count > published + 1, "the publisher has no PubAck")
        node = next(each for each in self.nodes if each.is_alive())
        change = f"leat config set topic {founded.TOPIC} retention.ms={next(changes)}"
        self.until(lambda: node.attempt(change).code == 0, "the controllers accept no change")

    def wait_whole(self):
        """Waits until all nodes are live, and their replicas and voters are current."""
        def is_whole(report):
            return (report["state"] == "running" and report.get("partitions")
                    and {each["id"] for each in report["brokers"] if not each["fenced"]} == ids
                    and len([each for each in report["voters"] if each["current"]]) >= 2
                    and all(each["current"] or each["id"] - ID_BASE not in ids
                            for each in report["voters"])
                    and all(set(each["isr"]) == set(each["replicas"])
                            for each in report["partitions"]))
        ids = {node.id for node in self.nodes}
        for node in self.nodes:
            self.until(lambda node=node: is_whole(node.report("?topics=1")) and health(node) == 200,
                       lambda node=node: node.report("?topics=1"))

    def wait_voters(self, count):
        def voters():
            return [each["current"] and each["id"] - ID_BASE in ids
                    for each in self.nodes[0].report()["voters"]]
        ids = {node.id for node in self.nodes}
        with self.subTest(f"{count} voters"):
            self.until(lambda: voters() == [True] * count, voters)

    def verdicts(self, node):
        return [node.report()["stop"]["safe"],
                self.nodes[0].attempt(f"leat cluster status {node.id}").code == 0]

    def stop_each_safe_node(self):
        """In a whole cluster, every node must become safe to stop for one of the tools."""
        for node in self.nodes:
            self.wait_whole()
            self.until(lambda node=node: any(self.verdicts(node)), node.report)
            node.run("systemctl stop leat leat-controller")
            self.acknowledges()
            node.run("systemctl start leat")
        self.wait_whole()
        for node in self.nodes:
            self.until(lambda node=node: all(self.verdicts(node)), node.report)

    def finish(self):
        self.stop_each_safe_node()
        self.load_stop()
        self.judge()

    def add(self, node):
        node.run("systemctl start leat")
        self.nodes.append(node)
        self.until(lambda: health(node) == 200, node.report)
        # The node's "state" comes from a heartbeat response, which may follow the metadata.
        self.assertIn(node.id,
                      [each["id"] for each in node.report()["brokers"] if not each["fenced"]])
        self.wait_whole()

    def remove(self, node, leave=None):
        lines = [line.replace("ID", str(node.id))
                 for line in manual.inline(CLUSTER, "Remove a node")]
        self.nodes.remove(node)
        (leave or self.nodes[0].run)(lines[0])
        self.until(lambda: node.report()["replicas_here"] == 0, node.report)
        node.run(lines[1])
        self.until(lambda: self.nodes[0].attempt(
            f"leat cluster status {node.id}").code == command.NOT_FOUND)
        done = self.nodes[0].attempt(lines[2])
        self.assertIn(done.code, (command.OK, command.NOT_FOUND) if leave else (command.OK,), done)

    def copy_metadata(self, source, nodes):
        for node in set(nodes) - {source}:
            shutil.copy(source.folder / "metadata.tar", node.folder)

    def elect(self, line):
        """Repeats an unclean election until every partition has a leader."""
        def is_done():
            return node.attempt(line).code == 0 and all(
                each["leader"] >= 0 for each in node.report("?topics=1")["partitions"])
        node = self.nodes[0]
        for each in self.nodes:
            self.until(lambda each=each: each.report()["state"] == "running", each.report)
        self.until(is_done, lambda: node.attempt(line))
