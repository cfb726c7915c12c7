"""Tiered storage on one server with outages, kills, a lost disk, an old backup and encryption."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import random
import re
import shutil
import unittest

from lib import bucket
from lib import case
from lib import command
from lib import disk
from lib import leatd
from lib import raw
from lib import tiered
from lib.bucket_cases.faults import STORAGE_ERROR
from lib.bucket_cases.faults import Case

IS_LARGE = bool(os.environ.get("LEAT_LARGE"))
KILLS = int(os.environ.get("LEAT_KILLS", "8" if IS_LARGE else "2"))
SEED = int(os.environ.get("LEAT_SEED", "1"))
SAMPLE = pathlib.Path(__file__).parents[1] / "upgrade/tiered-killed.tar.xz"
long = unittest.skipUnless(IS_LARGE, "./dev bucket-test runs it")


class FaultsTest(Case):
    def test_an_outage_delays_only_copies_and_old_reads(self):
        server = self.node()
        log = self.begin(server)
        log.fill(2)
        local = log.wait_tiered()
        for _ in range(2):  # the server knows the times from its copies, and then from a lookup
            self.bucket.fault = lambda *_: 503
            self.assertEqual(log.offset(tiered.BEGAN_MS + local + 1), local + local % 2)
            self.bucket.fault = lambda *_: None
            server.restart()
            case.eventually_equal(lambda: log.offset(tiered.BEGAN_MS + 10**6), -1, tiered.WAIT_S)
        self.bucket.fault = lambda *_: 503
        server.restart()
        log.fill(2)
        self.wait_warning(server, "orders partition 0")
        self.assertRegex(tiered.page(server.http_port, "/metrics"), r"leat_bucket_problems [12]")
        with log.client() as client:
            part = log.fetch(0, client)
        self.assertEqual((part["error_code"], part["records"] or b"", part["log_start_offset"]),
                         (0, b"", 0))
        self.assertEqual(log.offset(tiered.EARLIEST_LOCAL), local)
        self.assertEqual(len(log.read(local, len(log.sent))), len(log.sent) - local)
        self.bucket.fault = lambda *_: None
        log.wait_tiered()
        log.check()
        case.eventually_equal(lambda: tiered.warning(server.http_port), "", tiered.WAIT_S)

        self.bucket.fault = lambda *_: "stall"
        log.fill(1)
        self.assertEqual(server.stop(), 0)
        server.config = ""
        server.start()
        with log.client() as client:
            self.assertEqual(log.fetch(0, client)["error_code"], STORAGE_ERROR)
        self.assertEqual(log.offset(tiered.EARLIEST), 0)

    @long
    def test_a_query_by_time_waits_for_the_bucket_only_once(self):
        server = self.node()
        log = self.begin(server)
        log.fill(2)
        log.wait_tiered()
        sql = server.address, "--timeout", "100s", "sql", "--http", f"127.0.0.1:{server.http_port}"
        self.assertEqual(command.run(*sql, "CREATE SOURCE orders (number INTEGER)").code, 0)
        self.bucket.fault = lambda *_: 503
        done = command.run(*sql, "SELECT count(*) FROM orders WHERE _timestamp > 1")
        self.assertIn("cannot be searched by time: its old records do not arrive", done.err)

    def test_kills_and_failing_requests_lose_nothing_and_leave_nothing(self):
        dice = random.Random(SEED)
        server = self.node()
        log = self.begin(server)
        self.bucket.page_size = 3
        self.bucket.fault = lambda *_: dice.choice(bucket.FAULTS) if dice.random() < 0.1 else None
        for _ in range(KILLS):
            count = len(self.bucket.requests) + dice.randint(1, 6)
            log.fill(2)
            case.eventually(lambda count=count: len(self.bucket.requests) >= count, tiered.WAIT_S,
                            0.001)
            server.restart(kill=True)
        log.wait_tiered()
        log.check()
        self.bucket.fault = lambda *_: 500
        with log.client() as client:
            self.assertEqual(client.delete_topic(log.name), 0)
        server.kill()
        self.bucket.fault = lambda *_: None
        server.start()
        case.eventually_equal(self.bucket.remains, [], tiered.WAIT_S)

    def test_an_encrypted_server_uploads_nothing_in_clear(self):
        key = self.folder / "bucket.key"
        key.write_text("0123456789" * 4)
        self.more += f'\nkey_file: "{key}"'
        server = self.node()
        server.encryption = leatd.ENCRYPTION
        log = self.begin(server)
        log.fill(4)
        end = log.wait_tiered()
        log.check()
        case.eventually(lambda: any("topics/" in key for key in list(self.bucket.objects)),
                        tiered.WAIT_S)
        self.assertEqual(server.stop(), 0)
        for name, data in self.bucket.objects.items():
            for secret in (tiered.MARKER, b"orders", tiered.filler(1)[100:140]):
                self.assertNotIn(secret, name.encode() + data)

        first = self.objects()[0]
        intact = self.bucket.objects[first]
        self.bucket.objects[first] = intact[:70_000] + b"changed" + intact[70_007:]
        restored = self.node("--recover", "bucket").start()
        log.port, log.sent = restored.port, {n: log.sent[n] for n in range(end)}
        with log.client() as client:
            self.assertFalse(log.fetch(0, client)["records"])
        self.wait_warning(restored, "is damaged")
        self.bucket.objects[first] = intact
        log.check()
        key.write_text("another key" * 4)
        with self.assertRaisesRegex(leatd.ServerError, "needs another key"):
            self.node("--recover", "bucket").start()

    def test_keys_are_rotated(self):
        def config(*numbers):
            keys = "".join(f'\n{name}: "{self.folder}/{number}"' for name, number in zip(
                ("key_file", "previous_key_file"), numbers, strict=False))
            return f"http: 127.0.0.1:{server.http_port}\n{self.bucket.config(more=keys)}"
        server = self.node()
        for number in range(3):
            (self.folder / str(number)).write_text(str(number) * 44)
        server.config = config(0)
        log = self.begin(server)
        for number in 1, 2:
            log.fill(2)
            log.wait_tiered()
            server.config = config(number, number - 1)
            server.restart()
            case.eventually(lambda: "previous_key_file can be removed" in server.tail(),
                            tiered.WAIT_S)
        log.fill(2)
        end = log.wait_tiered()
        self.assertEqual(len({key.split("-")[-4] for key in self.objects()}), 3)
        server.config = config(1)
        with self.assertRaisesRegex(leatd.ServerError, "previous_key_file"):
            server.restart()
        server.config = config(2)
        server.start()
        log.check()
        server.kill()
        server = self.node("--recover", "bucket")
        server.config = config(2)
        log.port, log.sent = server.start().port, {each: log.sent[each] for each in range(end)}
        log.check()

    def test_a_key_can_be_added_but_not_changed_or_removed(self):
        server, key = self.node(), self.folder / "bucket.key"
        log, plain = self.begin(server), server.config
        self.more += f'\nkey_file: "{key}"'
        sealed = f"http: 127.0.0.1:{server.http_port}\n{self.bucket.config(more=self.more)}"
        key.write_text("the first key" * 4)
        for server.config in plain, sealed:
            server.restart()
            log.fill(2)
            log.wait_tiered()
        server.kill()
        key.write_text("another key" * 4)
        for server.config, message in (plain, "is not set"), (sealed, "names another one"):
            with self.assertRaisesRegex(leatd.ServerError, message):
                server.start()
        server.args = ["--recover", "bucket-key"]
        self.wait_warning(server.start(), "some objects need another key")
        self.assertEqual(server.stop(), 0)
        key.write_text("the first key" * 4)
        self.assertEqual(server.start().stop(), 0)
        server.args = []
        server.start()
        log.check()

    def test_a_copy_that_is_not_listed_is_repeated_with_pauses(self):
        server = self.node()
        self.bucket.list = lambda *_: bucket.Bucket.list(self.bucket, {"prefix": "nothing"})
        log = self.begin(server)
        log.fill(2)
        self.wait_warning(server, "the copy of offset 0 is missing from a listing")
        self.assertEqual(log.offset(tiered.EARLIEST_LOCAL), 0)
        self.assertLess(len(self.objects()), 10)
        del self.bucket.list
        log.wait_tiered()
        log.check()

    def test_a_server_without_a_bucket_refuses_the_setting(self):
        server = self.node()
        server.config = ""
        with raw.Client(server.start().port) as client:
            self.assertIn("needs a server with the block bucket",
                          client.create_topic("orders", 1, tiered.SETTINGS)[1])


class RestoreTest(Case):
    @long
    def test_an_empty_machine_serves_the_topics_and_names_the_gaps(self):
        old = self.node()
        log = self.begin(old, partitions=3)
        log.fill(5)
        end = log.wait_tiered()
        with log.client() as client:
            _, producer, _ = client.init_producer_id()
            self.assertEqual(client.delete_records(log.name, 0, 2), (2, 0))
        case.eventually(lambda: any("start-" in key for key in list(self.bucket.objects)),
                        tiered.WAIT_S)
        missing = self.objects()[1]
        last, first = (int(each) for each in missing.split("/")[-1].split("-")[:2])
        data = self.bucket.objects.pop(missing)

        new = self.node("--recover", "bucket").start()
        for text in (f"orders partition 0: it starts at offset 2; any records from offset {end} on",
                     f"offsets {first} to {last - 1};", "with 1 missing range"):
            self.assertIn(text, new.tail())
        self.bucket.objects[missing] = data
        copy = tiered.Log(log.name, new.port)
        copy.sent = {offset: log.sent[offset] for offset in range(end)}
        new.args = []
        new.restart(kill=True)
        with copy.client() as client:
            self.assertEqual(len(client.metadata([log.name])[log.name][1]), 3)
            self.assertEqual(client.describe_topic(log.name)["local.retention.bytes"], "1")
            self.assertGreater(client.init_producer_id()[1], producer + 1000)
        self.assertEqual(copy.append(tiered.filler(4)), end)
        self.assertEqual(copy.read(end, end + 1)[end].epoch, 1)
        copy.fill(2)
        copy.wait_tiered()
        case.eventually_equal(lambda: copy.offset(tiered.EARLIEST_LOCAL), end + 12, tiered.WAIT_S)

        # The earlier server still runs, but may neither write nor delete.
        before = self.objects()
        log.fill(2)
        self.wait_warning(old, "a later history")
        with log.client() as client:
            self.assertEqual(client.delete_topic(log.name), 0)
        count = self.bucket.requests.count(("LIST", "p/ledgers/"))
        case.eventually(lambda: self.bucket.requests.count(("LIST", "p/ledgers/")) > count + 1,
                        tiered.WAIT_S)
        self.assertFalse([key for key in list(self.bucket.objects) if "/trash/" in key])
        self.assertEqual(self.objects(), before)
        copy.check(2)

    @long
    def test_an_old_backup_detects_the_newer_bucket_and_continues_after_it(self):
        old = self.node()
        log = self.begin(old)
        log.fill(2)
        log.wait_tiered()
        done = command.run(old.address, "backup", f"{self.folder}/data", "--data", str(old.data))
        self.assertEqual(done.code, 0, done.err)
        self.assertEqual(old.stop(), 0)
        shutil.copytree(old.data, self.folder / "other/data")
        old.start()
        log.fill(3)
        end = log.wait_tiered()
        old.kill()
        before = self.objects()

        # During an outage, a copy takes other records at the same offsets, and must keep them.
        other = self.start_blind(self.node(folder=self.folder / "other"))
        fork = tiered.Log(log.name, other.port)
        fork.sent = {offset: log.sent[offset] for offset in range(12)}
        for _ in range(20):
            fork.append(tiered.filler(4))
        self.wait_warning(other, "--recover bucket")
        fork.check()
        self.assertEqual(self.objects(), before)
        other.args = ["--recover", "bucket"]
        with self.assertRaisesRegex(leatd.ServerError, "cannot be confirmed"):
            other.restart()

        new = self.node("--recover", "bucket", folder=self.folder).start()
        log.port, log.sent = new.port, {offset: log.sent[offset] for offset in range(end)}
        log.fill(2)
        log.wait_tiered()
        new.restart()
        self.assertIn("is not behind the bucket", new.tail())
        log.check()

    def test_an_old_backup_does_not_apply_a_later_start_to_new_records(self):
        old = self.node()
        log = self.begin(old)
        log.fill(1)
        with log.client() as client:
            self.assertEqual(client.delete_records(log.name, 0, 6), (6, 0))
        self.assertEqual(old.stop(), 0)
        shutil.copytree(old.data, self.folder / "data")
        old.start()
        log.fill(1)
        with log.client() as client:
            self.assertEqual(client.delete_records(log.name, 0, 12), (12, 0))
        case.eventually(lambda: not self.objects() and any(
            f"start-{12:020}" in key for key in list(self.bucket.objects)), tiered.WAIT_S)
        old.kill()

        new = self.start_blind(self.node(folder=self.folder))
        fork = tiered.Log(log.name, new.port)
        fork.append(tiered.filler(4))
        new.restart()
        case.eventually(lambda: "--recover bucket" in tiered.warning(new.http_port) or
                        fork.offset(tiered.EARLIEST) == 7, tiered.WAIT_S, 0.05)
        self.assertEqual(fork.offset(tiered.EARLIEST), 6)

    def restore_backup(self, partition):
        """Restores a backup of which only one partition is behind. Returns both servers."""
        old = self.node()
        self.begin(old, partitions=2)
        self.assertEqual(old.stop(), 0)
        shutil.copytree(old.data, self.folder / "data")
        with raw.Client(old.start().port) as client:
            for _ in range(4):
                self.assertEqual(client.produce("orders", partition, tiered.filler(0))[0], 0)
        case.eventually(lambda: self.objects() and any(
            "topics/" in key for key in list(self.bucket.objects)), tiered.WAIT_S)
        return old, self.node("--recover", "bucket", folder=self.folder).start()

    def delete_topic(self, server):
        with raw.Client(server.port) as client:
            self.assertEqual(client.delete_topic("orders"), 0)

    def check_kept(self, server, before):
        case.eventually(lambda: "stay in the bucket" in server.tail() or not self.objects(),
                        tiered.WAIT_S)
        self.assertEqual(self.objects(), before)

    def test_the_earlier_server_cannot_delete_the_objects_of_its_restored_backup(self):
        old, new = self.restore_backup(partition=1)
        before = self.objects()
        self.delete_topic(old)
        self.check_kept(old, before)
        self.delete_topic(new)
        tiered.release(new.http_port)
        case.eventually_equal(self.bucket.remains, [], tiered.WAIT_S)

    def test_a_backup_takes_over_a_partition_without_later_records(self):
        old, new = self.restore_backup(partition=1)
        before = self.objects()
        earlier, later = tiered.Log("orders", old.port), tiered.Log("orders", new.port)
        earlier.fill(2)
        self.wait_warning(old, "a later history")
        self.assertEqual([key for key in self.objects() if key not in before and "/0/0" in key], [])
        for _ in range(8):
            later.append(tiered.filler(7))
        later.wait_tiered()
        new.restart()
        later.check()
        earlier.check()

    def test_a_restore_takes_only_one_server_of_a_shared_prefix(self):
        staging, production = self.node(), self.node()
        tests, orders = self.begin(staging, "tests"), self.begin(production)
        for log in tests, orders:
            log.fill(2)
        end = tests.wait_tiered()
        case.eventually(lambda: sum("topics/" in key for key in list(self.bucket.objects)) == 2,
                        tiered.WAIT_S)
        staging.kill()
        with self.assertRaisesRegex(leatd.ServerError, "--from ID") as caught:
            self.node("--recover", "bucket").start()
        self.assertNotIn("p/hold", self.bucket.objects)
        chosen = re.search(r"(\S+) \(topic tests\)", str(caught.exception))[1]
        restored = self.node("--recover", "bucket", f"--from={chosen}").start()
        tests.port, tests.sent = restored.port, {each: tests.sent[each] for each in range(end)}
        tests.check()
        self.assertNotIn("orders", restored.tail())
        orders.fill(2)
        orders.wait_tiered()
        production.args = ["--recover", "bucket"]
        production.restart()
        self.assertIn("restored 1 topic", production.tail())
        orders.check()

    def test_a_rebuilt_catalogue_does_not_give_up_the_objects(self):
        server = self.node()
        log = self.begin(server)
        log.fill(2)
        local = log.wait_tiered()
        with log.client() as client:
            self.assertEqual(client.alter_topic(log.name, "local.retention.bytes", "-2")[0], 0)
        server.restart()
        log.fill(1)  # the journal has the claim for this copy
        case.eventually(lambda: log.offset(tiered.LAST_COPIED) > local, tiered.WAIT_S)
        server.kill()
        before = self.objects()
        shutil.rmtree(server.data / "catalogue")
        server.args = ["--recover", "catalogue"]
        with raw.Client(server.start().port) as client:
            name = "recovered-" + before[0].split("/")[2]
            self.assertEqual(client.alter_topic(name, "remote.storage.enable", "true")[0], 0)
        case.eventually(lambda: tiered.warning(server.http_port) or self.objects() != before,
                        tiered.WAIT_S, 0.05)
        self.assertEqual(self.objects(), before)
        server.args = ["--recover", "bucket"]
        with self.assertRaisesRegex(leatd.ServerError, "restore into an empty data directory"):
            server.restart()

    @long
    def test_accounts_keep_their_own_topics(self):
        def start(*args):
            server, port = self.node(*args, listens=False), leatd.free_port()
            server.config += f"""
                accounts {{ A {{ users: [{{ user: a, password: a }}] }}
                            B {{ users: [{{ user: b, password: b }}] }} }}
                kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{port}"
                         sasl.enabled.mechanisms: PLAIN }}"""
            return server.start(), [tiered.Log("orders", port, user) for user in "ab"]

        old, logs = start()
        for number, log in enumerate(logs):
            with log.client() as client:
                self.assertEqual(client.create_topic(
                    log.name, 1, tiered.SETTINGS | {"local.retention.ms": "1"})[0], 0)
            log.append(tiered.filler(number))
        case.eventually_equal(lambda: [log.offset(tiered.EARLIEST_LOCAL) for log in logs], [1, 1],
                              tiered.WAIT_S)
        old.kill()
        for log, copy in zip(logs, start("--recover", "bucket")[1]):
            copy.sent = log.sent
            copy.check()

    def test_an_unreachable_or_empty_bucket_is_no_restore(self):
        with self.assertRaisesRegex(leatd.ServerError, "describes no topic"):
            self.node("--recover", "bucket").start()
        self.bucket.fault = lambda *_: 403
        with self.assertRaisesRegex(leatd.ServerError, "status 403"):
            self.node("--recover", "bucket").start()

    def test_the_stored_sample_is_readable(self):
        # The sample has the data directory of a killed server, and its bucket. The topic `clear`
        # was written before the key had been set.
        shutil.unpack_archive(SAMPLE, self.folder)
        root = self.folder / "bucket"
        self.bucket.objects = {str(file.relative_to(root)): file.read_bytes()
                               for file in root.rglob("*") if file.is_file()}
        self.more += f'\nkey_file: "{self.folder}/bucket.key"'
        for server in (self.node(folder=self.folder), self.node("--recover", "bucket")):
            server.start()
            for name in ("clear", "sealed"):
                log = tiered.Log(name, server.port)
                self.assertEqual(log.offset(tiered.EARLIEST_LOCAL), 6)
                self.assertEqual([next(each.records())[2] for each in log.read(0, 6).values()],
                                 [b"%d" % number for number in range(6)])
            server.kill()


class FullDiskTest(Case):
    @long
    def test_writes_continue_until_the_disk_is_full_and_after_the_outage(self):
        disk.mount(self.folder, 160 << 20)
        self.addCleanup(disk.unmount, self.folder)
        server = self.node(folder=self.folder)
        server.cores = 1
        self.bucket.fault = lambda *_: 503
        log = self.begin(server)
        with log.client() as client:
            for name, value in (("local.retention.bytes", "-1"), ("segment.bytes", "8000000")):
                self.assertEqual(client.alter_topic(log.name, name, value)[0], 0)

            def is_refused():
                code, offset, *_ = client.produce(log.name, 0, tiered.filler(0))
                log.sent |= {} if code else {offset: tiered.filler(0)}
                return code
            self.assertEqual(case.eventually(is_refused, tiered.WAIT_S), STORAGE_ERROR)
        self.assertEqual(log.offset(tiered.EARLIEST_LOCAL), 0)
        self.bucket.fault = lambda *_: None
        log.append(tiered.filler(1))
        self.assertGreater(log.offset(tiered.EARLIEST_LOCAL), 0)
        log.check()


if __name__ == "__main__":
    if not disk.is_inside():
        raise SystemExit(disk.enter())
    unittest.main()
