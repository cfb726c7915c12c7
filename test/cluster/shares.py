"""Share groups on a member, with partitions, share state and group each local or remote."""
# SPDX-License-Identifier: Apache-2.0
import struct
import time
import unittest
import uuid

from lib import api
from lib import batch
from lib import case
from lib import controller
from lib import leader
from lib import rights
from lib import share
from lib.cluster.coordinates import WithCoordinator

ACCEPT, RELEASE = 1, 2
GROUP = 32  # a config resource type
NO_TOPIC, NOT_COORDINATOR, INVALID_REQUEST, NOT_EMPTY = 3, 16, 42, 68
FENCED_LEADER, FENCED_STATE = 74, 124


def topic_id(name):
    return name.encode().ljust(16, b"\2")[:16]


def update(partition, start, *runs):
    """Returns a share state update record (changes since the snapshot), in Kafka's format."""
    key = (struct.pack(">hh", 1, 1) + b"g" + topic_id("jobs") + struct.pack(">i", partition))
    value = struct.pack(">hiiqb", 0, 0, 0, start, len(runs) + 1)
    return key, value + b"".join(struct.pack(">qqbhb", *run, 0) for run in runs) + b"\0"


class ShareCoordinator(leader.Leader):
    """A mock broker that is also a share coordinator, like Kafka's."""
    VERSIONS = {**leader.Leader.VERSIONS, "InitializeShareGroupState": (0, 0),
                "ReadShareGroupState": (0, 0), "WriteShareGroupState": (0, 1)}

    def __init__(self):
        self.states = {}        # by partition: (state epoch, start, batches)
        self.asked = []         # requests received, with their leader epochs
        self.errors = []        # error codes for the next requests
        super().__init__()

    def results(self, request, take):
        self.asked.append(request)
        return {"results": [{"topic_id": topic["topic_id"], "partitions": [
            {"partition": part["partition"], **(
                {"error_code": self.errors.pop(0)} if self.errors else take(part) or {})}
            for part in topic["partitions"]]} for topic in request["topics"]]}

    def on_initializesharegroupstate(self, request):
        return self.results(request, lambda part: self.states.update({
            part["partition"]: (part["state_epoch"], part["start_offset"], [])}))

    def on_readsharegroupstate(self, request):
        def state(part):
            epoch, start, batches = self.states[part["partition"]]
            return {"state_epoch": epoch, "start_offset": start, "state_batches": batches}
        return self.results(request, state)

    def on_writesharegroupstate(self, request):
        return self.results(request, lambda part: self.states.update({
            part["partition"]: (part["state_epoch"], part["start_offset"],
                                part["state_batches"])}))


class SharesTest(WithCoordinator):
    """The topic whose leadership moves is the share state topic."""
    topic = "__share_group_state"
    other_kind = ShareCoordinator

    def setUp(self):
        super().setUp()
        self.server = self.member
        self.controller.add(controller.record(
            4, "config", 0, resource_type=GROUP, resource_name="g",
            name="share.auto.offset.reset", value="earliest"))

    def lead(self, name, partitions=1):
        """Creates a topic whose only replica is on the member."""
        self.controller.add(
            controller.record(2, "topic", 0, name=name, topic_id=topic_id(name)),
            *(controller.record(3, "partition", 2, partition_id=i, topic_id=topic_id(name),
                                replicas=[7], isr=[7], leader=7, leader_epoch=0,
                                directories=[self.controller.folder])
              for i in range(partitions)))
        return uuid.UUID(bytes=topic_id(name))

    def produce(self, topic, *values):
        client = self.client()
        data = batch.build([(None, value, ()) for value in values], int(time.time() * 1000))
        answer = client.ask("Produce", 13, acks=-1, timeout_ms=10000, topic_data=[
            {"topic_id": topic.bytes, "partition_data": [{"index": 0, "records": data}]}])
        return answer["responses"][0]["partition_responses"][0]["error_code"]

    def states(self, partitions=(0,)):
        """Returns the start offset and the count of completed offsets for each partition of
        jobs."""
        answer = self.client().ask("ReadShareGroupStateSummary", 1, group_id="g", topics=[
            {"topic_id": topic_id("jobs"), "partitions": [
                {"partition": index, "leader_epoch": -1} for index in partitions]}])
        return {part["partition"]: -part["error_code"] or
                (part["start_offset"], part["delivery_complete_count"])
                for part in answer["results"][0]["partitions"]}

    def join(self, name, topic):
        """Joins the group and returns a consumer that is assigned the partition."""
        reader = share.Member(self, "g", f"reader-{next(case.names)}", topic)
        epoch = 0

        def beat():
            nonlocal epoch
            answer = reader.heartbeat(epoch, [name] if epoch == 0 else None)
            epoch = answer["epoch"] if answer["code"] == 0 else 0
            return answer
        self.until(beat, lambda answer: answer["assignment"] and topic in answer["assignment"])
        return reader

    def test_all_roles_are_here(self):
        topic = self.lead("jobs")
        self.lead("__consumer_offsets")
        self.until(lambda: self.produce(topic, b"a", b"b", b"c", b"d"), lambda code: code == 0)
        reader = self.join("jobs", topic)
        self.assertEqual(reader.take(), [(0, 3, 1)])
        answer = reader.acknowledge((0, 0, ACCEPT), (1, 1, RELEASE), (2, 2, ACCEPT))
        self.assertEqual(answer["ack"], {0: 0})

        self.member.kill()
        self.start()
        self.until(self.states, lambda states: states == {0: (1, 1)})
        reader = self.join("jobs", topic)
        self.assertEqual(reader.take(), [(1, 1, 2), (3, 3, 1)])

    def test_an_added_partition_starts_at_its_first_record(self):
        topic = self.lead("jobs")
        self.lead("__consumer_offsets")
        reader = self.join("jobs", topic)
        self.controller.add(controller.record(
            3, "partition", 2, partition_id=1, topic_id=topic.bytes, replicas=[7], isr=[7],
            leader=7, leader_epoch=0, directories=[self.controller.folder]))
        self.until(lambda: reader.heartbeat(0, ["jobs"])["assignment"],
                   lambda assigned: assigned == {topic: [0, 1]})
        self.assertEqual({index: state[0] for index, state in self.states((0, 1)).items()},
                         {0: -1, 1: 0})

    def test_an_administrator_sets_the_start(self):
        topic = self.lead("jobs")
        self.lead("__consumer_offsets")
        self.until(lambda: self.produce(topic, b"a", b"b", b"c", b"d"), lambda code: code == 0)
        reader = self.join("jobs", topic)
        self.assertEqual(reader.take(), [(0, 3, 1)])
        self.assertEqual(reader.acknowledge((0, 3, ACCEPT))["ack"], {0: 0})
        client = self.client()

        def described():
            answer = client.ask("DescribeShareGroupOffsets", 1, groups=[{
                "group_id": "g", "topics": None}])["groups"][0]
            return answer["error_code"] or [
                (part["start_offset"], part["lag"]) for each in answer["topics"]
                for part in each["partitions"]]

        def alter():
            return client.ask("AlterShareGroupOffsets", 0, group_id="g", topics=[
                {"topic_name": "jobs", "partitions": [{"partition_index": 0, "start_offset": 2}]}])
        self.assertEqual(described(), [(4, 0)])
        self.assertEqual(alter()["error_code"], NOT_EMPTY)
        self.assertEqual(reader.heartbeat(-1)["code"], 0)
        self.assertEqual(alter()["responses"][0]["partitions"][0]["error_code"], 0)
        self.assertEqual(described(), [(2, 2)])

        # The earlier share session has the old state, and is notified that it has ended.
        self.assertEqual(reader.fetch(epoch=-1)["code"], 0)
        reader = self.join("jobs", topic)
        self.assertEqual(reader.take(), [(2, 3, 1)])
        self.assertEqual(reader.acknowledge((2, 2, ACCEPT))["ack"], {0: 0})
        self.assertEqual(reader.heartbeat(-1)["code"], 0)
        answer = client.ask("DeleteGroups", 2, groups_names=["g"])
        self.assertEqual(answer["results"][0]["error_code"], 0)
        self.assertEqual(self.states(), {0: (-1, -1)})

    def test_another_broker_keeps_the_state(self):
        self.controller.assign(1, isr=[1], epoch=1)
        topic = self.lead("jobs")
        self.other.errors = [16, 14]    # NOT_COORDINATOR, then still loading: both are retried
        self.lead("__consumer_offsets")
        self.until(lambda: self.produce(topic, b"a", b"b", b"c", b"d"), lambda code: code == 0)
        reader = self.join("jobs", topic)
        epoch, start, _ = self.other.states[0]
        self.assertEqual((epoch, start), (2, -1))
        self.assertEqual(reader.take(), [(0, 3, 1)])
        self.assertEqual(self.other.states[0], (2, 0, []))

        # An acknowledgement completes once the coordinator has written it, after any retries.
        self.other.errors = [15, 3]
        self.assertEqual(reader.acknowledge((0, 0, ACCEPT), (2, 2, ACCEPT))["ack"], {0: 0})
        batch_2 = {"first_offset": 2, "last_offset": 2, "delivery_state": 2, "delivery_count": 1}
        self.assertEqual(self.other.states[0], (2, 1, [batch_2]))
        self.assertEqual(self.other.asked[-1]["topics"][0]["partitions"][0][
            "delivery_complete_count"], 1)

        # The state was reinitialized meanwhile: the coordinator's current state wins.
        self.other.states[0] = (3, 3, [])
        self.other.errors = [124]
        self.assertEqual(reader.acknowledge((1, 1, ACCEPT))["ack"], {0: 6})
        self.assertEqual(reader.take(), [(3, 3, 1)])

    def test_the_state_comes_and_goes(self):
        client = self.client()
        self.lead("jobs", 3)

        def ask(name, version, partition, **fields):
            answer = client.ask(name, version, group_id="g", topics=[
                {"topic_id": topic_id("jobs"), "partitions": [{"partition": partition, **fields}]}])
            return answer["results"][0]["partitions"][0]

        def read(partition, leader_epoch=0):
            answer = ask("ReadShareGroupState", 0, partition, leader_epoch=leader_epoch)
            return answer["error_code"] or (answer["state_epoch"], answer["start_offset"], [
                tuple(batch.values()) for batch in answer["state_batches"]])

        def write(partition, state_epoch, leader_epoch, start, *batches):
            names = ("first_offset", "last_offset", "delivery_state", "delivery_count")
            return ask("WriteShareGroupState", 1, partition, state_epoch=state_epoch,
                       leader_epoch=leader_epoch, start_offset=start, state_batches=[
                           dict(zip(names, each)) for each in batches])["error_code"]
        self.until(lambda: read(0), lambda answer: answer == INVALID_REQUEST)
        found = client.ask("FindCoordinator", 4, key_type=2, coordinator_keys=["g:id:0"])
        self.assertEqual(found["coordinators"][0]["node_id"], 7)
        for partition in (0, 1):
            answer = ask("InitializeShareGroupState", 0, partition, state_epoch=2, start_offset=-1)
            self.assertEqual(answer["error_code"], 0)
            self.assertEqual(read(partition, 5), (2, -1, []))
        self.assertEqual(write(0, 2, 5, 10, (12, 14, 2, 1), (15, 19, 0, 1)), 0)
        self.assertEqual(write(0, 2, 5, 10, (10, 11, 2, 1)), 0)
        self.assertEqual(read(0, 5), (2, 15, [(15, 19, 0, 1)]))
        self.assertEqual([write(0, 2, 4, 10), write(0, 1, 5, 10), read(0, 4), write(2, 2, 5, 10)],
                         [FENCED_LEADER, FENCED_STATE, FENCED_LEADER, INVALID_REQUEST])
        self.assertEqual(ask("ReadShareGroupState", 0, 3, leader_epoch=0)["error_code"], NO_TOPIC)

        self.move_away(epoch=1)
        self.until(lambda: read(0, 5), lambda answer: answer == NOT_COORDINATOR)
        self.other.write_pairs(update(0, -1, (17, 17, 2, 2), (18, 18, 4, 2)))
        self.other.write_pairs(update(0, 17), update(1, 3, (4, 4, 2, 1)))
        self.wait_copied()
        self.controller.assign(7, 1, isr=[7], epoch=2)
        self.until(lambda: read(0, 5), lambda answer: answer == (2, 19, [(19, 19, 0, 1)]))
        self.assertEqual(read(1, 5), (2, 3, [(4, 4, 2, 1)]))
        self.assertEqual(read(1, 4), FENCED_LEADER)
        self.assertEqual(ask("DeleteShareGroupState", 0, 1)["error_code"], 0)
        self.member.kill()
        self.start()
        client = self.client()
        self.until(lambda: read(1, 5), lambda answer: answer == INVALID_REQUEST)
        self.assertEqual(read(0, 6), (2, 19, [(19, 19, 0, 1)]))

    def test_only_brokers_may_ask_for_states(self):
        self.assertEqual(self.member.stop(), 0)
        self.member.write(f"127.0.0.1:{self.controller.port}", "broker", 7, "authorizer.class.name="
                          "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        self.start()

        def codes():
            client = self.client()
            answers = [client.ask(name, group_id="g", topics=[
                {"topic_id": topic_id("jobs"), "partitions": [{"partition": 0}]}])
                for name in rights.BETWEEN_BROKERS]
            return [each["results"][0]["partitions"][0]["error_code"] for each in answers]
        refusal = rights.REFUSALS[rights.CLUSTER]
        self.until(codes, lambda found: found == [refusal] * len(rights.BETWEEN_BROKERS))
        self.controller.add(controller.record(
            18, "access_control_entry", 0, id=b"\1" * 16, resource_type=rights.CLUSTER,
            resource_name="kafka-cluster", pattern_type=3, principal="User:ANONYMOUS", host="*",
            operation=rights.CLUSTER_ACTION, permission_type=3))
        self.until(codes, lambda found: refusal not in found)

    def test_the_log_of_states_stays_short(self):
        self.lead("jobs", 2)
        client = self.client()

        def topics(**fields):
            return [{"topic_id": topic_id("jobs"), "partitions": [
                {"partition": i, "state_epoch": 1, **fields} for i in range(2)]}]
        self.until(lambda: client.ask("InitializeShareGroupState", 0, group_id="g",
                                      topics=topics(start_offset=0)),
                   lambda answer: not answer["results"][0]["partitions"][1]["error_code"])
        file = client.schemas["WriteShareGroupState"]
        batches = [{"first_offset": i, "last_offset": i, "delivery_state": i % 2 * 2,
                    "delivery_count": 1} for i in range(10000)]
        codec = api.Codec(file.messages[0], 1)  # encode only once: it is slow
        data = b"\0" + codec.write(file.messages[0].root, {
            "group_id": "g", "topics": topics(start_offset=0, state_batches=batches)})

        def start():
            client.call(file.api.key, 1, data)
            return client.ask("ListOffsets", 7, topics=[{"name": self.topic, "partitions": [
                {"partition_index": 0, "timestamp": -2}]}])["topics"][0]["partitions"][0]["offset"]
        self.until(start, lambda offset: offset > 10)
        self.member.kill()
        self.start()
        self.until(lambda: self.states((0, 1)), lambda states: states == {
            i: (0, 5000) for i in range(2)})


if __name__ == "__main__":
    unittest.main()
