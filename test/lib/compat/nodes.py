"""A cluster of leatd and Java brokers with one Java controller and links that can be cut."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import json
import os
import pathlib
import subprocess
import time

from confluent_kafka import admin

from lib import api
from lib import batch
from lib import case
from lib import leatd
from lib import links
from lib import raw
from lib.cluster.member import Member
from lib.compat import load
from lib.compat.cluster import START_S
from lib.compat.cluster import Kafka

CONTROLLER_ID = 100
SESSION_S = 6
LAG_MS = 6000
TOPIC = "soak"

CONTROLLER = """process.roles=controller
node.id=100
controller.quorum.bootstrap.servers=127.0.0.1:{port}
controller.listener.names=CONTROLLER
listeners=CONTROLLER://127.0.0.1:{port}
advertised.listeners=CONTROLLER://127.0.0.1:{door}
listener.security.protocol.map=CONTROLLER:PLAINTEXT
broker.session.timeout.ms={session_ms}
metadata.log.max.snapshot.interval.ms=15000
log.dirs={folder}/controller
"""
BROKER = """process.roles=broker
node.id={node}
controller.quorum.bootstrap.servers=127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=INTERNAL://127.0.0.1:{port}
advertised.listeners=INTERNAL://127.0.0.1:{door}
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT
replica.lag.time.max.ms={lag_ms}
log.dirs={folder}/{node}
"""


def new_id():
    """Returns an id in Kafka's format, which never begins with a dash."""
    return "L" + base64.urlsafe_b64encode(os.urandom(16)).decode()[1:22]


class JavaNode:
    """An Apache Kafka node with the same methods as Member."""

    def __init__(self, kafka, name, port=0):
        self.kafka, self.name, self.port = kafka, name, port

    @property
    def process(self):
        return self.kafka.processes[self.name]

    def start(self):
        self.kafka.start(self.name)
        return self

    def stop(self):
        self.kafka.stop(self.name)
        return 0

    def kill(self):
        if self.name in self.kafka.processes:
            self.kafka.stop(self.name, 9)

    close = kill

    def tail(self):
        path = self.kafka.folder / f"{self.name}.log"
        return "".join(path.read_text(encoding="utf-8").splitlines(True)[-40:])


class Cluster(Kafka):
    """One Java controller and brokers 1, 2, 3: the first leat_count are leatd, the rest Java."""

    session_s, lag_ms, rate = SESSION_S, LAG_MS, 400  # rate: records per second

    def __init__(self, folder, leat_count=3, broker_count=3, partitions=6, leat_settings=""):
        self.leat_settings = leat_settings
        self.folder = pathlib.Path(folder)
        self.processes, self.partitions = {}, partitions
        self.links = links.Links()
        self.cluster_id = new_id()
        self.ports = {"controller": leatd.free_port()}
        self.door = door = self.links.open(CONTROLLER_ID, self.ports["controller"])
        settings = self.folder / "controller.properties"
        settings.write_text(CONTROLLER.format(
            port=self.ports["controller"], door=door, session_ms=self.session_s * 1000,
            folder=folder), encoding="ascii")
        self.java("kafka.tools.StorageTool", "format", "-t", self.cluster_id, "-c", str(settings),
                  "--standalone")
        self.controller = JavaNode(self, "controller")
        self.brokers, self.doors = {}, {}
        for node in range(1, broker_count + 1):
            make = self.leat if node <= leat_count else self.java_broker
            self.brokers[node] = make(node, door)
        self.servers = ",".join(f"127.0.0.1:{port}" for port in self.doors.values())
        self.load = self.reader = None
        self.topic_ids = {}
        self.singles = {}  # topic: the broker of its only replica

    def format(self, name, text):
        """Formats a broker's directory like kafka-storage.sh, without starting a JVM."""
        (self.folder / f"{name}.properties").write_text(text, encoding="ascii")
        (self.folder / name).mkdir()
        (self.folder / name / "meta.properties").write_text(
            f"version=1\ncluster.id={self.cluster_id}\nnode.id={name}\n"
            f"directory.id={new_id()}\n", encoding="ascii")

    def leat(self, node, controller, more=""):
        folder = self.folder / f"leat-{node}"
        folder.mkdir()
        broker = Member(f"127.0.0.1:{controller}", member="broker", node=node, folder=folder)
        self.reach(node, broker.port)
        broker.write(f"127.0.0.1:{controller}", "broker", node,
                     f"advertised.listeners=INTERNAL://127.0.0.1:{self.doors[node]}\n"
                     f"replica.lag.time.max.ms={self.lag_ms}\n"
                     f"broker.session.timeout.ms={self.session_s * 1000}\n"
                     f"{self.leat_settings}{more}")
        return broker

    def java_broker(self, node, controller):
        port = leatd.free_port()
        self.reach(node, port)
        self.format(str(node), BROKER.format(node=node, port=port, door=self.doors[node],
                                             controller=controller, lag_ms=self.lag_ms,
                                             folder=self.folder))
        return JavaNode(self, str(node), port)

    def reach(self, node, port):
        """Points the node's proxy port at `port`. A replacement node keeps the proxy port."""
        if node in self.doors:
            self.links.targets[node] = port
        else:
            self.doors[node] = self.links.open(node, port)

    # --- lifecycle --------------------------------------------------------------------------------

    def start_all(self, defaults=None):
        """Starts all nodes, sets the cluster-wide defaults, and creates a topic whose leaders are
        assigned round-robin."""
        self.controller.start()
        for broker in self.brokers.values():
            broker.start()
        nodes = list(self.brokers)
        wanted = len(nodes)

        def live():
            return [each for each in self.report().get("brokers", ()) if not each["fenced"]]
        case.eventually(lambda: len(live()) == wanted, START_S, 0.1,
                        what=lambda: f"not all brokers live: {self.report()}")
        if defaults:
            self.set_defaults(defaults)
        assignment = [[nodes[(i + k) % wanted] for k in range(wanted)]
                      for i in range(self.partitions)]
        self.create_topic(TOPIC, assignment, min(2, wanted))
        self.wait_in_sync()
        self.load = load.Load(self.servers, TOPIC, self.partitions, self.rate)
        self.reader = load.Reader(self.servers, TOPIC, self.partitions)

    def create_topic(self, name, assignment, in_sync_min, settings=None):
        """assignment: the replicas of each partition."""
        client = admin.AdminClient({**load.CLIENT, "bootstrap.servers": self.servers,
                                    "socket.timeout.ms": START_S * 1000})
        topic = admin.NewTopic(name, len(assignment), replica_assignment=assignment,
                               config={"min.insync.replicas": str(in_sync_min), **(settings or {})})
        client.create_topics([topic], request_timeout=START_S)[name].result()

    def insist(self, node, code_of, name, version, **fields):
        """Repeats a request to a broker until code_of finds no error in the response."""
        answers = []

        def succeeds():
            try:
                with contextlib.closing(api.Client(self.brokers[node].port)) as client:
                    answers.append(client.ask(name, version, **fields))
            except (OSError, raw.Closed):
                return False
            return not code_of(answers[-1])
        case.eventually(succeeds, START_S, 0.2,
                        what=lambda: f"{name} fails at broker {node}: {answers[-1:]}")
        return answers[-1]

    def set_defaults(self, settings):
        """Sets cluster-wide broker defaults."""
        self.insist(1, lambda answer: answer["responses"][0]["error_code"],
                    "IncrementalAlterConfigs", 1, resources=[
                        {"resource_type": 4, "resource_name": "", "configs": [
                            {"name": name, "config_operation": 0, "value": str(value)}
                            for name, value in settings.items()]}])

    def add_single(self, node):
        """Creates a topic whose only replica is on the broker, and writes a record to it."""
        name = f"single-{len(self.singles)}"
        self.insist(node, lambda answer: answer["topics"][0]["error_code"] not in (0, 36),
                    "CreateTopics", 7, timeout_ms=10000, topics=[
                        {"name": name, "num_partitions": -1, "replication_factor": -1,
                         "assignments": [{"partition_index": 0, "broker_ids": [node]}]}])
        records = batch.build([(None, name.encode(), ())], int(time.time() * 1000))
        self.insist(node, lambda answer: answer["responses"][0]["partition_responses"][0][
            "error_code"], "Produce", 12, acks=-1, timeout_ms=10000, topic_data=[
                {"name": name, "partition_data": [{"index": 0, "records": records}]}])
        self.singles[name] = node

    def singles_lost(self):
        def part_of(answer):
            return answer["responses"][0]["partitions"][0]
        return [f"broker {node} has lost the record of {name}"
                for name, node in self.singles.items() if name.encode() not in (part_of(self.insist(
                    node, lambda answer: part_of(answer)["error_code"] not in (0, 1), "Fetch", 12,
                    replica_id=-1, session_epoch=-1, topics=[{"topic": name, "partitions": [
                        {"partition": 0, "partition_max_bytes": 1 << 20}]}]))["records"] or b"")]

    def report(self, node=None, query="?topics=1"):
        """Returns the cluster report of `node`, or of the first leatd that responds."""
        for each, broker in self.brokers.items():
            if isinstance(broker, Member) and node in (None, each) and broker.is_alive():
                try:
                    return broker.report(query)
                except OSError:
                    continue
        raise AssertionError("no leatd answers")

    def state(self):
        """Returns the leader and the ISR of each partition."""
        report = self.report()
        ids = [each["id"] for each in report.get("topics", ()) if each["name"] == TOPIC]
        return {each["partition"]: (each["leader"], sorted(each["isr"]))
                for each in report.get("partitions", ()) if each["topic"] in ids}

    def out_of_sync(self):
        """Describes each partition of any topic that has a replica outside its ISR."""
        report = self.report()
        names = {each["id"]: each["name"] for each in report["topics"]}
        return [f"{names[each['topic']]}-{each['partition']} has the leader {each['leader']}, the "
                f"replicas {each['replicas']}, the ISR {each['isr']} and the ELR {each['elr']}"
                for each in report["partitions"] if len(each["isr"]) != len(each["replicas"])]

    def wait_in_sync(self, timeout_s=START_S):
        """Waits until every replica is in sync and every partition has a leader."""
        everybody = sorted(self.brokers)

        def are_in_sync():
            found = self.state().values()
            return len(found) == self.partitions and all(
                leader > 0 and in_sync == everybody for leader, in_sync in found)
        case.eventually(are_in_sync, timeout_s, 0.1,
                        what=lambda: f"not all are in sync after {timeout_s} s: {self.state()}")

    def judge(self):
        """Stops the load and returns the errors found."""
        self.load.stop(START_S)
        self.wait_in_sync()
        scans = load.scan(self.servers, TOPIC, self.partitions)
        self.reader.stop()
        return load.judge(self.load, self.reader, scans) + self.singles_lost() + self.differences()

    def learn_topic_ids(self):
        self.topic_ids = {each["name"]: each["id"] for each in self.report()["topics"]}

    def log_folder(self, node, partition, topic=TOPIC):
        if not isinstance(self.brokers[node], Member):
            return self.folder / str(node) / f"{topic}-{partition}"
        return self.brokers[node].data / "logs" / f"{self.topic_ids[topic]}-{partition}"

    def differences(self):
        """Stops all brokers and checks that their replicas have the same batches."""
        self.learn_topic_ids()
        found = []
        for node, broker in self.brokers.items():
            code = broker.stop()
            if code:
                found.append(f"broker {node} ended with {code}: {broker.tail()}")
        for partition in range(self.partitions):
            logs = {node: load.batches(self.log_folder(node, partition))
                    for node in self.brokers}
            first = logs[1]
            for node, log in logs.items():
                if log != first:
                    at = next((i for i, (a, b) in enumerate(zip(log, first)) if a != b),
                              min(len(log), len(first)))
                    found.append(f"partition {partition} differs on broker {node}: {len(log)} and "
                                 f"{len(first)} batches, the first other one is {at}: "
                                 f"{log[at:at + 1]} {first[at:at + 1]}")
        return found

    def close(self):
        for each in (self.load, self.reader):
            if each:
                each.is_over.set()
        for broker in self.brokers.values():
            broker.close()
        super().close()
        self.links.close()

    def keep_words(self, folder):
        """Saves the logs of all nodes and the report of each running leatd, after a failure."""
        folder.mkdir(parents=True, exist_ok=True)
        for path in (*self.folder.glob("*.log"), *self.folder.glob("*/leatd.log")):
            name = path.name if path.parent == self.folder else f"{path.parent.name}.log"
            subprocess.run(["cp", str(path), str(folder / name)], check=False)
        for node in self.brokers:
            with contextlib.suppress(AssertionError):
                (folder / f"leat-{node}.json").write_text(json.dumps(self.report(node)),
                                                          encoding="utf-8")
