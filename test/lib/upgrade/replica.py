"""The sample of a cluster member's data directory, with its controller's metadata log."""
# SPDX-License-Identifier: Apache-2.0
import functools

from lib import api
from lib import batch
from lib import case
from lib import controller
from lib import leatd
from lib.cluster.member import Member
from lib.upgrade import make

TIMEOUT_S = 30 * leatd.SLOWER
NODE = 7
PRODUCER_ID = 42


class Server(Member):
    """A cluster member with a mock controller, whose log is the file data/../controller.log."""

    packed = ("data", "controller.log")

    def __init__(self):
        self.controller = controller.Controller()
        super().__init__(f"127.0.0.1:{self.controller.port}", member="broker", node=NODE,
                         extra="log.retention.ms=-1")
        self.metadata = self.folder / "controller.log"

    def resume(self):
        """Starts on an unpacked sample; the controller elects the member leader again."""
        played = self.controller
        played.log = self.metadata.read_bytes()
        played.end, played.has_topic, played.partition_epoch = played.last_end(played.log), True, 9
        played.assign(NODE, epoch=9)
        return self.start()

    def produce(self, sequence, count):
        """Produces an idempotent batch and returns the offset that the leader assigns."""
        data = batch.build([(b"k", b"%d" % number, ()) for number in range(count)], 1700000000000,
                           producer_id=PRODUCER_ID, producer_epoch=0, sequence=sequence)
        with api.Client(self.port, timeout_s=TIMEOUT_S) as client:
            def attempt():
                part = client.ask("Produce", 13, acks=-1, timeout_ms=10000, topic_data=[
                    {"topic_id": controller.ASSIGNED,
                     "partition_data": [{"index": 0, "records": data}]}]
                )["responses"][0]["partition_responses"][0]
                return not part["error_code"] and part
            part = case.eventually(attempt, TIMEOUT_S)
        assert part, self.tail()
        return part["base_offset"]

    def close(self):
        super().close()
        self.controller.close()


def populate(server):
    """Writes batches in two leader epochs; the second epoch's are only in the journal."""
    played = server.controller
    played.add(controller.record(4, "config", 0, resource_type=2, resource_name=played.topic,
                                 name="min.insync.replicas", value="1"))
    played.assign(NODE)
    for number in range(20):
        server.produce(number * 10, 10)
    assert server.stop() == 0
    played.assign(NODE, epoch=1)
    server.start()
    for number in range(20, 30):
        server.produce(number * 10, 10)
    server.metadata.write_bytes(played.log)


def see(server):
    with api.Client(server.port, timeout_s=TIMEOUT_S) as client:
        def fetch(offset):
            part = client.ask("Fetch", 18, max_wait_ms=0, session_epoch=-1, max_bytes=1 << 20,
                              topics=[{"topic_id": controller.ASSIGNED, "partitions": [
                                  {"partition": 0, "fetch_offset": offset,
                                   "partition_max_bytes": 1 << 20}]}]
                              )["responses"][0]["partitions"][0]
            return not part["error_code"] and part["records"] and part
        batches, offset, end = [], 0, 1
        while offset < end:
            part = case.eventually(functools.partial(fetch, offset), TIMEOUT_S)
            assert part, server.tail()
            batches += batch.split(part["records"])
            offset, end = batches[-1].offset + batches[-1].count, part["high_watermark"]
        ends = [client.ask("OffsetForLeaderEpoch", replica_id=-1, topics=[
            {"topic": server.controller.topic, "partitions": [
                {"partition": 0, "current_leader_epoch": -1, "leader_epoch": epoch}]}]
        )["topics"][0]["partitions"][0]["end_offset"] for epoch in (0, 1)]
    return {"high_watermark": end, "epoch_ends": ends,
            "batches": [[one.offset, one.epoch, one.count, one.crc] for one in batches]}


def write(name):
    make.write(name, populate, see, Server)
