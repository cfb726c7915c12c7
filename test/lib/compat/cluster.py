"""Runs Apache Kafka's controller, broker and tools, and lets leatd join them."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from confluent_kafka import admin

from lib import case
from lib import leatd
from lib import pki
from lib.cluster.member import Member

JARS = os.environ["KAFKA_JARS"]
JAVA = ("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", JARS + "/*")
# Kafka 4.4 has moved this tool to the package of the others.
CONFIG_TOOL = ("kafka.admin." if re.search(r"-4\.[0-3]\.\d+$", JARS) else "") + "ConfigCommand"
START_S = 180 * case.SLOWER
SESSION_S = 9 * 3 + 30

CONTROLLER = """process.roles=controller
node.id=100
controller.quorum.bootstrap.servers=127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=CONTROLLER://127.0.0.1:{controller}
listener.security.protocol.map=CONTROLLER:PLAINTEXT
metadata.log.max.record.bytes.between.snapshots=2000
log.dirs={folder}/controller
"""
BROKER = """process.roles=broker
node.id=1
controller.quorum.bootstrap.servers=127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=INTERNAL://127.0.0.1:{broker}
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT
log.dirs={folder}/broker
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
"""

SECURE = """listener.security.protocol.map=CONTROLLER:SSL,INTERNAL:SSL,CLIENT:PLAINTEXT
ssl.client.auth=required
ssl.keystore.type=PEM
ssl.keystore.location={folder}/node.pem
ssl.truststore.type=PEM
ssl.truststore.location={folder}/ca.crt
"""


class Kafka:
    """The cluster's nodes and tools. With is_secure, nodes authenticate each other with
    certificates, or with the settings in `more` if given, and tools have their own listener."""

    server_java = JAVA

    def __init__(self, folder, is_secure=False, more="", jars=JARS):
        self.server_java = (*JAVA[:-1], jars + "/*")
        self.folder = pathlib.Path(folder)
        self.ports = {name: leatd.free_port() for name in ("controller", "internal", "broker")}
        if is_secure and not more:
            pki.Authority(folder).sign("node")
            more = SECURE.format(folder=folder)
        self.processes = {}
        cluster_id = self.java("kafka.tools.StorageTool", "random-uuid").splitlines()[-1]
        for name, text in (("controller", CONTROLLER), ("broker", BROKER)):
            path = self.folder / f"{name}.properties"
            text = text.format(folder=folder, **self.ports) + more
            if is_secure and name == "broker":
                text += (f"listeners=INTERNAL://127.0.0.1:{self.ports['internal']},"
                         f"CLIENT://127.0.0.1:{self.ports['broker']}\n")
            path.write_text(text, encoding="ascii")
            subprocess.run([*self.server_java, "kafka.tools.StorageTool", "format", "-t",
                            cluster_id, "-c", path,
                            *(["--standalone"] if name == "controller" else [])],
                           capture_output=True, timeout=START_S, check=True)
        self.cluster_id = cluster_id

    @staticmethod
    def java(*arguments, text=None):
        done = subprocess.run([*JAVA, *arguments], input=text, capture_output=True, text=True,
                              timeout=START_S, check=False)
        return done.stdout if done.returncode == 0 else done.stdout + done.stderr

    def tool(self, name, *arguments, text=None, port=None):
        """Runs a Kafka tool. `port` selects a node other than Kafka's broker."""
        if name == "ConsoleProducer":  # by default it gives up silently after three 1.5 s timeouts
            arguments += ("--request-timeout-ms", "30000", "--message-send-max-retries", "100")
        name = name if name.startswith("kafka.") else "org.apache.kafka.tools." + name
        return self.java(name, *arguments, "--bootstrap-server",
                         f"127.0.0.1:{port or self.ports['broker']}", text=text)

    def start(self, name):
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                [*self.server_java, "kafka.Kafka", str(self.folder / f"{name}.properties")],
                stdout=log, stderr=log)

    def stop(self, name, number=15):
        process = self.processes.pop(name)
        process.send_signal(number)
        process.wait(START_S)

    def close(self):
        for name in list(self.processes):
            self.stop(name, 9)


class WithCluster(unittest.TestCase):
    is_secure = False
    settings = ""
    assigns_to_cordoned = False  # Kafka 4.4 refuses that, so the Java nodes then run 4.3.

    @classmethod
    def setUpClass(cls):
        work = tempfile.TemporaryDirectory(prefix="leat-cluster-")
        cls.addClassCleanup(work.cleanup)
        jars = os.environ["KAFKA_43_JARS"] if cls.assigns_to_cordoned else JARS
        cls.kafka = Kafka(work.name, cls.is_secure, cls.settings, jars)
        cls.addClassCleanup(cls.kafka.close)
        cls.kafka.start("controller")
        cls.kafka.start("broker")
        case.eventually(lambda: "Cluster ID" in cls.kafka.tool("ClusterTool", "cluster-id"),
                        START_S, what="Kafka's broker does not start")

    def member(self, **options):
        member = Member(f"127.0.0.1:{self.kafka.ports['controller']}", **options)
        self.addCleanup(member.close)
        self.addCleanup(lambda: case.has_failed(self) and print(member.tail()))
        return member.start()

    def wait_state(self, member, state):
        case.eventually(lambda: member.report()["state"] == state, SESSION_S, 0.1,
                        what=member.report)

    def wait_copied(self, member, records):
        def is_copied():
            copies = member.report("?topics=1")["copies"]
            return copies and copies[0]["end"] == copies[0]["leader_end"] > records
        case.eventually(is_copied, SESSION_S, 0.1,
                        what=lambda: member.report("?topics=1")["copies"])


    def partition(self, topic, port=None):
        """Returns the leader, the replicas and the ISR."""
        client = admin.AdminClient({
            "bootstrap.servers": f"127.0.0.1:{port or self.kafka.ports['broker']}", "log_level": 0})
        found = client.list_topics(timeout=START_S).topics.get(topic)
        if not found or 0 not in found.partitions:
            return None
        part = found.partitions[0]
        return (str(part.leader) if part.leader >= 0 else "none",
                ",".join(map(str, part.replicas)), set(map(str, part.isrs)))

    def wait_partition(self, topic, leader, in_sync, port=None):
        wanted = (leader, set(in_sync))

        def is_so():
            found = self.partition(topic, port)
            return found and (found[0], found[2]) == wanted
        case.eventually(is_so, SESSION_S, 0.1, what=lambda: self.partition(topic, port))

    def reassign(self, replicas, *topics):
        """Reassigns partition 0 of each topic; the first replica becomes the leader."""
        path = self.kafka.folder / "reassign.json"
        path.write_text(json.dumps({"version": 1, "partitions": [
            {"topic": topic, "partition": 0, "replicas": replicas} for topic in topics]}),
            encoding="ascii")
        out = self.kafka.tool("reassign.ReassignPartitionsCommand", "--execute",
                              "--reassignment-json-file", str(path))
        self.assertIn("Successfully started", out)
        for topic in topics:
            self.wait_partition(topic, str(replicas[0]), map(str, replicas))


TOOL_S = 120 * case.SLOWER
