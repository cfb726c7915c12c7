"""Makes the server that a test starts the first node of a founded cluster of three."""
# SPDX-License-Identifier: Apache-2.0
#
# The test's own process, configuration, ports and log are those of node 1, which only follows.
# The other nodes get the same configuration with other ports. Node 2 leads the topics and streams,
# and node 3 is the coordinator of groups and transactions and the meta leader. The class
# Arrangement in lib/hosted/Host.java places the replicas, and check_arrangement() verifies that.
import atexit
import base64
import concurrent.futures
import contextlib
import fcntl
import hashlib
import json
import multiprocessing
import os
import pathlib
import re
import shutil
import signal
import subprocess
import threading
import urllib.error
import urllib.request

from lib import api
from lib import barrier
from lib import case
from lib import controllers
from lib import founders
from lib import leatd
from lib import raw
from lib.modes import templates

FRONT, LEADER, COORDINATOR = NODES = 1, 2, 3
CONTROLLER_BASE = 1_000_000
TIMEOUT_S = 120 * leatd.SLOWER
PASSWORD = "between-the-nodes"
REGISTRY = "__leat_metadata"
# The coordinators' topics: (name, cleanup policy, setting for the number of partitions).
COORDINATED = (("__consumer_offsets", "compact", "offsets.topic.num.partitions"),
               ("__transaction_state", "compact", "transaction.state.log.num.partitions"),
               ("__share_group_state", "delete", "share.coordinator.state.topic.num.partitions"))
PORT = re.compile(r"(?:(?<=\d:)|(?<=localhost:)|(?<=/:)|(?<=port: ))\d{4,5}\b")
HTTP = re.compile(r"""(?m)(?:^|,)\s*http(?:_port)?\s*[:=]\s*["']?(?:[\d.]+:)?(\d+)""")
NATS_LISTEN = re.compile(r"""(?m)^\s*(listen: *["']?[\d.]+:|port:)""")
KAFKA_LISTEN = re.compile(r"(?s)\bkafka *{.*\blisten(ers)?:")
HTTP_IS_CLOSED = re.compile(r"(?m)^\s*(https\b|monitoring\s*\{\s*login)")
ENCRYPTION = re.compile(r"\bencryption *{[^}]*}")

# The test's configuration is included in the middle, so it overrides the lines before it. The long
# timeouts keep a busy machine from changing leaders and in-sync replicas, and the threshold does
# the same for a balancing that a test requests.
CONFIG = """server_name: n{node.id}
jetstream: enabled
{http}
kafka {{
  node.id: {node.id}
  broker.session.timeout.ms: 9000
  broker.heartbeat.interval.ms: 1000
  leat.replica.stall.time.max.ms: 30000
  leat.repair: "off"
  leat.repair.imbalance.percent: 1000
  offsets.topic.num.partitions: {partitions}
  transaction.state.log.num.partitions: {partitions}
  share.coordinator.state.topic.num.partitions: {partitions}
}}
include '{included}'
{after}
cluster {{
  name: both-modes
  listen: 127.0.0.1:{node.route_port}
  authorization {{ user: route, password: {password} }}
  routes: [{routes}]
}}
"""
COORDINATED_PARTITIONS = 2
# A file with a line for each started cluster, from which script.py learns whether a test had one.
STARTS = os.environ.get("LEAT_STARTS", os.devnull)

clusters = {}  # by the folder of the first node


class Node:
    """The ports of a node, and its controller, which keeps running while the node restarts."""

    def __init__(self, node):
        self.id = node
        self.route_port, self.http_port = founders.three_ports(), leatd.free_port()
        self.ports = {}  # this node's port for each port of the first node
        self.controller = None

    def fetch(self, path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http_port}{path}",
                                        timeout=TIMEOUT_S) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            with error:
                return {"error": error.read()}

    def report(self, query=""):
        return self.fetch("/clusterz" + query)

    def start_controller(self, data):
        if not self.controller:
            self.controller = subprocess.Popen(
                [leatd.BINARY, "controller", "--data", data, "--parent", str(os.getpid())],
                env=os.environ | controllers.variables() | {"LEAT_CONTROLLER_ARRANGED": "1"},
                stdin=subprocess.DEVNULL)

    def stop_controller(self):
        if self.controller:
            self.controller.kill()
            self.controller.wait()
            self.controller = None


class Lines(list):
    """The log of another node. The test sees its warnings too, as they concern what it leads."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster = cluster

    def append(self, line):
        super().append(line)
        # While the cluster starts or stops, the nodes also warn about each other.
        ignored = "server" if self.cluster.is_started else "server|setup|cluster|nats"
        if re.search(f" (WARN|ERROR) (?!({ignored}):)", line):
            self.cluster.front.lines.append(line)


class Peer(leatd.Server):
    """The process of node 2 or 3."""

    def __init__(self, cluster):
        super().__init__()
        self.words, self.lines = (), Lines(cluster)

    def start(self):
        self.start_process(Process(None, self.words, self.folder))


class Process(subprocess.Popen):
    """A node. The first one passes signals on to the others, and ends together with them."""

    def __init__(self, cluster, command, folder):
        self.cluster, self.lines = cluster, []
        super().__init__(leatd.confined(command), cwd=folder, stdin=subprocess.DEVNULL,
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                         env=os.environ | {"LEAT_CONTROLLER": "external"})

    def send_signal(self, sig):
        if self.cluster and sig == signal.SIGHUP:
            self.cluster.reload_peers()
        super().send_signal(sig)

    def wait(self, timeout=None):
        code = super().wait(timeout)
        peers_code = self.cluster.stop_peers(self) if self.cluster else 0
        return code or peers_code


def with_option(command, names, value):
    """Returns the command with the option set to the value, and the earlier value or None."""
    at = next((i for i, word in enumerate(command) if word in names), None)
    if at is None:
        return [*command, names[0], str(value)], None
    return [*command[:at + 1], str(value), *command[at + 2:]], command[at + 1]


class Cluster:
    def __init__(self, folder, is_template=False):
        self.folder, self.is_template = folder, is_template
        self.nodes = {node: Node(node) for node in NODES}
        self.peers = {LEADER: Peer(self), COORDINATOR: Peer(self)}
        self.lock = threading.RLock()
        self.front = self.command = self.file = self.data = self.quorum = None
        self.has_data = self.is_counted = self.is_started = self.has_front_http = False

    # --- configuration ----------------------------------------------------------------------------

    def config(self, node, included, http, after=""):
        return CONFIG.format(
            node=node, included=included, after=after, password=PASSWORD,
            partitions=COORDINATED_PARTITIONS,
            http=f"http: 127.0.0.1:{node.http_port}, monitoring {{ login: false }}" if http else "",
            routes=", ".join(f'"nats://route:{PASSWORD}@127.0.0.1:{each.route_port}"'
                             for each in self.nodes.values()))

    def text(self):
        return self.file.read_text(encoding="utf-8")

    def directories(self):
        return [self.data, *(peer.data for peer in self.peers.values())]

    def partition_count(self, setting):
        match = re.search(rf"{setting}\W+(\d+)", self.text())
        return int(match[1]) if match else COORDINATED_PARTITIONS

    def stored_config(self):
        """Returns the settings that a founding stores. They select the template."""
        counts = ", ".join(f"{name}: {self.partition_count(name)}" for *_, name in COORDINATED)
        return "\n".join([f"kafka {{ {counts} }}", *ENCRYPTION.findall(self.text())])

    def move_ports(self, node, text):
        """A port that is in use before the first node has opened it belongs to another service."""
        def moved(match):
            port = int(match[0])
            if port not in node.ports and leatd.Ports.is_free(port):
                node.ports[port] = leatd.free_port()
            return str(node.ports.get(port, port))
        return PORT.sub(moved, text)

    def configure_peer(self, node):
        folder = self.peers[node.id].folder
        text = re.sub(r"(?m)^\s*(https\b.*|monitoring\s*\{\s*login.*\})$", "",
                      self.move_ports(node, self.text()))
        if found := HTTP.search(text):
            node.http_port = int(found[1])
        (folder / "test.conf").write_text(text, encoding="utf-8")
        (folder / "node.conf").write_text(
            self.config(node, "test.conf", True, f"server_name: n{node.id}"), encoding="utf-8")
        command = [self.move_ports(node, word) for word in self.command]
        command, _ = with_option(command, ("--config", "-c"), folder / "node.conf")
        command, _ = with_option(command, ("--data",), folder / "data")
        if "nats-server" not in command:  # the default ports are those of the first node
            if "--nats-listen" not in command and not NATS_LISTEN.search(text):
                command += (["--nats-listen", f"127.0.0.1:{leatd.free_port()}"]
                            if re.search(r"\bmqtt *{", text) else leatd.QUIET)  # MQTT needs one
            if "--listen" not in command and not KAFKA_LISTEN.search(text):
                command += ["--listen", self.move_ports(node, "127.0.0.1:9092")]
        if "-m" in command:
            command, _ = with_option(command, ("-m",), node.http_port)
        self.peers[node.id].words = command

    def configure(self, command):
        """Writes the files of all nodes, and returns the command of the first."""
        self.command, front = [str(word) for word in command], self.nodes[FRONT]
        _, file = with_option(self.command, ("--config", "-c"), "")
        _, data = with_option(self.command, ("--data",), "")
        self.file = self.folder / (file or "empty.conf")
        self.data = self.folder / (data or "leat-data")
        if not file:
            self.file.touch()
        text = self.text()
        if {"--kafka-config", "--kafka-env"} & {*self.command} or re.search(r"\bcluster *{", text):
            raise leatd.ServerError("this server decides by itself whether it is in a cluster")
        for node in self.peers:
            self.configure_peer(self.nodes[node])
        if found := HTTP.search(text):
            front.http_port = int(found[1])
        self.has_front_http = not HTTP_IS_CLOSED.search(text) and "-m" not in self.command
        path = self.file.with_name("node.conf")
        path.write_text(self.config(front, self.file.name, self.has_front_http), encoding="utf-8")
        command, _ = with_option(self.command, ("--config", "-c"), path)
        return with_option(command, ("--data",), self.data)[0]

    # --- processes --------------------------------------------------------------------------------

    def spawn(self, command):
        """Starts the first node. The others follow in settle(), once the test has seen it ready."""
        with self.lock:
            self.stop_peers(self.front)
            command = self.configure(command)
            if not self.is_template and not self.has_data:
                template = templates.provide(self.stored_config(), make_template)
                templates.copy(template, self.directories(),
                               [node.route_port for node in self.nodes.values()])
                self.has_data = True
            self.front = Process(self, command, self.folder)
            return self.front

    def is_running(self):
        return self.front is not None and self.front.poll() is None

    def start_peers(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(Peer.start, self.peers.values()))
        for node, data in zip(self.nodes.values(), self.directories()):
            node.start_controller(data)
        self.wait_whole()
        if self.is_template:
            self.create_coordinated()
        self.elect_preferred()
        self.wait_whole()
        if not self.is_template and not self.is_counted:
            with open(STARTS, "a", encoding="ascii") as file:
                print(self.folder, file=file)
        self.is_started = self.is_counted = True

    def stop_peers(self, front):
        """Ends the other nodes as the first one has ended, and returns their worst exit code."""
        with self.lock:
            if front is not self.front:
                return 0
            self.is_started = False
            alive = [peer for peer in self.peers.values() if peer.is_alive()]
            number = signal.SIGTERM if front and front.returncode == 0 else signal.SIGKILL
            for peer in alive:
                peer.process.send_signal(number)
            codes = [peer.wait() for peer in alive]
            return max(codes, key=abs, default=0)

    def reload_peers(self):
        for node, peer in self.peers.items():
            self.configure_peer(self.nodes[node])
            count = len(peer.lines)
            peer.process.send_signal(signal.SIGHUP)
            case.eventually(lambda peer=peer, count=count: re.search(
                "configuration (not )?reloaded|Reloaded server|Failed to reload",
                "".join(peer.lines[count:])), TIMEOUT_S, what=peer.tail)

    def close(self):
        if self.is_running():
            self.front.kill()
        if self.quorum:
            self.quorum.close()
        for node in self.nodes.values():
            node.stop_controller()
        for peer in self.peers.values():
            peer.close()

    def logs(self):
        return "".join(f"--- node {node}\n{peer.tail()}" for node, peer in self.peers.items())

    # --- metadata ---------------------------------------------------------------------------------

    def visible(self):
        """Returns the nodes whose monitoring pages need neither TLS nor a login."""
        return [node for node in self.nodes.values() if node.id != FRONT or self.has_front_http]

    def wait_whole(self):
        def is_whole(node):
            if node.controller.poll() is not None:
                raise leatd.ServerError(f"the controller of node {node.id} has ended")
            report = node.report("?topics=1")
            return (report.get("state") == "running"
                    and [each["fenced"] for each in report["brokers"]] == [False] * len(NODES)
                    and report["has_quorum"] and all(each["current"] for each in report["voters"])
                    and report["partitions"]
                    and all(each["leader"] >= 0 and len(each["isr"]) == len(each["replicas"])
                            for each in report["partitions"])
                    and "error" not in node.fetch("/healthz"))
        for node in self.visible():
            case.eventually(lambda node=node: is_whole(node), TIMEOUT_S, 0.1, lambda node=node: (
                f"{node.report('?topics=1')}\n{node.fetch('/healthz')}\n{self.logs()}"))

    def connect_controller(self):
        active = self.nodes[LEADER].report()["controller"] - CONTROLLER_BASE
        if active not in self.nodes:
            raise raw.Closed("no controller is active")
        self.quorum = api.Client(self.nodes[active].route_port + 1, timeout_s=TIMEOUT_S)
        digest = base64.urlsafe_b64encode(hashlib.sha256(PASSWORD.encode()).digest())
        self.quorum.login("__leat_node", digest.decode().rstrip("="))

    def ask_controller(self, name, part, accepted=(0,), **fields):
        """Repeats a request until the error code in part(response) is accepted; returns that."""
        found = None

        def attempt():
            nonlocal found
            with contextlib.suppress(OSError, raw.Closed):
                if not self.quorum:
                    self.connect_controller()
                found = self.quorum.ask(name, **fields)
                if not found.get("error_code") and part(found)["error_code"] in accepted:
                    return part(found)
            if self.quorum:
                self.quorum.close()
            self.quorum = None
            return None
        return case.eventually(attempt, TIMEOUT_S, 0.1, lambda: f"{name}: {found}")

    def create_coordinated(self):
        """The raw clients send their first request to the coordinator, without FindCoordinator."""
        for name, policy, setting in COORDINATED:
            self.ask_controller(
                "CreateTopics", lambda response: response["topics"][0], (0, 36), topics=[{
                    "name": name, "num_partitions": -1, "replication_factor": -1,
                    "assignments": [{"partition_index": index, "broker_ids": [COORDINATOR]}
                                    for index in range(self.partition_count(setting))],
                    "configs": [{"name": "cleanup.policy", "value": policy}]}])

    def elect_preferred(self):
        """After a start, the node that stopped last or started first leads."""
        def is_done():
            self.ask_controller("ElectLeaders", lambda response: response, topic_partitions=None)
            self.wait_applied()
            return not misplaced(self.nodes[LEADER].report("?topics=1"))
        case.eventually(is_done, TIMEOUT_S, 0.1,
                        lambda: misplaced(self.nodes[LEADER].report("?topics=1")))

    def check_arrangement(self):
        if wrong := misplaced(self.nodes[LEADER].report("?topics=1")):
            raise AssertionError(f"the cluster has lost its arrangement: {wrong}")

    def wait_applied(self):
        quorum = self.ask_controller(
            "DescribeQuorum", lambda response: response["topics"][0]["partitions"][0], topics=[
                {"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}])
        barrier.wait(self.visible(), quorum["high_watermark"])
        # A leader refuses a new partition until it has created the log.
        leader = self.nodes[LEADER]
        case.eventually(lambda: len((report := leader.report("?topics=1"))["copies"])
                        >= report["replicas_here"], TIMEOUT_S)
        barrier.wait([leader], quorum["high_watermark"])
        # Arrangement holds this request until the controller has applied its ACLs and tokens.
        self.ask_controller("ListPartitionReassignments", lambda response: response, topics=[])

    def settle(self):
        with self.lock:
            if self.is_running() and not self.is_started:
                self.start_peers()
            if self.is_running():
                self.wait_applied()
                self.check_arrangement()


def misplaced(report):
    """Returns the partitions that lack an in-sync replica, or that the wrong node leads."""
    names = {topic["id"]: topic["name"] for topic in report["topics"]}
    coordinated = {REGISTRY, *(name for name, *_ in COORDINATED)}
    return [each | {"topic": names[each["topic"]]} for each in report["partitions"]
            if not sorted(each["replicas"]) == sorted(each["isr"]) == [*NODES]
            or each["leader"] != (COORDINATOR if names[each["topic"]] in coordinated else LEADER)]


def raise_levels(port):
    """A single server has every feature, and a new cluster has only those of Kafka 4.3."""
    with contextlib.closing(api.Client(port, TIMEOUT_S)) as client:
        return not client.ask("UpdateFeatures", 2, feature_updates=[
            {"feature": name, "max_version_level": level, "upgrade_type": 1}
            for name, level in (("metadata.version", 33), ("share.version", 2))])["error_code"]


def make_template(config, folder):
    """Founds a cluster and stops it, for templates.provide()."""
    server = leatd.Server(config=config)
    server.encryption = server.placement = None
    cluster = Cluster(server.folder, is_template=True)
    with contextlib.closing(server), contextlib.closing(cluster):
        server.start_process(cluster.spawn(server.command()))
        cluster.settle()
        case.eventually(lambda: raise_levels(server.port), TIMEOUT_S, 0.1, cluster.logs)
        if code := server.stop():
            raise leatd.ServerError(f"a node left with {code}:\n{server.tail()}{cluster.logs()}")
        with contextlib.ExitStack() as stack:
            locks = [stack.enter_context(open(data / "controller/metadata/.lock", "ab"))
                     for data in cluster.directories()]
            for node in cluster.nodes.values():
                node.stop_controller()
            for lock in locks:  # a controller releases it when it has closed its files
                fcntl.lockf(lock, fcntl.LOCK_EX)
        for node, data in zip(NODES, cluster.directories()):
            shutil.move(data, folder / str(node))
    return [node.route_port for node in cluster.nodes.values()]


def spawn(command, folder):
    folder = pathlib.Path(folder)
    if folder not in clusters:
        clusters[folder] = Cluster(folder)
    return clusters[folder].spawn(command)


def settle():
    for cluster in list(clusters.values()):
        cluster.settle()


def check_arrangements():
    for cluster in list(clusters.values()):
        if cluster.is_running() and cluster.is_started:
            cluster.check_arrangement()


def release(folder):
    if cluster := clusters.pop(pathlib.Path(folder), None):
        cluster.close()


def owner_of(port):
    """Returns the cluster whose first node has the port, or None."""
    is_fork = multiprocessing.parent_process()  # it cannot poll the processes of its parent
    return next((cluster for cluster in list(clusters.values())
                 if (is_fork or cluster.is_running()) and port in cluster.nodes[LEADER].ports),
                None)


@atexit.register
def release_all():
    for folder in list(clusters):
        release(folder)
