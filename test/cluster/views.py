"""NATS clients at one broker see the cluster's topics, whichever broker leads them."""
# SPDX-License-Identifier: Apache-2.0
import json
import threading
import unittest

from lib import case
from lib import controller
from lib import leader
from lib import leatd
from lib import nats
from lib.cluster.member import Member

READ, WRITE = 3, 4  # ACL operations
NOT_LEADER, NOT_ENOUGH_REPLICAS, TIMED_OUT, TOO_LARGE = 6, 19, 7, 10
NOT_AUTHORIZED, OUT_OF_ORDER, UNKNOWN_PRODUCER = 29, 45, 59


class ViewsTest(unittest.TestCase):
    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.leader = leader.Leader()
        self.addCleanup(self.leader.close)
        self.controller.add(controller.record(
            0, "register_broker", 4, broker_id=1, incarnation_id=b"\3" * 16, broker_epoch=1,
            end_points=[{"name": "INTERNAL", "host": "127.0.0.1", "port": self.leader.port,
                         "security_protocol": 0}],
            features=[], rack=None, fenced=False, log_dirs=[b"\4" * 16]))
        self.controller.add(controller.record(
            4, "config", 0, resource_type=2, resource_name="assigned", name="min.insync.replicas",
            value="1"))
        self.member = Member(f"127.0.0.1:{self.controller.port}", member="broker",
                             nats_port=leatd.free_port(),
                             extra="auto.create.topics.enable=false")
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))

    def start(self):
        self.member.start()
        case.eventually(lambda: self.member.report()["state"] == "running", 20 * leatd.SLOWER,
                        what=self.member.report)

    def client(self, subject=None):
        client = nats.Client(self.member.nats_port, 20 * leatd.SLOWER)
        self.addCleanup(client.close)
        if subject:
            client.send(f"SUB {subject} 1\r\n".encode())
            self.assertEqual(client.flush(), b"")
        return client

    @staticmethod
    def ask(client, payload, inbox="answers"):
        client.send(f"PUB kafka.assigned {inbox} {len(payload)}\r\n".encode() + payload + b"\r\n")
        return json.loads(client.message()[1])

    def publish(self, *payloads):
        """Publishes one at a time, waiting for each PubAck. Returns the offsets or errors."""
        inbox = f"_INBOX.{next(case.names)}"
        client = self.client(inbox)
        answers = [self.ask(client, each, inbox) for each in payloads]
        return [answer.get("offset", answer) for answer in answers]

    def take(self, client, count=1):
        """Offsets and values of the next records."""
        taken = []
        for _ in range(count):
            _, payload = client.message()
            head, value = payload.split(b"\r\n\r\n", 1)
            offset = next(line for line in head.split(b"\r\n") if line.startswith(b"Leat-Offset"))
            taken.append((int(offset.split()[1]), value))
        return taken

    def test_a_partition_that_another_broker_leads(self):
        self.leader.write(b"old")
        self.controller.assign(1, 2)
        self.start()
        reader = self.client("kafka.assigned.*")
        self.leader.write(b"a", b"b")
        self.assertEqual(self.take(reader, 2), [(1, b"a"), (2, b"b")])
        self.assertEqual(self.publish(b"c", b"d"), [3, 4])
        self.assertEqual(self.take(reader, 2), [(3, b"c"), (4, b"d")])
        self.assertEqual(self.member.stop(), 0, self.member.tail())

    def test_a_subscriber_continues_after_records_that_the_leader_has_deleted(self):
        self.controller.assign(1, 2)
        self.start()
        reader = self.client("kafka.assigned.0")
        self.leader.write(b"a")
        self.assertEqual(self.take(reader), [(0, b"a")])
        with self.leader.changed:
            self.leader.write(b"deleted")
            self.leader.start = 2
        self.leader.write(b"b")
        self.assertEqual(self.take(reader), [(2, b"b")])

    def test_a_fetch_for_an_earlier_subscriber_brings_the_next_one_nothing(self):
        def held_fetch(request):
            asked.set()
            self.leader.changed.wait_for(released.is_set)
            return fetch(request)
        asked, released = threading.Event(), threading.Event()
        fetch, self.leader.on_fetch = self.leader.on_fetch, held_fetch
        self.controller.assign(1, 2)
        self.start()
        earlier = self.client("kafka.assigned.0")
        self.assertTrue(asked.wait(20 * leatd.SLOWER))
        earlier.send(b"UNSUB 1\r\n")
        self.assertEqual(earlier.flush(), b"")
        self.leader.write(b"old")
        reader = self.client("kafka.assigned.0")
        released.set()
        self.leader.write(b"new")
        self.assertEqual(self.take(reader), [(1, b"new")])

    def test_what_may_have_been_written_is_written_once(self):
        self.controller.assign(1, 2)
        self.start()
        reader = self.client("kafka.assigned.>")
        self.leader.produce_errors = [(TIMED_OUT, True), (NOT_LEADER, False)]
        self.assertEqual(self.publish(b"a", b"b"), [0, 1])
        self.assertEqual(self.take(reader, 2), [(0, b"a"), (1, b"b")])
        self.assertEqual(len(self.leader.batches), 2)

    def test_a_rejected_retry_neither_duplicates_nor_loses_a_record(self):
        self.controller.assign(1, 2)
        self.start()
        for code in (UNKNOWN_PRODUCER, OUT_OF_ORDER, NOT_AUTHORIZED, TOO_LARGE):
            with self.subTest(code):
                end = self.leader.end
                self.leader.produce_errors = [(TIMED_OUT, True), (code, False)]
                first, second = self.publish(b"a", b"b")
                self.assertEqual((second, self.leader.end), (end + 1, end + 2))
                self.assertIn("it may have been written", first["error"]["description"])

    def test_an_unknown_producer_gets_a_new_id(self):
        self.controller.assign(1, 2)
        self.start()
        self.assertEqual(self.publish(b"a"), [0])
        self.leader.produce_errors = [(UNKNOWN_PRODUCER, False)]
        self.assertEqual(self.publish(b"b"), [1])
        self.assertEqual(len({key[0] for key in self.leader.sequences}), 2)

    def test_refusals(self):
        self.controller.assign(1, 2)
        self.start()
        client = self.client("answers")
        self.leader.produce_errors = [(NOT_ENOUGH_REPLICAS, False), (TOO_LARGE, False)]
        error = self.ask(client, b"a")["error"]
        self.assertEqual((error["code"], error["description"]), (
            503, "fewer replicas are in sync than min.insync.replicas; nothing was written"))
        self.assertEqual(self.ask(client, b"b")["error"]["err_code"], 10054)
        self.controller.assign(-1, 1, 2, epoch=1)
        self.assertTrue(case.eventually(lambda: "error" in self.ask(client, b"c"), 10))
        self.assertEqual(self.ask(client, b"d")["error"]["description"],
                         "the partition has no leader; nothing was written")

    def test_many_publishers_share_batches(self):
        self.controller.assign(1, 2)
        self.start()
        reader = self.client("kafka.assigned.0")
        offsets = []

        def publish(name):
            offsets.extend(self.publish(*(b"%d-%d" % (name, i) for i in range(50))))
        writers = [threading.Thread(target=publish, args=(name,)) for name in range(8)]
        for each in writers:
            each.start()
        taken = self.take(reader, 400)
        for each in writers:
            each.join()
        self.assertEqual([offset for offset, _ in taken], list(range(400)))
        self.assertEqual(sorted(offsets), list(range(400)))
        for name in range(8):
            self.assertEqual([value for _, value in taken if value.startswith(b"%d-" % name)],
                             [b"%d-%d" % (name, i) for i in range(50)])
        self.assertLess(len(self.leader.batches), 400)

    def test_leaders_change(self):
        """Leadership moves to the member and back; no record is lost or duplicated."""
        self.controller.assign(1, 7, isr=[1, 7])
        self.start()
        reader = self.client("kafka.assigned.0")
        self.assertEqual(self.publish(b"0", b"1"), [0, 1])
        case.eventually(
            lambda: [each["end"] for each in self.member.report("?topics=1")["copies"]] == [2],
            20 * leatd.SLOWER, what=lambda: self.member.report("?topics=1")["copies"])
        self.leader.produce_errors = [(NOT_LEADER, False)] * 1000
        self.controller.assign(7, 1, isr=[7], epoch=1)
        self.assertEqual(self.publish(b"2", b"3"), [2, 3])
        self.assertEqual(self.take(reader, 4), [(i, b"%d" % i) for i in range(4)])

        self.leader.produce_errors = []
        self.leader.elect(2, 2)
        for value in (b"2", b"3"):
            self.leader.write(value)  # as an in-sync follower would have them
        self.controller.assign(1, 7, isr=[1, 7], epoch=2)
        self.assertEqual(self.publish(b"4"), [4])
        self.assertEqual(self.take(reader), [(4, b"4")])

    def test_topics_come_and_grow(self):
        """The first records of new topics and partitions are delivered too."""
        self.start()
        reader = self.client("kafka.later.*")
        topic = b"\5" * 16

        def partition(index):
            return controller.record(3, "partition", 2, partition_id=index, topic_id=topic,
                                     replicas=[1], isr=[1], leader=1, directories=[bytes(16)])
        self.leader.write(b"first")
        self.controller.add(controller.record(2, "topic", 0, name="later", topic_id=topic),
                            partition(0))
        self.assertEqual(self.take(reader), [(0, b"first")])
        self.controller.add(partition(1))
        self.assertEqual(self.take(reader), [(0, b"first")])
        # Both partitions long-poll in one Fetch, so neither waits for the other's response.
        self.leader.wait(lambda leader: leader.together[-3:] == [2, 2, 2])
        self.controller.add(controller.record(9, "remove_topic", 0, topic_id=topic))

        def ask():
            client = self.client("answers")
            client.send(b"PUB kafka.later answers 1\r\nx\r\n")
            return json.loads(client.message()[1])
        case.eventually(lambda: "unknown topic" in str(ask()), 10, what=ask)

    def allow(self, operation):
        """Allows the operation on the topic for anonymous clients."""
        self.controller.add(controller.record(
            18, "access_control_entry", 0, id=bytes([operation]) * 16, resource_type=2,
            resource_name="assigned", pattern_type=3, principal="User:ANONYMOUS", host="*",
            operation=operation, permission_type=3))

    def test_the_clusters_acls_hold(self):
        self.member.write(f"127.0.0.1:{self.controller.port}", "broker", 7, "authorizer.class.name="
                          "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        self.controller.assign(1, 2)
        self.start()
        reader, client = self.client("kafka.assigned.0"), self.client()

        def publish():
            client.send(b"PUB kafka.assigned 1\r\nx\r\n")
            return client.flush()
        self.assertIn(b"Permissions Violation for Publish", publish())
        self.leader.write(b"hidden")
        self.leader.wait(lambda leader: (1, -1) in leader.asked)
        self.assertEqual(reader.flush(), b"")
        self.allow(READ)
        self.allow(WRITE)
        self.assertTrue(case.eventually(lambda: publish() == b"", 10))
        self.assertEqual(self.take(reader), [(1, b"x")])

    def test_a_subscriber_from_before_the_metadata(self):
        """Records that exist before the node has loaded the cluster metadata are not delivered."""
        self.leader.write(b"old")
        self.controller.assign(1, 2)
        self.member.start()
        reader = self.client("kafka.assigned.0")
        self.leader.write(b"new")
        self.assertEqual(self.take(reader), [(1, b"new")])


if __name__ == "__main__":
    unittest.main()
