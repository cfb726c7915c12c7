"""A server uses only the objects that its ledger names, and waits if the bucket is ahead of it."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import shutil
import unittest

from lib import case
from lib import command
from lib import leatd
from lib import tiered
from lib.bucket_cases import faults

OVERTAKEN = "a later history than this data"


class LedgerTest(faults.Case):
    def ledgers(self):
        return [key for key in list(self.bucket.objects) if "/ledgers/" in key]

    def retain(self, log, value):
        with log.client() as client:
            self.assertEqual(client.alter_topic(log.name, "retention.bytes", value)[0], 0)
        case.eventually(lambda: any(f'"retention.bytes":"{value}"'.encode() in data
                                    for data in list(self.bucket.objects.values())), tiered.WAIT_S)

    def copy(self, server, log):
        """Returns a second server that is not started, with a copy of the first one's directory."""
        self.assertEqual(server.stop(), 0)
        shutil.copytree(server.data, self.folder / "data")
        server.start()
        other = self.node(folder=self.folder)
        fork = tiered.Log(log.name, other.port)
        fork.sent = dict(log.sent)
        return other, fork

    def part(self):
        """Returns two running servers with other records at the same offsets, and their logs."""
        old = self.node()
        log = self.begin(old)
        log.fill(2)
        log.wait_tiered()
        new, fork = self.copy(old, log)
        log.fill(3)
        log.wait_tiered()
        self.start_blind(new)
        for _ in range(20):
            fork.append(tiered.filler(7))
        self.wait_warning(new, OVERTAKEN)
        return old, log, new, fork

    def test_an_earlier_copy_accepts_no_writes_until_the_release(self):
        old = self.node()
        log = self.begin(old)
        new, fork = self.copy(old, log)
        log.fill(2)
        log.wait_tiered()
        new.start()
        with fork.client() as client:
            self.assertEqual(client.produce(log.name, 0, tiered.filler(7))[0], faults.STORAGE_ERROR)
        self.assertIn(OVERTAKEN, tiered.warning(new.http_port))
        tiered.release(new.http_port)
        self.assertEqual(fork.append(tiered.filler(7)), 0)

    def test_two_histories_keep_their_own_records(self):
        old, log, new, fork = self.part()
        before = self.objects()
        done = command.run(new.address, "bucket", "release", "--http", f"127.0.0.1:{new.http_port}")
        self.assertIn("give up the records of the later history", done.err)
        self.assertEqual(self.objects(), before)
        tiered.release(new.http_port)
        fork.wait_tiered()
        old.restart()
        self.wait_warning(old, OVERTAKEN)
        tiered.release(old.http_port)
        for server, each in (old, log), (new, fork), (old, log):  # neither stops the other again
            server.restart()
            each.fill(2)
            each.wait_tiered()
            each.check()

    def restored(self, log, *args):
        """Checks that an empty server restores the records of this log."""
        end = log.offset(tiered.EARLIEST_LOCAL)
        server = self.node("--recover", "bucket", *args).start()
        copy = tiered.Log(log.name, server.port)
        copy.sent = {offset: log.sent[offset] for offset in range(end)}
        copy.check()
        return server

    def test_a_restore_takes_the_history_that_was_released(self):
        _, _, new, fork = self.part()
        tiered.release(new.http_port)
        fork.wait_tiered()
        self.restored(fork)

    def create(self, server, name):
        log = tiered.Log(name, server.port)
        with log.client() as client:
            self.assertEqual(client.create_topic(name, 1, tiered.SETTINGS)[0], 0)
        log.fill(2)
        return log

    def described(self):
        return {json.loads(data)["name"]: key for key, data in list(self.bucket.objects.items())
                if "/topics/" in key}

    def test_a_release_gives_up_a_later_restore_and_its_topics(self):
        self.trash = '"1h"'
        old = self.node()
        log = self.begin(old)
        log.fill(2)
        log.wait_tiered()
        new, fork = self.copy(old, log)
        old.kill()
        restored = self.node("--recover", "bucket").start()
        with tiered.Log(log.name, restored.port).client() as client:
            self.assertEqual(client.delete_topic(log.name), 0)
        for name in log.name, "abandoned":
            self.create(restored, name).wait_tiered()
        case.eventually(lambda: "abandoned" in self.described(), tiered.WAIT_S)
        restored.kill()

        self.wait_warning(self.start_blind(new), OVERTAKEN)
        later = self.create(new, "later")
        tiered.release(new.http_port)
        fork.fill(2)
        fork.wait_tiered()
        later.wait_tiered()
        server = self.restored(fork)
        self.assertIn("omits the topic abandoned", server.tail())
        self.assertIn("restored 2 topics", server.tail())

    def test_a_restore_takes_the_descriptions_of_both_ids_of_a_restored_server(self):
        first = self.node()
        log = self.begin(first)
        log.fill(2)
        self.create(first, "other").wait_tiered()
        log.wait_tiered()
        key = case.eventually(lambda: self.described().get(log.name), tiered.WAIT_S)
        earlier = self.bucket.objects[key]
        first.kill()
        second = self.node("--recover", "bucket").start()
        cluster = json.loads(earlier)["cluster"].encode()
        case.eventually(lambda: not any(cluster in self.bucket.objects[each]
                                        for each in self.described().values()), tiered.WAIT_S)
        second.kill()
        self.bucket.objects[key] = earlier
        self.assertIn("restored 2 topics", self.node("--recover", "bucket").start().tail())

    def test_a_log_stays_readable_if_the_rest_of_its_restore_fails(self):
        old = self.node()
        log = self.begin(old)
        new, _ = self.copy(old, log)
        log.fill(2)
        end = log.wait_tiered()
        case.eventually(self.described, tiered.WAIT_S)
        old.kill()
        self.bucket.objects[f"p/topics/{'z' * 21}w.json"] = b"the last description is damaged"
        new.args = ["--recover", "bucket"]
        with self.assertRaisesRegex(leatd.ServerError, "(?s)restored orders.*is damaged"):
            new.start()
        new.args = []
        log.port, log.sent = new.start().port, {offset: log.sent[offset] for offset in range(end)}
        tiered.release(new.http_port)
        log.check()

    def test_an_operator_chooses_between_two_histories(self):
        old = self.node()
        log = self.begin(old)
        log.fill(2)
        log.wait_tiered()
        shared = set(self.bucket.objects)
        new, fork = self.copy(old, log)
        log.fill(3)
        log.wait_tiered()
        known = set(self.bucket.objects) - shared
        self.bucket.is_listed = lambda key: key not in known  # as if both had started at once
        new.start()
        for _ in range(20):
            fork.append(tiered.filler(7))
        fork.wait_tiered()
        self.bucket.is_listed = lambda key: True
        with self.assertRaisesRegex(leatd.ServerError, "--ledger ID") as caught:
            self.node("--recover", "bucket").start()
        self.assertNotIn("p/hold", self.bucket.objects)
        (writer,) = [each for each in re.findall(r"(\d+) \(written", str(caught.exception))
                     if any(f"/ledgers/{each}-" in key for key in known)]
        new.args = ["--recover", "bucket"]
        with self.assertRaisesRegex(leatd.ServerError, "have both continued"):
            new.restart()
        self.restored(log, "--ledger", writer)

    def test_a_copy_applies_no_retention_that_was_changed_later(self):
        old = self.node()
        log = self.begin(old)
        log.fill(3)
        log.wait_tiered()
        self.retain(log, "4000000")
        new, fork = self.copy(old, log)
        self.retain(log, "-1")
        old.kill()
        before = dict(self.bucket.objects)
        self.bucket.fault = lambda *_: 503
        new.start()
        fork.fill(3)
        self.wait_warning(new, "the bucket fails")
        self.bucket.fault = lambda *_: None
        self.wait_warning(new, OVERTAKEN)
        fork.check()
        self.assertEqual(list(self.bucket.objects), list(before))
        tiered.release(new.http_port)
        case.eventually(lambda: fork.offset(tiered.EARLIEST) > 0, tiered.WAIT_S)

    def test_a_deletion_waits_for_a_fresh_look_at_the_ledgers(self):
        old = self.node()
        log = self.begin(old)
        log.fill(3)
        end = log.wait_tiered()
        self.node("--recover", "bucket").start()
        for key in list(self.bucket.objects):  # only the ledger shows the restore
            if key.endswith(("/hold", "/owner")):
                del self.bucket.objects[key]
        before = self.objects()
        with log.client() as client:
            self.assertEqual(client.delete_records(log.name, 0, end), (end, 0))
        case.eventually(lambda: OVERTAKEN in tiered.warning(old.http_port) or
                        self.objects() != before, tiered.WAIT_S, 0.05)
        self.assertEqual(self.objects(), before)

    def test_a_restore_survives_the_loss_of_the_ledgers(self):
        server = self.node()
        log = self.begin(server)
        log.fill(3)
        log.wait_tiered()
        self.bucket.fault = lambda method, _: 503 if method == "PUT" else None
        server.restart()
        (key,) = self.ledgers()
        self.bucket.objects[key] = b"?" + self.bucket.objects[key][1:]
        with self.assertRaisesRegex(leatd.ServerError, "is damaged.*move it away"):
            self.node("--recover", "bucket").start()
        end = log.offset(tiered.EARLIEST_LOCAL)
        server.kill()
        del self.bucket.objects[key]
        self.bucket.fault = lambda *_: None
        log.port = self.node("--recover", "bucket").start().port
        log.sent = {offset: log.sent[offset] for offset in range(end)}
        log.check()

    def test_replaced_ledgers_expire_and_a_copy_costs_five_requests(self):
        server = self.node()
        log = self.begin(server)
        log.fill(2)
        log.wait_tiered()
        server.kill()
        for key in (earlier := self.ledgers()):
            self.bucket.modified[key] -= 3602
        server.start()
        log.fill(3)
        log.wait_tiered()
        case.eventually(lambda: not set(earlier) & set(self.ledgers()), tiered.WAIT_S)
        first, count = len(self.bucket.requests), len(self.objects())
        for _ in range(10):
            log.fill(1)
            log.wait_tiered()
        copies = len(self.objects()) - count + 1  # the last one before them may not have ended
        self.assertLessEqual(len(self.bucket.requests) - first, 5 * copies)


if __name__ == "__main__":
    unittest.main()
