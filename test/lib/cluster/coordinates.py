"""A test case with a member that leads the partition of a coordinator."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import api
from lib import case
from lib import controller
from lib import leader
from lib import leatd
from lib.cluster.member import Member


class WithCoordinator(unittest.TestCase):
    """The member leads the topic's only partition."""
    topic = None
    other_kind = leader.Leader

    def setUp(self):
        self.controller = controller.Controller()
        self.addCleanup(self.controller.close)
        self.controller.topic = self.topic
        self.other = self.other_kind()    # broker 1
        self.addCleanup(self.other.close)
        self.controller.add_broker(self.other.port)
        self.controller.add(controller.record(
            4, "config", 0, resource_type=2, resource_name=self.topic, name="min.insync.replicas",
            value="1"))
        with self.controller.changed:
            self.controller.on_createtopics({"topics": [{"name": "data", "num_partitions": 2}]})
        self.member = Member(f"127.0.0.1:{self.controller.port}", member="broker")
        self.addCleanup(self.member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(self.member.tail()))
        self.start()
        self.controller.assign(7)

    def start(self):
        self.member.start()
        self.until(self.member.report, lambda report: report["state"] == "running")

    def client(self):
        client = api.Client(self.member.port)
        self.addCleanup(client.close)
        return client

    def until(self, ask, wanted):
        """Polls until a response satisfies `wanted` and returns it; a timeout shows the last
        one."""
        last = []

        def is_so():
            last[:] = [ask()]
            return wanted(last[0])
        case.eventually(is_so, 20 * leatd.SLOWER, what=last)
        return last[0]

    def log(self):
        """Returns the records in the member's replica of the partition."""
        answer = self.client().ask("Fetch", 18, max_wait_ms=0, session_epoch=-1, topics=[
            {"topic_id": controller.ASSIGNED, "partitions": [
                {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1 << 20}]}])
        return answer["responses"][0]["partitions"][0]["records"] or b""

    def move_away(self, epoch):
        """Makes broker 1 the leader, with a copy of the member's log."""
        self.other.take_over(self.log())
        self.other.epoch = epoch
        self.controller.assign(1, 7, isr=[1, 7], epoch=epoch)

    def wait_copied(self):
        self.until(lambda: [each["end"] for each in self.member.report("?topics=1")["copies"]],
                   lambda ends: self.other.end in ends)
