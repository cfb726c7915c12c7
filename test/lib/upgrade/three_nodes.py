"""Writes and reads the sample of a founded cluster, with the metadata of its real controllers."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import shutil
import tempfile

from lib import case
from lib import command
from lib import founders
from lib import jetstream
from lib.seams import capabilities
from lib.upgrade import make
from lib.upgrade import streams

TIMEOUT_S = 240 * case.SLOWER
# The metadata has the controllers' addresses, so the ports are fixed. They lie above the ports of
# other tests, and below the kernel's ephemeral ports.
ROUTE_PORTS = {"n1": 32110, "n2": 32120, "n3": 32130}
KAFKA = """kafka {
    listen: "KAFKA_ADDRESS"
    broker.session.timeout.ms: 6000
    log.retention.ms: -1
    offsets.retention.minutes: 2000000000
    offsets.topic.num.partitions: 2
    transaction.state.log.num.partitions: 2
}"""
STREAMS = {
    "limits": {"subjects": ["limits.>"], "max_msgs_per_subject": 3,
               "duplicate_window": streams.LONG_NS},
    "queue": {"subjects": ["queue.>"], "retention": "workqueue"},
    "KV_prices": streams.BUCKET,
    "mirror": {"mirror": {"name": "KV_prices"}},
}
ROUND = 10  # messages and records


class Cluster:
    """Three nodes, with the interface that make.write() needs of a server."""

    packed = tuple(ROUTE_PORTS)

    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-test-"))
        self.nodes = [founders.Node(name) for name in ROUTE_PORTS]
        for node in self.nodes:
            node.route_port, node.data = ROUTE_PORTS[node.name], self.folder / node.name
            node.controller = node.data / "controller"
        for node in self.nodes:
            node.configure(self.nodes, more=KAFKA)

    def start(self):
        for node in self.nodes:
            node.start()
        return self.wait_whole()

    def wait_whole(self):
        def is_whole(report):
            return (report["state"] == "running"
                    and [each["fenced"] for each in report["brokers"]] == [False] * 3
                    and all(len(each["isr"]) == 3 for each in report["partitions"]))
        case.eventually(lambda: all(is_whole(node.report("?topics=1")) for node in self.nodes),
                        TIMEOUT_S, 0.2, self.tail)
        return self

    def elect_preferred(self):
        """Repair would do this soon after a start, and a request can fail while a leader moves."""
        def is_done():
            command.run(self.nodes[0].address, "cluster", "elect", "preferred", "--yes")
            return all(each["leader"] == each["replicas"][0]
                       for node in self.nodes for each in node.report("?topics=1")["partitions"])
        case.eventually(is_done, TIMEOUT_S, 0.2, self.tail)
        return self

    def stop(self):
        return max(node.stop() for node in self.nodes)

    def kill(self):
        for node in self.nodes:
            node.kill()

    def shrink(self):
        for path in self.folder.glob("*/controller/controller.log*"):
            path.unlink()

    def tail(self):
        return "".join(f"--- {node.name}\n{node.tail()}" for node in self.nodes)

    def close(self):
        for node in self.nodes:
            node.close()
        shutil.rmtree(self.folder)


def site_of(node):
    return capabilities.Site(node.port, node.nats_port, node.http_port, is_member=True,
                             timeout_s=30 * case.SLOWER, patience_s=TIMEOUT_S)


def leat(node, *arguments, stdin=None):
    done = command.run(node.address, *arguments, "--timeout", f"{50 * case.SLOWER}s", stdin=stdin)
    assert done.code == 0, (arguments, done)
    return done.out


def feed(node, turn):
    """Writes one round to the topic and to each stream."""
    numbers = range(turn * ROUND, (turn + 1) * ROUND)
    leat(node, "produce", "orders", *(json.dumps({"id": number}) for number in numbers))
    with site_of(node) as site:
        for number in numbers:
            for prefix in ("limits", "queue", "$KV.prices"):
                site.publish(f"{prefix}.{number % 4}", str(number), ("Nats-Msg-Id", number))
        site.until(lambda: site.sql("SELECT sum(n), sum(total) FROM totals"),
                   [[numbers.stop, sum(range(numbers.stop))]])
        site.until(lambda: site.nats.must("STREAM.INFO.mirror")["state"]["last_seq"], numbers.stop)


def populate(cluster):
    node = cluster.nodes[0]
    leat(node, "topic", "create", "orders", "--partitions", "3")
    with site_of(node) as site:
        site.until(lambda: "error" in site.nats.api("INFO"), False)
        for name, config in STREAMS.items():
            site.nats.must(f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3, **config})
        site.sql("CREATE MATERIALIZED VIEW totals WITH (idle = 'off') AS SELECT id % 2 AS odd, "
                 "count(*) AS n, sum(id) AS total FROM orders GROUP BY id % 2")
        feed(node, 0)
        leat(node, "consume", "orders", "--group", "billing", "-n", str(ROUND))
        for name in ("limits", "queue"):
            streams.consume(site.nats, name, "half", streams.CONSUMERS["half"], 5)
        streams.consume(site.nats, "limits", "paused", streams.CONSUMERS["paused"])
        feed(cluster.nodes[1], 1)
        site.nats.must("STREAM.MSG.DELETE.limits", {"seq": 19})
        site.nats.must("STREAM.PURGE.limits", {"filter": "limits.3"})
    cluster.wait_whole()


def see_once(node):
    seen = {"streams": streams.see_by(jetstream.Client(node.nats_port)),
            "cluster": node.report()["cluster_id"]}
    for stream in seen["streams"].values():
        for consumer in stream["consumers"]:
            del consumer["cluster"]
    with site_of(node) as site:
        seen["records"] = site.sql("SELECT _partition, _offset, id FROM orders ORDER BY id")
        seen["totals"] = site.sql("SELECT odd, n, total FROM totals ORDER BY odd")
    seen["lag"] = [each["lag"] for each in
                   json.loads(leat(node, "group", "lag", "billing", "--format", "json"))]
    return seen


def see(node):
    """Returns the first complete answer: leaders and coordinators may still be loading."""
    errors = []

    def attempt():
        try:
            return see_once(node)
        except (AssertionError, OSError, ValueError) as error:
            errors.append(error)
            return None
    return case.eventually(attempt, TIMEOUT_S, 1, lambda: errors[-1])


def write(name):
    make.write(name, populate, lambda cluster: see(cluster.nodes[2]), Cluster)
