"""The ledger of a cluster: copies and backups of its nodes."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import unittest

from lib import command
from lib import tiered
from lib.cluster import tiering

OVERTAKEN = "a later history than this data"


class LedgerTest(tiering.Case):
    def names(self, suffix):
        return [key for key in list(self.bucket.objects) if key.endswith(suffix)]

    def tier(self):
        self.log.fill(2)
        self.log.wait_tiered()

    def leat(self, number, *args):
        node = self.members[number]
        return command.run(f"127.0.0.1:{node.port}", *args, "--http", f"127.0.0.1:{node.http_port}")

    def back_up(self, numbers):
        for number in numbers:
            node = self.members[number]
            done = command.run(f"127.0.0.1:{node.port}", "backup", f"{node.data}.copy", "--data",
                               str(node.data))
            self.assertEqual(done.code, command.OK, done.err)

    def put_back(self, numbers):
        for number in numbers:
            self.kill(number)
        for number in numbers:
            node = self.members[number]
            setup = (node.data / "cluster.setup").read_text()
            shutil.rmtree(node.data)
            shutil.move(f"{node.data}.copy", node.data)
            (node.data / "cluster.setup").write_text(setup)
            node.start()

    def elect_until(self, condition):
        """A new leader may give way to a replica with more records, so the election is repeated."""
        def holds():
            self.elect_uncleanly("__leat_metadata")
            self.leader = self.elect_uncleanly()
            self.log.port = self.members[self.leader].port
            return condition()
        self.until(holds, self.warnings)

    def warnings(self):
        return [tiered.warning(node.http_port) for node in self.members.values()]

    def serves(self):
        return self.log.offset(tiered.LATEST) is not None and len(self.partition().isr) == 2

    def test_a_node_that_had_the_option_asks_the_bucket_after_its_next_start_too(self):
        node = self.members[3]
        self.log.port = node.port
        self.create("orders", tiered.SETTINGS, replicas=[3])
        self.tier()
        self.recover("0 topics from the bucket")
        self.until(lambda: self.log.offset(tiered.LATEST))
        self.kill(3)
        node.args, self.bucket.fault = [], lambda *_: 503
        node.start()
        self.until(lambda: "cannot read from the bucket" in node.tail(), node.tail)
        self.assertIsNone(self.log.offset(tiered.LATEST))

    def test_a_cluster_from_an_exact_copy_waits_for_a_release_at_any_node(self):
        self.create("orders", tiered.SETTINGS | {"min.insync.replicas": "1"})
        self.tier()
        sent = dict(self.log.sent)
        for number, node in self.members.items():
            self.kill(number)
            shutil.copytree(node.data, f"{node.data}.copy",
                            ignore=shutil.ignore_patterns("*.socket"))
            node.start()
            self.until(lambda: len(self.partition().isr) == 2, self.partition)
        self.lead(1)
        self.tier()
        self.put_back(self.members)
        self.elect_until(lambda: all(OVERTAKEN in each for each in self.warnings()))
        self.kill(2)
        self.members[2].args = ["--recover", "bucket"]
        self.members[2].start()
        self.elect_until(lambda: "have both continued" in self.warnings()[1])
        self.kill(2)
        self.members[2].args = []
        self.members[2].start()
        self.elect_until(lambda: OVERTAKEN in self.warnings()[1])
        self.until(lambda: self.leat(3, "bucket", "release", "--yes").code == command.OK)
        self.elect_until(self.serves)
        self.log.sent = dict(sent)
        self.assertEqual(self.log.append(tiered.filler(7)), len(sent))
        for _ in range(15):
            self.log.append(tiered.filler(7))
        self.log.wait_tiered()
        for number in 1, 2:
            self.lead(number)
            self.log.check()
        self.until(lambda: not any(self.warnings()), self.warnings)

    def test_a_cluster_from_backups_continues_after_the_bucket_and_is_held(self):
        self.create("orders", tiered.SETTINGS | {"min.insync.replicas": "1"})
        for number in self.members:  # each at another moment
            self.tier()
            self.back_up([number])
        self.tier()
        self.put_back(self.members)
        self.elect_until(self.serves)
        self.check_continues(self.leader, self.copied())
        self.until(lambda: "is held" in tiered.warning(self.members[3].http_port))

    def test_the_only_replica_continues_after_the_bucket_when_it_comes_from_a_backup(self):
        self.create("orders", tiered.SETTINGS, replicas=[1])
        self.tier()
        self.back_up([1])
        self.tier()
        self.kill(1)
        node = self.members[1]
        shutil.copy(node.data / "cluster.setup", f"{node.data}.copy")
        shutil.rmtree(node.data)
        shutil.move(f"{node.data}.copy", node.data)
        self.bucket.fault = lambda *_: 503
        node.start()
        self.until(lambda: "orders partition 0" in tiered.warning(node.http_port))
        self.kill(1)  # the second start must still know of the backup
        self.bucket.fault = lambda *_: None
        node.start()
        self.check_continues(1, self.copied())


if __name__ == "__main__":
    unittest.main()
