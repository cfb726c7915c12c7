"""A share group with a dead-letter topic, driven by raw requests."""
# SPDX-License-Identifier: Apache-2.0
import gzip
import time

from lib import batch
from lib import case

TIMEOUT_S = 60 * case.SLOWER
GAP, ACCEPT, RELEASE, REJECT = range(4)
GROUP = 32  # a resource type
TOPIC, COPY = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"
ENABLED = {"errors.deadletterqueue.group.enable": "true"}
REJECTED, EXHAUSTED = "Offset rejected by client.", "Offset delivery count exceeded the threshold."


def configure(client, name, settings, kind=GROUP):
    """Returns the error code and the message. A value of None deletes its setting."""
    answer = client.ask("IncrementalAlterConfigs", resources=[{
        "resource_type": kind, "resource_name": name, "configs": [
            {"name": key, "config_operation": int(value is None), "value": value}
            for key, value in settings.items()]}])["responses"][0]
    return answer["error_code"], answer["error_message"]


def create(client, name, settings=None, partitions=1):
    answer = client.ask("CreateTopics", timeout_ms=30000, topics=[{
        "name": name, "num_partitions": partitions, "replication_factor": -1,
        "configs": [{"name": key, "value": value} for key, value in (settings or {}).items()]}])
    assert answer["topics"][0]["error_code"] == 0, answer


def produce(client, topic, values, partition=0, is_compressed=False, key=b"key"):
    body = b"".join(batch.record(i, key, value, [(b"own", b"header")])
                    for i, value in enumerate(values))
    data = batch.wrap(gzip.compress(body) if is_compressed else body, len(values),
                      int(time.time() * 1000), attributes=int(is_compressed))
    answer = client.ask("Produce", 9, acks=-1, timeout_ms=30000, topic_data=[
        {"name": topic, "partition_data": [{"index": partition, "records": data}]}])
    assert answer["responses"][0]["partition_responses"][0]["error_code"] == 0, answer


def read(client, topic, partition=0):
    """Returns the key, the value and the headers of each record."""
    found = []
    while True:
        part = client.ask("Fetch", 12, replica_id=-1, max_bytes=1 << 24, topics=[{
            "topic": topic, "partitions": [{
                "partition": partition, "current_leader_epoch": -1, "fetch_offset": len(found),
                "partition_max_bytes": 1 << 24}]}])["responses"][0]["partitions"][0]
        found += [(key, value, [(name.decode(), text.decode()) for name, text in headers])
                  for each in batch.split(part["records"] or b"")
                  for _, key, value, headers in each.records()]
        if len(found) >= part["high_watermark"]:
            return found


class Group:
    """Reads one partition from its start. The client is connected to the group's coordinator."""

    def __init__(self, client, name, topic, partition=0, is_new=True):
        self.name, self.topic, self.partition = name, topic, partition
        self.client, self.epoch = client, 0
        (found,) = client.ask("Metadata", 12, topics=[{"name": topic}])["topics"]
        self.topic_id = found["topic_id"]

        def start():
            answer = client.ask("AlterShareGroupOffsets", group_id=name, topics=[{
                "topic_name": topic,
                "partitions": [{"partition_index": partition, "start_offset": 0}]}])
            return answer["error_code"] or answer["responses"][0]["partitions"][0]["error_code"]
        if is_new:
            case.eventually_equal(start, 0, TIMEOUT_S)

    def connect(self, client):
        """Begins a new session at the partition's leader."""
        self.client, self.epoch = client, 0

    def ask(self, name, acks=(), **fields):
        answer = self.client.ask(
            name, 2, group_id=self.name, member_id="m", share_session_epoch=self.epoch, topics=[{
                "topic_id": self.topic_id, "partitions": [{
                    "partition_index": self.partition, "acknowledgement_batches": [
                        {"first_offset": first, "last_offset": last, "acknowledge_types": [verb]}
                        for first, last, verb in acks]}]}], **fields)
        self.epoch += not answer["error_code"]
        return [part for topic in answer["responses"] for part in topic["partitions"]]

    def poll(self):
        """Returns the first offset, the last offset and the delivery count of each range."""
        return [tuple(each.values()) for part in self.ask(
            "ShareFetch", max_wait_ms=50, max_bytes=1 << 24, max_records=5000, batch_size=5000)
            for each in part["acquired_records"]]

    def take(self):
        return case.eventually(self.poll, TIMEOUT_S)

    def acknowledge(self, *acks):
        (part,) = self.ask("ShareAcknowledge", acks)
        assert part["error_code"] == 0, part

    def start(self, client=None):
        answer = (client or self.client).ask("DescribeShareGroupOffsets", groups=[
            {"group_id": self.name, "topics": None}])["groups"][0]
        return answer["topics"] and answer["topics"][0]["partitions"][0]["start_offset"]

    def wait_start(self, offset, client=None):
        """The start passes an offset only when its dead letter has been written or given up."""
        case.eventually_equal(lambda: self.start(client), offset, TIMEOUT_S)

    def letter(self, offset, value=None, count=1, message=REJECTED):
        """Returns what read() must return for an offset."""
        headers = {"topic": self.topic, "partition": self.partition, "offset": offset,
                   "group": self.name, "delivery.count": count, "message": message}
        return (None if value is None else b"key", value,
                [(f"__dlq.errors.{name}", str(text)) for name, text in headers.items()])
