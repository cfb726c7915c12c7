"""Undoes a trim, and returns to backups and to an exact copy, in a cluster under load."""
# SPDX-License-Identifier: Apache-2.0
import json
import time

from lib import case
from lib import tiered
from lib.compat import manual
from lib.compat import recovery
from lib.compat.procedures import METADATA
from lib.compat.procedures import RECOVERY
from lib.compat.procedures import WHOLE
from lib.compat.recovery import HTTP

RECOVER = "--recover", "bucket"
HELD = "the bucket is held"


class BucketTest(recovery.Case):
    def setUp(self):
        super().setUp()
        self.found()

    def keys(self, text):
        return [key for key in list(self.bucket.objects) if text in key]

    def start_with(self, node, *args):
        node.args = args
        node.run("systemctl start leat")
        node.args = []

    def stop_all(self):
        self.work.stop()
        for node in self.nodes:
            node.run("systemctl stop leat leat-controller")

    def release(self, warning):
        node = self.nodes[-1]
        self.assertIn("run leat bucket release", self.wait_doctor(node, warning))
        node.run("leat bucket release --yes" + HTTP)

    def ends_at(self, end):
        archive = self.archive
        case.eventually_equal(lambda: archive.offset(tiered.LATEST), end, self.timeout_s)
        archive.sent = {offset: data for offset, data in archive.sent.items() if offset < end}

    def delete_archive(self):
        self.until(lambda: self.keys("/topics/"))
        self.nodes[0].run("leat topic delete archive --yes")
        self.until(lambda: not self.keys("/topics/"))

    def test_a_trim_is_undone_by_the_id_of_its_topic(self):
        archive, (first, second, third) = self.archive, self.nodes
        # The store's times are rounded down to a second.
        before = time.strftime("%FT%TZ", time.gmtime(time.time() - 1))
        lost = range(archive.copied(), len(archive.sent))
        first.run("leat topic trim archive --before end --yes")
        archive.tier()
        end = archive.copied()
        self.delete_archive()
        archive.create()
        self.delete_archive()
        rows = json.loads(third.run("leat bucket trash --format json" + HTTP))
        (wanted,) = [row["id"] for row in rows if row["size_bytes"] > 0]
        second.run("systemctl stop leat")
        self.start_with(second, *RECOVER, "--before", before, "--topic", wanted)
        self.wait_logged(second, "restored 1 topic from the bucket, with 0 missing")
        self.release(HELD)
        self.ends_at(end)
        third.run(f"leat topic accept-loss archive {lost[0]}-{lost[-1]} -p 0 --yes")
        rows = json.loads(third.run('leat sql "SELECT _offset FROM archive" --format json' + HTTP))
        self.assertEqual([row["_offset"] for row in rows],
                         [offset for offset in range(end) if offset not in lost])
        # The final check of the archive expects no gap.
        first.run(f"leat topic trim archive --before {lost.stop} --yes")
        archive.sent = {offset: archive.sent[offset] for offset in range(lost.stop, end)}
        self.finish()

    def return_to_an_exact_copy(self, *args):
        """Returns what the load may expect, and the archive's ends in the copy and the bucket."""
        self.stop_all()
        promised, saved = self.work.snapshot(), len(self.archive.sent)
        for node in self.nodes:
            node.run("cp -a /var/lib/leat /srv/backup/node", "systemctl start leat")
        self.wait_whole()
        self.archive.tier()
        copied = self.archive.copied()
        self.stop_all()
        for node in self.nodes:
            node.run(*manual.blocks(RECOVERY, WHOLE)[1])
        for node in self.nodes:
            self.start_with(node, *args)
        for node in self.nodes:
            self.until(lambda node=node: node.report()["state"] == "running", node.report)
        return promised, saved, copied

    def test_an_exact_copy_is_released(self):
        promised, saved, _ = self.return_to_an_exact_copy()
        self.release("the bucket has a later history")
        self.ends_at(saved)
        self.finish(promised)

    def test_an_exact_copy_continues_after_the_bucket(self):
        promised, _, copied = self.return_to_an_exact_copy(*RECOVER)
        self.ends_at(copied)
        self.release(HELD)
        self.finish(promised)

    def test_backups_of_running_nodes_have_a_topic_that_was_deleted_later(self):
        self.work.stop()  # A transaction that ends between two backups needs another procedure.
        first, promised = self.nodes[0], self.work.snapshot()
        backup, restore, (elect,), *_ = manual.blocks(RECOVERY, WHOLE)
        for node in self.nodes:
            node.run(*backup)
        self.until(lambda: all(self.verdicts(first)))
        first.run(*manual.blocks(RECOVERY, METADATA)[0])
        self.wait_whole()
        self.archive.tier()
        copied = self.archive.copied()
        self.delete_archive()
        self.copy_metadata(first, self.nodes)
        self.stop_all()
        for node in self.nodes:
            node.run(*restore, *manual.blocks(RECOVERY, METADATA)[1])
        # A new leader may give way to a replica with more records, which then needs an election.
        self.until(lambda: self.elect(elect) or (
            all(HELD in tiered.warning(node.http_port) for node in self.nodes) and
            self.archive.offset(tiered.LATEST) is not None))
        self.ends_at(copied)
        self.release(HELD)
        self.finish(promised)
        self.assertEqual(json.loads(first.run("leat bucket trash --format json" + HTTP)), [])
