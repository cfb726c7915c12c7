"""Executes the manual's procedures on five nodes under load, and tests the tools' verdicts."""
# SPDX-License-Identifier: Apache-2.0
#
# The commands come from the pages. After a procedure, each node that a tool calls safe to stop is
# stopped, and both protocols and the controllers must still acknowledge a change.
import base64
import contextlib
import http.client
import itertools
import json
import shutil
import sys

import founded
import load
import manual

from lib import case
from lib import command

CLUSTER, NATS, REPAIR = "cluster.md", "nats-cluster.md", "repair.md"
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
SYSTEM = "accounts { SYS { users: [{ user: sys, password: s }] } }\nsystem_account: SYS"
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


class SampleTest(ProcedureCase):

    def test_remove_a_node(self):
        self.found()
        self.wait_voters(5)
        self.remove(self.nodes[1])
        self.wait_voters(3)
        self.finish()


class NodesTest(ProcedureCase):

    def test_add_nodes_balance_and_move(self):
        self.found(count=3)
        for node in self.all[3:5]:
            self.add(node)
        self.wait_voters(5)
        (plan,) = manual.blocks(REPAIR, "Balance on request")[0]
        self.nodes[0].run(plan, plan.removesuffix(" --dry-run"))
        self.until(
            lambda: get(self.nodes[0], "/api/v1/cluster/repair")[1].get("requested") is False)
        self.assertGreater(min(node.report()["replicas_here"] for node in self.nodes), 1)
        self.nodes[0].run(*manual.blocks(REPAIR, "Modes")[0])
        self.stop_each_safe_node()

        old, new = self.all[2], self.all[5]
        self.add(new)
        (move,) = manual.inline(CLUSTER, "Stop or replace a node", "Move to a node with another id")
        self.nodes[0].run(move.replace("3 7", f"{old.id} {new.id}"))
        self.remove(old)
        self.wait_voters(5)
        self.finish()

    def test_rolling_restarts_and_preferred_leaders(self):
        def are_preferred():
            self.nodes[0].attempt(elect)
            return all(each["leader"] == each["replicas"][0]
                       for each in self.nodes[0].report("?topics=1")["partitions"])
        self.found()
        restart, doctor, _ = manual.inline(CLUSTER, "Rolling upgrade")
        for node in self.nodes:
            self.until(lambda node=node: node.report()["stop"]["safe"], node.report)
            node.run(restart)
            self.until(lambda node=node: "controllers are current" in (
                out := node.attempt(doctor).out) and "No problems found" in out,
                lambda node=node: node.attempt(doctor))
        status, restart = manual.inline(CLUSTER, "Stop or replace a node", "Rolling restart")
        for node in self.nodes:
            self.until(lambda node=node: node.attempt(status.replace("ID", str(node.id))).code == 0)
            node.run(restart)
            self.acknowledges()
        self.wait_whole()
        (elect,) = manual.inline(CLUSTER, "Stop or replace a node",
                                 "Return the leaderships after a restart")
        with self.subTest("preferred leaders"):
            self.until(are_preferred, lambda: self.nodes[0].attempt(elect))
        self.finish()

    def test_replace_disks_under_running_controllers(self):
        self.found()
        for node in self.nodes[:2]:
            before = self.nodes[-1].stored()["voters"]
            node.wipe()
            node.run("systemctl start leat")
            self.until(lambda before=before: self.nodes[-1].stored()["voters"] != before,
                       "the voter with the deleted directory is still listed")
            self.wait_whole()
            self.wait_voters(5)
            self.assertTrue((node.controller / "metadata/meta.properties").exists())

        # This is what a node does that was down while all voters were replaced.
        node.run("systemctl stop leat")
        (node.data / "cluster.setup").unlink()
        node.run("systemctl start leat")
        self.finish()

    def test_replace_a_dead_node(self):
        self.found()
        dead = self.nodes.pop(2)
        dead.crash()
        self.acknowledges()
        self.all[5].run("systemctl start leat")
        self.nodes.append(self.all[5])
        self.nodes[0].run("leat config set broker default leat.repair.dead.ms=10000")
        self.wait_whole()
        self.wait_voters(5)
        self.nodes[0].run("leat config set broker default leat.repair.dead.ms=900000")
        self.stop_each_safe_node()
        (line,) = manual.inline(CLUSTER, "Stop or replace a node", "Replace a dead node")
        self.nodes[0].run(line.replace("ID", str(dead.id)))

        # It returns with its old list of voters, and must not become a sixth.
        self.add(dead)
        self.until(lambda: not (dead.controller / "server.properties").exists()
                   or len(dead.report()["voters"]) > 5)
        self.wait_voters(5)
        self.load_stop()
        self.judge()


class BackupsTest(ProcedureCase):

    def scale(self, count):
        (line,) = [each for each in manual.inline(CLUSTER, "Local streams")
                   if each.startswith("nats stream edit")]
        self.nodes[0].run(line.replace("3", f"{count} EVENTS --force"))
        self.until(lambda: len(info := json.loads(self.nodes[0].run(
            "nats stream info EVENTS --json"))["cluster"].get("replicas", ())) == count - 1
            and all(each["current"] for each in info))
        self.wait_whole()

    def test_five_replicas_survive_two_losses_and_a_survivor_restores_a_third(self):
        self.found("default.replication.factor: 5\noffsets.topic.replication.factor: 5")
        self.scale(5)
        *lost, _, survivor = self.nodes
        for node in lost[:2]:
            node.crash()
        with self.subTest("two of five are lost"):
            self.acknowledges()
        lost[2].crash()
        with self.subTest("the tools report the lost majority"):
            self.until(lambda: health(survivor) == 503 and not survivor.report()["stop"]["safe"])
            self.until(lambda: "a majority of the voters is down" in survivor.attempt(
                "leat doctor --http 127.0.0.1:8222").out)

        backup, restore = manual.blocks(RECOVERY, METADATA)
        survivor.run(*(line for line in backup if line.startswith("tar")))
        self.copy_metadata(survivor, lost)
        for node in lost:
            shutil.rmtree(node.data)
            node.data.mkdir()
            node.run(*restore)
        self.elect(manual.inline(RECOVERY, METADATA)[-1])
        self.finish()

    def test_a_whole_cluster_is_restored(self):
        def read(client):
            return [int(base64.b64decode(client.must(
                "STREAM.MSG.GET.EVENTS", {"seq": seq})["message"]["data"]))
                for seq in range(2, published + 1)]
        self.found()
        first = self.nodes[0]
        first.run("nats consumer add EVENTS WORKER --pull --defaults",
                  "nats consumer next EVENTS WORKER --count 2", "nats stream rmm EVENTS 1 --force")
        self.wait_whole()
        published = self.publisher.count
        records = {(each.partition, each.offset, each.value)
                   for each in self.load.sends if each.offset is not None and each.offset >= 0}
        backup, restore, (elect,) = manual.blocks(RECOVERY, WHOLE)
        for node in self.nodes:
            node.run(*backup)
        self.until(lambda: all(self.verdicts(first)))
        first.run(*manual.blocks(RECOVERY, METADATA)[0])
        self.acknowledges()
        self.load_stop()

        stop, start, *_ = manual.inline(RECOVERY, WHOLE)
        voters = {each["id"] - ID_BASE for each in first.stored()["voters"]}
        self.copy_metadata(first, self.nodes)
        for node in self.nodes:
            node.run(stop)
        for node in self.nodes:
            node.run(*restore)
            node.run(*manual.blocks(RECOVERY, METADATA)[1] if node.id in voters else [start])
        self.elect(elect)
        self.wait_whole()
        found = {(scan.partition, *record) for scan in load.scan(
            self.servers, founded.TOPIC, founded.PARTITIONS) for record in scan.records}
        self.assertEqual((bool(records), records - found), (True, set()))
        self.assertEqual(self.until(lambda: founded.attempt(first, read)),
                         list(range(1, published)))
        self.assertNotEqual(first.attempt("nats stream get EVENTS 1").code, 0)
        worker = json.loads(first.run("nats consumer info EVENTS WORKER --json"))
        self.assertEqual(worker["ack_floor"]["stream_seq"], 2)
        self.load_start(self.publisher.count + 1)
        self.stop_each_safe_node()
        self.load_stop()


class StreamsTest(ProcedureCase):

    def test_leaders_backups_and_peer_remove(self):
        def peer_remove(_):
            line, _ = manual.inline(CLUSTER, "Remove a node with the nats tool")
            node.run(line.replace("NAME", f"{self.all[4].name} --force"), **system)
        system = {"NATS_USER": "sys", "NATS_PASSWORD": "s"}
        self.found("anonymous: true", SYSTEM)
        node = self.nodes[0]
        node.run("nats stream add ORDERS --subjects order --replicas 3 --defaults",
                 "nats consumer add ORDERS WORKER --pull --defaults", "nats request order one")
        stream, consumer, meta = manual.inline(NATS, "Leaders")
        for line, variables in (stream, {}), (consumer, {}), (meta, system):
            self.wait_whole()
            node.run(f"{line} --force", **variables)
        backup, restore, *_ = manual.inline(NATS, "Backup and restore")
        node.run(f"{backup} ORDERS saved", "nats stream rm ORDERS --force", f"{restore} saved")
        self.assertIn("one", node.run("nats consumer next ORDERS WORKER"))
        self.remove(self.all[4], peer_remove)
        self.wait_voters(3)
        self.finish()

    def test_a_single_server_becomes_a_cluster(self):
        self.machines(5)
        self.nodes = list(self.all)
        single = self.nodes[0]
        single.install("num.partitions: 3")
        (single.folder / "leat.conf").write_text(
            single.config[:single.config.index("cluster {")]
            + single.config[single.config.index("kafka {"):], encoding="utf-8")
        single.start().run("nats stream add EVENTS --subjects 'events.>' --defaults",
                           "nats request events.load 0", "leat topic create orders")
        for node in self.nodes:
            node.install(KAFKA)
            node.run("systemctl restart leat")
        self.wait_whole()
        single.run(*manual.blocks(CLUSTER, "From a single server to a cluster")[0])
        self.cluster = single.confirmed()
        self.load_start(1)
        self.finish()
