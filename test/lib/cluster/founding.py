"""Test cases for nodes that found a cluster, with a script in the place of Java."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import json
import pathlib
import re
import shutil
import tempfile

from lib import api
from lib import controller
from lib import founders
from lib.voters import Quorum

# It runs in DATA/controller, and records its calls beside the data directory.
JAVA = """#!/bin/sh
echo "$LEAT_CONTROLLER_KEYS $LEAT_CONTROLLER_LOGIN" >../../java.secrets
echo "$$ $*" >>../../java.log
case "$*" in
*StorageTool*)
    [ ! -e ../../format-fails ] || exit 3
    mkdir -p metadata/__cluster_metadata-0 && echo "$*" >metadata/meta.properties ;;
*) exec sleep 1000 ;;
esac
"""
QUICK = "broker.session.timeout.ms: 200\nbroker.heartbeat.interval.ms: 50\n"
JARS = pathlib.Path(__file__).resolve().parents[3] / "etc/controller-jars.txt"
ID_BASE = 1_000_000


def calls(node, word):
    """Returns the process ids and command lines of the node's Java programs that have the word."""
    log = node.folder / "java.log"
    return [line for line in (log.read_text() if log.exists() else "").splitlines() if word in line]


def properties(node):
    lines = (node.controller / "server.properties").read_text().splitlines()
    return dict(line.split("=", 1) for line in lines if not line.startswith("#"))


class FakeJavaCase(founders.Case):

    def setUp(self):
        self.home = pathlib.Path(tempfile.mkdtemp(prefix="leat-java-"))
        self.addCleanup(shutil.rmtree, self.home)
        (self.home / "bin").mkdir()
        (self.home / "bin/java").write_text(JAVA)
        (self.home / "bin/java").chmod(0o755)
        for artifact, version in re.findall(r"(?m)^[^#:]+:(\S+):(\S+) ", JARS.read_text()):
            (self.home / f"{artifact}-{version}.jar").touch()

    def nodes(self, count=3, kafka="", more="", **options):
        """Returns nodes that list the first three. Repair is off unless `kafka` configures it."""
        kafka += "" if "leat.repair" in kafka else '\nleat.repair: "off"'
        nodes = [self.node(f"n{i + 1}") for i in range(count)]
        for node in nodes:
            node.variables = {"JAVA_HOME": self.home, "LEAT_KAFKA_JARS": self.home}
            node.configure(nodes[:3], more=f"kafka {{\n{QUICK}{kafka}\n}}\n{more}", **options)
        return nodes

    def found(self, nodes):
        """Starts the nodes, and returns the cluster's id when their controllers run."""
        for node in nodes:
            if not node.is_alive():
                node.start()
        for node in nodes:
            self.until(lambda node=node: calls(node, "kafka.Kafka"), node.report)
        (cluster,) = {node.confirmed() for node in nodes}
        return cluster


class QuorumCase(FakeJavaCase):

    def members(self, count, voter_count=3, **options):
        """Returns a mock controller, and running nodes of which the first are its voters."""
        quorum = Quorum()
        self.addCleanup(quorum.close)
        quorum.voters = [ID_BASE + 1 + i for i in range(voter_count)]
        # Otherwise the first node would remove the voter of a node that is slow to start.
        quorum.behind = quorum.voters[1:]
        nodes = self.nodes(count, **options)
        for number, node in enumerate(nodes, 1):
            node.config = node.config.replace(QUICK, f"{QUICK}node.id: {number}\n")
            node.data.mkdir()
            (node.data / "cluster.setup").write_text(json.dumps({
                "version": 1, "node": number, "port": 1, "cluster": controller.CLUSTER_ID,
                "voters": [{"id": each, "host": "127.0.0.1", "port": quorum.port,
                            "directory": base64.urlsafe_b64encode(each.to_bytes(16)).decode()[:22]}
                           for each in quorum.voters]}))
            node.start()
        self.until(lambda: all(len(node.report().get("brokers", ())) == count for node in nodes))
        quorum.behind = ()
        self.until(lambda: nodes[0].report()["stop"]["safe"], nodes[0].report)
        return quorum, nodes


def admits(port, user, password):
    with contextlib.closing(api.Client(port)) as client:
        return client.login(user, password)["error_code"] == 0
