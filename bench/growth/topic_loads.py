"""The loads on Kafka's protocol and on SQL."""
# SPDX-License-Identifier: Apache-2.0
import time
from collections.abc import Sequence
from typing import Any

from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts

from lib import batch
from lib import case

PRODUCE, TOPIC, LITERAL, READ, ALLOW = 0, 2, 3, 3, 3
AUTHORIZER = """authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
    allow.everyone.if.no.acl.found: true"""
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}


def batch_of(records: Sequence[tuple[bytes | None, bytes]], **fields: Any) -> bytes:
    return bytes(batch.build(records, int(time.time() * 1000), **fields))


def create(rig: Rig, partitions: int = 1, settings: dict[str, str] | None = None) -> None:
    assert rig.kafka.create_topic("t", partitions, settings)[0] == 0


def create_many(rig: Rig, size: int, version: int = 4) -> None:
    """From version 5 on, a response lists all settings, which the client is slow to parse."""
    for part in in_parts(rig.shuffled(size)):
        answer = rig.kafka.ask("CreateTopics", version, timeout_ms=TIMEOUT_S * 1000, topics=[
            {"name": f"t{index}", "num_partitions": 1, "replication_factor": 1} for index in part])
        assert not any(topic["error_code"] for topic in answer["topics"])


def produce_all(rig: Rig, batches: Sequence[tuple[str, int, bytes]]) -> None:
    for part in in_parts(batches, 50):
        for each in part:
            rig.kafka.send(PRODUCE, 7, rig.kafka.produce_body(*each))
        for _ in part:
            assert rig.kafka.produce_answer(rig.kafka.receive()[1])[0] == 0


def partitions(rig: Rig, size: int) -> None:
    """Partitions that get batches of 1 KB."""
    create(rig, size)
    data = batch_of([(None, b"x" * 1000)])
    produce_all(rig, [("t", index, data) for index in range(size)])
    with rig.measure(50_000):
        produce_all(rig, [("t", index, data) for index in rig.draws(size, 50_000)])


def old_batches(rig: Rig, size: int) -> None:
    """Batches of 16 KB in segments of 1 MiB, which are fetched singly."""
    create(rig, 1, {"segment.bytes": str(1 << 20)})
    produce_all(rig, [("t", 0, batch_of([(None, b"x" * 16_000)]))] * size)
    with rig.measure(5000):
        for offset in rig.draws(size, 5000):
            assert len(rig.kafka.fetch("t", 0, offset, size=16_384)[2]) > 16_000


def producers(rig: Rig, size: int) -> None:
    """Idempotent producers of one partition."""
    create(rig)
    ids = [rig.kafka.init_producer_id()[1] for _ in range(size)]
    batches = [("t", 0, batch_of([(None, b"x")], producer_id=ids[index], producer_epoch=0,
                                 sequence=sequence))
               for sequence in range(40_000 // size) for index in rig.shuffled(size)]
    with rig.measure(len(batches)):
        produce_all(rig, batches)


def compacted_keys(rig: Rig, size: int) -> None:
    """Keys that are written twice and compacted."""
    def is_compacted() -> bool:
        produce_all(rig, [("t", 0, batch_of([(b"roll", b"")]))])
        return rig.sql("SELECT _offset FROM t LIMIT 1") == [{"_offset": size}]
    create(rig, 1, COMPACTED)
    batches = [("t", 0, batch_of([(b"%d" % key, b"x") for key in part]))
               for part in in_parts(rig.shuffled(size), 1000)]
    with rig.measure(2 * size):
        produce_all(rig, batches + rig.random.sample(batches, len(batches)))
        case.eventually(is_compacted, TIMEOUT_S, 0.5)
    rig.result.live_size = sum(len(data) for _, _, data in batches)


def groups(rig: Rig, size: int) -> None:
    """Groups that commit offsets."""
    def commit(index: int) -> int:
        answer = rig.kafka.ask(
            "OffsetCommit", 8, group_id=f"g{index}", generation_id_or_member_epoch=-1, topics=[
                {"name": "t", "partitions": [{"partition_index": 0, "committed_offset": 0}]}])
        return int(answer["topics"][0]["partitions"][0]["error_code"])
    create(rig)
    for index in range(size):
        case.eventually_equal(lambda index=index: commit(index), 0, TIMEOUT_S)
    with rig.measure(2000):
        assert not any(map(commit, rig.draws(size, 2000)))
        assert len(rig.kafka.ask("ListGroups")["groups"]) == size


def acls(rig: Rig, size: int) -> None:
    """ACLs, of which one request deletes 500."""
    rule = {"operation": READ, "permission_type": ALLOW}
    for part in in_parts(rig.shuffled(size)):
        rig.kafka.ask("CreateAcls", creations=[{
            "resource_type": TOPIC, "resource_name": f"t{index}", "resource_pattern_type": LITERAL,
            "principal": "User:a", "host": "*", **rule} for index in part])
    with rig.measure(500):
        answer = rig.kafka.ask("DeleteAcls", filters=[{
            "resource_type_filter": TOPIC, "resource_name_filter": f"t{index}",
            "pattern_type_filter": LITERAL, "principal_filter": "User:a", "host_filter": "*",
            **rule} for index in rig.shuffled(size)[:500]])
    assert [len(each["matching_acls"]) for each in answer["filter_results"]] == [1] * 500


def described_topics(rig: Rig, size: int) -> None:
    """Topics whose settings one DescribeConfigs request lists."""
    create_many(rig, size)
    with rig.measure(size):
        answer = rig.kafka.ask("DescribeConfigs", resources=[
            {"resource_type": TOPIC, "resource_name": f"t{index}", "configuration_keys": None}
            for index in range(size)])
    assert [each["error_code"] for each in answer["results"]] == [0] * size


def system_tables(rig: Rig, size: int) -> None:
    """Topics in sys.topics, sys.settings and sys.columns."""
    create_many(rig, size)
    produce_all(rig, [(f"t{index}", 0, batch_of([(None, b'{"a":1}')])) for index in range(size)])
    with rig.measure(size):
        for table in "topics", "settings", "columns":
            assert rig.sql(f"SELECT count(*) AS n FROM sys.{table}")[0]["n"] >= size


def fill_view(rig: Rig, keys: Sequence[int]) -> None:
    def read_count() -> int:
        return int(rig.sql("SELECT records_in FROM sys.queries")[0]["records_in"] or 0)
    before = read_count()
    produce_all(rig, [("t", 0, batch_of([(None, b'{"k":%d}' % key) for key in part]))
                      for part in in_parts(keys, 1000)])
    case.eventually_equal(read_count, before + len(keys), TIMEOUT_S, 0.2)


def create_view(rig: Rig, size: int) -> None:
    create(rig)
    rig.sql("CREATE SOURCE t (k INTEGER)")
    rig.sql("CREATE MATERIALIZED VIEW v AS SELECT k, count(*) AS n FROM t GROUP BY k")
    fill_view(rig, rig.shuffled(size))


def view_state(rig: Rig, size: int) -> None:
    """Keys of a view, of which some change."""
    create_view(rig, size)
    with rig.measure(50_000):
        fill_view(rig, rig.draws(size, 50_000))


def view_lookups(rig: Rig, size: int) -> None:
    """Keys of a view, of which some are looked up."""
    create_view(rig, size)
    rig.sql("SELECT n FROM v WHERE k = 0")  # builds the index
    with rig.measure(20):
        for key in rig.draws(size, 20):
            assert rig.sql(f"SELECT n FROM v WHERE k = {key}") == [{"n": 1}]


ROWS = (
    Row(partitions, 500),
    Row(old_batches, 400),
    Row(producers, 2000),
    Row(compacted_keys, 200_000, "log.cleaner.backoff.ms: 500"),
    Row(groups, 1000),
    Row(acls, 2000, AUTHORIZER),
    Row(described_topics, 300),
    Row(system_tables, 500),
    Row(view_state, 50_000),
    Row(view_lookups, 100_000),
)
