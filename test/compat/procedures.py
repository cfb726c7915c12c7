"""Executes the manual's procedures on five nodes under load, and tests the tools' verdicts."""
# SPDX-License-Identifier: Apache-2.0
#
# The commands come from the pages. After a procedure, each node that a tool calls safe to stop is
# stopped, and both protocols and the controllers must still acknowledge a change.
import base64
import json
import shutil

from lib.compat import founded
from lib.compat import load
from lib.compat import manual
from lib.compat.procedures import CLUSTER
from lib.compat.procedures import ID_BASE
from lib.compat.procedures import KAFKA
from lib.compat.procedures import METADATA
from lib.compat.procedures import NATS
from lib.compat.procedures import RECOVERY
from lib.compat.procedures import WHOLE
from lib.compat.procedures import ProcedureCase
from lib.compat.procedures import get
from lib.compat.procedures import health

SYSTEM = "accounts { SYS { users: [{ user: sys, password: s }] } }\nsystem_account: SYS"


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
        (plan,) = manual.blocks(CLUSTER, "Balance on request")[0]
        self.nodes[0].run(plan, plan.removesuffix(" --dry-run"))
        self.until(
            lambda: get(self.nodes[0], "/api/v1/cluster/repair")[1].get("requested") is False)
        self.assertGreater(min(node.report()["replicas_here"] for node in self.nodes), 1)
        self.nodes[0].run(*manual.blocks(CLUSTER, "Modes")[0])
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
