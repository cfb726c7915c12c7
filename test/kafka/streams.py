"""Streams groups: task assignment and handover, topic creation, and Kafka's error responses."""
# SPDX-License-Identifier: Apache-2.0
import struct
import unittest

from lib import api
from lib import case

INVALID_REQUEST, NON_EMPTY, STALE_EPOCH, INVALID_CONFIG = 42, 68, 113, 40
UNKNOWN_MEMBER, UNSUPPORTED, GROUP_FULL, FENCED_INSTANCE, UNRELEASED_INSTANCE = 25, 35, 81, 82, 111
GROUP, APPEND = 32, 2
DEADLINE_S = 30 * case.SLOWER

# Requests to Kafka 4.3.0 and its responses: (description, request, response). The first three are
# sent before the group has a member "a" that reads the topic "in", the others after.
REFUSED = (
    ("no such group",
     "0058000000000002000268620007683331303237026100000005000000000000ffffffffff00000000ff"
     "0000000000",
     "00000002000000000000452053747265616d732067726f757020683331303237206e6f7420666f756e64"
     "2e010000000000000000000000000000000001000000000000000000"),
    ("a join without topology",
     "00580000000000040002686200076833313032370261000000000000000000000000ea60ff0101010470"
     "2d61ff0100000000",
     "000000040000000000002a2d546f706f6c6f6779206d757374206265206e6f6e2d6e756c6c207768656e"
     "202872652d296a6f696e696e672e010000000000000000000000000000000001000000000000000000"),
    ("a changelog with partitions",
     "005800000000000b0002686200076833313032370261000000000000000000000000ea60010000000002"
     "02300203696e01020c782d6368616e67656c6f670000000300000100010101000001010104702d61ff01"
     "00000000",
     "0000000b00000000000082584368616e67656c6f6720746f70696320782d6368616e67656c6f67206d75"
     "7374206861766520616e20756e646566696e656420706172746974696f6e20636f756e742c2062757420"
     "69742069732073657420746f20332e010000000000000000000000000000000001000000000000000000"),
    ("another topology",
     "00580000000000120002686200076833313032370262000000000000000000000000ea60010000000002"
     "02300303696e046f75740101010101000001010104702d62ff0100000000",
     "000000120000000000002a28546f706f6c6f6779207570646174657320617265206e6f7420737570706f"
     "72746564207965742e010000000000000000000000000000000001000000000000000000"),
    ("a stranger",
     "0058000000000014000268620007683331303237037a7a00000003000000000000ffffffffff00000000"
     "ff0000000000",
     "00000014000000000000192b4d656d626572207a7a206973206e6f742061206d656d626572206f662067"
     "726f7570206833313032372e010000000000000000000000000000000001000000000000000000"),
    ("an epoch ahead",
     "0058000000000016000268620007683331303237026100000003000000000000ffffffffff00000000ff"
     "0000000000",
     "000000160000000000006ea0015468652073747265616d732067726f7570206d656d6265722068617320"
     "612067726561746572206d656d6265722065706f636820283329207468616e20746865206f6e65206b6e"
     "6f776e206279207468652067726f757020636f6f7264696e61746f72202832292e20546865206d656d62"
     "6572206d757374206162616e646f6e20616c6c2069747320706172746974696f6e7320616e642072656a"
     "6f696e2e010000000000000000000000000000000001000000000000000000"),
)
REFUSED_EARLY = 3


def topic_info(name, partitions=0, **configs):
    return {"name": name, "partitions": partitions, "replication_factor": -1, "topic_configs": [
        {"key": key.replace("_", "."), "value": value} for key, value in configs.items()]}


def ids(tasks):
    """Returns the tasks as {subtopology: partitions}."""
    return None if tasks is None else {each["subtopology_id"]: each["partitions"] for each in tasks}


class Member:
    """A thread of a word count application, with its own connection."""

    def __init__(self, test, group, name, source, **fields):
        self.client = api.Client(test.server.port, client_id=name)
        test.addCleanup(self.client.close)
        self.test, self.group, self.name, self.fields = test, group, name, fields
        self.epoch, self.tasks, self.statuses, self.tells = 0, {}, [], False
        words, counts = f"{group}-words-repartition", f"{group}-counts-changelog"
        self.topology = {"subtopologies": [
            {"subtopology_id": "0", "source_topics": [source], "repartition_sink_topics": [words]},
            {"subtopology_id": "1", "repartition_source_topics": [
                topic_info(words, cleanup_policy="delete", retention_ms="-1")],
             "state_changelog_topics": [topic_info(counts, cleanup_policy="compact")]}]}

    def ask(self, epoch, **fields):
        fields.setdefault("instance_id", self.fields.get("instance_id"))
        return self.client.ask("StreamsGroupHeartbeat", group_id=self.group, member_id=self.name,
                               member_epoch=epoch, **fields)

    def joining(self):
        return {"topology": self.topology, "rebalance_timeout_ms": 60000,
                "process_id": f"process-{self.name}", "active_tasks": [], "standby_tasks": [],
                "warmup_tasks": [], "task_offsets": [], "task_end_offsets": [], **self.fields}

    def beat(self, **fields):
        """Sends one heartbeat like the Java client and returns the response."""
        if self.epoch == 0:
            fields = {**self.joining(), **fields}
        elif self.tells:
            fields = {"active_tasks": [{"subtopology_id": key, "partitions": value}
                                       for key, value in self.tasks.items()],
                      "standby_tasks": [], "warmup_tasks": [], **fields}
        answer = self.ask(self.epoch, **fields)
        self.test.assertEqual(answer["error_code"], 0, answer)
        self.epoch, self.tells = answer["member_epoch"], answer["active_tasks"] is not None
        self.statuses = [each["status_code"] for each in answer["status"]]
        if self.tells:
            self.tasks = ids(answer["active_tasks"])
        return answer

    def until(self, tasks):
        case.eventually(lambda: self.beat() and self.tasks == tasks, DEADLINE_S)


class StreamsTest(case.ServerCase):

    config = """
        kafka {
            offsets.topic.num.partitions: 3
            group.streams.initial.rebalance.delay.ms: 0
            group.streams.assignment.interval.ms: 0
            group.streams.max.assignment.interval.ms: 600000
            group.streams.max.size: 3
        }
    """

    def setUp(self):
        super().setUp()
        self.client = api.Client(self.server.port)
        self.addCleanup(self.client.close)
        self.topic = self.make_topic(partitions=4)
        self.group = "g" + self.topic

    def member(self, name, **fields):
        return Member(self, self.group, name, self.topic, **fields)

    def described(self):
        return self.client.ask("StreamsGroupDescribe", group_ids=[self.group])["groups"][0]

    def commit(self, member, epoch, partition):
        topics = [{"name": self.topic, "partitions": [
            {"partition_index": partition, "committed_offset": 7}]}]
        answer = member.client.ask("OffsetCommit", 9, group_id=self.group, member_id=member.name,
                                   generation_id_or_member_epoch=epoch, topics=topics)
        return answer["topics"][0]["partitions"][0]["error_code"]

    def shared(self, **fields):
        """Returns two members that own half of the tasks each. The first has the fields."""
        one, two = self.member("one", **fields), self.member("two")
        one.until({"0": [0, 1, 2, 3], "1": [0, 1, 2, 3]})
        two.beat()
        one.until({"0": [0, 1], "1": [0, 1]})
        one.beat()
        two.until({"0": [2, 3], "1": [2, 3]})
        two.beat()
        return one, two

    def test_tasks_are_shared_and_handed_over(self):
        one, two = self.shared()
        group = self.described()
        self.assertEqual((group["error_code"], group["group_state"]), (0, "Stable"))
        self.assertEqual(group["group_epoch"], group["assignment_epoch"])
        self.assertEqual(len(group["members"]), 2)
        changelog = group["topology"]["subtopologies"][1]["state_changelog_topics"][0]
        self.assertEqual(changelog["partitions"], 4)
        settings = self.raw().describe_topic(changelog["name"])
        self.assertEqual(settings["cleanup.policy"], "compact")
        listed = self.client.ask("ListGroups", types_filter=["streams"])["groups"]
        self.assertIn((self.group, "streams", "Stable"), [
            (each["group_id"], each["group_type"], each["group_state"]) for each in listed])
        self.assertEqual(two.ask(-1)["member_epoch"], -1)
        one.until({"0": [0, 1, 2, 3], "1": [0, 1, 2, 3]})

    def test_a_static_member_returns_to_its_tasks(self):
        one, two = self.shared(instance_id="i")
        again = self.member("again", instance_id="i", process_id="process-one",
                            user_endpoint={"host": "elsewhere", "port": 1})
        self.assertEqual(again.ask(0, **again.joining())["error_code"], UNRELEASED_INSTANCE)
        self.assertEqual(one.ask(one.epoch, instance_id="other")["error_code"], UNKNOWN_MEMBER)
        self.assertEqual(two.ask(two.epoch, instance_id="i")["error_code"], FENCED_INSTANCE)
        self.assertEqual(one.ask(-2)["member_epoch"], -2)
        self.server.restart(kill=True)
        self.client = one.client = two.client = again.client = api.Client(self.server.port)
        self.addCleanup(self.client.close)
        case.eventually(lambda: self.described()["error_code"] == 0, DEADLINE_S)
        self.assertEqual({each["member_id"]: (each["instance_id"], each["member_epoch"])
                          for each in self.described()["members"]},
                         {"one": ("i", -2), "two": (None, two.epoch)})
        self.assertIsNone(two.beat()["active_tasks"])
        again.beat()
        self.assertEqual((again.epoch, again.tasks), (two.epoch, one.tasks))
        self.assertEqual(self.described()["group_epoch"], two.epoch)
        self.assertEqual(self.commit(again, again.epoch, 0), 0)
        self.assertEqual(one.ask(one.epoch)["error_code"], FENCED_INSTANCE)
        self.assertEqual(again.ask(-1)["member_epoch"], -1)
        two.until({"0": [0, 1, 2, 3], "1": [0, 1, 2, 3]})

    def test_a_static_member_keeps_its_place_in_a_full_group(self):
        one, _ = self.shared(instance_id="i", user_endpoint={"host": "one", "port": 1})
        self.member("three").beat()
        self.assertEqual(one.ask(-2)["error_code"], 0)
        late = self.member("late", instance_id="j")
        self.assertEqual(late.ask(0, **late.joining())["error_code"], GROUP_FULL)
        self.member("again", instance_id="i").beat()
        self.assertFalse([each for each in self.described()["members"] if each["user_endpoint"]])

    def test_offsets_of_tasks_are_described(self):
        reached = [{"subtopology_id": "1", "partition": 2, "offset": 1 << 40}]
        ends = [{"subtopology_id": "1", "partition": 2, "offset": 1 << 41}]
        one = self.member("one", task_offsets=reached)
        answer = one.beat()
        self.assertEqual((answer["task_offset_interval_ms"], answer["acceptable_recovery_lag"],
                          answer["topology_description_required"]), (60000, 10000, False))
        for name, value in (("task.offset.interval.ms", 15000),
                            ("acceptable.recovery.lag", 1 << 33)):
            self.assertEqual(
                self.client.alter_setting(GROUP, self.group, f"streams.{name}", str(value))[0], 0)
        answer = one.beat(task_end_offsets=ends)
        self.assertEqual((answer["task_offset_interval_ms"], answer["acceptable_recovery_lag"]),
                         (15000, 1 << 33))
        member, = self.described()["members"]
        self.assertEqual((member["task_offsets"], member["task_end_offsets"]), (reached, ends))

    def test_a_repeated_tag_task_offset_or_subtopology_is_refused(self):
        one = self.member("one")
        offsets = [{"subtopology_id": sub, "partition": index, "offset": 7}
                   for sub, index in (("1", 2), ("0", 2), ("1", 0))]
        tags = [{"key": key, "value": "1"} for key in ("zone", "rack")]
        for name, items in (("task_offsets", offsets), ("task_end_offsets", offsets),
                            ("client_tags", tags)):
            answer = one.ask(0, **{**one.joining(), name: items + items[:1]})
            self.assertEqual(answer["error_code"], INVALID_REQUEST, name)
            self.assertIn("duplicate", answer["error_message"])
        topology = {"subtopologies": [{**sub, "subtopology_id": "0"}
                                      for sub in one.topology["subtopologies"]]}
        self.assertEqual(one.ask(0, **{**one.joining(), "topology": topology})["error_code"], 130)
        one.beat()
        one.beat(task_offsets=offsets, task_end_offsets=offsets, client_tags=tags)

    def test_tasks_go_to_the_members_that_report_their_state(self):
        setting = GROUP, self.group, "streams.num.standby.replicas"
        self.assertEqual(self.client.alter_setting(*setting, "1")[0], 0)
        states = {"a": {2: 90, 0: 5, 9: 1}, "b": {3: 90, 1: 5}, "c": {0: 80, 3: 5, 1: 70, 2: 6}}
        source = f"{self.topic}-late"  # nothing is assigned before it exists
        members = [Member(self, self.group, name, source, task_offsets=[
            {"subtopology_id": sub, "partition": index, "offset": offset}
            for index, offset in state.items() for sub in ("1", "unknown")])
            for name, state in states.items()]
        for member in members:
            member.beat()
        self.make_topic(name=source, partitions=4)
        case.eventually(lambda: members[0].beat() and members[0].tasks, DEADLINE_S)
        self.assertEqual({each["member_id"]: [ids(each["target_assignment"][role]).get("1")
                                              for role in ("active_tasks", "standby_tasks")]
                          for each in self.described()["members"]},
                         {"a": [[2], [0]], "b": [[3], [1]], "c": [[0, 1], [2, 3]]})

    def test_an_endpoint_lists_only_topics_of_which_it_has_partitions(self):
        small = self.make_topic(partitions=1)
        members = [self.member(name, user_endpoint={"host": name, "port": 1}) for name in "ab"]
        for member in members:
            member.topology = {"subtopologies": [
                {"subtopology_id": "0", "source_topics": [self.topic, small]}]}
            member.beat()
        members[0].until({"0": [0, 1]})
        members[0].beat()
        members[1].until({"0": [2, 3]})
        endpoints = members[1].beat(endpoint_information_epoch=0)["partitions_by_user_endpoint"]
        self.assertEqual([{part["topic"]: part["partitions"] for part in each["active_partitions"]}
                          for each in endpoints],
                         [{self.topic: [0, 1], small: [0]}, {self.topic: [2, 3]}])

    def test_an_empty_group_of_any_kind_has_no_pending_assignment(self):
        reading = {"subscribed_topic_names": [self.topic]}
        for kind, fields in (
                ("Streams", self.member("one").joining()), ("Share", reading),
                ("Consumer", {**reading, "rebalance_timeout_ms": 60000, "topic_partitions": []})):
            sender = {"group_id": self.group + kind, "member_id": "one"}
            self.client.ask(f"{kind}GroupHeartbeat", member_epoch=0, **sender, **fields)
            self.client.ask(f"{kind}GroupHeartbeat", member_epoch=-1, **sender)
            group, = self.client.ask(f"{kind}GroupDescribe",
                                     group_ids=[self.group + kind])["groups"]
            self.assertEqual((group["group_state"], group["assignment_epoch"]),
                             ("Empty", group["group_epoch"]), kind)

    def test_a_member_is_told_which_tags_it_lacks(self):
        setting = GROUP, self.group, "streams.rack.aware.assignment.tags"
        one = self.member("one", client_tags=[{"key": "rack", "value": "1"}])
        one.until({"0": [0, 1, 2, 3], "1": [0, 1, 2, 3]})
        self.assertEqual(self.client.alter_setting(*setting, "zone, rack,row")[0], 0)
        self.assertEqual(self.client.alter_setting(*setting, "hall", APPEND)[0], INVALID_CONFIG)
        self.assertEqual(self.client.alter_setting(*setting, "x" * 256)[0], INVALID_CONFIG)
        status, = one.beat()["status"]
        self.assertEqual(status["status_code"], 6)
        self.assertIn("[zone, row]", status["status_detail"])
        self.assertEqual(one.ask(one.epoch, version=0)["status"], [])
        self.assertEqual(self.client.alter_setting(*setting, "rack")[0], 0)
        self.assertEqual(one.beat()["status"], [])

    def test_no_description_of_a_topology_is_stored(self):
        self.member("one").beat()
        for is_wanted, status in ((False, 0), (True, 1)):
            group, = self.client.ask("StreamsGroupDescribe", group_ids=[self.group],
                                     include_topology_description=is_wanted)["groups"]
            self.assertEqual((group["topology_description"], group["topology_description_status"],
                              group["assignor_name"]), (None, status, "sticky"))
        answer = self.client.ask("StreamsGroupTopologyDescriptionUpdate", group_id=self.group,
                                 member_id="one")
        self.assertEqual(answer["error_code"], UNSUPPORTED)

    def test_a_shutdown_is_requested_while_leaving(self):
        one, two = self.shared()
        self.assertEqual(one.ask(-1, shutdown_application=True)["error_code"], 0)
        two.beat()
        self.assertEqual(two.statuses, [4])

    def test_a_member_needs_no_process_id(self):
        self.member("one", process_id=None).until({"0": [0, 1, 2, 3], "1": [0, 1, 2, 3]})
        self.assertEqual([each["process_id"] for each in self.described()["members"]], [""])

    def test_a_member_that_missed_its_tasks_gets_those_of_the_next_target(self):
        one, _ = self.shared()
        nothing = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}

        def change(name, value):
            self.assertEqual(self.client.alter_setting(GROUP, self.group, name, value)[0], 0)
        self.assertEqual(ids(one.beat(**nothing)["active_tasks"]), {"0": [0, 1], "1": [0, 1]})
        change("streams.assignment.interval.ms", "600000")
        change("streams.num.standby.replicas", "1")
        self.assertIsNone(one.beat(**nothing)["active_tasks"])
        change("streams.assignment.interval.ms", "0")
        self.assertEqual(ids(one.beat()["standby_tasks"]), {"1": [2, 3]})

    def test_offsets_of_members(self):
        one, two = self.shared()
        since = two.epoch
        self.assertEqual(self.commit(two, since, 2), 0)
        three = self.member("three")
        three.beat()
        case.eventually(lambda: two.beat() and two.epoch > since, DEADLINE_S)
        kept = two.tasks["0"][0]
        self.assertEqual(self.commit(two, since, kept), 0)  # owned since that epoch
        self.assertEqual(self.commit(two, since, 0), STALE_EPOCH)
        self.assertEqual(self.commit(two, two.epoch + 9, kept), STALE_EPOCH)
        delete = self.client.ask("DeleteGroups", groups_names=[self.group])
        self.assertEqual(delete["results"][0]["error_code"], NON_EMPTY)
        for member in (one, two, three):
            member.ask(-1)
        self.assertEqual(self.described()["group_state"], "Empty")
        delete = self.client.ask("DeleteGroups", groups_names=[self.group])
        self.assertEqual(delete["results"][0]["error_code"], 0)
        self.assertNotEqual(self.described()["error_code"], 0)

    def test_a_restart_changes_nothing(self):
        one, two = self.shared()
        before = self.described()
        self.server.kill()
        self.server.start()
        again = api.Client(self.server.port)
        self.addCleanup(again.close)

        def described():
            group = again.ask("StreamsGroupDescribe", group_ids=[self.group])["groups"][0]
            return None if group["error_code"] else group

        self.assertEqual(case.eventually(described, DEADLINE_S), before)
        one.client, two.client = again, again
        for member in (one, two):
            epoch = member.epoch
            answer = member.beat()
            self.assertEqual((answer["member_epoch"], answer["active_tasks"]), (epoch, None))

    def test_standby_tasks_and_endpoints(self):
        setting = GROUP, self.group, "streams.num.standby.replicas"
        self.assertEqual(self.raw().alter_setting(*setting, "3")[0], INVALID_CONFIG)
        self.assertEqual(self.raw().alter_setting(*setting, "1")[0], 0)
        one = self.member("one", user_endpoint={"host": "one", "port": 7001})
        two = self.member("two", user_endpoint={"host": "two", "port": 7002})
        one.until({"0": [0, 1, 2, 3], "1": [0, 1, 2, 3]})
        two.beat()
        one.until({"0": [0, 1], "1": [0, 1]})

        def standby():
            one.beat()
            two.beat()
            members = {each["member_id"]: each for each in self.described()["members"]}
            return [ids(members[name]["assignment"]["standby_tasks"]) for name in ("one", "two")]

        case.eventually(lambda: standby() == [{"1": [2, 3]}, {"1": [0, 1]}], DEADLINE_S)
        answer = one.beat(endpoint_information_epoch=-1)
        ends = {each["user_endpoint"]["port"]: each
                for each in answer["partitions_by_user_endpoint"]}
        active = {each["topic"]: each["partitions"] for each in ends[7002]["active_partitions"]}
        self.assertEqual(active[self.topic], [2, 3])
        self.assertEqual(ends[7001]["standby_partitions"][0]["partitions"], [2, 3])

    def test_what_is_missing_is_told(self):
        one = Member(self, self.group, "one", "missing-" + self.topic)
        self.assertEqual(one.beat()["status"][0]["status_detail"],
                         f"Source topics missing-{self.topic} are missing.")
        self.assertEqual((one.statuses, self.described()["group_state"]), ([1], "NotReady"))
        one.beat(shutdown_application=True)
        self.assertEqual(one.statuses, [1, 4])
        two = self.member("two")
        two.topology["subtopologies"][1]["state_changelog_topics"][0]["topic_configs"] = [
            {"key": "no.such.setting", "value": "1"}]
        two.group = self.group + "-2"

        def words():
            status = two.beat()["status"]
            return status and "Creation failed" in status[0]["status_detail"]

        case.eventually(words, DEADLINE_S)

    def test_a_group_changes_its_kind_when_it_is_empty(self):
        one = self.member("one")
        one.beat()
        join = {"group_id": self.group, "session_timeout_ms": 10000, "rebalance_timeout_ms": 10000,
                "protocol_type": "consumer",
                "protocols": [{"name": "range", "metadata": b"\0\0\0\0\0\0"}]}
        self.assertNotEqual(self.client.ask("JoinGroup", 3, **join)["error_code"], 0)
        one.ask(-1)
        answer = self.client.ask("JoinGroup", 3, **join)
        self.assertEqual(answer["error_code"], 0, answer)
        one.epoch = 0
        self.assertEqual(one.ask(0, **{"topology": one.topology, "rebalance_timeout_ms": 1000,
                                       "process_id": "p", "active_tasks": [], "standby_tasks": [],
                                       "warmup_tasks": []})["error_code"], 69)
        self.client.ask("LeaveGroup", 2, group_id=self.group, member_id=answer["member_id"])
        one.beat()

    def replay(self, rows):
        for what, request, answer in rows:
            frame = bytes.fromhex(request)
            self.client.socket.sendall(struct.pack(">i", len(frame)) + frame)
            _, reader = self.client.receive()
            self.assertEqual(reader.data.hex(), answer, what)

    def test_refusals_are_those_of_kafka(self):
        self.make_topic(partitions=4, name="in")
        self.replay(REFUSED[:REFUSED_EARLY])
        member = self.client.ask(
            "StreamsGroupHeartbeat", group_id="h31027", member_id="a", rebalance_timeout_ms=60000,
            topology={"subtopologies": [{"subtopology_id": "0", "source_topics": ["in"]}]},
            active_tasks=[], standby_tasks=[], warmup_tasks=[], process_id="p-a")
        self.assertEqual(member["member_epoch"], 2)
        self.replay(REFUSED[REFUSED_EARLY:])


if __name__ == "__main__":
    unittest.main()
