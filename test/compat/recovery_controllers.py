"""Restores the controllers' metadata, moves them to other addresses, and repairs their state."""
# SPDX-License-Identifier: Apache-2.0
import shutil

from lib import case
from lib.compat import manual
from lib.compat import recovery
from lib.compat.procedures import ID_BASE
from lib.compat.procedures import METADATA
from lib.compat.procedures import RECOVERY
from lib.compat.procedures import WHOLE
from lib.compat.recovery import START
from lib.compat.recovery import STOP


class MetadataTest(recovery.Case):

    def lose_two_disks(self, *lines):
        """The survivor runs the lines before the restore."""
        self.found()
        *lost, survivor = self.nodes
        for node in lost:
            node.crash()
        self.wait_doctor(survivor, "restore the metadata")
        backup, restore = manual.blocks(RECOVERY, METADATA)
        survivor.run(*(line for line in backup if line.startswith("tar")), *lines)
        self.copy_metadata(survivor, lost)
        for node in lost:
            node.run(STOP)
            shutil.rmtree(node.data)
            node.data.mkdir()
            node.run(*restore)
        self.elect("leat cluster elect unclean")
        self.finish()

    def test_from_a_running_survivor(self):
        self.lose_two_disks()

    def test_from_a_restarted_survivor(self):
        self.lose_two_disks(STOP, START)

    def producer_id(self):
        def ask():
            answer = self.archive.ask("InitProducerId", transactional_id=None, producer_id=-1,
                                      producer_epoch=-1)
            return answer["error_code"] == 0 and answer
        return self.until(ask)["producer_id"]

    def test_from_an_older_copy(self):
        self.found()
        first, promised = self.nodes[0], self.work.snapshot()
        backup, restore = manual.blocks(RECOVERY, METADATA)
        first.run(*backup)
        self.wait_whole()
        self.acknowledges()
        for node in self.nodes:  # the records get leader epochs that the copy lacks
            node.run(STOP, START)
            self.wait_whole()
        used = self.producer_id()
        self.acknowledges()
        self.work.stop()
        self.copy_metadata(first, self.nodes)
        for node in self.nodes:
            node.run(STOP)
        for node in self.nodes:
            node.run(*restore)
        self.elect("leat cluster elect unclean")
        self.assertNotEqual(self.producer_id(), used)
        self.finish(promised)


class AddressTest(recovery.Case):

    def other_site(self):
        """Stops the cluster, and returns pairs of an old machine and its successor."""
        old = self.nodes
        self.work.stop()
        for node in old:
            node.run(STOP)
        self.install(len(old))
        for node in self.nodes:
            # The shared JVM cannot stop a controller that is waiting for its first majority.
            node.controller_variables = dict
        return zip(old, self.nodes)

    def check_addresses(self):
        wanted = {node.id + ID_BASE: node.route_port + 1 for node in self.nodes}
        for node in self.nodes:
            case.eventually_equal(
                lambda node=node: {each["id"]: each["port"] for each in node.report()["voters"]},
                wanted, self.timeout_s, 0.3)

    def test_all_nodes_move_and_one_is_late(self):
        self.found()
        for old, new in self.other_site():
            shutil.copytree(old.data, new.data)
        first, second, late = self.nodes
        first.run(START)
        self.wait_doctor(first, "the address of this node's controller has changed")
        self.wait_logged(first, "start a majority of the voters")
        second.run(START)
        self.until(lambda: first.report()["has_quorum"], first.report)
        late.run(START)
        self.check_addresses()
        self.finish()

    def test_one_node_moves(self):
        self.found()
        old, new = self.nodes[1], self.all[-1]
        old.run(STOP)
        shutil.copytree(old.data, new.data)
        new.name, self.nodes[1], self.all[1] = old.name, new, new
        new.install(*self.settings)
        new.run(START)
        self.check_addresses()
        self.finish()

    def test_backups_are_restored_at_another_site(self):
        self.found()
        first, promised = self.nodes[0], self.work.snapshot()
        backup, restore, (elect,), *_ = manual.blocks(RECOVERY, WHOLE)
        self.work.stop()
        for node in self.nodes:
            node.run(*backup)
        first.run(*manual.blocks(RECOVERY, METADATA)[0])
        self.wait_whole()
        for old, new in self.other_site():
            shutil.copytree(old.folder / "backup/node", new.folder / "backup/node")
            self.copy_metadata(first, [new])
            new.data.mkdir()
            new.run(*restore, *manual.blocks(RECOVERY, METADATA)[1])
        self.check_addresses()
        self.until(lambda: self.elect(elect) or self.nodes[0].attempt(
            "leat bucket release" + recovery.HTTP).code == 0)
        self.finish(promised)


class StaleIndexTest(recovery.Case):
    """Kafka's controller remembers a dead node as an eligible leader of a deleted topic."""

    def replicas(self, name):
        """Returns partition 0 of a topic, or None."""
        report = next(each for each in self.nodes if each.is_alive()).report("?topics=1")
        ids = [each["id"] for each in report["topics"] if each["name"] == name]
        return next((each for each in report["partitions"] if each["topic"] in ids), None)

    def crash_a_replica(self, name):
        last = self.until(lambda: self.replicas(name))["replicas"][-1]
        (dead,) = [node for node in self.nodes if node.id == last]
        dead.crash()
        self.until(lambda: self.replicas(name)["elr"] == [dead.id], lambda: self.replicas(name))
        return dead

    def finish(self, promised=None):
        def has_ended(node):
            return "to load its new snapshot" in "".join(node.lines) and "snapshot" not in (
                node.controller / "server.properties").read_text()
        self.until(lambda: all(has_ended(node) for node in self.nodes if node is not self.all[-1]))
        super().finish(promised)

    def test_a_node_joins_with_a_new_disk(self):
        self.found()
        self.api("STREAM.CREATE.PAIR", {"name": "PAIR", "num_replicas": 2})
        dead = self.crash_a_replica("PAIR")
        self.api("STREAM.UPDATE.PAIR", {"name": "PAIR", "num_replicas": 1})
        self.until(lambda: len(self.replicas("PAIR")["replicas"]) == 1)
        self.api("STREAM.DELETE.PAIR")
        self.until(lambda: not self.replicas("PAIR"))
        shutil.rmtree(dead.data)
        dead.run(START)
        self.wait_logged(dead, "restarts its controllers from new snapshots")
        self.finish()

    def test_a_dead_node_is_unregistered(self):
        self.found("leat.repair.dead.ms: 10000")
        self.nodes[0].run("leat topic create strict -p 1",
                          "leat config set topic strict min.insync.replicas=3")
        dead = self.crash_a_replica("strict")
        self.nodes.remove(dead)
        node, line = self.nodes[0], f"leat cluster unregister {dead.id}"
        node.run("leat config set topic strict min.insync.replicas=2", "leat topic delete strict")
        self.assertIn("try again in two minutes", node.attempt(line).err.lower())
        for each in self.nodes:
            self.wait_logged(each, "to load its new snapshot")
        case.eventually(lambda: node.attempt(line).code == 0, self.timeout_s, 5)
        self.add(self.all[-1])
        self.wait_voters(3)
        node.run("leat config set broker default leat.repair=off")
        self.finish()
