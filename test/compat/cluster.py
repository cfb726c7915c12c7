"""leatd joins a real Kafka cluster of one controller and one broker, fetched with Maven."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import re
import subprocess
import unittest

import confluent_kafka
from confluent_kafka import admin

from lib import api
from lib import case
from lib import leatd
from lib.compat import load
from lib.compat.cluster import CONFIG_TOOL
from lib.compat.cluster import JAVA
from lib.compat.cluster import SECURE
from lib.compat.cluster import START_S
from lib.compat.cluster import WithCluster

CORDONED = "cordoned.log.dirs=*\n"  # the member gets only explicitly assigned replicas


# Nodes authenticate to each other. The Java tools connect as User:ANONYMOUS.
LOGINS = """listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,\
INTERNAL:SASL_PLAINTEXT,CLIENT:PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.controller.protocol=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
"""
PLAIN = ("listener.name.{}.plain.sasl.jaas.config=org.apache.kafka.common.security.plain."
         "PlainLoginModule required username=\"{}\" password=\"{}\" user_admin=\"a\" "
         "user_leat=\"b\";\n")


def logins(name, password, *super_users):
    return (LOGINS + PLAIN.format("controller", name, password)
            + PLAIN.format("internal", name, password)
            + "super.users=" + ";".join("User:" + each for each in super_users) + "\n")


class ClusterTest(WithCluster):
    def endpoints(self, *more):
        """The state of each broker as kafka-cluster shows it, by id."""
        out = self.kafka.tool("ClusterTool", "list-endpoints", *more)
        return {int(line.split()[0]): line.split() for line in out.splitlines()
                if line[:1].isdigit()}

    def assert_same_topics(self, member):
        """Compares the member's metadata image with the output of kafka-topics."""
        out = self.kafka.tool("TopicCommand", "--describe")
        wanted = {(found[1], int(found[2])): (int(found[3]), found[4], found[5]) for found in
                  re.finditer(r"Topic: (\S+)\s+Partition: (\d+)\s+Leader: (\d+)\s+"
                              r"Replicas: (\S+)\s+Isr: (\S+)", out)}
        self.assertTrue(wanted, out)

        def seen():
            report = member.report("?topics=1")
            names = {each["id"]: each["name"] for each in report["topics"]}
            return {(names[each["topic"]], each["partition"]):
                    (each["leader"], ",".join(map(str, each["replicas"])),
                     ",".join(map(str, each["isr"]))) for each in report["partitions"]}
        case.eventually(lambda: seen() == wanted, 10, 0.1, what=lambda: (seen(), wanted))

    def work_through(self, member, topic):
        """Runs Kafka's tools with the member as their only bootstrap server."""
        def tool(*arguments, text=None):
            return self.kafka.tool(*arguments, text=text, port=member.port)
        out = tool("TopicCommand", "--create", "--topic", topic, "--partitions", "4")
        self.assertIn("Created topic", out)
        text = "".join(f"{i}\n" for i in range(100))
        tool("ConsoleProducer", "--topic", topic, text=text)
        out = tool("consumer.ConsoleConsumer", "--topic", topic, "--from-beginning", "--group",
                   topic, "--max-messages", "100", "--timeout-ms", "30000")
        self.assertEqual(sorted(map(int, out.split())), list(range(100)))
        out = tool("consumer.group.ConsumerGroupCommand", "--describe", "--group", topic)
        self.assertEqual(len(re.findall(rf"^{topic} .* 0 +-", out, re.MULTILINE)), 4, out)
        out = tool(CONFIG_TOOL, "--alter", "--entity-type", "topics",
                   "--entity-name", topic, "--add-config", "retention.ms=7777")
        self.assertIn("Completed", out)
        out = tool(CONFIG_TOOL, "--describe", "--entity-type", "topics",
                   "--entity-name", topic)
        self.assertIn("retention.ms=7777", out)

    def test_a_fenced_member(self):
        member = self.member()
        self.wait_state(member, "fenced")
        self.assertEqual(member.report()["cluster_id"], self.kafka.cluster_id)
        self.assertNotIn(7, self.endpoints())
        self.assertIn(7, self.endpoints("--include-fenced-brokers"))
        for i in range(6):
            out = self.kafka.tool("TopicCommand", "--create", "--topic", f"t{i}",
                                  "--partitions", "3")
            self.assertIn("Created topic", out)
        self.assert_same_topics(member)
        self.work_through(member, "fenced")
        report = member.report("?topics=1")
        self.assertTrue(all(each["replicas"] == [1] for each in report["partitions"]), report)
        out = self.kafka.tool("TopicCommand", "--create", "--topic", "two",
                              "--replication-factor", "2")
        self.assertIn("cannot be reached", out)

        member.kill()
        member.start()
        self.wait_state(member, "refused")  # until its old session has ended
        self.wait_state(member, "fenced")
        self.assert_same_topics(member)  # from a snapshot

        self.kafka.stop("controller", 9)
        self.kafka.start("controller")
        self.kafka.tool("TopicCommand", "--create", "--topic", "late")
        self.assert_same_topics(member)
        self.wait_state(member, "fenced")
        self.assertEqual(member.stop(), 0, member.tail())

    def test_a_live_member(self):
        member = self.member(member="live", node=8)
        self.wait_state(member, "running")
        self.assertIn(8, self.endpoints())
        out = self.kafka.tool("BrokerApiVersionsCommand")
        self.assertIn(f"127.0.0.1:{member.port} (id: 8 rack: r7", out)
        self.assertIn("Produce(0)", out.split("(id: 8 rack")[1])
        out = self.kafka.tool("TopicCommand", "--create", "--topic", "beside", "--partitions", "9")
        self.assertIn("Created topic", out)
        self.assert_same_topics(member)
        self.work_through(member, "live")
        self.assertEqual(member.stop(), 0, member.tail())
        self.assertIsNotNone(case.eventually(lambda: 8 not in self.endpoints(), 20))


class CopyTest(WithCluster):
    assigns_to_cordoned = True

    def test_copies(self):
        """The replicas stay byte-identical, whichever node is killed."""
        member = self.member(node=9)
        self.wait_state(member, "fenced")
        out = self.kafka.tool("TopicCommand", "--create", "--topic", "copied",
                              "--replica-assignment", "1:9")
        self.assertIn("Created topic", out)
        text = "".join(f"{i}\n" for i in range(3000))

        def write(codec):
            self.kafka.tool("ConsoleProducer", "--topic", "copied", "--compression-codec", codec,
                            text=text)
        write("none")
        self.kafka.java("org.apache.kafka.tools.ProducerPerformance", "--producer-props",
                        f"bootstrap.servers=127.0.0.1:{self.kafka.ports['broker']}", "--topic",
                        "copied", "--num-records", "3000", "--record-size", "100", "--throughput",
                        "-1", "--transactional-id", "x", "--transaction-duration-ms", "50")
        member.kill()
        write("zstd")
        member.start()
        self.kafka.stop("broker", 9)
        self.kafka.start("broker")
        write("lz4")
        self.wait_copied(member, 12000)
        self.assertEqual(member.stop(), 0, member.tail())
        folders = (pathlib.Path(member.data) / "logs", self.kafka.folder / "broker/copied-0")
        copy, log = (b"".join(path.read_bytes() for path in sorted(folder.glob(pattern)))
                     for folder, pattern in zip(folders, ("*/*.log", "*.log")))
        self.assertEqual(len(copy), len(log))
        self.assertTrue(copy == log)


class Load:
    """A producer that retries forever and records what was acknowledged."""

    def __init__(self, folder, topic, ports):
        servers = ",".join(f"127.0.0.1:{port}" for port in ports)
        self.path = folder / f"{topic}.load"
        config = folder / "load.properties"
        config.write_text("retries=2147483647\nenable.idempotence=true\n", encoding="ascii")
        with open(self.path, "w", encoding="utf-8") as out:
            self.process = subprocess.Popen(
                [*JAVA, "org.apache.kafka.tools.VerifiableProducer", "--bootstrap-server", servers,
                 "--topic", topic, "--acks", "-1", "--throughput", "200", "--command-config",
                 str(config)], stdout=out, stderr=out)

    def lines(self):
        return [json.loads(line) for line in self.path.read_text(encoding="utf-8").splitlines()
                if line[:1] == "{" and line[-1:] == "}"]

    def acknowledged(self):
        return {int(each["value"]) for each in self.lines()
                if each["name"] == "producer_send_success"}

    def goes_on(self, timeout_s=60 * case.SLOWER):
        """Returns whether more records are acknowledged within the timeout."""
        before = len(self.acknowledged())
        return case.within(lambda: len(self.acknowledged()) > before + 100, timeout_s, 0.2)

    def stop(self):
        self.process.terminate()
        self.process.wait(START_S)
        return self.acknowledged(), [each for each in self.lines()
                                     if each["name"] == "producer_send_error"]

    def close(self):
        self.process.kill()
        self.process.wait()


class InSyncTest(WithCluster):
    """The member hosts partitions like any other broker."""

    assigns_to_cordoned = True

    def read(self, topic, port, *more):
        out = self.kafka.tool("consumer.ConsoleConsumer", "--topic", topic, "--partition", "0",
                              "--offset", "earliest", "--timeout-ms", "20000",
                              "--command-property", "enable.auto.commit=false", *more,
                              port=port)
        return [int(line) for line in out.split() if line.isdigit()]

    def test_leaders_come_and_go_under_load(self):
        member = self.member(member="broker", node=9, extra=CORDONED)
        self.wait_state(member, "running")
        out = self.kafka.tool("TopicCommand", "--create", "--topic", "led",
                              "--replica-assignment", "1:9")
        self.assertIn("Created topic", out)
        self.wait_partition("led", "1", "19")
        load = Load(self.kafka.folder, "led", (self.kafka.ports["broker"], member.port))
        self.addCleanup(load.close)
        self.assertTrue(load.goes_on())

        self.kafka.stop("broker")       # clean shutdown: the member becomes leader
        self.wait_partition("led", "9", "9", member.port)
        self.assertTrue(load.goes_on())
        self.assertEqual(len(self.read("led", member.port, "--max-messages", "200")), 200)
        self.kafka.start("broker")      # Kafka's broker follows it
        self.wait_partition("led", "9", "19", member.port)
        self.assertTrue(load.goes_on())

        member.kill()                   # the other broker has all acknowledged records
        self.wait_partition("led", "1", "1")
        self.assertTrue(load.goes_on())
        member.start()
        self.wait_partition("led", "1", "19")
        self.assertTrue(load.goes_on())

        acknowledged, errors = load.stop()
        self.assertEqual(errors, [])
        values = self.read("led", self.kafka.ports["broker"])
        self.assertEqual(acknowledged - set(values), set())
        self.assertEqual(member.stop(), 0, member.tail())


    def test_a_partition_moves_here_and_back_under_load(self):
        member = self.member(member="broker", node=10, extra=CORDONED)
        self.wait_state(member, "running")
        self.kafka.tool("TopicCommand", "--create", "--topic", "moved")
        load = Load(self.kafka.folder, "moved", (self.kafka.ports["broker"], member.port))
        self.addCleanup(load.close)
        self.assertTrue(load.goes_on())
        self.reassign([10], "moved")
        self.assertTrue(load.goes_on())
        self.assertEqual(len(member.report("?topics=1")["copies"]), 1)

        # Transactions coordinated by Kafka's broker.
        self.kafka.java("org.apache.kafka.tools.ProducerPerformance", "--producer-props",
                        f"bootstrap.servers=127.0.0.1:{member.port}", "--topic", "moved",
                        "--num-records", "3000", "--payload-monotonic", "--throughput", "-1",
                        "--transactional-id", "x", "--transaction-duration-ms", "50")
        self.reassign([1], "moved")
        self.assertTrue(load.goes_on())
        self.assertTrue(case.eventually(lambda: not member.report("?topics=1")["copies"], 20))
        acknowledged, errors = load.stop()
        self.assertEqual(errors, [])
        values = self.read("moved", self.kafka.ports["broker"],
                           "--isolation-level", "read_committed")
        self.assertEqual(acknowledged - set(values), set())
        self.assertEqual(len(values), len(acknowledged) + 3000)
        self.assertEqual(member.stop(), 0, member.tail())


class CoordinatorTest(WithCluster):
    """Groups and transactions move between Kafka's broker and the member."""
    settings = "offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n"
    INTERNAL = ("__consumer_offsets", "__transaction_state")

    def run_tool(self, name, *arguments):
        """Starts a Kafka tool in the background; returns the process and its output file."""
        path = self.kafka.folder / f"{name}-{next(case.names)}.txt"
        with open(path, "w", encoding="utf-8") as out:
            process = subprocess.Popen([*JAVA, "org.apache.kafka.tools." + name, *arguments],
                                       stdout=out, stderr=out)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.addCleanup(lambda: case.has_failed(self) and print(
            path.name, path.read_text(encoding="utf-8")[-3000:]))
        return process, path

    def values(self, topic):
        found = load.scan(f"127.0.0.1:{self.kafka.ports['broker']}", topic, 1,
                          **{"isolation.level": "read_committed"})
        return [int(value) for _, value in found[0].records]

    def committed(self, group):
        client = confluent_kafka.Consumer({
            "bootstrap.servers": f"127.0.0.1:{self.kafka.ports['broker']}", "group.id": group})
        found = client.committed([confluent_kafka.TopicPartition("from", 0)], START_S)
        client.close()
        return found[0].offset

    def test_coordinators_move_under_load(self):
        member = self.member(member="broker", node=13,
                             extra=self.settings)
        self.wait_state(member, "running")
        servers = f"127.0.0.1:{self.kafka.ports['broker']},127.0.0.1:{member.port}"
        topics = [admin.NewTopic(topic, 1, replica_assignment=[[13, 1] if topic == "to" else [1]],
                                 config={"cleanup.policy": "compact" if topic in self.INTERNAL
                                         else "delete"})
                  for topic in ("from", "to", *self.INTERNAL)]
        client = admin.AdminClient({"bootstrap.servers": servers})
        for created in client.create_topics(topics, operation_timeout=START_S).values():
            created.result()
        consumers = [self.run_tool("VerifiableConsumer", "--bootstrap-server", servers, "--topic",
                                   "from", "--group-id", name, "--group-protocol", name)
                     for name in ("classic", "consumer")]
        written = 0

        def copy(count):
            """Writes more records and copies them in transactions that commit a group's offsets."""
            nonlocal written
            self.kafka.tool("ConsoleProducer", "--topic", "from", text="".join(
                f"{i}\n" for i in range(written, written + count)))
            written += count
            copier, path = self.run_tool(
                "TransactionalMessageCopier", "--broker-list", servers, "--input-topic", "from",
                "--input-partition", "0", "--output-topic", "to", "--consumer-group", "copier",
                "--transactional-id", "copier", "--transaction-size", "100",
                "--enable-random-aborts", "--use-group-metadata", "--group-mode")
            self.assertTrue(case.eventually(
                lambda: path.read_text(encoding="utf-8").count("ProcessLoop") > 5, START_S))
            return copier
        self.assertEqual(copy(2000).wait(START_S), 0)
        self.reassign([13], *self.INTERNAL)     # the member loads Kafka's state
        self.assertEqual(copy(2000).wait(START_S), 0)
        self.reassign([13, 1], *self.INTERNAL)
        copier = copy(10000)
        member.kill()                           # and Kafka loads the member's
        self.assertEqual(copier.wait(START_S), 0)
        member.start()
        self.wait_partition("to", "1", ("1", "13"))
        copier = copy(20000)
        self.reassign([13], *self.INTERNAL)
        self.reassign([1], *self.INTERNAL)
        self.assertEqual(copier.wait(START_S), 0)
        self.assertEqual(self.values("to"), list(range(written)))  # each once, and in order
        for group in ("classic", "consumer", "copier"):
            case.eventually(lambda group=group: self.committed(group) == written, 60, 0.5,
                            what=lambda: (group, self.committed(group)))
        self.assertEqual([process.poll() for process, _ in consumers], [None, None])
        self.assertEqual(member.stop(), 0, member.tail())


class SecureTest(WithCluster):
    assigns_to_cordoned = True
    is_secure = True

    def test_nodes_that_ask_for_certificates(self):
        member = self.member(extra=SECURE.format(folder=self.kafka.folder))
        self.wait_state(member, "fenced")
        out = self.kafka.tool("TopicCommand", "--create", "--topic", "copied",
                              "--replica-assignment", "1:7")
        self.assertIn("Created topic", out)
        self.kafka.tool("ConsoleProducer", "--topic", "copied", text="a\n" * 100)
        self.wait_copied(member, 99)
        self.assertEqual(member.stop(), 0, member.tail())


class LoginTest(WithCluster):
    assigns_to_cordoned = True
    is_secure = True
    settings = logins("admin", "a", "admin", "leat", "ANONYMOUS")

    def test_a_member_logs_in_and_keeps_the_clusters_acls(self):
        port = leatd.free_port()
        address = f"://127.0.0.1:{port}"
        member = self.member(member="broker", node=12,
                             extra=logins("leat", "b", "admin") + CORDONED)
        member.stop()
        text = member.properties.read_text(encoding="utf-8")
        for name in ("listeners", "advertised.listeners"):
            text += f"{name}=INTERNAL://127.0.0.1:{member.port},CLIENT{address}\n"
        member.properties.write_text(text, encoding="utf-8")
        member.start()
        self.wait_state(member, "running")
        for topic, replicas in (("open", "1:12"), ("closed", "1")):
            out = self.kafka.tool("TopicCommand", "--create", "--topic", topic,
                                  "--replica-assignment", replicas)
            self.assertIn("Created topic", out)
        # InitProducerId may go to any broker, and this user has no permissions at the member.
        self.kafka.tool("ConsoleProducer", "--topic", "open", "--command-property",
                        "enable.idempotence=false", text="a\n" * 100)
        self.wait_copied(member, 99)
        client = api.Client(port)
        self.addCleanup(client.close)

        def topics():
            return [each["name"] for each in client.ask("Metadata", topics=None)["topics"]]
        self.assertEqual(topics(), [])

        def is_allowed():  # succeeds once the tool reaches the other broker, which permits it
            self.kafka.tool("AclCommand", "--add", "--allow-principal", "User:ANONYMOUS",
                            "--operation", "describe", "--topic", "open")
            return case.within(lambda: topics() == ["open"], 10)
        case.eventually(is_allowed, START_S, what=topics)
        self.assertEqual(member.stop(), 0, member.tail())


if __name__ == "__main__":
    unittest.main()
