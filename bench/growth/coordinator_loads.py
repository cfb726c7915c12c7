"""The loads on the coordinators of groups, transactions and share groups."""
# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterable

from kafka_calls import NO_ROOM
from kafka_calls import Fields
from kafka_calls import ask_all
from kafka_calls import count_accepted
from kafka_calls import fetch_request
from kafka_calls import partitions_of
from kafka_calls import produce_to_all
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from topic_loads import batch_of
from topic_loads import create
from topic_loads import create_many

from lib import case
from lib import dead_letters
from lib import transactional

NOT_AVAILABLE, SESSION_LIMIT = 15, 133
ONE_LOG = """offsets.topic.num.partitions: 1
    transaction.state.log.num.partitions: 1
    share.coordinator.state.topic.num.partitions: 1"""


def wait_loaded(rig: Rig, name: str, request: Fields) -> Fields:
    """Repeats the first request to a coordinator until that has loaded its log."""
    return dict(case.eventually(
        lambda: not (answer := rig.kafka.ask(name, **request))["error_code"] and answer, TIMEOUT_S))


def join_request(member: str, **subscription: object) -> Fields:
    return {"group_id": "g", "member_id": member, "rebalance_timeout_ms": TIMEOUT_S * 1000,
            "topic_partitions": [], **subscription}


def assigned_count(rig: Rig, member: Fields) -> int:
    """Sends a heartbeat, and counts the partitions in the group's target assignment."""
    member |= rig.kafka.ask("ConsumerGroupHeartbeat", group_id="g", member_id=member["member_id"],
                            member_epoch=member["member_epoch"])
    (group,) = rig.kafka.ask("ConsumerGroupDescribe", group_ids=["g"])["groups"]
    if group["assignment_epoch"] != group["group_epoch"]:
        return 0
    return sum(len(partitions_of(each["target_assignment"]["topic_partitions"]))
               for each in group["members"])


def group_members(rig: Rig, size: int) -> None:
    """Members that join one consumer group, with as many partitions."""
    create(rig, size)
    requests = [join_request(f"m{index}", subscribed_topic_names=["t"])
                for index in rig.shuffled(size)]
    first = wait_loaded(rig, "ConsumerGroupHeartbeat", requests.pop())
    with rig.measure(size):
        count_accepted(rig, ask_all(rig, "ConsumerGroupHeartbeat", requests))
        case.eventually_equal(lambda: assigned_count(rig, first), size, TIMEOUT_S, 1)


def topic_changes(rig: Rig, size: int) -> None:
    """New topics that match the pattern of a consumer group."""
    member = wait_loaded(rig, "ConsumerGroupHeartbeat",
                         join_request("m", subscribed_topic_regex="t.*"))
    with rig.measure(size):
        create_many(rig, size, 7)
        case.eventually_equal(lambda: assigned_count(rig, member), size, TIMEOUT_S, 1)


def group_offsets(rig: Rig, size: int) -> None:
    """Offsets with 1 KB of metadata, 640 in each group, which are committed four times."""
    create(rig, 640)
    wait_loaded(rig, "ConsumerGroupHeartbeat", join_request("m", subscribed_topic_names=["t"]))
    with rig.measure(4 * size):
        for offset in range(4):
            topics = [{"name": "t", "partitions": [
                {"partition_index": index, "committed_offset": offset,
                 "committed_metadata": "x" * 1000} for index in rig.shuffled(640)]}]
            for group in rig.shuffled(size // 640):
                answer = rig.kafka.ask("OffsetCommit", 5, group_id=f"g{group}", topics=topics)
                count_accepted(rig, partitions_of(answer["topics"]))
    answer = rig.kafka.ask("OffsetFetch", 5, group_id="g0", topics=None)
    assert [part["committed_offset"] for part in partitions_of(answer["topics"])] == [3] * 640
    rig.result.live_size = 1000 * size


def group_settings(rig: Rig, size: int) -> None:
    """Groups with a setting of their own."""
    configs = [{"name": "share.auto.offset.reset", "value": "earliest"}]
    with rig.measure(size):
        answers = ask_all(rig, "IncrementalAlterConfigs", ({"resources": [
            {"resource_type": dead_letters.GROUP, "resource_name": f"g{index}", "configs": configs}
            for index in part]} for part in in_parts(rig.shuffled(size), 20)), 0)
    count = sum(count_accepted(rig, each["responses"], *NO_ROOM) for each in answers)
    listed = rig.kafka.ask("ListConfigResources", resource_types=[dead_letters.GROUP])
    assert len(listed["config_resources"]) == count


def init_all(rig: Rig, names: Iterable[str]) -> list[Fields]:
    requests = [{"transactional_id": name, "transaction_timeout_ms": TIMEOUT_S * 1000}
                for name in names]
    wait_loaded(rig, "InitProducerId", requests[0])
    return ask_all(rig, "InitProducerId", requests, 1)


def transactional_ids(rig: Rig, size: int) -> None:
    """Transactional ids of 4 KB, of which the first are then described."""
    names = [f"{index:04000}" for index in rig.shuffled(size)]
    with rig.measure(size):
        answers = init_all(rig, names)
    count_accepted(rig, answers, NOT_AVAILABLE)
    found = rig.kafka.ask("DescribeTransactions", transactional_ids=names[:10])
    assert ([each["producer_id"] for each in found["transaction_states"]]
            == [each["producer_id"] for each in answers[:10]])


def aborted_transactions(rig: Rig, size: int) -> None:
    """Aborted transactions of a partition, 100 open at a time, under read_committed fetches."""
    create(rig)
    producers = init_all(rig, map(str, range(100)))
    owners = {}  # by offset
    for _ in range(size // 100):
        ids = {index: {key: producers[index][key] for key in ("producer_id", "producer_epoch")}
               for index in rig.shuffled(100)}
        answers = ask_all(rig, "Produce", ({
            "transactional_id": str(index), "acks": -1, "timeout_ms": TIMEOUT_S * 1000,
            "topic_data": [{"name": "t", "partition_data": [{"records": batch_of(
                [(None, b"x")], attributes=transactional.TRANSACTIONAL, sequence=0, **fields)}]}]}
            for index, fields in ids.items()), 12)
        for fields, answer in zip(ids.values(), answers, strict=True):
            (part,) = answer["responses"][0]["partition_responses"]
            owners[part["base_offset"]] = fields["producer_id"]
        producers = ask_all(rig, "EndTxn", (
            {"transactional_id": str(index), **ids[index]} for index in range(100)), 5)
    assert len(owners) == size
    offsets = rig.random.choices(list(owners), k=1000)
    with rig.measure(1000):
        answers = ask_all(rig, "Fetch", (
            fetch_request([(0, offset)], isolation_level=1) for offset in offsets), 12)
    for offset, answer in zip(offsets, answers, strict=True):
        (part,) = partitions_of(answer["responses"])
        assert {"producer_id": owners[offset],
                "first_offset": offset} in part["aborted_transactions"]


def transaction_markers(rig: Rig, size: int) -> None:
    """Partitions of each transaction."""
    create(rig, size)
    init_all(rig, ["p"])
    producer = transactional.Producer(rig.kafka, "p", 1)
    with rig.measure(10 * size):
        for _ in range(10):
            assert not any(producer.add({"t": rig.shuffled(size)}).values())
            assert producer.end(True) == 0
        case.eventually_equal(lambda: {part["high_watermark"] for part in partitions_of(
            rig.kafka.ask("Fetch", 12, **fetch_request((index, 0) for index in range(size)))
            ["responses"])}, {10}, TIMEOUT_S, 0.2)


def share_sessions(rig: Rig, size: int) -> None:
    """Readers of a share group that each ask for a session and one record."""
    create(rig)
    group = dead_letters.Group(rig.kafka, "g", "t")
    produce_to_all(rig.kafka, 1, [batch_of([(None, b"x")])] * 1000)
    with rig.measure(size):
        answers = ask_all(rig, "ShareFetch", ({
            "group_id": "g", "member_id": f"m{index}", "max_bytes": 100, "max_records": 1,
            "batch_size": 1, "min_bytes": 1, "max_wait_ms": TIMEOUT_S * 1000,
            "topics": [{"topic_id": group.topic_id, "partitions": [{}]}]}
            for index in rig.shuffled(size)))
    offsets = [each["first_offset"] for answer in answers
               for part in partitions_of(answer["responses"]) for each in part["acquired_records"]]
    assert sorted(offsets) == list(range(count_accepted(rig, answers, SESSION_LIMIT)))


def rejected_records(rig: Rig, size: int) -> None:
    """Records of 1 KB that a share group rejects, in windows of 2,000, as dead letters."""
    create(rig)
    dead_letters.create(rig.kafka, "dlq.t", dead_letters.ENABLED)
    settings = {dead_letters.TOPIC: "dlq.t", dead_letters.COPY: "true"}
    assert dead_letters.configure(rig.kafka, "g", settings)[0] == 0
    group = dead_letters.Group(rig.kafka, "g", "t")
    produce_to_all(rig.kafka, 1, [batch_of([(None, b"x" * 1000)] * 10)] * (size // 10))
    with rig.measure(size):
        left = size
        while left:
            offsets = [each for first, last, _ in group.take() for each in range(first, last + 1)]
            rig.random.shuffle(offsets)
            for part in in_parts(offsets, 100):
                group.acknowledge(*((each, each, dead_letters.REJECT) for each in sorted(part)))
            left -= len(offsets)
        group.wait_start(size)
    assert rig.sql('SELECT count(*) AS n FROM "dlq.t"') == [{"n": size}]


def share_states(rig: Rig, size: int) -> None:
    """Share partitions, 100 in each group, whose start is set."""
    create(rig, 100)
    dead_letters.Group(rig.kafka, "first", "t")
    topics = [{"topic_name": "t", "partitions": [{"partition_index": each} for each in range(100)]}]
    names = [f"{index:0200}" for index in rig.shuffled(size // 100)]
    with rig.measure(size):
        for name in names:
            answer = rig.kafka.ask("AlterShareGroupOffsets", group_id=name, topics=topics)
            count_accepted(rig, partitions_of(answer["responses"]) or [answer] * 100, NOT_AVAILABLE)
    (group,) = rig.kafka.ask("DescribeShareGroupOffsets", groups=[{"group_id": names[0]}])["groups"]
    assert [part["start_offset"] for part in partitions_of(group["topics"])] == [0] * 100


ROWS = (
    Row(group_members, 500),
    Row(topic_changes, 256),
    Row(group_offsets, 2560, ONE_LOG),
    Row(group_settings, 10_000),
    Row(transactional_ids, 5000, ONE_LOG),
    Row(aborted_transactions, 1000, ONE_LOG),
    Row(transaction_markers, 256),
    Row(share_sessions, 1000, "group.share.max.share.sessions: 1000"),
    Row(rejected_records, 2000),
    Row(share_states, 10_000, ONE_LOG),
)
