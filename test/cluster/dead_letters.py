"""Dead letters of share groups in a cluster, where another node leads the dead-letter topic."""
# SPDX-License-Identifier: Apache-2.0
import unittest

from lib import api
from lib import case
from lib import controller
from lib import dead_letters
from lib.cluster import trio
from lib.dead_letters import COPY
from lib.dead_letters import ENABLED
from lib.dead_letters import REJECT
from lib.dead_letters import TIMEOUT_S
from lib.dead_letters import TOPIC
from lib.dead_letters import configure
from lib.dead_letters import produce
from lib.dead_letters import read

INVALID_CONFIG = 40
SETTINGS = """offsets.topic.num.partitions=1
share.coordinator.state.topic.num.partitions=1
errors.deadletterqueue.auto.create.topics.enable=true
"""


class DeadLettersTest(unittest.TestCase):
    def setUp(self):
        self.cluster = trio.start(self, routes=False, jetstream=False, settings=SETTINGS, kafka="")
        self.cluster.create_topic("jobs", [[1, 2]])
        for name in ("__consumer_offsets", "__share_group_state"):
            self.cluster.create_topic(name, [[2]])
        produce(self.client(1), "jobs", [b"a", b"b"])
        self.group = dead_letters.Group(self.client(2), "g", "jobs")
        self.group.connect(self.client(1))
        self.assertEqual(self.group.take(), [(0, 1, 1)])

    def client(self, node):
        return self.enterContext(api.Client(self.cluster[node].port, TIMEOUT_S))

    def set_level(self, level):
        mock = self.cluster.controller
        with mock.changed:
            mock.append(controller.record(12, "feature_level", 0, name="share.version",
                                          feature_level=level))
            mock.commit()
        self.cluster.settle()

    def enable(self):
        self.set_level(2)
        self.assertEqual(configure(self.client(3), "g", {TOPIC: "dlq.jobs", COPY: "true"})[0], 0)
        self.cluster.settle()

    def stored_states(self):
        answer = self.client(2).ask("ReadShareGroupState", group_id="g", topics=[{
            "topic_id": self.group.topic_id, "partitions": [{
                "partition": 0, "leader_epoch": self.cluster.partition("jobs").leader_epoch}]}])
        return [(each["first_offset"], each["delivery_state"])
                for each in answer["results"][0]["partitions"][0]["state_batches"]]

    def test_the_stored_start_passes_records_that_are_never_delivered(self):
        coordinator, leader = self.client(2), self.client(1)
        self.group.acknowledge((0, 1, REJECT))
        produce(leader, "jobs", [b"c"])
        self.assertEqual(leader.delete_records("jobs", 0, 3), (3, 0))
        case.eventually_equal(lambda: (self.group.poll(), self.group.start(coordinator)), ([], 3),
                              TIMEOUT_S)

    def test_the_next_leader_resumes_the_write(self):
        self.cluster.create_topic("dlq.jobs", [[3]], ENABLED)
        self.enable()
        self.group.acknowledge((0, 0, REJECT))
        self.group.wait_start(1, self.client(2))
        self.cluster.stop(3)
        self.group.acknowledge((1, 1, REJECT))
        self.cluster.kill(1)
        self.assertEqual(self.stored_states(), [(1, 3)])
        self.cluster.start_node(3)
        self.cluster.wait_serving("jobs")
        self.group.connect(self.client(2))
        case.eventually(lambda: not self.group.poll() and self.group.start() == 2, TIMEOUT_S)
        self.assertEqual(read(self.client(3), "dlq.jobs"),
                         [self.group.letter(0, b"a"), self.group.letter(1, b"b")])

    def test_a_refused_timestamp_loses_no_letter(self):
        """A letter that takes a millisecond to arrive looks like one from a wrong clock."""
        self.cluster.create_topic("dlq.jobs", [[3]],
                                  {**ENABLED, "message.timestamp.before.max.ms": 0})
        self.enable()
        self.cluster.freeze(3, fence=False)
        self.group.acknowledge((0, 0, REJECT))
        self.assertEqual(self.stored_states()[0], (0, 3))
        self.cluster.thaw(3)
        self.group.wait_start(1, self.client(2))
        self.assertEqual(read(self.client(3), "dlq.jobs"), [self.group.letter(0, b"a")])

    def test_level_2_is_needed(self):
        self.set_level(1)
        code, message = configure(self.client(3), "g", {TOPIC: "dlq.jobs"})
        self.assertEqual(code, INVALID_CONFIG)
        self.assertIn("share.version", message)
        self.enable()
        self.group.acknowledge((0, 0, REJECT))
        self.group.wait_start(1, self.client(2))
        reader = self.client(self.cluster.leader("dlq.jobs"))
        self.assertEqual(read(reader, "dlq.jobs"), [self.group.letter(0, b"a")])
        self.set_level(1)
        self.group.acknowledge((1, 1, REJECT))
        self.assertEqual(self.stored_states(), [])
        self.assertEqual(read(reader, "dlq.jobs"), [self.group.letter(0, b"a")])


if __name__ == "__main__":
    unittest.main()
