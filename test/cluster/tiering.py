"""Tiered storage on three nodes that run their own controllers, for which a mock stands."""
# SPDX-License-Identifier: Apache-2.0
import base64
import functools
import itertools
import json
import shutil
import struct
import threading
import unittest

from lib import api
from lib import batch
from lib import bucket
from lib import command
from lib import controller
from lib import leatd
from lib import tiered
from lib.cluster import trio
from lib.cluster.tiering import Case

INVALID_CONFIG = 40
MAPPING = struct.Struct("<I16s4xqq8x")  # its end: version, earlier id, first and end offset


class TieringTest(Case):

    def setUp(self):
        super().setUp()
        self.create("orders", tiered.SETTINGS | {"min.insync.replicas": "1"})

    def test_a_node_that_has_tiered_with_a_key_needs_it(self):
        key, plain = self.members[1].folder / "bucket.key", self.bucket.config()
        key.write_text("k" * 44)
        self.until(lambda: len(self.partition().isr) == 2, self.partition)
        self.log.fill(1)  # An empty leader would be unavailable while the keys differ.
        for number, node in self.members.items():
            self.kill(number)
            node.config = node.config.replace(plain, self.bucket.config(more=f'key_file: "{key}"'))
            node.start()
            self.until(lambda: len(self.partition().isr) == 2, self.partition)
        self.lead(1)
        self.log.fill(2)
        self.log.wait_tiered()
        self.kill(1)
        key.write_text("o" * 44)
        with self.assertRaisesRegex(leatd.ServerError, "names another one"):
            self.members[1].start()

        (previous := key.with_name("previous.key")).write_text("k" * 44)
        setting = f'previous_key_file: "{previous}"\n'
        for number, node in self.members.items():
            self.kill(number)
            node.config = node.config.replace("key_file:", f"{setting}key_file:")
            node.start()
            self.until(lambda: len(self.partition().isr) == 2, self.partition)
        self.lead(2)
        self.log.fill(2)
        self.log.wait_tiered()
        node = self.members[1]
        self.until(lambda: "previous_key_file can be removed" in "".join(node.lines), node.tail)
        self.kill(1)
        node.config = node.config.replace(setting, "")
        node.start()
        self.lead(1)
        self.log.check()

    def test_a_leader_fails_during_a_copy(self):
        self.log.fill(2)
        local = self.log.wait_tiered()
        self.until(lambda: self.segments(2)[:1] == [local], lambda: self.segments(2))
        copying = threading.Event()
        self.bucket.fault = lambda method, key: (
            (copying.set() or "stall") if method == "PUT" and key.endswith(".v2") else None)
        self.log.fill(2)
        self.until(copying.is_set)
        self.assertEqual(self.segments(2)[0], local)
        self.kill(1)
        self.bucket.fault = lambda *_: None
        self.lead(2)
        self.log.fill(2)
        self.log.wait_tiered()
        self.log.check()

        self.quorum.release(1)
        self.members[1].start()
        self.lead(1)
        self.log.check()
        with self.log.client() as client:
            self.assertEqual(client.delete_records("orders", 0, 9), (9, 0))
        self.lead(2)
        self.log.check(9)
        with self.log.client() as client:
            self.assertEqual(client.delete_topic("orders"), 0)
        self.until(lambda: not self.bucket.remains(), self.bucket.remains)

    def test_a_new_replica_copies_only_the_local_part_and_then_leads(self):
        first = batch.build([(None, b"once", ())], tiered.BEGAN_MS, producer_id=7, producer_epoch=0,
                            sequence=0)
        self.log.append(first)
        self.log.fill(4)
        local = self.log.wait_tiered()
        with self.log.client() as client:
            client.ask("AlterPartitionReassignments", timeout_ms=60000, topics=[
                {"name": "orders", "partitions": [{"partition_index": 0, "replicas": [1, 2, 3]}]}],
                allow_replication_factor_change=True)
        self.lead(3)
        self.assertEqual(self.log.offset(tiered.EARLIEST_LOCAL), local)
        self.assertIn("after the records that are in the bucket", "".join(self.members[3].lines))
        self.assertEqual(self.log.append(first), 0)
        self.log.fill(2)
        self.log.wait_tiered()
        self.log.check()
        for node in self.members.values():
            self.assertEqual(tiered.warning(node.http_port), "")

        # The cluster is lost, and one machine takes over its records.
        end = self.log.offset(tiered.EARLIEST_LOCAL)
        for node in self.members.values():
            node.kill()
        single = leatd.Server(["--recover", "bucket"], self.bucket.config())
        self.addCleanup(single.close)
        self.log.port = single.start().port
        self.log.sent = {offset: self.log.sent[offset] for offset in range(end)}
        self.log.fill(2)
        self.log.wait_tiered()
        self.log.check()

    def lose_replicas(self):
        for number in (2, 1):
            self.kill(number)
            data = self.members[number].data
            setup = (data / "cluster.setup").read_text()
            shutil.rmtree(data)
            data.mkdir()
            (data / "cluster.setup").write_text(setup)

    def test_an_empty_leader_continues_after_the_bucket(self):
        self.log.fill(2)
        self.lead(2)
        self.log.fill(2)
        self.log.wait_tiered()
        with self.log.client() as client:
            self.assertEqual(client.delete_records("orders", 0, 3), (3, 0))
        self.until(lambda: any("/start-" in key for key in list(self.bucket.objects)))
        self.lead(1)
        self.lose_replicas()
        self.bucket.fault = lambda *_: 404
        for number in (1, 2):
            self.members[number].start()
        leader = self.elect_uncleanly()
        self.until(lambda: "orders partition 0" in tiered.warning(self.members[leader].http_port))
        with tiered.Log("orders", self.members[leader].port).client() as client:
            self.assertNotEqual(client.produce("orders", 0, tiered.filler(0))[0], 0)
        end = self.copied()
        self.bucket.fault = lambda *_: None
        self.check_continues(leader, end, 3)
        self.lead(3 - leader)
        self.log.check(3)

    def test_a_stale_leader_continues_after_the_bucket(self):
        self.log.fill(1)
        self.kill(2)
        self.log.fill(3)
        self.log.wait_tiered()
        self.kill(1)
        self.members[2].start()
        self.check_continues(self.elect_uncleanly(), self.copied())
        self.members[1].start()
        self.lead(1)
        self.log.check()

    def wait_stopped(self, why):
        """Waits until node 1 has stopped tiering, and checks that it refuses the setting."""
        self.until(lambda: why in tiered.warning(self.members[1].http_port))
        other = f"other{len(self.quorum.topic_ids)}"
        with self.log.client() as client:
            answers = {each["name"]: each for each in client.ask(
                "CreateTopics", timeout_ms=60000, topics=[{
                    "name": name, "num_partitions": 1, "replication_factor": 1,
                    "configs": [{"name": "remote.storage.enable", "value": value}]}
                    for name, value in (("more", "true"), (other, "false"))])["topics"]}
            answer = answers["more"]
            self.assertEqual(answers[other]["error_code"], 0)
            self.assertEqual({"more", other} & set(self.quorum.topic_ids), {other})
            for code, message in ((answer["error_code"], answer["error_message"]),
                                  client.alter_topic("plain", "remote.storage.enable", "true")):
                self.assertEqual(code, INVALID_CONFIG)
                self.assertIn(why, message)
            for value in " true", "TRUE\n":  # the controller accepts these too
                self.assertEqual(client.alter_topic("plain", "remote.storage.enable", value)[0],
                                 INVALID_CONFIG)
                code, _ = client.create_topic("more", 1, {"remote.storage.enable": value})
                self.assertEqual(code, INVALID_CONFIG)
            self.assertEqual(client.alter_topic("orders", "remote.storage.enable", "true")[0], 0)

    def test_a_broker_without_the_same_bucket_stops_tiering(self):
        self.create("plain", {})
        self.log.fill(2)
        self.log.wait_tiered()
        odd, block = self.members[3], self.bucket.config()
        same, key = odd.config, odd.folder / "bucket.key"
        key.write_text("k" * 44)
        for other, why in ((self.bucket.config("other"), "broker 3 has another bucket.url"),
                           ("", "broker 3 has no block bucket"),
                           (self.bucket.config(more=f'key_file: "{key}"'), "3 has another bucket")):
            self.kill(3)
            odd.config = same.replace(block, other)
            odd.start()
            self.wait_stopped(why)
            self.until(lambda: "tiering has stopped" in "".join(odd.lines), odd.tail)
        self.quorum.add_foreign_broker(4)
        self.kill(3)
        odd.config = same
        odd.start()
        self.wait_stopped("broker 4 has no block bucket, or is a Java broker")
        end = max(self.log.sent) + 1
        self.log.fill(3)
        self.log.check()
        self.assertLessEqual(self.copied(), end)
        self.assertFalse([key for key in list(self.bucket.objects) if not key.startswith("p/")])
        with self.quorum.changed:
            self.quorum.on_unregisterbroker({"broker_id": 4})
            self.quorum.commit()
        self.log.wait_tiered()
        self.log.check()

    def restore(self, is_interrupted=False):
        """Replaces the cluster with an empty one, whose node 3 restores the bucket's topics onto
        the nodes 1 and 2. Returns the end of the restored records of `orders`."""
        for node in self.members.values():
            node.kill()
        self.start_cluster()
        end = self.copied()
        self.quorum.place = lambda count, _: [[1, 2]] * count
        self.log.port, restorer = self.members[1].port, self.members[3]
        restorer.args = ["--recover", "bucket"]
        if is_interrupted:
            self.bucket.fault = lambda method, key: (
                "stall" if method == "PUT" and key.endswith("/0/mapping") else None)
            self.kill(3)
            restorer.start()
            self.until(lambda: "of a restore" in tiered.warning(self.members[1].http_port))
            self.kill(3)
            restorer.args = []  # this must not end the leader's wait
            restorer.start()
            count = len(self.bucket.requests)
            self.until(lambda: self.log.offset(tiered.LATEST) is not None or
                       self.bucket.requests[count:].count(("LIST", "p/restores/")) > 6)
            with self.log.client() as client:
                self.assertNotEqual(client.produce("orders", 0, tiered.filler(0))[0], 0)
        self.recover("1 topic from the bucket, with 0 missing")
        self.assertIn(f"restored orders partition 0: it starts at offset 3; any records from "
                      f"offset {end} on had not been copied", "".join(restorer.lines))
        self.assertIsNotNone(self.quorum.partition("orders", 1))
        name = base64.urlsafe_b64encode(self.quorum.topic_ids["orders"]).decode()[:22]
        self.assertEqual(MAPPING.unpack(self.bucket.objects[f"p/logs/{name}/0/mapping"][-48:]),
                         (1, self.first_id, 3, end))
        return end

    def test_a_new_leader_finds_a_restore_whose_node_has_lost_the_option(self):
        claim = "p/restores/" + "A" * 22
        with self.bucket.lock:
            self.bucket.objects[claim] = controller.CLUSTER_ID.encode()
        self.create("more", tiered.SETTINGS, is_awaited=False)
        log = tiered.Log("more", self.log.port)
        self.until(lambda: log.offset(tiered.LATEST) is not None or
                   "more partition 0" in tiered.warning(self.members[1].http_port))
        with log.client() as client:
            self.assertNotEqual(client.produce("more", 0, tiered.filler(0))[0], 0)
        with self.bucket.lock:
            del self.bucket.objects[claim]
        self.assertEqual(log.append(tiered.filler(0)), 0)

    def test_a_snapshot_without_the_topic_is_no_deletion(self):
        self.log.fill(2)
        self.log.wait_tiered()
        quorum, before = self.quorum, self.copied()
        marks = [batch.build([(struct.pack(">hh", 0, kind), b"", ())], 0, epoch=controller.EPOCH,
                             attributes=controller.CONTROL)
                 for kind in (controller.SNAPSHOT_HEADER, controller.SNAPSHOT_FOOTER)]
        on_fetch, waiting = quorum.on_fetch, {3}

        def fetch(request):  # The controllers are from a backup, and their log has been cut since.
            if request["replica_state"]["replica_id"] not in waiting:
                return on_fetch(request)
            waiting.clear()
            return {"responses": [{"topic_id": request["topics"][0]["topic_id"], "partitions": [
                {"records": b"", "aborted_transactions": [],
                 "snapshot_id": {"end_offset": quorum.end, "epoch": controller.EPOCH}}]}]}
        with quorum.changed:
            older = itertools.takewhile(lambda each: b"orders" not in each[1], quorum.batches)
            quorum.snapshot = marks[0] + b"".join(data for _, data in older) + marks[1]
            quorum.on_fetchsnapshot = functools.partial(controller.Controller.on_fetchsnapshot,
                                                        quorum)
            quorum.on_fetch = fetch
        self.until(lambda: "stay in the bucket" in "".join(self.members[3].lines) or
                   not self.bucket.remains(), self.members[3].tail)
        self.assertTrue(self.bucket.remains())
        self.assertGreaterEqual(self.copied(), before)

    def test_a_restore_names_the_settings_that_it_drops(self):
        single = leatd.Server([], self.bucket.config())
        self.addCleanup(single.close)
        with api.Client(single.start().port) as client:
            settings = tiered.SETTINGS | {"nats.subjects": "bound.>"}
            self.assertEqual(client.create_topic("bound", 1, settings)[0], 0)
        self.until(lambda: b"bound.>" in b"".join(list(self.bucket.objects.values())))
        single.kill()
        self.quorum.place = lambda count, _: [[1, 2]] * count
        self.recover("1 topic from the bucket")
        self.assertIn("the setting nats.subjects=bound.> of bound is not restored",
                      "".join(self.members[3].lines))
        self.assertIn("bound", self.quorum.topic_ids)
        for node in self.members.values():  # Only node 3 has a reason to ask the bucket.
            self.until(lambda node=node: "is held" in tiered.warning(node.http_port))

    def test_an_empty_cluster_restores_the_topics(self):
        def own(value):
            return batch.build([(None, value, ())], tiered.BEGAN_MS, producer_id=7,
                               producer_epoch=0, sequence=0)
        self.log.fill(1)
        self.lead(2)
        self.log.append(own(b"of the first cluster"))
        self.log.fill(2)
        self.log.wait_tiered()
        with self.log.client() as client:
            self.assertEqual(client.delete_records("orders", 0, 3), (3, 0))
            client.ask("CreatePartitions", timeout_ms=60000, topics=[
                {"name": "orders", "count": 2, "assignments": [{"broker_ids": [1, 2]}]}])
        self.until(lambda: any("/start-" in key for key in list(self.bucket.objects)) and any(
            b'"partitions":2' in data for data in list(self.bucket.objects.values())))

        self.first_id = self.quorum.topic_ids["orders"]
        end = self.restore(is_interrupted=True)
        self.check_continues(1, end, 3)
        self.assertEqual({each.epoch for each in self.log.read(3, end).values()}, {0})
        self.lead(2)
        self.assertGreater(self.log.append(own(b"of the second, with the same producer id")), end)
        self.log.fill(2)
        self.log.wait_tiered()
        self.log.check(3)

        self.check_continues(1, self.restore(), 3)
        with self.log.client() as client:
            self.assertEqual(client.delete_topic("orders"), 0)
        tiered.release(self.members[2].http_port)
        # Only the mappings of the second cluster remain, of which the third knows nothing.
        self.until(lambda: all(key.endswith("/mapping") for key in self.bucket.remains()),
                   self.bucket.remains)


class TrashTest(Case):
    trash = '"1h"'

    def test_a_restore_undoes_a_deletion_on_a_store_that_refuses_conditions(self):
        def keys(text):
            return [key for key in list(self.bucket.objects) if text in key]

        def put(key, headers, body, plain=self.bucket.put):
            return (bucket.error(501, "NotImplemented") if headers["If-None-Match"] else
                    plain(key, headers, body))
        self.bucket.put = put
        self.create("orders", tiered.SETTINGS | {"min.insync.replicas": "1"})
        self.log.fill(3)
        end = self.log.wait_tiered()
        with self.log.client() as client:
            self.assertEqual(client.delete_records("orders", 0, 9), (9, 0))
            self.until(lambda: keys("/start-") and keys("/topics/"))
            self.assertEqual(client.delete_topic("orders"), 0)
        self.until(lambda: keys("/trash/") and not keys("/topics/"))
        self.quorum.place = lambda count, _: [[1, 2]] * count
        self.recover("1 topic from the bucket, with 0 missing", "--before", "2020-01-01T00:00:00Z")
        self.log.sent = {offset: self.log.sent[offset] for offset in range(end)}
        self.lead(1)
        self.log.check()

        with self.log.client() as client:
            self.assertEqual(client.alter_topic("orders", "retention.bytes", "1000")[0], 0)
        self.until(lambda: "is held" in tiered.warning(self.members[1].http_port))
        self.log.check()
        other = self.members[2]
        done = command.run(f"127.0.0.1:{other.port}", "bucket", "release", "--yes", "--format",
                           "json", "--http", f"127.0.0.1:{other.http_port}")
        (row,) = json.loads(done.out)
        self.assertEqual((done.code, row["start"], row["problems"]), (command.OK, 0, 0))
        self.assertGreater(row["retained_start"], 0)
        self.until(lambda: self.log.offset(tiered.EARLIEST) >= row["retained_start"])

    def leat(self, *args):
        node = self.members[2]
        return command.run(f"127.0.0.1:{node.port}", *args, "--http", f"127.0.0.1:{node.http_port}")

    def count(self, topic):
        return self.leat("sql", f"SELECT count(n) FROM {topic}", "--format", "csv").out.split()[1:]

    def test_a_sink_continues_after_an_undone_deletion(self):
        self.quorum.place = lambda count, _: [[1, 2]] * count
        self.create("orders", tiered.SETTINGS | {"min.insync.replicas": "1"})
        self.create("seen", {"retention.ms": "-1"})
        self.log.fill(2)
        end, total = self.log.wait_tiered(), len(self.log.sent)
        done = self.leat("sql", "CREATE SINK copy INTO seen AS SELECT _offset AS n FROM orders")
        self.assertEqual(done.code, command.OK, done.err)
        self.until(lambda: self.count("seen") == [str(total)], lambda: self.count("seen"))
        with self.log.client() as client:
            self.assertEqual(client.delete_topic("orders"), 0)
        self.until(lambda: any("/trash/" in key for key in list(self.bucket.objects)))
        self.recover("1 topic from the bucket", "--before", "2020-01-01T00:00:00Z")
        self.lead(1)
        self.assertEqual(self.log.append(tiered.filler(0)), end)
        self.until(lambda: self.leat("query", "resume", "copy") and
                   self.count("seen") != [str(total)])
        self.assertEqual(self.count("seen"), [str(total + 1)])

    def test_the_loss_of_an_object_is_accepted_through_any_node(self):
        self.create("orders", tiered.SETTINGS | {"min.insync.replicas": "1"})
        self.log.fill(3)
        self.log.wait_tiered()
        key = sorted(key for key in list(self.bucket.objects) if key.endswith((".v1", ".v2")))[1]
        following, first = (int(each) for each in key.split("/")[-1].split("-")[:2])
        del self.bucket.objects[key]
        done = command.run(f"127.0.0.1:{self.members[3].port}", "topic", "accept-loss", "orders",
                           f"{first}-{following - 1}", "-p", "0", "--yes")
        self.assertEqual(done.code, command.OK, done.err)
        wanted = [str(offset) for offset in self.log.sent if not first <= offset < following]
        done = self.leat("sql", "SELECT _offset FROM orders", "--format", "csv")
        self.assertEqual(done.out.split()[1:], wanted, done.err)


class OtherControllersTest(unittest.TestCase):

    def test_only_a_node_with_a_bucket_refuses_the_setting(self):
        block = self.enterContext(bucket.Bucket()).config()
        cluster = trio.start(self, count=2, routes=False, jetstream=False,
                             config=lambda number: block if number == 1 else "")

        def create(number):
            with api.Client(cluster[number].port, timeout_s=trio.WAIT_S) as client:
                return client.ask("CreateTopics", timeout_ms=60000, topics=[{
                    "name": "orders", "num_partitions": -1, "replication_factor": -1,
                    "assignments": [{"partition_index": 0, "broker_ids": [1, 2]}],
                    "configs": [{"name": "remote.storage.enable", "value": "true"}]}])["topics"][0]
        self.assertIn("Java brokers cannot read Leat's objects", create(1)["error_message"])
        self.assertEqual(create(2)["error_code"], 0)
        log = tiered.Log("orders", cluster.lead(2, "orders").port)
        log.fill(1)
        log.port = cluster.lead(1, "orders").port
        log.check()


if __name__ == "__main__":
    unittest.main()
