"""Groups change from the classic to the newer protocol and back while they are in use."""
# SPDX-License-Identifier: Apache-2.0
import struct
import unittest

import confluent_kafka

from lib import api
from lib import case
from lib import flex
from lib import raw
from lib.group_member import COORDINATOR_LOAD_IN_PROGRESS
from lib.group_member import DEADLINE_S
from lib.group_member import FENCED_INSTANCE
from lib.group_member import GROUP_NOT_FOUND
from lib.group_member import MEMBER_ID_REQUIRED
from lib.group_member import UNKNOWN_MEMBER
from lib.group_member import Member

SESSION_MS = 6000 * case.SLOWER
NULL = b"\xff" * 4  # as user data


class ChangeTest(case.ServerCase):

    config = """
        kafka {
            offsets.topic.num.partitions: 3
            group.initial.rebalance.delay.ms: 0
        }
    """

    def client(self):
        client = flex.Client(self.server.port)
        self.addCleanup(client.close)
        return client

    def classic(self, group, topic, **more):
        """A real consumer of the classic protocol."""
        consumer = confluent_kafka.Consumer({
            **case.connect(self.server.address), "group.id": group,
            "auto.offset.reset": "earliest", "session.timeout.ms": SESSION_MS,
            "heartbeat.interval.ms": 200, "enable.auto.commit": False, **more})
        self.addCleanup(consumer.close)
        consumer.subscribe([topic])
        return consumer

    @staticmethod
    def turn(consumers, members):
        for consumer in consumers:
            consumer.poll(0.02)
        for member in members:
            answer = member.beat()
            if answer["code"] not in (0, COORDINATOR_LOAD_IN_PROGRESS):
                raise AssertionError(answer)

    def held(self, consumers, members, topic_id):
        held = [[part.partition for part in consumer.assignment()] for consumer in consumers]
        return held + [member.owned.get(topic_id, []) for member in members]

    def settle(self, consumers, members, topic_id, counts):
        """Until they hold so many partitions each, all of them together."""

        def look():
            self.turn(consumers, members)
            held = self.held(consumers, members, topic_id)
            whole = sorted(p for parts in held for p in parts)
            return (sorted(len(parts) for parts in held) == sorted(counts)
                    and whole == list(range(sum(counts))))

        case.eventually(look, DEADLINE_S,
                        what=lambda: (self.held(consumers, members, topic_id), counts))

    def kind(self, client, group):
        return client.list_groups()[group][2]

    def change(self, strategy):
        client, topic = self.client(), self.make_topic(6)
        topic_id = client.topic_id(topic)
        # From its second rebalance on, librdkafka's sticky assignor writes user data, which keeps a
        # group classic. A silent member therefore delays the first one until both have joined.
        self.assertEqual(self.join(topic, [topic], "silent", strategy)["error_code"], 0)
        consumers = [self.classic(topic, topic, **{"partition.assignment.strategy": strategy})
                     for _ in range(2)]

        def have_joined():
            self.turn(consumers, [])
            return len(self.ask("DescribeGroups", groups=[topic])["groups"][0]["members"]) == 3

        case.eventually(have_joined, DEADLINE_S)
        left = self.ask("LeaveGroup", group_id=topic, members=[{"group_instance_id": "silent"}])
        self.assertEqual(left["members"][0]["error_code"], 0)
        self.settle(consumers, [], topic_id, [3, 3])
        self.assertEqual(self.kind(client, topic), "classic")
        consumers[0].commit(offsets=[confluent_kafka.TopicPartition(topic, 0, 5)],
                            asynchronous=False)
        member = Member(client, topic, "new", [topic])
        self.assertEqual(member.join()["code"], 0)
        self.assertEqual(self.kind(client, topic), "consumer")
        self.settle(consumers, [member], topic_id, [2, 2, 2])
        found = client.describe(topic)
        self.assertEqual(sorted(one["type"] for one in found["members"]), [0, 0, 1])
        self.assertEqual(client.committed(topic, None, -1, topic_id, 0)[0], 5)
        consumers[0].commit(offsets=[confluent_kafka.TopicPartition(topic, 0, 6)],
                            asynchronous=False)
        self.server.restart(kill=True)
        member.client = client = self.client()
        self.settle(consumers, [member], topic_id, [2, 2, 2])
        self.assertEqual(client.committed(topic, None, -1, topic_id, 0)[0], 6)
        self.assertEqual(member.leave()["code"], 0)
        self.assertEqual(self.kind(client, topic), "classic")
        self.settle(consumers, [], topic_id, [3, 3])
        self.assertEqual(client.describe(topic)["code"], GROUP_NOT_FOUND)
        self.server.restart(kill=True)
        self.settle(consumers, [], topic_id, [3, 3])
        client = self.client()
        self.assertEqual(self.kind(client, topic), "classic")
        self.assertEqual(client.committed(topic, None, -1, topic_id, 0)[0], 6)

    def test_to_the_newer_and_back_with_eager_members(self):
        self.change("range")

    def test_to_the_newer_and_back_with_cooperative_members(self):
        self.change("cooperative-sticky")

    def test_a_classic_member_joins_the_newer_group(self):
        client, topic = self.client(), self.make_topic(4)
        topic_id = client.topic_id(topic)
        member = Member(client, topic, "new", [topic])
        member.join()
        consumer = self.classic(topic, topic)
        self.settle([consumer], [member], topic_id, [2, 2])
        self.assertEqual(self.kind(client, topic), "consumer")
        consumer.close()
        self.settle([], [member], topic_id, [4])
        member.leave()
        self.assertEqual(client.list_groups()[topic], ["consumer", "Empty", "consumer"])
        # An empty group is of either kind, whoever comes first.
        again = self.classic(topic, topic)
        self.settle([again], [], topic_id, [4])
        self.assertEqual(self.kind(client, topic), "classic")
        again.close()
        late = Member(client, topic, "late", [topic])
        self.assertEqual(late.join()["assignment"], {topic_id: [0, 1, 2, 3]})
        self.assertEqual(self.kind(client, topic), "consumer")

    def test_other_groups_stay_what_they_are(self):
        client, topic = self.client(), self.make_topic(1)
        body = flex.raw.string(topic) + flex.struct.pack(">ii", 30000, 60000)
        body += flex.raw.string("") + flex.raw.string("connect")
        body += flex.raw.array([flex.raw.string("default") + flex.struct.pack(">i", 0)])
        reader = client.call(11, 2, body)
        self.assertEqual(reader.take("ih")[1], 0)
        answer = Member(client, topic, "new", [topic]).join()
        self.assertEqual(answer["code"], GROUP_NOT_FOUND)
        self.assertIn("does not use the consumer embedded protocol", answer["words"])
        self.assertEqual(self.kind(client, topic), "classic")

    def ask(self, name, **fields):
        with api.Client(self.server.port) as client:
            return client.ask(name, **fields)

    def join(self, group, topics, instance, protocol="p"):
        """Sends a classic JoinGroup. Without topics, its subscription cannot be decoded."""
        metadata = b"\0\0" + raw.array(list(map(raw.string, topics))) + NULL if topics else b""
        return self.ask("JoinGroup", group_id=group, group_instance_id=instance,
                        session_timeout_ms=600000, rebalance_timeout_ms=600000,
                        protocol_type="consumer",
                        protocols=[{"name": protocol, "metadata": metadata}])

    def sync(self, group, joined, *assignments):
        return self.ask("SyncGroup", group_id=group, member_id=joined["member_id"],
                        generation_id=joined["generation_id"], protocol_type="consumer",
                        protocol_name="p", assignments=[
                            {"member_id": joined["member_id"], "assignment": each}
                            for each in assignments])

    def test_an_administrator_removes_members_of_the_consumer_protocol(self):
        client, topic = self.client(), self.make_topic(2)
        members = [Member(client, topic, name, [topic], instance=instance)
                   for name, instance in (("static", "i"), ("dynamic", None), ("last", "j"))]
        self.assertEqual([each.join()["code"] for each in members], [0, 0, 0])

        def leave(*named):
            return [each["error_code"] for each in self.ask("LeaveGroup", group_id=topic, members=[
                {"member_id": member, "group_instance_id": instance} for member, instance in named]
            )["members"]]
        self.assertEqual(leave(("", "i"), ("dynamic", None), ("other", "j"), ("", "none")),
                         [0, 0, FENCED_INSTANCE, UNKNOWN_MEMBER])
        self.assertEqual([each.beat()["code"] for each in members[:2]], [UNKNOWN_MEMBER] * 2)
        self.settle([], members[2:], client.topic_id(topic), [2])
        self.assertEqual(self.join(topic, [topic], "classic")["error_code"], 0)
        self.assertEqual(leave(("last", "j")), [0])
        self.assertEqual(client.list_groups()[topic][1:], ["PreparingRebalance", "classic"])

    def test_a_group_whose_assignment_has_user_data_stays_classic(self):
        client, topic = self.client(), self.make_topic(1)
        for data, code in (NULL, 0), (bytes(4), 0), (b"\0\0\0\1x", GROUP_NOT_FOUND):
            group = f"{topic}-{data.hex()}"
            synced = self.sync(group, self.join(group, [topic], "i"), bytes(6) + data)
            self.assertEqual(synced["error_code"], 0)
            answer = Member(client, group, "new", [topic]).join()
            self.assertEqual(answer["code"], code)
        self.assertIn("custom assignor", answer["words"])
        self.assertEqual(client.list_groups()[group][1:], ["Stable", "classic"])

    def test_a_classic_member_gets_its_id_before_its_subscription_is_read(self):
        topic = self.make_topic(1)
        self.assertEqual(Member(self.client(), topic, "new", [topic]).join()["code"], 0)
        self.assertEqual(self.join(topic, None, None)["error_code"], MEMBER_ID_REQUIRED)

    def test_a_consumer_group_refuses_another_protocol_type_without_a_member_id(self):
        topic = self.make_topic(1)
        self.assertEqual(Member(self.client(), topic, "new", [topic]).join()["code"], 0)
        answer = self.ask("JoinGroup", group_id=topic, member_id="old", session_timeout_ms=600000,
                          rebalance_timeout_ms=600000, protocol_type="connect",
                          protocols=[{"name": "p", "metadata": b""}])
        self.assertEqual((answer["error_code"], answer["member_id"]), (23, ""))

    def test_a_static_member_changes_its_protocol_without_a_rebalance(self):
        client, topic = self.client(), self.make_topic(1)
        for group, topics, state in ((f"{topic}-more", [topic, "more"], "PreparingRebalance"),
                                     (topic, [topic], "Stable")):
            self.assertEqual(Member(client, group, "new", [topic], instance="i").join()["code"], 0)
            joined = self.join(group, topics, "i")
            self.assertEqual(client.list_groups()[group][1:], [state, "classic"])
        self.assertEqual(self.sync(topic, joined)["assignment"],
                         b"\0\0" + raw.array([raw.string(topic) + struct.pack(">ii", 1, 0)]) + NULL)


if __name__ == "__main__":
    unittest.main(verbosity=2)
