"""The compose files give what the manual says, as far as that needs neither Java nor an engine."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import re
import subprocess
import tempfile

import yaml

from lib import leatd
from lib.deploy import declared
from lib.deploy import features
from lib.deploy import hosts
from lib.deploy.hosts import ROOT
from lib.deploy.hosts import run

FILES = (ROOT / "compose.yaml", ROOT / "etc/compose-cluster.yaml")
KRAFT = declared.block("containers.md", "x-kafka:")
LOGIN = "cluster { authorization { user: route, password: secret } }\n"
NO_CONTROLLER = {"LEAT_CONTROLLER": "external"}
# The variables of Testcontainers' module for Apache Kafka.
MODULE = {
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw", "KAFKA_NODE_ID": "1",
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:32768,BROKER://leat:9093",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP":
        "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER", "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094"}


class ComposeTest(features.Case):

    def inside(self, script):
        """Runs commands in the first container."""
        return run(*self.hosts[0].enter, "sh", "-ec", f'leat() {{ "$LEAT" "$@"; }}\n{script}',
                   env={name: os.environ[name] for name in ("PATH", "LEAT")},
                   stdin=subprocess.DEVNULL)

    def test_ports_are_published_on_loopback_only(self):
        for text in (*(path.read_text() for path in FILES), KRAFT):
            for service in yaml.safe_load(text)["services"].values():
                self.assertNotIn("network_mode", service)
                for mapping in service["ports"]:
                    self.assertRegex(mapping, r"^127\.0\.0\.1:\d+:\d+$")

    def test_one_server_has_every_feature(self):
        self.hosts = hosts.start(self, declared.compose(FILES[0].read_text()), {})
        self.check_features([features.local(0)])
        self.assertNotRegex(self.hosts[0].log(), "without effect|unknown")
        other = features.Node("leat:29092", "leat:4222", "", "leat:8081")
        self.assertEqual(self.leat(other, "consume", "orders", "-e", "-q"), "kafka\nnats\n")
        self.assertIn("orders-value", self.http(other, "leat:8081/subjects"))
        self.assertIn("42", self.inside(
            f"leat sql -b {hosts.GATEWAY}:9092,127.0.0.1:9092 'SELECT 42'"), "the second host")
        prefix = "docker compose exec leat "
        self.assertIn("hello\n", self.inside(
            declared.block("containers.md", prefix).replace(prefix, "")))

    def test_the_kafka_module_of_testcontainers(self):
        self.hosts = hosts.start(self, [hosts.Container(
            ["leat"], ["sh", str(ROOT / "etc/image/run.sh")], MODULE,
            ports={("127.0.0.1", 32768): 9092, ("127.0.0.1", 32769): 4222})], {})
        for line in ("Transitioning from RECOVERY to RUNNING", "Kafka Server started"):
            self.until(lambda line=line: line in self.hosts[0].log())
        page = (ROOT / "docs/containers.md").read_text()
        self.inside(re.search(r"execInContainer\((.*?)\)", page)[1].replace(",", ""))
        node = features.Node("localhost:32768", "localhost:32769", "", "")
        self.request(node, "kafka.orders", "nats")
        self.assertEqual(self.leat(node, "consume", "orders", "-e", "-q"), "nats\n")

    def test_the_registry_of_testcontainers(self):
        text = declared.block("containers.md", "# leat.conf")
        self.hosts = hosts.start(self, [hosts.Container(
            ["leat"], ["leatd", "--config", "/etc/leat/test.conf"], {},
            {"/etc/leat/test.conf": text}, {("127.0.0.1", 32768): 8081})], {})
        self.assertEqual(self.until(lambda: self.http(features.local(0),
                                                      "localhost:32768/subjects")), "[]")

    def found(self, containers):
        """Returns the controllers' settings, which the nodes write when they have a cluster."""
        self.hosts = hosts.start(self, containers, NO_CONTROLLER)
        ids = {self.until(lambda host=host: re.search(
            r"belongs to the cluster (\S+), as a broker and voter", host.log()))[1]
            for host in self.hosts}
        self.assertEqual(len(ids), 1)
        return [next(host.folder.rglob("controller/server.properties")).read_text()
                for host in self.hosts]

    def test_three_nodes_agree_on_a_cluster(self):
        for settings in self.found(declared.compose(FILES[1].read_text())):
            self.assertIn("bootstrap.servers=n1:6223,n2:6223,n3:6223\n", settings)
        for index in range(3):
            node = features.local(index)
            self.assertIn("state", json.loads(
                self.until(lambda node=node: self.http(node, f"{node.http}/clusterz"))))

    def test_kraft_nodes_agree_on_a_cluster(self):
        for number, settings in enumerate(self.found(declared.compose(KRAFT)), 1):
            self.assertIn("bootstrap.servers=kafka-1:6223,kafka-2:6223,kafka-3:6223\n", settings)
            self.assertIn(f"\nnode.id={1000000 + number}\n", settings)
        # No controller runs, so no node is unfenced.
        self.assertNotIn("Kafka Server started", self.hosts[0].log())
        if pathlib.Path("/proc/net/if_inet6").exists():
            self.assertRegex(run(*self.hosts[0].enter, "cat", "/proc/net/tcp6"),
                             f" 0{{32}}:{6224:04X} ", "replication accepts IPv6, as the routes do")

    def test_kraft_nodes_with_a_file(self):
        containers = declared.compose(KRAFT)
        for each in containers:
            each.files["/etc/leat/more.conf"] = LOGIN + 'schema_registry: "0.0.0.0:8081"\n'
            each.command += ["-c", "/etc/leat/more.conf"]
            name = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"
            each.environment[name] = each.environment[name].replace("LER:", "LER:SASL_")
        for settings in self.found(containers):
            self.assertIn("protocol.map=CONTROLLER:SASL_PLAINTEXT\n", settings)
        self.until(lambda: "schema registry on 0.0.0.0:8081" in self.hosts[0].log())


class VolumeTest(features.Case):

    def check(self, prepare):
        """Returns what the image's script would use, after these commands in a fresh /var/lib."""
        return run("unshare", "--mount", "sh", "-ec", f"""
            mount -t tmpfs none /var/lib; mkdir -p /var/lib/leat /var/lib/kafka/data
            cd /var/lib/leat; ln -s "$1" leatd; {prepare}
            PATH=$PWD:$PATH sh "$2" --check 2>&1""", "sh", os.path.abspath(leatd.BINARY),
                   str(ROOT / "etc/image/run.sh"), env={"PATH": os.environ["PATH"]})

    def test_the_data_goes_to_the_volume_of_a_kafka_image(self):
        volume = "mount -t tmpfs none /var/lib/kafka/data"
        for prepare, data, warns in (
                ("", "./leat-data", False),
                (volume, "/var/lib/kafka/data", False),
                ("mount -t tmpfs none /var/lib/kafka", "/var/lib/kafka/data", False),
                (f"{volume}; export KAFKA_LOG_DIRS=/var/lib/leat/a", "/var/lib/leat/a", False),
                (f"{volume}; mkdir leat-data", "./leat-data", True),
                (f"{volume}; touch /var/lib/kafka/data/meta.properties", "./leat-data", True)):
            with self.subTest(prepare):
                output = self.check(prepare or "true")
                self.assertRegex(output, rf"(?m)^data +{re.escape(data)} ")
                self.assertEqual("is not used, because" in output, warns)


class KraftSettingsTest(features.Case):

    def check(self, file="", **changes):
        """Returns the output of --check for the manual's first node with other variables."""
        variables = declared.compose(KRAFT)[0].environment | NO_CONTROLLER | {
            f"KAFKA_{name}": value for name, value in changes.items()}
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "leat.conf").write_text(f"cores: 1\n{file}")
            return subprocess.run(
                [os.path.abspath(leatd.BINARY), "--check", "leat.conf", "--kafka-env"], cwd=folder,
                env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                check=False).stdout

    def test_nodes_of_one_host_get_different_ports_on_the_controllers_interface(self):
        listeners = "PLAINTEXT://:19092,HOST://:9092,CONTROLLER://127.0.0.1:9095"
        for changes in (
                {"CONTROLLER_QUORUM_VOTERS": "3@localhost:9097,1@localhost:9095,2@localhost:9093"},
                {"CONTROLLER_QUORUM_VOTERS": "", "CONTROLLER_QUORUM_BOOTSTRAP_SERVERS":
                 "localhost:9097,localhost:9095,localhost:9093"}):
            self.assertIn("REPLICATION://127.0.0.1:6227",
                          self.check(LISTENERS=listeners, **changes))

    def test_id_zero(self):
        self.assertRegex(self.check(NODE_ID="0", CONTROLLER_QUORUM_VOTERS="0@a:1,1@b:1,2@c:1"),
                         r"(?m)^node\.id +999999 ")

    def test_a_protected_listener_is_not_replaced_by_an_open_port(self):
        protocols = "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT"
        self.assertIn("cluster { authorization }",
                      self.check(LISTENER_SECURITY_PROTOCOL_MAP=protocols))
        self.assertIn("cluster { tls }", self.check(LOGIN, LISTENER_SECURITY_PROTOCOL_MAP=(
            "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL,HOST:PLAINTEXT")))

    def test_refusals(self):
        for words, file, changes in (
                ("names several controllers", "", {"CONTROLLER_QUORUM_VOTERS": "1@a:1,2@b:1"}),
                ("names several controllers", "", {"LEAT_CLUSTER_MEMBER": "no"}),
                ("names several controllers", "jetstream: false", {}),
                ("'3@c' is not the address", "", {"CONTROLLER_QUORUM_VOTERS": "1@a:1,2@b:1,3@c"}),
                ("no controller has this node's id", "", {"NODE_ID": "4"}),
                ("needs node.id", "", {"NODE_ID": ""})):
            with self.subTest(words):
                self.assertIn(words, self.check(file, **changes))


if __name__ == "__main__":
    hosts.main()
