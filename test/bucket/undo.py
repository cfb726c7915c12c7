"""Undone deletions and restored backups end in a working topic, also by the server's advice."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import re
import shutil
import time
import unittest
import urllib.error
import urllib.request

from lib import batch
from lib import case
from lib import command
from lib import leatd
from lib import tiered
from lib.bucket_cases import faults
from lib.bucket_cases import trash

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
RECOVER = "--recover", "bucket"
UNDO = *RECOVER, "--before", trash.LONG_AGO


class Case(trash.Case):
    def restart(self, server, *args):
        server.args = list(args)
        server.restart()

    def create(self, server):
        """Creates the topic again, with records that the first one does not have."""
        log = tiered.Log("orders", server.port)
        with log.client() as client:
            self.assertEqual(client.create_topic(log.name, 1, tiered.SETTINGS)[0], 0)
        for _ in range(4):
            log.append(tiered.filler(7))
        case.eventually_equal(lambda: log.offset(tiered.EARLIEST_LOCAL), 3, tiered.WAIT_S)
        case.eventually(lambda: self.keys("/topics/"), tiered.WAIT_S)
        return log

    def drop(self, log):
        """Deletes the topic without waiting for the bucket."""
        with log.client() as client:
            self.assertEqual(client.delete_topic(log.name), 0)

    def listed(self, server):
        done = self.leat(server, "bucket", "trash", "--format", "json")
        self.assertEqual(done.code, command.OK, done.err)
        return json.loads(done.out)

    def accept(self, server, lost):
        done = command.run(server.address, "topic", "accept-loss", "orders",
                           f"{lost[0]}-{lost[-1]}", "-p", "0", "--yes")
        self.assertEqual(done.code, command.OK, done.err)

    def check_works(self, server, log, end, lost=()):
        """The topic must have the records below `end`, and tier new ones after the release."""
        log.port = server.port
        log.sent = {offset: log.sent[offset] for offset in range(end) if offset not in lost}
        tiered.release(server.http_port)
        log.fill(2)
        log.wait_tiered()
        with log.client() as client:
            def read(offset):
                return next(batch.split(case.eventually(
                    lambda: log.fetch(offset, client)["records"], tiered.WAIT_S, what=offset)))
            for offset, data in log.sent.items():
                self.assertTrue(read(offset).sent() == batch.Batch(data).sent(), offset)
            if lost and lost[0] > 0:  # kafka-python fails at a response with only an empty batch
                self.assertEqual(read(lost[0]).offset, lost[-1] + 1)
        self.assertEqual(self.check(server)[0], command.OK)
        case.eventually_equal(lambda: tiered.warning(server.http_port), "", tiered.WAIT_S)


class DeletionTest(Case):
    def test_the_topic_that_existed_at_the_time_returns(self):
        server, log, end = self.tiered_log(2)
        successor = f"p/trash/{'-' * 21}A.json"  # It has no records, and is listed first.
        for delay_s in 1, 0:
            self.delete(log)
            (marker,) = set(self.keys("/trash/")) - {successor}
            with self.bucket.lock:
                self.bucket.objects[successor] = self.bucket.objects[marker]
                self.bucket.modified[successor] = self.bucket.modified[marker] + delay_s
            self.restart(server, *UNDO)
            self.assertEqual(self.keys("/trash/"), [successor])
        self.check_works(server, log, end)

    def test_a_deletion_that_the_bucket_lacks_is_the_latest(self):
        server, log, end = self.tiered_log(2)
        self.delete(log)
        second = self.create(server)
        self.bucket.fault = lambda *_: 503
        self.drop(second)
        server.kill()
        self.bucket.fault, server.args = lambda *_: None, list(UNDO)
        self.check_works(server.start(), log, end)
        self.assertEqual(len(case.eventually(lambda: self.listed(server), tiered.WAIT_S)), 1)

    def test_the_trash_is_listed_and_a_topic_returns_by_its_id(self):
        self.more += f'\nkey_file: "{self.folder}/key"'
        (self.folder / "key").write_text("k" * 44)
        server, log, end = self.tiered_log(3)
        self.assertEqual(self.listed(server), [])
        self.delete(log)
        self.bucket.modified[self.keys("/trash/")[0]] -= 60
        second = self.create(server)
        self.delete(second)
        for key, data in (f"{'A' * 21}Q.json", b""), (f"{'B' * 21}Q.sealed", b"damaged"):
            with self.bucket.lock:
                self.bucket.objects[f"p/trash/{key}"] = data
                self.bucket.modified[f"p/trash/{key}"] = time.time() + 60
        older, newer, damaged = self.listed(server)
        self.assertEqual((older["topic"], newer["topic"], damaged["topic"]),
                         ("orders", "orders", ""))
        self.assertEqual((newer["partitions"], newer["size_bytes"]), (1, 3 * len(second.sent[0])))
        with self.assertRaisesRegex(leatd.ServerError, "has no topic with the id"):
            self.restart(server, *RECOVER, "--topic", f"{'A' * 21}Q")
        self.assertNotIn("p/hold", self.bucket.objects)
        server.args = [*RECOVER, "--topic", newer["id"]]
        server.start()
        self.wait_warning(server, "the bucket is held")
        self.assertIn("the bucket is held", self.leat(server, "doctor").out)
        self.check_works(server, second, 3)
        self.assertEqual(self.listed(server), [older, damaged])

        self.restart(server, *RECOVER, "--topic", older["id"], "--topic", newer["id"])
        advice = re.search("stays in the trash.*delete it, and start with (.*)", server.tail())
        self.delete(second)
        self.restart(server, *advice[1].split())
        self.check_works(server, log, end)

    def test_the_list_needs_alter_on_the_cluster(self):
        def status(user, body=b"{}"):
            secret = base64.b64encode(f"{user}:{user}".encode()).decode()
            request = urllib.request.Request(
                f"http://127.0.0.1:{server.http_port}/api/v1/bucket/trash", body,
                {"Content-Type": "application/json", "Authorization": f"Basic {secret}"})
            try:
                response = urllib.request.urlopen(request, timeout=tiered.WAIT_S)
            except urllib.error.HTTPError as error:
                response = error
            with response:
                return response.status
        server = self.node(listens=False)
        server.config += f"""
            authorization {{ users: [{{ user: root, password: root }},
                                     {{ user: ann, password: ann }}] }}
            kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{leatd.free_port()}"
                     sasl.enabled.mechanisms: PLAIN, super.users: "User:root"
                     authorizer.class.name: "{AUTHORIZER}" }}"""
        server.start()
        self.assertEqual([status(user) for user in ("root", "ann", "nobody")], [200, 403, 401])
        self.assertEqual({status("root", body) for body in (b"[]", b'{"id": 1}', b'{"id": "x"}')},
                         {400})


class TrimTest(Case):
    def test_readers_stop_at_the_trimmed_records_that_had_no_copy(self):
        self.more += f'\nkey_file: "{self.folder}/key"'
        (self.folder / "key").write_text("k" * 44)
        server, log, copied = self.tiered_log(2)
        self.restart(server, *RECOVER)  # The later records have another epoch.
        trimmed = log.append(log.sent[0]) + 1
        self.trim(log, trimmed)
        lost = range(int(self.objects()[-1].split("/")[-1][:20]), trimmed)
        self.assertGreaterEqual(lost[0], copied)
        log.fill(2)
        end = log.wait_tiered()
        self.trim(log, trimmed + 1)  # Only the next object shows now that the gap had no copy.
        self.delete(log)
        self.bucket.fault = lambda method, key: 403 if method == "PUT" and ".v2" in key else None
        with self.assertRaisesRegex(leatd.ServerError, "403"):
            self.restart(server, *UNDO)
        self.bucket.fault = lambda *_: None
        self.assertIn(f"the trimmed offsets {lost[0]} to {lost[-1]} have no copy",
                      server.start().tail())
        self.assertIn(f"accept-loss orders {lost[0]}-{lost[-1]} -p 0",
                      self.leat(server, "sql", "SELECT sum(_size) FROM orders").err)
        self.accept(server, lost)
        self.check_works(server, log, end, lost)
        done = self.leat(server, "sql", "SELECT _offset AS n FROM orders", "--format", "csv")
        self.assertEqual(done.out.split()[1:], [str(offset) for offset in log.sent])

        # The gap does not delay retention, although its object is newer than all records.
        with log.client() as client:
            self.assertEqual(client.alter_topic(log.name, "retention.ms", "1800000")[0], 0)
        case.eventually(lambda: log.offset(tiered.EARLIEST) >= end, tiered.WAIT_S)

    def test_a_missing_object_is_covered_only_after_a_trim_to_its_end(self):
        server, log, end = self.tiered_log(5)
        _, first, following, later, *_ = self.first_offsets()
        del self.bucket.objects[self.objects()[1]]
        for start, count in (first, 1), (later, 1), (following, 0):
            log.append(log.sent[0])  # It waits until the restored log accepts changes.
            self.trim(log, start)
            self.delete(log)
            self.restart(server, *UNDO)
            self.assertEqual(re.findall(r"with (\d+) missing range", server.tail())[-1], str(count))
        self.accept(server, range(first, following))
        self.check_works(server, log, end, range(first, following))


class LossTest(Case):
    def check_accepted(self, spoil):
        server, log, _ = self.tiered_log(4)
        _, first, following, *_ = self.first_offsets()
        lost, key = range(first, following), self.objects()[1]
        spoil(key)
        with log.client() as client:
            self.assertFalse(log.fetch(first, client)["records"])
        self.wait_warning(server, f"leat topic accept-loss TOPIC {first}-{following - 1} ")
        self.accept(server, lost)
        case.eventually_equal(lambda: log.offset(tiered.BEGAN_MS + first + 1),
                              following + following % 2, tiered.WAIT_S)
        self.check_works(server, log, len(log.sent), lost)
        with log.client() as client:
            self.assertEqual(client.alter_topic(log.name, "retention.bytes", "1000")[0], 0)
        case.eventually(lambda: log.offset(tiered.EARLIEST) > following, tiered.WAIT_S)

    def test_accepting_a_missing_object_keeps_the_older_records(self):
        self.check_accepted(self.bucket.objects.pop)

    def test_accepting_a_damaged_object_keeps_the_older_records(self):
        def spoil(key):
            self.bucket.objects[key] = self.bucket.objects[key].replace(b"easy", b"hard")
        self.check_accepted(spoil)


class BackupTest(Case):
    def setUp(self):
        super().setUp()
        self.old, self.log, self.copied = self.tiered_log(2)
        done = command.run(self.old.address, "backup", f"{self.folder}/data", "--data",
                           str(self.old.data))
        self.assertEqual(done.code, command.OK, done.err)
        self.log.fill(2)
        self.end = self.log.wait_tiered()

    def replace(self, *args):
        """Returns the server of the backup, which is not started."""
        self.old.kill()
        server = self.node(*args, folder=self.folder)
        self.log.port = server.port
        return server

    def test_writes_wait_until_a_history_is_chosen(self):
        server = self.replace()
        for status, text in ((503, "until the bucket shows"), (503, "until the bucket shows"),
                             (None, "a later history")):
            self.bucket.fault = lambda *_, status=status: status
            server.start()
            with self.log.client() as client:
                code = client.produce("orders", 0, tiered.filler(7))[0]
            self.assertEqual(code, faults.STORAGE_ERROR)
            self.wait_warning(server, text)
            self.assertEqual(server.stop(), 0)
        server.args = list(RECOVER)
        self.check_works(server.start(), self.log, self.end)

    def test_a_topic_that_was_deleted_later_continues_after_the_bucket(self):
        self.delete(self.log)
        self.check_works(self.replace(*RECOVER).start(), self.log, self.end)
        self.assertEqual(self.keys("/trash/"), [])

    def test_a_topic_without_a_description_continues_after_the_bucket(self):
        server = self.replace(*RECOVER)
        del self.bucket.objects[self.keys("/topics/")[0]]
        self.check_works(server.start(), self.log, self.end)

    def test_a_purged_topic_continues_after_the_backup(self):
        self.delete(self.log)
        self.old.kill()
        self.age("/trash/")
        # The old server may repeat its deletion after the purge, and write a new marker.
        other = self.node().start()
        case.eventually_equal(self.bucket.remains, [], tiered.WAIT_S)
        other.kill()
        server = self.replace(*RECOVER).start()
        with self.log.client() as client:
            self.log.fetch(0, client)
        tiered.release(server.http_port)
        self.wait_warning(server, f"accept-loss TOPIC 0-{self.copied - 1} ")
        self.trim(self.log, self.copied)
        self.check_works(server, self.log, 12, range(self.copied))

    def test_the_advice_for_a_name_that_was_used_again_works(self):
        self.delete(self.log)
        second = self.create(self.old)
        server = self.replace(*RECOVER)
        with self.assertRaisesRegex(leatd.ServerError, "without the option and delete that topic"):
            server.start()
        server.args = []
        server.start()
        self.drop(self.log)
        self.restart(server, *RECOVER)
        self.check_works(server, second, 3)

    def test_the_advice_for_other_records_at_the_same_offsets_works(self):
        server = self.replace()
        config, server.config = server.config, ""  # Only without its bucket does it accept writes.
        tiered.Log("orders", server.start().port).append(tiered.filler(7))
        server.config = config
        with self.assertRaisesRegex(leatd.ServerError, "delete the topic") as caught:
            self.restart(server, *RECOVER)
        server.args = []
        server.start()
        self.drop(self.log)
        self.restart(server, *re.search("copy, and start with (.*?);", str(caught.exception))[1]
                     .split())
        self.check_works(server, self.log, self.end)

    def test_the_advice_for_a_rebuilt_catalogue_works(self):
        server = self.old
        server.kill()
        shutil.rmtree(server.data / "catalogue")
        server.args = ["--recover", "catalogue"]
        topic_id = self.objects()[0].split("/")[2]
        self.drop(tiered.Log(f"recovered-{topic_id}", server.start().port))
        self.restart(server, *RECOVER, "--topic", topic_id)
        self.check_works(server, self.log, self.end)


if __name__ == "__main__":
    unittest.main()
