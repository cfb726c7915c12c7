"""Deleted records wait in the trash, a restore brings them back, and holds the bucket."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import time
import unittest

from lib import batch
from lib import case
from lib import command
from lib import leatd
from lib import tiered
from lib.bucket_cases.trash import LONG_AGO
from lib.bucket_cases.trash import Case


class TrashTest(Case):
    def test_each_trim_waits_for_its_own_time(self):
        server, log, _ = self.tiered_log(4)
        _, second, third, *rest = self.first_offsets()
        self.trim(log, second)
        self.trim(log, third)
        self.assertGreater(self.check(server)[1]["trash_bytes"], 1_500_000)
        self.age(f"start-{second:020}")
        server.restart()
        case.eventually_equal(self.first_offsets, [second, third, *rest], tiered.WAIT_S)
        self.age(f"start-{third:020}")
        server.restart()
        case.eventually_equal(self.first_offsets, [third, *rest], tiered.WAIT_S)
        self.assertEqual(len(self.keys("start-")), 1)
        log.check(third)

    def test_a_restore_undoes_a_trim_and_a_deletion(self):
        self.more += f'\nkey_file: "{self.folder}/key"'
        (self.folder / "key").write_text("k" * 44)
        server, log, _ = self.tiered_log(4)
        self.trim(log, 1)
        self.age("start-")
        self.trim(log, self.first_offsets()[2])
        log.fill(2)  # these objects lack the epochs of the trimmed records
        end = log.wait_tiered()
        self.delete(log)
        server.args = ["--recover", "bucket"]
        with self.assertRaisesRegex(leatd.ServerError, "describes no topic"):
            server.restart()
        server.args += ["--before", time.strftime("%FT%TZ", time.gmtime(time.time() - 1800))]
        server.start()
        log.sent = {offset: log.sent[offset] for offset in range(end)}
        log.fill(2)
        log.wait_tiered()
        log.check(1)
        self.assertEqual((self.keys("/trash/"), len(self.keys("/topics/"))), ([], 1))

    def test_the_journal_of_a_deleted_topic_is_not_replayed_after_its_restore(self):
        server, log, end = self.tiered_log(2)
        for _ in range(2):  # the second deletion is that of a restored log
            self.trim(log, 1)
            self.delete(log)
            server.args = ["--recover", "bucket", "--before", LONG_AGO]
            server.restart(kill=True)
            log.sent = {offset: log.sent[offset] for offset in range(end)}
            self.assertEqual(log.append(tiered.filler(7)), end)
            server.args = []
            server.restart(kill=True)
            log.check()
            case.eventually(lambda: self.keys("/topics/"), tiered.WAIT_S)

    def test_a_trim_inside_a_batch_without_a_copy_is_undone(self):
        server, log, end = self.tiered_log(2)
        self.bucket.fault = lambda *_: 503
        last = log.append(batch.build([(None, b"two", ())] * 2, tiered.BEGAN_MS))
        with log.client() as client:
            self.assertEqual(client.delete_records(log.name, 0, last + 1), (last + 1, 0))
        self.bucket.fault = lambda *_: None
        log.fill(2)
        log.wait_tiered()
        self.delete(log)
        server.args = ["--recover", "bucket", "--before", LONG_AGO]
        server.restart()
        log.sent = {offset: log.sent[offset] for offset in range(end)}
        log.check()

    def test_a_restored_server_completes_a_deletion_after_a_restart(self):
        server, log, _ = self.tiered_log(2)
        server.args = ["--recover", "bucket"]
        server.restart()
        self.bucket.fault = lambda *_: 503
        with log.client() as client:
            self.assertEqual(client.delete_topic(log.name), 0)
        server.kill()
        self.bucket.fault, server.args = lambda *_: None, []
        server.start()
        case.eventually(lambda: self.keys("/trash/") or "stay in the" in server.tail(),
                        tiered.WAIT_S)
        self.assertTrue(self.keys("/trash/"))

    def test_a_deleted_topic_stays_if_its_name_is_taken(self):
        server, log, _ = self.tiered_log(2)
        self.delete(log)
        with log.client() as client:
            self.assertEqual(client.create_topic(log.name, 1, {})[0], 0)
        server.args = ["--recover", "bucket", "--before", LONG_AGO]
        server.restart()
        self.assertIn("the deleted topic orders stays in the trash", server.tail())
        self.assertEqual(len(self.keys("/trash/")), 1)

    def test_any_server_purges_a_deleted_topic_unless_the_bucket_is_held(self):
        server, log, _ = self.tiered_log(2)
        self.delete(log)
        server.kill()
        before = self.objects()
        self.age("/trash/")
        self.bucket.objects["p/hold"] = b""
        other = self.node().start()
        self.wait_warning(other, "leat bucket release")
        self.assertEqual(self.objects(), before)
        self.assertEqual(self.leat(other, "bucket", "release", "--yes").code, command.OK)
        case.eventually_equal(self.bucket.remains, [], tiered.WAIT_S)

    def test_a_marker_that_is_listed_late_is_found_before_the_hourly_round(self):
        self.trash = 0
        _, log, _ = self.tiered_log(2)
        modified = self.bucket.modified
        # The server repeats a deletion for 12 seconds, and each repetition starts a round.
        self.bucket.is_listed = lambda key: "/trash/" not in key or modified[key] < time.time() - 15
        self.delete(log)
        case.eventually_equal(self.bucket.remains, [], tiered.WAIT_S)

    def test_a_backup_that_has_the_topic_cancels_its_deletion(self):
        server, log, _ = self.tiered_log(2)
        self.assertEqual(server.stop(), 0)
        shutil.copytree(server.data, self.folder / "data")
        server.start()
        self.delete(log)
        server.kill()
        backup = self.node(folder=self.folder).start()
        tiered.release(backup.http_port)
        case.eventually(lambda: self.keys("/topics/"), tiered.WAIT_S)
        backup.kill()
        self.age("/trash/")
        self.node().start()
        case.eventually(lambda: not self.keys("/trash/"), tiered.WAIT_S)
        log.port = backup.start().port
        log.check()

    def test_a_backup_gets_the_newer_retention_and_applies_none_until_the_release(self):
        def retain(value):
            with log.client() as client:
                self.assertEqual(client.alter_topic(log.name, "retention.bytes", value)[0], 0)
        server = self.node()
        log = self.begin(server)
        retain("1000")
        self.assertEqual(server.stop(), 0)
        shutil.copytree(server.data, self.folder / "data")
        server.start()
        retain("-1")
        log.fill(3)
        end = log.wait_tiered()
        case.eventually(lambda: b'"retention.bytes":"-1"' in self.bucket.objects[
            self.keys("/topics/")[0]], tiered.WAIT_S)
        server.kill()

        server = self.node("--recover", "bucket", folder=self.folder).start()
        log.port, log.sent = server.port, {offset: log.sent[offset] for offset in range(end)}
        self.wait_warning(server, "the bucket is held")
        self.assertEqual(self.check(server)[1]["expired_bytes"], 0)
        server.args = []
        server.restart()
        retain("1000")
        log.fill(2)  # Retention precedes these copies.
        log.wait_tiered()
        log.check()
        self.assertGreaterEqual(self.check(server)[1]["retained_start"], end)
        self.assertEqual(self.leat(server, "bucket", "release", "--dry-run").code, command.OK)
        self.assertNotEqual(self.leat(server, "bucket", "release").code, command.OK)
        self.assertIn("p/hold", self.bucket.objects)
        self.assertEqual(self.leat(server, "bucket", "release", "--yes").code, command.OK)
        case.eventually(lambda: log.offset(tiered.EARLIEST) >= end, tiered.WAIT_S)
        case.eventually_equal(lambda: tiered.warning(server.http_port), "", tiered.WAIT_S)

    def test_the_check_reports_missing_and_conflicting_objects(self):
        server, log, end = self.tiered_log(4)
        code, row = self.check(server)
        self.assertEqual((code, row["topic"], row["start"], row["end"], row["problems"]),
                         (command.OK, "orders", 0, end, 0))
        first, second, *_ = self.objects()
        copy = first.rsplit("-", 3)[0] + "-1.v1"
        self.bucket.objects[copy] = self.bucket.objects[first]
        self.assertEqual(self.check(server)[0], command.OK)

        with log.client() as client:
            self.assertEqual(client.create_topic("other", 1, tiered.SETTINGS)[0], 0)
        other = tiered.Log("other", server.port)
        for number in range(12):
            other.append(tiered.filler(number + 5))
        other.wait_tiered()
        directory = first.rpartition("/")[0]
        foreign = next(key for key in self.objects() if not key.startswith(directory))
        self.bucket.objects[f"{directory}/{foreign.split('/')[-1]}"] = self.bucket.objects[foreign]
        done = self.leat(server, "bucket", "check")
        self.assertEqual(done.code, command.FAILED)
        self.assertIn("orders partition 0: two objects have different records", done.err)
        del self.bucket.objects[second]
        self.assertIn("no complete object", self.leat(server, "bucket", "check").err)


if __name__ == "__main__":
    unittest.main()
