"""A test case with a tiered topic on three nodes that run their own mock controllers."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import json

from lib import bucket
from lib import controller
from lib import kraft
from lib import tiered
from lib import voters
from lib.cluster import founding


class Case(founding.FakeJavaCase):
    trash = 0

    def setUp(self):
        super().setUp()
        self.bucket = self.enterContext(bucket.Bucket())
        self.start_cluster()
        self.log = tiered.Log("orders", self.members[1].port)

    def start_cluster(self):
        self.quorum = voters.Quorum()
        self.addCleanup(self.quorum.close)
        self.quorum.voters = [founding.ID_BASE + 1 + i for i in range(3)]
        self.quorum.behind = self.quorum.voters[1:]
        self.members = dict(enumerate(
            self.nodes(kafka='listen: "KAFKA_ADDRESS"', more=self.bucket.config(trash=self.trash)),
            1))
        for number, node in self.members.items():
            node.config = node.config.replace(
                founding.QUICK, f"broker.heartbeat.interval.ms: 100\nnode.id: {number}\n"
                "broker.session.timeout.ms: 600000\n")
            node.data.mkdir()
            (node.data / "cluster.setup").write_text(json.dumps({
                "version": 1, "node": number, "port": 1, "cluster": controller.CLUSTER_ID,
                "voters": [{"id": each, "host": "127.0.0.1", "port": self.quorum.port,
                            "directory": base64.urlsafe_b64encode(each.to_bytes(16)).decode()[:22]}
                           for each in self.quorum.voters]}))
            node.start()
        self.until(lambda: all(
            [each["fenced"] for each in node.report().get("brokers", ())] == [False] * 3
            for node in self.members.values()))

    def create(self, topic, settings, is_awaited=True, replicas=(1, 2)):
        with self.log.client() as client:
            (answer,) = client.ask("CreateTopics", timeout_ms=60000, topics=[{
                "name": topic, "num_partitions": -1, "replication_factor": -1,
                "assignments": [{"partition_index": 0, "broker_ids": list(replicas)}],
                "configs": [{"name": name, "value": value}
                            for name, value in settings.items()]}])["topics"]
        self.assertEqual(answer["error_code"], 0, answer)
        if is_awaited:
            self.until(lambda: tiered.Log(topic, self.log.port).offset(tiered.LATEST) is not None)

    def recover(self, text, *args):
        """Lets node 3 restore the bucket's topics, and waits for a text in its log."""
        restorer = self.members[3]
        restorer.args = ["--recover", "bucket", *args]
        self.kill(3)
        self.bucket.fault = lambda *_: None
        restorer.start()
        self.until(lambda: text in "".join(restorer.lines), restorer.tail)

    def partition(self):
        return self.quorum.partition("orders")

    def segments(self, number):
        found = []
        for file in self.members[number].data.glob("logs/*/*.log"):
            with contextlib.suppress(FileNotFoundError):
                found += [int(file.stem)] if file.stat().st_size > 250_000 else []
        return sorted(found)

    def kill(self, number):
        self.members[number].kill()
        self.quorum.fence(number)

    def lead(self, number):
        self.until(lambda: number in self.partition().isr, self.partition)
        self.quorum.elect(number, "orders")
        self.log.port = self.members[number].port
        self.until(lambda: self.log.offset(tiered.LATEST) is not None)

    def elect_uncleanly(self, topic="orders"):
        """Returns the number of the new leader."""
        def leads():
            with self.quorum.changed:
                kraft.outcome(self.quorum.elect_leader, topic, 0, True)
                self.quorum.commit()
            return max(self.quorum.partition(topic).leader, 0)
        return self.until(leads, self.partition)

    def copied(self):
        """Returns the end of the last object."""
        return max(int(key.rpartition("/")[2].partition("-")[0])
                   for key in list(self.bucket.objects) if key.endswith((".v1", ".v2")))

    def check_continues(self, number, end, start=0):
        """The node is elected, and must serve the records below `end` and append after them."""
        self.log.sent = {offset: self.log.sent[offset] for offset in range(end)}
        self.log.port = self.members[number].port
        self.assertEqual(self.log.append(tiered.filler(0)), end)
        self.log.fill(2)
        self.log.wait_tiered()
        self.log.check(start)
