"""The loads on the queues, indexes and files of logs, and on the broker's topics."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures

from kafka_calls import NO_ROOM
from kafka_calls import ask_all
from kafka_calls import check_batches
from kafka_calls import connect
from kafka_calls import count_accepted
from kafka_calls import fetch_request
from kafka_calls import partitions_of
from kafka_calls import pipeline
from kafka_calls import produce_to_all
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from topic_loads import batch_of
from topic_loads import create

from lib import api
from lib import batch
from lib import raw

INVALID_CONFIG = 40


def write_bursts(rig: Rig, size: int) -> None:
    """Batches of 1 MB that four connections send to one partition without waiting."""
    def send(client: api.Client) -> list[int]:
        return [client.produce_answer(reader)[0]
                for reader in pipeline(client, raw.PRODUCE, 7, [body] * (size // 4))]
    create(rig)
    data = batch_of([(None, b"x" * 1_000_000)])
    body = rig.kafka.produce_body("t", 0, data)
    with rig.measure(size), concurrent.futures.ThreadPoolExecutor(4) as pool:
        results = [{"error_code": code}
                   for codes in pool.map(send, [connect(rig) for _ in range(4)]) for code in codes]
    count = count_accepted(rig, results, *NO_ROOM)
    assert rig.kafka.list_offset("t", 0, raw.LATEST)[2] == count
    check_batches(rig, [(0, offset) for offset in rig.draws(count, 10)], data)


def pipelined_requests(rig: Rig, size: int) -> None:
    """Requests with 16 small batches each, which a connection sends without waiting."""
    create(rig, 16)
    with rig.measure(16 * size):
        produce_to_all(rig.kafka, 16, [batch_of([(None, b"x")])] * size)
    assert all(rig.kafka.list_offset("t", index, raw.LATEST)[2] == size for index in range(16))


def wide_requests(rig: Rig, size: int) -> None:
    """Partitions in each Fetch and DescribeProducers request."""
    create(rig, size)
    data = batch_of([(None, b"x")])
    produce_to_all(rig.kafka, size, [data])
    with rig.measure(12_800):
        for _ in range(12_800 // size):
            order = rig.shuffled(size)
            answer = rig.kafka.ask("Fetch", 12, **fetch_request(((i, 0) for i in order), 100))
            sizes = [len(part["records"]) for part in partitions_of(answer["responses"])]
            assert sizes == [len(data)] * size
            answer = rig.kafka.ask("DescribeProducers",
                                   topics=[{"name": "t", "partition_indexes": order}])
            assert count_accepted(rig, partitions_of(answer["topics"])) == size


def fetch_sessions(rig: Rig, size: int) -> None:
    """Consumers that ask for a fetch session, and use it if they get one."""
    create(rig, 5)
    request = fetch_request([(index, 0) for index in range(5)], session_epoch=0)
    with rig.measure(size):
        answers = ask_all(rig, "Fetch", [request] * size, 12)
        assert all(count_accepted(rig, partitions_of(each["responses"])) == 5 for each in answers)
        ids = [answers[index]["session_id"] for index in rig.shuffled(size)]
        assert count_accepted(rig, ask_all(rig, "Fetch", (
            {"session_id": each, "session_epoch": 1} for each in ids if each), 12))
    rig.result.refused_count = ids.count(0)


def indexed_batches(rig: Rig, size: int) -> None:
    """Small batches with an index entry each, of which older ones are fetched singly."""
    create(rig, 32, {"index.interval.bytes": "0", "segment.bytes": str(1 << 20)})
    data = batch_of([(None, b"x" * 100)])
    produce_to_all(rig.kafka, 32, [data] * (size // 32))
    with rig.measure(3000):
        check_batches(rig, [(each % 32, each // 32) for each in rig.draws(size // 4, 3000)], data)


def small_file_reads(rig: Rig, size: int) -> None:
    """Batches of 1 KB in files, with as many reads of one batch."""
    create(rig, 64)
    data = batch_of([(None, b"x" * 1000)])
    produce_to_all(rig.kafka, 64, [data] * (size // 64))
    empty_caches(rig)
    with rig.measure(size):
        for offset in rig.draws(size // 64, size // 64):
            answer = rig.kafka.ask("Fetch", 12, **fetch_request(
                ((index, offset) for index in range(64)), len(data)))
            assert [batch.Batch(part["records"]).offset
                    for part in partitions_of(answer["responses"])] == [offset] * 64


def empty_caches(rig: Rig) -> None:
    rig.server.restart()
    rig.connect()


def limit_descriptors(rig: Rig) -> None:
    command = rig.server.command
    rig.server.command = lambda: ["prlimit", "--nofile=400", *command()]


def segment_files(rig: Rig, size: int) -> None:
    """Partitions that are read from their files, of which 100 can be open."""
    create(rig, size)
    data = batch_of([(None, b"x" * 1000)])
    produce_to_all(rig.kafka, size, [data] * 10)
    empty_caches(rig)
    with rig.measure(10_000):
        check_batches(rig, [divmod(each, 10) for each in rig.draws(10 * size, 10_000)], data)


def large_checkpoints(rig: Rig, size: int) -> None:
    """Producers in the checkpoints of 100 partitions, which a full journal causes."""
    create(rig, 100)
    ids = [rig.kafka.init_producer_id()[1] for _ in range(size)]
    produce_to_all(rig.kafka, 100, (
        batch_of([(None, b"x")], producer_id=ids[index], producer_epoch=0, sequence=sequence)
        for sequence in range(5) for index in rig.shuffled(size)))
    with rig.measure(100 * 200):
        produce_to_all(rig.kafka, 100, [batch_of([(None, b"x" * 10_000)])] * 200)
    assert rig.kafka.list_offset("t", 0, raw.LATEST)[2] == 5 * size + 200


def deleted_topics(rig: Rig, size: int) -> None:
    """Topics that are created and deleted, 500 at a time."""
    with rig.measure(size):
        for names in in_parts([f"t{index}" for index in rig.shuffled(size)]):
            created = rig.kafka.ask("CreateTopics", 2, timeout_ms=TIMEOUT_S * 1000, topics=[
                {"name": name, "num_partitions": 1, "replication_factor": 1} for name in names])
            deleted = rig.kafka.ask("DeleteTopics", 1, timeout_ms=TIMEOUT_S * 1000,
                                    topic_names=names)
            assert count_accepted(rig, created["topics"] + deleted["responses"]) == 2 * len(names)
    assert not rig.kafka.metadata()


def bound_subjects(rig: Rig, size: int) -> None:
    """Subjects that are bound to topics, 256 to each."""
    parts = list(in_parts([f"s.{index}" for index in rig.shuffled(size)], 256))
    with rig.measure(size):
        codes = [rig.kafka.create_topic(f"t{index}", 1, {"nats.subjects": ",".join(part)})[0]
                 for index, part in enumerate(parts)]
    count = count_accepted(rig, ({"error_code": code} for code in codes), INVALID_CONFIG)
    for index in range(count):
        rig.nats.publish(rig.random.choice(parts[index]), b"x")
        assert rig.kafka.fetch(f"t{index}", 0, 0, wait_ms=TIMEOUT_S * 1000)[1] == 1


ROWS = (
    Row(write_bursts, 128),
    Row(pipelined_requests, 1024),
    Row(wide_requests, 64),
    Row(fetch_sessions, 500, "max.incremental.fetch.session.cache.slots: 500"),
    Row(indexed_batches, 131_072),
    Row(small_file_reads, 8192),
    Row(segment_files, 100, prepare=limit_descriptors),
    Row(large_checkpoints, 100),
    Row(deleted_topics, 8192),
    Row(bound_subjects, 16_384),
)
