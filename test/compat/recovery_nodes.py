"""Recovers from the loss of one node or its disk, and from the failure of several."""
# SPDX-License-Identifier: Apache-2.0
import shutil

from lib import bucket
from lib import leatd
from lib.compat import founded
from lib.compat import manual
from lib.compat import recovery
from lib.compat.procedures import CLUSTER
from lib.compat.recovery import START
from lib.compat.recovery import STOP


class DiskTest(recovery.Case):

    def test_replace_a_disk_and_confirm_the_stream_that_was_only_there(self):
        def ask(name):
            return founded.attempt(self.nodes[0], lambda client: client.api(name)) or {}

        def publish():
            return founded.attempt(self.nodes[0],
                                   lambda client: "error" not in client.request("ALONE").json())
        self.found()
        name = self.api("STREAM.CREATE.ALONE", {"name": "ALONE"})["cluster"]["leader"]
        (node,) = [each for each in self.nodes if each.name == name]
        self.until(publish)
        node.crash()
        self.acknowledges()
        shutil.rmtree(node.data)
        node.run(START)
        self.until(lambda: node.report()["state"] == "running", node.report)
        self.until(lambda: ask("STREAM.INFO.ALONE").get("error", {}).get("err_code") == 10118,
                   lambda: ask("STREAM.INFO.ALONE"))
        self.api("STREAM.CONFIRM.ALONE")
        self.until(publish)
        self.finish()

    def test_a_disk_returns_to_a_snapshot(self):
        self.found()
        node = self.archive.leader()
        node.run(STOP, "cp -a /var/lib/leat /srv/backup/node", START)
        self.wait_whole()
        self.archive.tier()
        self.acknowledges()
        node.run(STOP, "rm -r /var/lib/leat", "mv /srv/backup/node /var/lib/leat", START)
        self.wait_whole()
        self.archive.lead(node)
        self.finish()

    def test_a_damaged_replica_is_repaired(self):
        def is_repaired():
            with self.archive.client() as client:
                self.archive.fetch(offset, client)
            return any(intact in each.read_bytes() for each in folder.glob("*.log"))
        self.found()
        node, offset = self.archive.leader(), max(self.archive.sent)
        intact = self.archive.sent[offset][-1000:-900]
        folder = node.data / f"logs/{bucket.id_text(self.archive.describe()[0]['topic_id'])}-0"
        node.run(STOP)
        (segment,) = [each for each in folder.glob("*.log") if intact in each.read_bytes()]
        segment.write_bytes(segment.read_bytes().replace(intact, intact[::-1]))
        node.run(START)
        self.wait_whole()
        self.archive.lead(node)
        self.until(is_repaired, node.tail)
        self.finish()


class NodeTest(recovery.Case):

    def test_replace_a_dead_node(self):
        self.found("leat.repair.dead.ms: 10000")
        dead = self.nodes.pop(1)
        dead.crash()
        self.wait_doctor(self.nodes[0], "if it is lost, replace it")
        self.add(self.all[-1])
        self.wait_voters(3)
        (line,) = manual.inline(CLUSTER, "Stop or replace a node", "Replace a dead node")
        self.nodes[0].run(line.replace("ID", str(dead.id)),
                          "leat config set broker default leat.repair=off")
        self.finish()

    def test_a_majority_fails_and_then_all_nodes(self):
        self.found()
        *others, last = self.nodes
        for node in others:
            node.crash()
        self.wait_doctor(last, "start the nodes that are down")
        last.crash()
        for node in self.nodes:
            node.run(START)
        self.finish()

    def test_a_damaged_list_of_voters_is_removed(self):
        self.found()
        node = self.nodes[0]
        node.run(STOP)
        (node.data / "cluster.setup").write_text("{")
        with self.assertRaisesRegex(leatd.ServerError, "remove it, and the node asks"):
            node.run(START)
        node.run("rm /var/lib/leat/cluster.setup", START)
        self.finish()
