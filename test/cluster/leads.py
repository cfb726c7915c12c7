"""leatd as leader: followers replicate, and all in-sync replicas have acknowledged records."""
# SPDX-License-Identifier: Apache-2.0
import threading
import time
import unittest

from lib import api
from lib import batch
from lib import case
from lib import controller
from lib import leatd
from lib.cluster.member import Member

BROKER_EPOCH = 900  # the follower's broker epoch


class Follower(api.Client):
    """Mock follower (broker 1) that fetches on demand."""

    def fetch(self, offset, last_epoch=-1, leader_epoch=0, epoch=BROKER_EPOCH, **more):
        answer = self.ask("Fetch", 18, replica_state={"replica_id": 1, "replica_epoch": epoch},
                          max_wait_ms=0, min_bytes=1, max_bytes=1 << 20, session_epoch=0,
                          topics=[{"topic_id": controller.ASSIGNED, "partitions": [
                              {"partition": 0, "current_leader_epoch": leader_epoch,
                               "fetch_offset": offset, "last_fetched_epoch": last_epoch,
                               "partition_max_bytes": 1 << 20}]}], **more)
        return answer["responses"][0]["partitions"][0]


class LeadsTest(unittest.TestCase):
    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(lambda: self.controller.close())
        self.controller.add(controller.record(
            0, "register_broker", 4, broker_id=1, incarnation_id=b"\3" * 16,
            broker_epoch=BROKER_EPOCH, end_points=[{"name": "INTERNAL", "host": "127.0.0.1",
                                                    "port": 1, "security_protocol": 0}],
            features=[], rack=None, fenced=False, log_dirs=[b"\4" * 16]))
        self.set_in_sync_min(1)
        self.member = Member(f"127.0.0.1:{self.controller.port}", member="broker",
                             extra="replica.lag.time.max.ms=1000\nbroker.session.timeout.ms=4000")
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))
        self.member.start()
        self.wait_running()

    def set_in_sync_min(self, count):
        self.controller.add(controller.record(
            4, "config", 0, resource_type=2, resource_name="assigned", name="min.insync.replicas",
            value=str(count)))

    def wait_running(self):
        case.eventually(lambda: self.member.report()["state"] == "running", 20 * leatd.SLOWER,
                        what=self.member.report)

    def client(self, kind=api.Client):
        client = kind(self.member.port)
        self.addCleanup(client.close)
        return client

    def produce(self, client, *values, acks=-1, timeout_ms=10000, **more):
        data = batch.build([(None, value, ()) for value in values], int(time.time() * 1000), **more)
        answer = client.ask("Produce", 13, acks=acks, timeout_ms=timeout_ms, topic_data=[
            {"topic_id": controller.ASSIGNED, "partition_data": [{"index": 0, "records": data}]}])
        part = answer["responses"][0]["partition_responses"][0]
        return part["error_code"], part["base_offset"]

    def wait_led(self, client):
        case.eventually(lambda: self.produce(client, b"0", acks=1) == (0, 0), 20 * leatd.SLOWER,
                        what=self.member.tail)

    @staticmethod
    def read(client, offset=0):
        """Returns the error code, the number of bytes and the high watermark."""
        part = client.ask("Fetch", 18, max_wait_ms=0, session_epoch=-1, topics=[
            {"topic_id": controller.ASSIGNED, "partitions": [
                {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
            )["responses"][0]["partitions"][0]
        return part["error_code"], len(part["records"] or b""), part["high_watermark"]

    def test_an_acknowledged_record_is_with_all_in_sync(self):
        client, follower = self.client(), self.client(Follower)
        self.assertEqual(self.produce(client, b"early")[0], 100)  # the topic id is unknown yet
        self.controller.assign(7, 1)
        self.wait_led(client)
        self.assertEqual(self.read(client)[2], 1)
        self.assertEqual(self.produce(client, b"1"), (0, 1))    # the only in-sync replica

        # The follower catches up and joins the ISR with its own broker epoch.
        self.assertGreater(len(follower.fetch(0)["records"]), 0)
        self.assertEqual(follower.fetch(2, last_epoch=0)["error_code"], 0)
        self.controller.wait(lambda c: c.isr == [7, 1])
        self.assertEqual(self.controller.changes[-1][1], (1, BROKER_EPOCH))

        answers = []
        waiting = threading.Thread(target=lambda: answers.append(self.produce(client, b"2")))
        waiting.start()
        self.assertTrue(case.eventually(lambda: follower.fetch(2, 0)["records"], 10))
        self.assertEqual(self.read(self.client(), 2), (0, 0, 2))  # not visible yet
        self.assertEqual(answers, [])
        # The follower may have the record before the leader has synced it.
        case.eventually(lambda: follower.fetch(3, last_epoch=0)["high_watermark"] == 3, 10)
        waiting.join(10)
        self.assertEqual(answers, [(0, 2)])
        self.assertEqual(self.produce(client, b"3", timeout_ms=200)[0], 7)  # no fetch: times out

        # A stale broker epoch and an unknown leader epoch are rejected.
        self.assertEqual(follower.fetch(3, 0, epoch=BROKER_EPOCH - 1)["error_code"], 6)
        self.assertEqual(follower.fetch(3, 0, leader_epoch=1)["error_code"], 75)

    def test_a_broker_without_a_replica_cannot_fetch(self):
        client, follower = self.client(), self.client(Follower)
        self.controller.assign(7, 3)
        self.wait_led(client)
        part = follower.fetch(0)  # UNKNOWN_LEADER_EPOCH: the leader's metadata may be behind
        self.assertEqual((part["error_code"], part["records"] or b""), (75, b""))

    def test_a_follower_that_falls_silent(self):
        client, follower = self.client(), self.client(Follower)
        self.controller.assign(7, 1, isr=[7, 1])
        self.wait_led(client)
        self.controller.change_errors = [41, 107]  # NOT_CONTROLLER, INELIGIBLE_REPLICA
        follower.fetch(1, last_epoch=0)
        self.assertEqual(self.produce(client, b"1"), (0, 1))  # completes once the ISR has shrunk
        self.assertEqual(self.controller.isr, [7])
        self.assertEqual(len(self.controller.changes), 3)
        report = self.member.report("?topics=1")["copies"][0]
        self.assertEqual((report["high"], report["followers"]),
                         (2, [{"id": 1, "end": 1, "in_sync": False}]))

    def test_without_controllers(self):
        """Another broker might be the leader by now, so only acks=all writes are accepted."""
        client = self.client()
        self.controller.assign(7, 1)
        self.wait_led(client)
        producer = {"producer_id": 5, "producer_epoch": 0}
        self.assertEqual(self.produce(client, b"a", sequence=0, **producer)[0], 0)
        self.assertEqual(self.produce(client, b"c", sequence=2, **producer)[0], 45)
        self.controller.close()
        self.assertTrue(case.eventually(lambda: self.produce(client, b"a", acks=1)[0] == 6,
                                        20 * leatd.SLOWER))
        self.assertEqual(self.produce(client, b"a")[0], 0)
        # Another leader may have the missing sequence number, so the producer is redirected.
        self.assertEqual(self.produce(client, b"c", sequence=2, **producer)[0], 6)

    def test_too_few_in_sync(self):
        client = self.client()
        self.set_in_sync_min(2)
        self.controller.assign(7, 1)
        self.wait_led(client)
        self.assertEqual(self.produce(client, b"a")[0], 19)
        self.assertEqual(self.read(client)[2], 0)
        follower = self.client(Follower)
        follower.fetch(0)
        follower.fetch(1, last_epoch=0)
        self.controller.wait(lambda c: c.isr == [7, 1])
        self.assertTrue(case.eventually(lambda: self.read(client)[2] == 1, 10))

    def test_nothing_is_acknowledged_while_the_leader_changes(self):
        """Records with a disk write in flight are not on any other replica either."""
        self.controller.assign(7, 1, isr=[7, 1])
        self.wait_led(self.client())
        answers, is_over = [], threading.Event()

        def write():
            client = api.Client(self.member.port)
            while not is_over.is_set():
                answers.append(self.produce(client, b"x" * 1000, timeout_ms=20))
            client.close()
        writers = [threading.Thread(target=write) for _ in range(8)]
        self.addCleanup(is_over.set)
        for each in writers:
            each.start()
        for epoch in range(1, 11):
            wanted = len(answers) + 20
            case.eventually(lambda wanted=wanted: len(answers) > wanted, 60 * case.SLOWER)
            first, other = (1, 7) if epoch % 2 else (7, 1)
            self.controller.assign(first, other, isr=[first, other], epoch=epoch)
        is_over.set()
        for each in writers:
            each.join()
        self.assertEqual({code for code, _ in answers} - {6, 7}, set())

    def test_the_leader_is_named(self):
        """A client at the wrong node gets the current leader in the response (KIP-951)."""
        client = self.client()
        self.controller.assign(1, 7, isr=[1, 7], epoch=3)

        def is_named(answer, partitions):
            part = answer["responses"][0][partitions][0]
            return (part["error_code"], part["current_leader"], answer["node_endpoints"]) == (
                6, {"leader_id": 1, "leader_epoch": 3},
                [{"node_id": 1, "host": "127.0.0.1", "port": 1, "rack": None}])
        data = batch.build([(None, b"x", ())], int(time.time() * 1000))
        for name, partitions, body in (
                ("Produce", "partition_responses", {"acks": -1, "topic_data": [
                    {"topic_id": controller.ASSIGNED, "partition_data": [
                        {"index": 0, "records": data}]}]}),
                ("Fetch", "partitions", {"session_epoch": -1, "topics": [
                    {"topic_id": controller.ASSIGNED, "partitions": [{"partition": 0}]}]})):
            with self.subTest(name):
                case.eventually(lambda: is_named(client.ask(name, **body), partitions), 10,
                                what=lambda: client.ask(name, **body))

    def test_a_waiting_session_learns_of_a_new_epoch_and_a_new_leader(self):
        client = self.client()
        self.controller.assign(7, 1)
        self.wait_led(client)
        for epoch, replicas, code in ((0, (7, 1), 74), (1, (1, 7), 6)):
            session = client.ask("Fetch", 18, session_epoch=0, topics=[
                {"topic_id": controller.ASSIGNED, "partitions": [
                    {"partition": 0, "fetch_offset": 1, "current_leader_epoch": epoch}]}])
            fetch = {"session_id": session["session_id"], "max_bytes": 1 << 20}
            self.assertEqual(client.ask("Fetch", 18, session_epoch=1, **fetch)["responses"], [])
            self.controller.assign(*replicas, epoch=epoch + 1)
            answer = client.ask("Fetch", 18, session_epoch=2, min_bytes=1, max_wait_ms=600000,
                                **fetch)
            self.assertEqual(answer["responses"][0]["partitions"][0]["error_code"], code)

    def test_what_a_stop_would_mean(self):
        def stop():
            return self.member.report()["stop"]
        self.assertEqual((stop()["safe"], stop()["why"]), (True, ""))
        self.controller.assign(7, 1, isr=[7])
        self.assertTrue(case.eventually(lambda: not stop()["safe"], 10))
        self.assertEqual(stop()["why"], "no other broker has all records of assigned-0 yet")
        self.controller.assign(7, 1, isr=[7, 1], epoch=1)
        case.eventually(lambda: stop()["safe"], 10, what=stop)
        self.set_in_sync_min(2)
        case.eventually(lambda: stop()["without_replicas"] == 1, 10, what=stop)
        self.assertIn("assigned-0 would have 1 in sync", stop()["why"])
        self.set_in_sync_min(" +1")  # a controller stores the value as it was written
        case.eventually(lambda: stop()["safe"], 10, what=stop)

    def test_another_leader(self):
        client, follower = self.client(), self.client(Follower)
        self.controller.assign(7, 1, isr=[7, 1])
        self.wait_led(client)
        answers = []
        waiting = threading.Thread(target=lambda: answers.append(self.produce(client, b"lost")))
        waiting.start()
        self.assertTrue(case.eventually(lambda: follower.fetch(1, 0)["records"], 10))
        self.controller.assign(1, 7, isr=[1, 7], epoch=1)
        waiting.join(10)
        self.assertEqual(answers[0][0], 6)  # the producer finds the new leader
        self.assertEqual(self.read(client)[0], 6)

        # Leader again after a crash; the other broker has continued in an epoch unknown here.
        self.member.kill()
        self.controller.assign(7, 1, isr=[7, 1], epoch=2)
        self.member.start()
        self.wait_running()
        client, follower = self.client(), self.client(Follower)
        self.assertEqual([each["previous_broker_epoch"] for each in self.controller.registrations],
                         [-1, self.controller.epochs[0]])  # signals that no data was lost
        self.assertTrue(case.eventually(
            lambda: self.produce(client, b"new", acks=1) == (0, 2), 20 * leatd.SLOWER))
        part = follower.fetch(9, last_epoch=1, leader_epoch=2)
        self.assertEqual(part["diverging_epoch"], {"epoch": 0, "end_offset": 2})
        self.assertEqual(part["records"], b"")

        def latest():
            answer = client.ask("ListOffsets", replica_id=-1, topics=[
                {"name": "assigned", "partitions": [{"partition_index": 0, "timestamp": -1}]}])
            part = answer["topics"][0]["partitions"][0]
            return part["error_code"], part["offset"]
        # consumers may have seen a later high watermark (KIP-207)
        self.assertEqual(latest(), (78, -1))
        follower.fetch(3, last_epoch=2, leader_epoch=2)
        self.assertEqual(latest(), (0, 3))


if __name__ == "__main__":
    unittest.main()
