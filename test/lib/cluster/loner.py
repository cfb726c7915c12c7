"""A formerly standalone leatd: fills its topics, and reads them from their later leader."""
# SPDX-License-Identifier: Apache-2.0
import time

from lib import api
from lib import batch
from lib import transactional
from lib.cluster.member import Member

OWN = 900   # a producer id from the standalone server
RETENTION_MS = 987654321


class Loner(Member):
    """Runs standalone until enter() makes it a member. orders-0 has records with keys, headers and
    timestamps, from an idempotent producer and from transactions, one of them aborted."""

    def start_alone(self, more=0):
        """`more` is the number of extra 64 KiB batches to append to orders-0."""
        as_member = self.args
        self.args = ["--nats-listen", "none", "--listen", self.address]
        self.start()
        self.args = as_member
        client = api.Client(self.port)
        self.fill(client)
        bulk = batch.build([(None, b"." * 65536, ())], int(time.time() * 1000)) if more else b""
        for _ in range(more):
            assert produce(client, bulk) == 0
        topic = client.ask("Metadata", topics=[{"name": "orders"}])["topics"][0]
        self.before = read(client, topic["topic_id"])
        client.close()
        return self

    @staticmethod
    def fill(client):
        made = client.ask("CreateTopics", 7, topics=[
            {"name": "orders", "num_partitions": 1, "replication_factor": 1, "configs": [
                {"name": "retention.ms", "value": str(RETENTION_MS)},
                {"name": "leat.durability", "value": "fsync"}]},
            {"name": "bound", "num_partitions": 1, "replication_factor": 1, "configs": [
                {"name": "nats.subjects", "value": "b.>"}]},
            {"name": "taken", "num_partitions": 1, "replication_factor": 1},
            {"name": "empty", "num_partitions": 3, "replication_factor": 1}])
        assert [each["error_code"] for each in made["topics"]] == [0] * 4, made
        now = int(time.time() * 1000) - 5000
        for records in (batch.build([(b"k", b"v", [(b"h", b"x")]), (None, b"w", ())], now),
                        batch.build([(b"i", b"idempotent", ())], now + 1, producer_id=OWN,
                                    producer_epoch=3, sequence=0)):
            assert produce(client, records) == 0
        for commit in (True, False):
            producer = transactional.Producer(client, "x", 1)
            assert producer.add({"orders": [0]}) == {("orders", 0): 0}
            assert producer.produce("orders") == 0
            ended = client.ask("EndTxn", 3, transactional_id="x", producer_id=producer.id,
                               producer_epoch=producer.epoch, committed=commit)
            assert ended["error_code"] == 0
        answer = client.ask("OffsetCommit", 9, group_id="g", generation_id_or_member_epoch=-1,
                            topics=[{"name": "orders", "partitions": [
                                {"partition_index": 0, "committed_offset": 3,
                                 "committed_metadata": "so far"}]}])
        assert answer["topics"][0]["partitions"][0]["error_code"] == 0


def produce(client, records, topic="orders"):
    answer = client.ask("Produce", 12, acks=-1, timeout_ms=10000, topic_data=[
        {"name": topic, "partition_data": [{"index": 0, "records": records}]}])
    return answer["responses"][0]["partition_responses"][0]["error_code"]


def fetch(client, topic_id, offset=0):
    answer = client.ask("Fetch", 13, replica_id=-1, max_wait_ms=0, max_bytes=1 << 24,
                        session_epoch=-1, isolation_level=1, topics=[
        {"topic_id": topic_id, "partitions": [
            {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 22}]}])
    return answer["responses"][0]["partitions"][0]


def read(client, topic_id):
    """Returns the batches of partition 0 and the first offsets of aborted transactions."""
    found, aborted, offset, end = [], set(), 0, 1
    while offset < end:
        part = fetch(client, topic_id, offset)
        assert part["error_code"] == 0, part["error_code"]
        found += batch.split(part["records"])
        aborted |= {each["first_offset"] for each in part["aborted_transactions"] or ()}
        offset, end = found[-1].offset + found[-1].last_delta + 1, part["high_watermark"]
    return [(each.timestamp_ms, each.attributes, list(each.records())) for each in found], aborted


def committed(client):
    """Returns the committed offset of group g in orders-0, and its metadata."""
    group = client.ask("OffsetFetch", 9, groups=[{"group_id": "g", "topics": [
        {"name": "orders", "partition_indexes": [0]}]}])["groups"][0]
    place = group["topics"][0]["partitions"][0]
    return place["committed_offset"], place["metadata"]
