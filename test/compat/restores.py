"""Follows the manual's restore procedures with MinIO, tiered topics and real controllers."""
# SPDX-License-Identifier: Apache-2.0
#
# After each procedure, new records are written. When they have left all disks, every acknowledged
# record is compared, unless the manual declares it lost. No two small records are equal.
import json
import shutil
import time
import unittest

from lib import bucket
from lib import case
from lib import tiered
from lib.compat import manual
from lib.compat import procedures
from lib.compat import roaming
from lib.compat import stores
from lib.compat.procedures import METADATA
from lib.compat.procedures import RECOVERY
from lib.compat.procedures import WHOLE

SINGLE = RECOVERY, "Back up and restore a server"
HTTP = " --http 127.0.0.1:8222"
HELD, OVERTAKEN = "is held", "the bucket has a later history than this data"
RECOVER = "--recover", "bucket"


class Single(manual.Machine):
    """A machine without the block cluster."""

    def __init__(self):
        super().__init__("n1", [self] * 3)

    def install(self, _, more=""):
        super().install("", more)
        self.config = (self.config[:self.config.index("cluster {")]
                       + self.config[self.config.index("kafka {"):])
        (self.folder / "leat.conf").write_text(self.config, encoding="utf-8")

    def systemctl(self, verb, *_):
        if verb == "start":
            self.start()
        elif self.stop() != 0:
            raise AssertionError(f"leatd failed to stop:\n{self.tail()}")


class Case(procedures.ProcedureCase):
    """The tests of a class share a store, and each has its own prefix."""

    @classmethod
    def setUpClass(cls):
        cls.store = stores.MinioStore()
        cls.addClassCleanup(cls.store.doCleanups)
        cls.store.setUp()

    def install(self, node):
        node.install(procedures.KAFKA + roaming.KAFKA,
                     bucket.Bucket.config(self.store, self.id(), trash=None))

    def keys(self):
        return self.store.keys(f"{self.id()}%2F")

    def create(self, name="orders", replicas=None):
        log = roaming.Log(name, self.nodes)
        log.create(replicas)
        log.tier()
        return log

    def warnings(self):
        return [tiered.warning(node.http_port) for node in self.nodes]

    def wait_warning(self, text):
        self.until(lambda: all(text in each for each in self.warnings()), self.warnings)

    def wait_logged(self, node, text):
        self.until(lambda: text in "".join(node.lines), node.tail)

    def release(self, warning):
        self.wait_warning(warning)
        self.until(lambda: self.nodes[-1].attempt("leat bucket release" + HTTP).code == 0,
                   lambda: self.nodes[-1].attempt("leat bucket release" + HTTP))

    def back_up(self, node):
        node.run(*manual.blocks(RECOVERY, WHOLE)[0])

    def start_with(self, node, *args):
        node.args = args
        node.run("systemctl start leat")
        node.args = []

    def continues(self, log, end, start=0):
        """The log must end at `end`. Other records then get the later offsets."""
        log.nodes = self.nodes
        case.eventually_equal(lambda: log.offset(tiered.LATEST), end, self.timeout_s)
        log.sent = {offset: log.sent[offset] for offset in range(end)}
        log.tier()
        log.check_everywhere(start)

    def finish(self):
        """Neither the servers nor the check of the bucket may report a problem."""
        self.until(lambda: not any(self.warnings()), self.warnings)
        rows = json.loads(self.nodes[0].run("leat bucket check --format json" + HTTP))
        self.assertEqual({row["problems"] for row in rows}, {0})

    def undo_a_trim_and_a_deletion(self, log, node):
        # The store's times are rounded down to a second.
        before, end = time.strftime("%FT%TZ", time.gmtime(time.time() - 1)), log.copied()
        with log.client() as client:
            self.assertEqual(client.delete_records(log.name, 0, 5), (5, 0))
        self.until(lambda: any("/start-" in key for key in self.keys()), self.keys)
        node.run(f"leat topic delete {log.name} --yes")
        self.until(lambda: not any("/topics/" in key for key in self.keys()), self.keys)
        node.run("systemctl stop leat")
        self.start_with(node, *RECOVER, "--before", before)
        self.wait_logged(node, "restored 1 topic from the bucket, with 0 missing")
        self.release(HELD)
        self.continues(log, end)
        self.finish()


class StandaloneTest(Case):
    def setUp(self):
        self.server = self.machine().start()
        self.log = self.create()

    def machine(self):
        server = Single()
        self.nodes = [server]
        self.addCleanup(self.close, server)
        self.install(server)
        return server

    def return_to_a_backup(self, *lines):
        """Runs the lines before the start. Returns the ends of the backup and of the bucket."""
        (backup,), (*restore, start), _ = manual.blocks(*SINGLE)
        self.server.run(backup.replace("$(date +%F)", "2026-12-23"))
        saved = len(self.log.sent)
        self.log.tier()
        copied = self.log.copied()
        self.server.run(*restore, *lines, start)
        return saved, copied

    def test_an_empty_machine(self):
        end = self.log.copied()
        self.server.kill()
        self.start_with(self.machine(), *RECOVER)
        self.continues(self.log, end)
        self.release(HELD)
        self.finish()

    def test_a_backup_continues_after_the_bucket(self):
        (recover,) = manual.blocks(*SINGLE)[2]
        _, copied = self.return_to_a_backup(f"{recover} # Ctrl-C when it is ready")
        self.release(HELD)
        self.continues(self.log, copied)
        self.finish()

    def test_a_backup_is_released_and_its_history_is_restored_later(self):
        saved, _ = self.return_to_a_backup()
        self.log.sent = {offset: self.log.sent[offset] for offset in range(saved)}
        self.release(OVERTAKEN)
        self.continues(self.log, saved)
        self.finish()
        self.test_an_empty_machine()

    def test_before(self):
        self.undo_a_trim_and_a_deletion(self.log, self.server)


class ClusterTest(Case):
    def setUp(self):
        self.found()
        self.log = self.create()

    def found(self, *args):
        """The last node gets the arguments."""
        self.machines(3)
        self.nodes = self.all
        for node in self.nodes:
            self.install(node)
            self.start_with(node, *args if node is self.nodes[-1] else ())
        self.wait_whole()

    def stop_all(self):
        for node in self.nodes:
            node.run("systemctl stop leat leat-controller")

    def restore_in_a_new_cluster(self, end):
        for node in self.nodes:
            node.crash()
        self.found(*RECOVER)
        self.wait_logged(self.nodes[-1], "restored 1 topic from the bucket, with 0 missing")
        self.continues(self.log, end)
        self.release(HELD)
        self.finish()

    def test_a_new_cluster(self):
        self.log.check_everywhere()  # The objects get several leader epochs.
        self.log.tier()
        self.restore_in_a_new_cluster(self.log.copied())

    def test_before(self):
        self.undo_a_trim_and_a_deletion(self.log, self.nodes[1])

    def test_the_metadata_of_a_surviving_voter(self):
        *lost, survivor = self.nodes
        alone = self.create("alone", [lost[0]])
        copied = alone.copied()
        self.wait_whole()
        for node in lost:
            node.crash()
        self.until(lambda: survivor.report()["controller"] == -1, survivor.report)
        backup, restore = manual.blocks(RECOVERY, METADATA)
        survivor.run(*(line for line in backup if line.startswith("tar")))
        self.copy_metadata(survivor, lost)
        for node in lost:
            shutil.rmtree(node.data)
            node.data.mkdir()
            node.run(*restore)
        self.elect(manual.inline(RECOVERY, METADATA)[-1])
        self.continues(self.log, len(self.log.sent))
        self.continues(alone, copied)
        self.finish()

    def return_to_backups(self, meanwhile):
        """Each node's backup is from another moment. Returns the end of the bucket."""
        first = self.nodes[0]
        for node in self.nodes:
            self.back_up(node)
            self.log.tier()
        self.until(lambda: all(self.verdicts(first)))
        first.run(*manual.blocks(RECOVERY, METADATA)[0])
        self.wait_whole()
        meanwhile()
        self.log.tier()
        copied = self.log.copied()
        self.copy_metadata(first, self.nodes)
        self.stop_all()
        _, restore, (elect,) = manual.blocks(RECOVERY, WHOLE)
        for node in self.nodes:
            node.run(*restore, *manual.blocks(RECOVERY, METADATA)[1])
        # A new leader may give way to a replica with more records, which then needs an election.
        self.until(lambda: self.elect(elect) or (
            all(HELD in each for each in self.warnings()) and
            self.log.offset(tiered.LATEST) is not None), self.warnings)
        return copied

    def test_the_backups_of_running_nodes(self):
        copied = self.return_to_backups(lambda: None)
        self.release(HELD)
        self.continues(self.log, copied)
        self.finish()

    def test_backups_whose_leader_epoch_is_far_behind(self):
        copied = self.return_to_backups(lambda: [self.log.lead(node) for node in self.nodes * 5])
        self.continues(self.log, copied)
        self.release(HELD)
        self.finish()

    def return_to_an_exact_copy(self, *args):
        """Returns the ends of the copy and of the bucket."""
        saved = len(self.log.sent)
        self.stop_all()
        for node in self.nodes:
            node.run("cp -a /var/lib/leat /srv/backup/node", "systemctl start leat")
        self.wait_whole()
        self.log.check_everywhere()  # The bucket gets a later leader epoch.
        self.log.tier()
        copied = self.log.copied()
        self.stop_all()
        for node in self.nodes:
            node.run(*manual.blocks(RECOVERY, WHOLE)[1])
        for node in self.nodes:
            self.start_with(node, *args)
        for node in self.nodes:
            self.until(lambda node=node: node.report()["state"] == "running", node.report)
        return saved, copied

    def test_an_exact_copy_is_released(self):
        saved, _ = self.return_to_an_exact_copy()
        self.release(OVERTAKEN)
        self.continues(self.log, saved)
        self.finish()
        self.restore_in_a_new_cluster(self.log.copied())

    def test_an_exact_copy_continues_after_the_bucket(self):
        _, copied = self.return_to_an_exact_copy(*RECOVER)
        self.continues(self.log, copied)
        self.release(HELD)
        self.finish()

    def test_the_only_replica_from_its_backup(self):
        node = self.nodes[0]
        alone = self.create("alone", [node])
        self.back_up(node)
        for log in alone, self.log:
            log.tier()
        copied = alone.copied()
        node.run("systemctl stop leat leat-controller", *manual.blocks(RECOVERY, WHOLE)[1],
                 "systemctl start leat")
        self.elect(manual.inline(RECOVERY, METADATA)[-1])
        self.continues(alone, copied)
        self.continues(self.log, len(self.log.sent))
        self.finish()


if __name__ == "__main__":
    unittest.main()
