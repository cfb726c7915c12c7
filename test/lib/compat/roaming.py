"""A tiered partition whose leader is chosen by real controllers, or that is on a single server."""
# SPDX-License-Identifier: Apache-2.0
import itertools

from lib import api
from lib import batch
from lib import bucket
from lib import case
from lib import tiered

# The repair would move the leader during a request.
KAFKA = 'leat.repair: "off"\n'
numbers = itertools.count()


class Log(tiered.Log):
    """Sends each request to the leader among `nodes`."""

    def __init__(self, name, nodes):
        super().__init__(name, nodes[0].port)
        self.nodes = nodes

    def ask(self, name, **fields):
        with api.Client(self.nodes[0].port, timeout_s=tiered.WAIT_S) as client:
            return client.ask(name, **fields)

    def describe(self):
        """Returns the topic, its partition, and the nodes by their ids."""
        def find():
            answer = self.ask("Metadata", topics=[{"name": self.name}],
                              allow_auto_topic_creation=False)
            (topic,) = answer["topics"]
            nodes = {each["node_id"]: node for each in answer["brokers"] for node in self.nodes
                     if node.port == each["port"]}
            return next(((topic, part, nodes) for part in topic["partitions"]
                         if part["leader_id"] in nodes), None)
        return case.eventually(find, tiered.WAIT_S, 0.2, f"{self.name} has no leader")

    def leader(self):
        _, part, nodes = self.describe()
        return nodes[part["leader_id"]]

    def client(self):
        self.port = self.leader().port
        return super().client()

    def create(self, replicas=None):
        ids = [node.report()["node_id"] for node in replicas or ()]
        (answer,) = self.ask("CreateTopics", timeout_ms=60000, topics=[{
            "name": self.name, "num_partitions": -1 if ids else 1, "replication_factor": -1,
            "assignments": [{"partition_index": 0, "broker_ids": ids}] if ids else [],
            "configs": [{"name": name, "value": value}
                        for name, value in tiered.SETTINGS.items()]}])["topics"]
        assert answer["error_code"] == 0, answer

    def append(self, data):
        def produce():
            with self.client() as client:
                code, offset, *_ = client.produce(self.name, 0, data)
            return code == 0 and [offset]
        (offset,) = case.eventually(produce, tiered.WAIT_S, 0.2, f"{self.name} accepts no record")
        assert offset not in self.sent, f"offset {offset} was acknowledged twice"
        self.sent[offset] = data

    def write(self, segments):
        for number in itertools.islice(numbers, 3 * segments):
            self.append(batch.build([(None, b"%d" % number, ())], tiered.BEGAN_MS))
            self.append(tiered.filler(number % 5))

    def tier(self):
        """Writes three segments, and waits until the first has left every disk."""
        def starts():
            return [min((int(file.stem) for file in folder.glob("*.log")), default=-1)
                    for node in self.nodes for folder in node.data.glob(f"logs/{name}-0")]
        self.write(1)
        end = max(self.sent) + 1
        self.write(2)
        name = bucket.id_text(self.describe()[0]["topic_id"])
        self.wait_tiered()
        case.eventually(lambda: min(starts()) >= end, tiered.WAIT_S, 0.1, lambda: (starts(), end))

    def copied(self):
        """Returns the end of the last object. Call it after tier()."""
        return self.offset(tiered.FIRST_UNCOPIED)

    def lead(self, node):
        """Makes the node the preferred leader, and elects it."""
        def leads():
            _, part, _ = self.describe()
            replicas = sorted(part["replica_nodes"], key=lambda each: each != wanted)
            self.ask("AlterPartitionReassignments", timeout_ms=60000, topics=[
                {"name": self.name, "partitions": [{"partition_index": 0, "replicas": replicas}]}])
            self.ask("ElectLeaders", timeout_ms=60000,
                     topic_partitions=[{"topic": self.name, "partitions": [0]}])
            return part["leader_id"] == wanted and self.offset(tiered.LATEST) is not None
        wanted = node.report()["node_id"]
        case.eventually(leads, tiered.WAIT_S, 0.2, self.describe)

    def check_everywhere(self, start=0):
        """Checks the records through the leader, and then through each other replica."""
        self.check(start)
        _, part, nodes = self.describe()
        for each in set(part["replica_nodes"]) - {part["leader_id"]}:
            self.lead(nodes[each])
            self.check(start)
