"""Runs several leatd as one cluster, under the mock controller of lib/kraft.py."""
# SPDX-License-Identifier: Apache-2.0
#
# As a program, it keeps a cluster running until it is interrupted: trio.py [COUNT] [--no-routes].
# If LEAT_TRIO_KAFKA names an installation of Apache Kafka, the cluster has one real controller.
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile

from lib import api
from lib import barrier
from lib import case
from lib import controller
from lib import kraft
from lib import leatd
from lib import raw

KAFKA = os.environ.get("LEAT_TRIO_KAFKA")
WAIT_S = 60 * leatd.SLOWER
CLUSTER_NAME = "trio"
SESSION_MS = 2000          # of a real controller
LONG_SESSION_MS = 600_000  # the nodes' lease if sessions do not expire

# A server with logins needs a password on its routes, and the tests read its monitoring pages.
PEER_LOGIN = "authorization { user: peer, password: peer }"
OPEN_PAGES = "monitoring { login: false }"

BROKER = """process.roles=broker
node.id={node.id}
controller.quorum.bootstrap.servers={controllers}
controller.listener.names=CONTROLLER
listeners=INTERNAL://{node.address}
advertised.listeners=INTERNAL://{node.address}
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT
broker.heartbeat.interval.ms=250
broker.session.timeout.ms={session_ms}
offsets.topic.replication.factor={factor}
group.initial.rebalance.delay.ms=0
"""
CONTROLLER = """process.roles=controller
node.id={node}
controller.quorum.voters={voters}
controller.listener.names=CONTROLLER
listeners=CONTROLLER://127.0.0.1:{port}
listener.security.protocol.map=CONTROLLER:PLAINTEXT
broker.heartbeat.interval.ms=250
broker.session.timeout.ms={session_ms}
controller.quorum.fetch.timeout.ms=1000
controller.quorum.election.timeout.ms=500
controller.quorum.election.backoff.max.ms=500
auto.leader.rebalance.enable=false
log.dirs={node}
"""


def until(check, what=None, timeout_s=WAIT_S):
    """Returns the first true result of check(). what() describes the state after a timeout."""
    return case.eventually(check, timeout_s, what=what)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def text_for(option, node):
    return option(node) if callable(option) else option


class JavaControllers:
    """A quorum of Apache Kafka's controllers. It notices a dead node when the session expires."""

    def __init__(self, kafka, count, session_ms):
        self.ports = {controller.NODE_ID + i: leatd.free_port() for i in range(count)}
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-controllers-"))
        self.java = ["java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp",
                     f"{kafka}/*:{kafka}/libs/*"]
        self.processes = {}
        voters = ",".join(f"{node}@127.0.0.1:{port}" for node, port in self.ports.items())
        for node, port in self.ports.items():
            (self.folder / f"{node}.properties").write_text(CONTROLLER.format(
                node=node, port=port, voters=voters, session_ms=session_ms), encoding="ascii")
            subprocess.run([*self.java, "kafka.tools.StorageTool", "format", "-t",
                            controller.CLUSTER_ID, "-c", f"{node}.properties"], cwd=self.folder,
                           capture_output=True, check=True)
        for node in self.ports:
            self.start(node)

    def wait(self):
        """Waits until each controller listens or has exited."""
        until(lambda: all(each.poll() is not None or is_listening(self.ports[node])
                          for node, each in self.processes.items()), self.state, 5 * WAIT_S)

    def start(self, node):
        with open(self.folder / "controllers.log", "ab") as log:
            self.processes[node] = subprocess.Popen(
                [*self.java, "kafka.Kafka", f"{node}.properties"], stdout=log, stderr=log,
                cwd=self.folder)

    def kill(self, node):
        self.processes[node].kill()
        self.processes[node].wait()

    def fence(self, node):
        pass

    release = fence

    def state(self):
        return (self.folder / "controllers.log").read_text(encoding="utf-8")[-2000:]

    def close(self):
        for node in self.processes:
            self.kill(node)
        shutil.rmtree(self.folder)


class Node(leatd.Server):
    """A member. `config` is its leat.conf and `settings` its broker.properties, at each start."""

    def __init__(self, node, cores=None):
        super().__init__(listens=False, nats=True, cores=cores)
        self.id, self.name = node, f"n{node}"
        self.http_port, self.route_port = leatd.free_port(), leatd.free_port()
        self.url = f"nats://127.0.0.1:{self.nats_port}"
        self.settings = ""
        self.is_frozen = False

    def __repr__(self):
        return self.name

    def command(self):
        properties = self.folder / "broker.properties"
        properties.write_text(self.settings, encoding="utf-8")
        return [*super().command(), "--nats-listen", f"127.0.0.1:{self.nats_port}",
                "--kafka-config", str(properties)]

    def fetch(self, path):
        """Returns the status and the body of an HTTP GET."""
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.http_port, timeout=WAIT_S)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read()

    def get(self, path):
        return json.loads(self.fetch(path)[1])

    def report(self, query=""):
        return self.get("/clusterz" + query)

    def partitions(self):
        """Returns the partitions in this node's metadata, by topic name and index."""
        report = self.report("?topics=1")
        names = {each["id"]: each["name"] for each in report.get("topics", ())}
        return {(names[each["topic"]], each["partition"]): kraft.Partition(
            names[each["topic"]], each["partition"], each["replicas"], each["isr"], each["leader"],
            elr=each["elr"], leader_epoch=each["leader_epoch"])
            for each in report.get("partitions", ())}


class Trio:
    """The nodes 1 to `count`. A method that takes a node also takes its id.

    config, settings and cluster are more lines for leat.conf, broker.properties and the cluster
    block; jetstream is a boolean or the contents of that block. Each may be a function of the
    node's id. Without session_ms, the mock controller fences a node only when a test kills or
    freezes it, and does so at once, so that a slow machine causes no elections. With
    `kafka`, a directory with Kafka's jars, there are `controllers` real controllers instead.
    Repair is off unless `settings` has one of its settings. The methods that start a node or
    change the metadata return when all running nodes have applied the change."""

    def __init__(self, count=3, routes=True, jetstream=True, session_ms=None, cores=None,
                 config="", settings="", cluster="", kafka=KAFKA, controllers=1, placement=None):
        self.name = CLUSTER_NAME
        self.routes, self.jetstream, self.cores = routes, jetstream, cores
        self.config, self.settings, self.cluster = config, settings, cluster
        self.is_mock = not kafka
        self.session_ms = session_ms or (LONG_SESSION_MS if self.is_mock else SESSION_MS)
        self.controller = (kraft.Controller(session_ms=session_ms) if self.is_mock
                           else JavaControllers(kafka, controllers, self.session_ms))
        self.controller_ports = ({controller.NODE_ID: self.controller.port} if self.is_mock
                                 else self.controller.ports)
        self.nodes = {node: Node(node, cores) for node in range(1, count + 1)}
        for node in self:
            node.placement = placement or node.placement
            self.configure(node)

    def __getitem__(self, node):
        return node if isinstance(node, Node) else self.nodes[node]

    def __iter__(self):
        return iter(list(self.nodes.values()))

    def running(self):
        return [node for node in self if node.is_alive() and not node.is_frozen]

    def others(self, *nodes):
        """Returns the running nodes except these."""
        return kraft.without(self.running(), [self[node] for node in nodes])

    def configure(self, node, config="", settings=""):
        """Sets the node's files for its next start, with these additional lines."""
        node = self[node]
        lines = [f"http: 127.0.0.1:{node.http_port}", f"server_name: {node.name}", OPEN_PAGES]
        jetstream = text_for(self.jetstream, node.id)
        if jetstream:
            lines.append(f"jetstream {{\n{'' if jetstream is True else jetstream}\n}}")
        if self.routes:
            routes = ", ".join(f'"nats://127.0.0.1:{each.route_port}"' for each in self)
            lines.append(f"cluster {{\nname: {self.name}\nlisten: 127.0.0.1:{node.route_port}\n"
                         f"routes: [{routes}]\n{PEER_LOGIN}\n"
                         f"{text_for(self.cluster, node.id)}\n}}")
        node.config = "\n".join([*lines, text_for(self.config, node.id), config, ""])
        addresses = ",".join(f"127.0.0.1:{port}" for port in self.controller_ports.values())
        settings = f"{text_for(self.settings, node.id)}\n{settings}"
        node.settings = "\n".join([
            BROKER.format(node=node, controllers=addresses, session_ms=self.session_ms,
                          factor=min(len(self.nodes), 3)),
            "" if self.session_ms == LONG_SESSION_MS else "leat.replica.stall.time.max.ms=500",
            "" if "leat.repair" in settings else "leat.repair=off", settings, ""])

    # --- processes --------------------------------------------------------------------------------

    def start(self):
        """Starts the nodes that are down, and waits until they are members."""
        down = [node for node in self if not node.is_alive()]
        if not self.is_mock:
            self.controller.wait()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(Node.start, down))
        self.wait_live(*down)
        return self

    def start_with_local_topics(self, topics):
        """Starts the nodes after each has declared these topics as a standalone server."""
        for node in self:
            config, settings = node.config, node.settings
            node.config = f"kafka {{ topics {{ {topics} }} }}"
            node.settings = f"node.id={node.id}\nlisteners=PLAINTEXT://{node.address}\n"
            node.start().stop()
            node.config, node.settings = config, settings + "leat.cluster.member=broker\n"
        return self.start()

    def wait_live(self, *nodes):
        """Waits until the nodes are unfenced, all running nodes know it, and the routes are up."""
        ids = {self[node].id for node in nodes}

        def is_ready(node):
            report = node.report()
            live = {each["id"] for each in report.get("brokers", ()) if not each["fenced"]}
            return (node.id not in ids or report["state"] == "running") and ids <= live

        def has_routes(node):
            names = {each.get("remote_name") for each in node.get("/routez")["routes"]}
            return names >= {each.name for each in self.others(node)}
        for node in self.running():
            if node.id not in getattr(self.controller, "deaf", ()):
                until(lambda node=node: is_ready(node), node.report)
            if self.routes:
                until(lambda node=node: has_routes(node), lambda node=node: node.get("/routez"))
        if self.is_mock:
            self.settle()

    def start_node(self, node, wait=True):
        node = self[node].start()
        if wait:
            self.wait_live(node)
        return node

    def add(self, config="", settings=""):
        """Starts another node and returns it."""
        node = Node(max(self.nodes) + 1, self.cores)
        self.nodes[node.id] = node
        self.configure(node, config, settings)
        return self.start_node(node)

    def kill(self, node, fence=True):
        node = self[node]
        node.kill()
        node.is_frozen = False
        if fence:
            self.controller.fence(node.id)

    def stop(self, node):
        """Stops the node with a controlled shutdown."""
        node = self[node]
        code = node.stop()
        self.controller.fence(node.id)
        if code != 0:
            raise leatd.ServerError(f"{node} exited with {code}:\n{node.tail()}")

    def restart(self, node, kill=False):
        """Stops or kills the node if it is running, and starts it."""
        if self[node].is_alive():
            (self.kill if kill else self.stop)(node)
        return self.start_node(node)

    def wipe(self, node):
        """Kills the node and empties its disk. The node stays down."""
        self.kill(node)
        shutil.rmtree(self[node].data)

    def freeze(self, node, fence=True):
        node = self[node]
        node.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOWAIT)
        node.is_frozen = True
        if fence:
            self.controller.fence(node.id)

    def thaw(self, node, wait=True):
        node = self[node]
        self.controller.release(node.id)
        node.process.send_signal(signal.SIGCONT)
        node.is_frozen = False
        if wait:
            self.wait_live(node)

    def logs(self):
        return "".join(f"--- {node}\n{node.tail()}" for node in self) + (
            f"--- controller\n{self.controller.state()}")

    def close(self):
        with contextlib.ExitStack() as stack:  # a node's close() can fail the test
            stack.callback(self.controller.close)
            for node in reversed(list(self)):
                stack.callback(node.close)

    def intrude(self, account, port, admin, password):
        """Like Intruders.enter() of a single server, for every node."""
        leatd.beside().give_acl(account, port, admin, password)
        self.barrier()
        for node in self:
            node.intruders.enter(account)

    # --- metadata ---------------------------------------------------------------------------------

    def active_controller(self):
        if len(self.controller_ports) == 1:
            return controller.NODE_ID
        return until(lambda: max(0, *(node.report()["controller"] for node in self.running())))

    def ask(self, name, version=None, **fields):
        """Sends a Kafka request directly to the active controller, and waits for the nodes."""
        answer = self.send(name, version, **fields)
        if not name.startswith(("Describe", "List")):
            self.settle()
        return answer

    def send(self, name, version=None, **fields):
        """Like ask(), but the nodes may not know the result yet."""
        port = self.controller_ports[self.active_controller()]
        with contextlib.closing(api.Client(port, timeout_s=WAIT_S)) as client:
            return client.ask(name, version, **fields)

    def partitions(self):
        """Returns all partitions, by topic name and index."""
        if not self.is_mock:
            return self.running()[0].partitions()
        with self.controller.changed:
            return {(each.topic, each.index): self.controller.partition(each.topic, each.index)
                    for each in self.controller.all_partitions()}

    def topics(self):
        return sorted({topic for topic, _ in self.partitions()})

    def partition(self, topic, index=0):
        """Returns the state of a partition, once it exists."""
        return until(lambda: self.partitions().get((topic, index)), self.topics)

    def leader(self, topic, index=0):
        """Returns the partition's leader, once a running node leads it."""
        def find():
            leader = self.partition(topic, index).leader
            return next((node for node in self.running() if node.id == leader), None)
        return until(find, lambda: self.partition(topic, index))

    def settle(self):
        """Waits until the running nodes have the metadata that exists now."""
        if self.is_mock:
            end = self.controller.end
            ids = {node.id for node in self.running()} - self.controller.deaf
            with self.controller.changed:
                assert self.controller.changed.wait_for(
                    lambda: all(self.controller.fetched.get(node, 0) >= end for node in ids),
                    WAIT_S), (end, self.controller.fetched)
            for node in ids:
                self[node].report("?topics=1")  # This report visits every core.
        else:
            until(lambda: all(node.partitions() == self.partitions() for node in self.running()))

    def barrier(self):
        """Like settle(), but for the registry too, which must therefore have a leader."""
        barrier.wait(self.running(), self.controller.end if self.is_mock else None)

    def wait_serving(self, topic, index=None):
        """Waits until the leaders serve the topic. A node opens a log, and compares it with the
        other replicas, only after it has applied the metadata."""
        def serves(node):
            report = node.report("?topics=1")
            ids = {each["id"] for each in report["topics"] if each["name"] == topic}
            led = {each["partition"] for each in report["partitions"] if each["topic"] in ids
                   and each["leader"] == node.id and index in (None, each["partition"])}
            return led <= {each["partition"] for each in report["copies"]
                           if each["topic"] in ids and "followers" in each}
        self.settle()
        for node in self.running():
            if node.id not in getattr(self.controller, "deaf", ()):
                until(lambda node=node: serves(node), lambda node=node: node.report("?topics=1"))

    def create_topic(self, name, assignment, settings=None):
        """assignment: the replicas of each partition."""
        (answer,) = self.send("CreateTopics", topics=[{
            "name": name, "num_partitions": -1, "replication_factor": -1,
            "assignments": [{"partition_index": index, "broker_ids": replicas}
                            for index, replicas in enumerate(assignment)],
            "configs": [{"name": key, "value": str(value)}
                        for key, value in (settings or {}).items()]}])["topics"]
        assert answer["error_code"] == 0, answer
        self.partition(name)
        self.wait_serving(name)

    def wait_in_sync(self, topic=None):
        """Waits until the replicas on running nodes are in sync, for one topic or for all."""
        def behind():
            ids = {node.id for node in self.running()}
            return [each for each in self.partitions().values()
                    if topic in (None, each.topic) and ids & set(each.replicas) - set(each.isr)]
        if topic:
            self.partition(topic)
        until(lambda: not behind(), behind)
        self.settle()

    def lead(self, node, topic, index=0):
        """Makes the node the partition's leader, once it is in sync, and returns the node."""
        node = self[node]

        def elect():
            partition = self.partition(topic, index)
            if self.is_mock:
                return self.controller.elect(node.id, topic, index)
            replicas = [node.id, *kraft.without(partition.replicas, [node.id])]
            with contextlib.suppress(OSError, raw.Closed):
                self.send("AlterPartitionReassignments", topics=[{"name": topic, "partitions": [
                    {"partition_index": index, "replicas": replicas}]}])
                self.send("ElectLeaders",
                          topic_partitions=[{"topic": topic, "partitions": [index]}])
            return partition.leader == node.id
        until(elect, lambda: self.partition(topic, index))
        self.wait_serving(topic, index)
        return node


def start(test, **options):
    """Starts a cluster for one test, and prints the nodes' logs if the test fails."""
    cluster = Trio(**options)
    test.addCleanup(cluster.close)
    show_on_failure(test, cluster)
    return cluster.start()


def start_for_class(test_class, **options):
    """Starts a cluster in setUpClass. Each test can call show_on_failure()."""
    cluster = Trio(**options)
    test_class.addClassCleanup(cluster.close)
    return cluster.start()


def show_on_failure(test, cluster):
    test.addCleanup(lambda: case.has_failed(test) and print(cluster.logs(), file=sys.stderr))


def ask(node, name, version=None, **fields):
    with contextlib.closing(api.Client(node.port, timeout_s=WAIT_S)) as client:
        return client.ask(name, version, **fields)


def main():
    counts = [int(word) for word in sys.argv[1:] if word != "--no-routes"]
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with (contextlib.closing(Trio(*counts, routes="--no-routes" not in sys.argv,
                                  session_ms=SESSION_MS, settings="leat.repair=advise")) as cluster,
          contextlib.suppress(KeyboardInterrupt)):
        for node in cluster.start():
            print(f"{node}: pid {node.process.pid}, {node.url}, Kafka {node.address}, "
                  f"http://127.0.0.1:{node.http_port}, log {node.log}", flush=True)
        signal.pause()


if __name__ == "__main__":
    main()
