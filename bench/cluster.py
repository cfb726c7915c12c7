"""Three-broker benchmarks: leatd and Apache Kafka with the same Java controller and load."""
# SPDX-License-Identifier: Apache-2.0
import functools
import itertools
import os
import pathlib
import shutil
import subprocess
import threading
import time
from typing import Any

import kafka
import warm

NODES = (1, 2, 3)
SIDES = ("leatd", "kafka")
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
SESSION_MS = 9000  # Kafka's own default
GONE_S = 40        # longer than it takes to detect a dead broker
RATE_S = 0.002     # interval between the records whose acknowledgements are timed
GIB = 1 << 30
CONTROLLER = """process.roles=controller
node.id=100
controller.quorum.bootstrap.servers=127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=CONTROLLER://127.0.0.1:{controller}
listener.security.protocol.map=CONTROLLER:PLAINTEXT
log.dirs={folder}/controller
"""
BROKER = """process.roles=broker
node.id={node}
controller.quorum.bootstrap.servers=127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=INTERNAL://127.0.0.1:{port}
advertised.listeners=INTERNAL://127.0.0.1:{port}
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT
log.dirs={folder}/{node}
leat.cluster.member=broker
"""


class Cluster:
    """A controller and three brokers of one kind. Every process may use every CPU, with an equal
    share."""

    def __init__(self, bench, side, nodes=NODES, settings=""):
        self.bench, self.side = bench, side
        self.folder = bench.fresh_data()
        self.folder.mkdir()
        self.jars = f"{kafka.jars_path(bench.arguments.build)}/*"
        self.ports, last = {}, bench.link_port
        for name in ("controller", *nodes):
            last = self.ports[name] = bench.free_port(last)
        self.servers = {}
        self.start("controller", CONTROLLER)
        for node in nodes:
            self.start(node, BROKER + settings)
        self.admin = self.client("admin").AdminClient(self.contacts())

    @staticmethod
    def client(module=None):
        import confluent_kafka
        import confluent_kafka.admin
        return getattr(confluent_kafka, module) if module else confluent_kafka

    def contacts(self):
        return {"bootstrap.servers": ",".join(f"127.0.0.1:{self.ports[node]}" for node in NODES),
                "log_level": 0, "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 100}

    def start(self, name, text=None):
        """Starts a node. `text` is its configuration, given only on the first start."""
        file = self.bench.folder / f"{name}.properties"
        is_java = self.side == "kafka" or name == "controller"
        if text:
            file.write_text(text.format(controller=self.ports["controller"], folder=self.folder,
                                        port=self.ports[name], node=name))
        if text and name == "controller":
            self.bench.run_tool(["java", "-cp", self.jars, "kafka.tools.StorageTool", "format",
                                 "--cluster-id", CLUSTER_ID, "--config", file, "--standalone"])
        elif text and is_java:  # writes what StorageTool would, without starting a JVM
            (self.folder / str(name)).mkdir()
            (self.folder / f"{name}/meta.properties").write_text(
                f"version=1\ncluster.id={CLUSTER_ID}\nnode.id={name}\n")
        command = [*kafka.JAVA, "-cp", self.jars, "kafka.Kafka", file] if is_java else [
            self.bench.leatd_path, "--data", self.folder / str(name), "--nats-listen", "none",
            "--cores", str(len(self.bench.all_cpus)), "--kafka-config", file]
        self.servers[name] = self.bench.launch([str(part) for part in command], pinned=False)

    def make_topic(self, name, leader, nodes=NODES, **config):
        """Creates a one-partition topic with three replicas, and waits until all are in sync."""
        at = nodes.index(leader)
        topic = self.client("admin").NewTopic(
            name, 1, replica_assignment=[[*nodes[at:], *nodes[:at]]], config=config)
        until_s = time.monotonic() + 120
        while time.monotonic() < until_s:
            try:
                self.admin.create_topics([topic])[name].result()
                break
            except self.client().KafkaException as error:
                if error.args[0].name() == "TOPIC_ALREADY_EXISTS":
                    break
                time.sleep(0.2)  # a broker has not registered yet
        self.await_in_sync(name, until_s)
        # The leader may learn of the topic later than the broker that was queried.
        self.bench.outcome(self.bench.generator(
            None, mode="ready", port=self.ports[leader], topic=name, setup="none", pinned=False,
            batch_records=1, seconds=60), self.servers[leader])

    def partition(self, name):
        return self.admin.list_topics(name, timeout=10).topics[name].partitions.get(0)

    def await_in_sync(self, name, until_s):
        while time.monotonic() < until_s:
            found = self.partition(name)
            if found and found.leader in NODES and len(found.isrs) == len(NODES):
                return
            time.sleep(0.02)
        raise self.bench.failed(f"the replicas of {name} are not in sync")

    def brokers(self) -> list[Any]:
        return [self.servers[node] for node in NODES]

    def cpu_s(self):
        return warm.cpu_s(self.brokers())

    def stop(self):
        for node in (*NODES, "controller"):
            self.servers[node].stop(9)


class Produce:
    """One producer per broker, with acks=all and a full window. Each broker leads one partition.
    The latencies are those of the slowest producer."""

    def __init__(self, metrics, **shape):
        self.metrics, self.shape = metrics, shape

    def load(self, bench, cluster, seconds):
        before_s = cluster.cpu_s()
        runs = [(node, bench.generator(None, port=cluster.ports[node], topic=f"t{node}",
                                       setup="none", pinned=False, seconds=seconds, **self.shape))
                for node in NODES]
        found = [bench.outcome(run, cluster.servers[node])[0] for node, run in runs]
        records = sum(each["records"] for each in found)
        return {"records_s": sum(each["records_s"] for each in found),
                "cpu_s_m": (cluster.cpu_s() - before_s) / records * 1e6,
                "p50_us": max(each["p50_us"] for each in found),
                "p99_us": max(each["p99_us"] for each in found)}

    def measure(self, bench):
        out = {}
        for side in SIDES:
            cluster = Cluster(bench, side)
            for node in NODES:
                cluster.make_topic(f"t{node}", node, **{"min.insync.replicas": "2"})
            load = functools.partial(self.load, bench, cluster)
            facts = warm.up(bench, side, cluster.brokers(), functools.partial(load, kafka.WARM_S))
            out[side] = {**load(bench.arguments.seconds), **facts}
            cluster.stop()
        return out


class Watch:
    """A producer that sends a record every few milliseconds and records acknowledgement times."""

    def __init__(self, cluster, topic):
        self.producer = cluster.client().Producer({
            **cluster.contacts(), "acks": "all", "enable.idempotence": True, "linger.ms": 0,
            "retry.backoff.ms": 20, "topic.metadata.refresh.fast.interval.ms": 50})
        self.topic, self.times, self.is_over = topic, [], threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.is_over.is_set():
            self.producer.produce(self.topic, b"x" * 100, partition=0,
                                  on_delivery=lambda *_: self.times.append(time.monotonic()))
            self.producer.poll(RATE_S)

    def gap_s(self, begun_s, length_s):
        """Waits until length_s after begun_s; returns the longest gap between acknowledgements."""
        until_s = begun_s + length_s
        while time.monotonic() < until_s:
            time.sleep(0.1)
        times = [begun_s, *(each for each in self.times if each > begun_s), time.monotonic()]
        return max(after - before for before, after in itertools.pairwise(times))

    def close(self):
        self.is_over.set()
        self.thread.join()
        self.producer.flush(10)


class End:
    """Measures the write outage when a leader is stopped cleanly, and when another is killed.

    A record is sent every 2 ms, and the outage is the longest time without an acknowledgement.
    After a kill, the controller first waits for the session of 9 s. The JVMs are not warmed up."""

    metrics = (("stop_ms", "ms without writes, stopped", 0), ("kill_ms", "ms, killed", 0))

    def measure(self, bench):
        out = {}
        for side in SIDES:
            cluster = Cluster(bench, side)
            cluster.make_topic("t", 1, **{"min.insync.replicas": "2"})
            watch = Watch(cluster, "t")
            out[side] = {}
            for key, number, length_s in (("stop_ms", 15, 6), ("kill_ms", 9, SESSION_MS / 1e3 + 6)):
                time.sleep(2)
                leader = cluster.partition("t").leader
                begun_s = time.monotonic()
                cluster.servers[leader].process.send_signal(number)
                out[side][key] = watch.gap_s(begun_s, length_s) * 1e3
                cluster.servers[leader].stop()
                cluster.start(leader)
                cluster.await_in_sync("t", time.monotonic() + GONE_S)
            watch.close()
            cluster.stop()
        return out


class CatchUp:
    """A broker with an empty disk replicates a partition from its leader's disk. All brokers share
    one disk, so the rate at which dd copies a file on it is reported for comparison.

    The leader has none of the data in the page cache. The JVMs are cold, as after any start."""

    metrics = (("mb_s", "MB/s", 0), ("cpu_s_gb", "CPU s/GB", 2))

    def __init__(self, size=2 * GIB):
        self.size = size

    def measure(self, bench):
        out = {}
        for side in SIDES:
            cluster = Cluster(bench, side)
            cluster.make_topic("t", 1)
            cluster.servers[3].stop()
            made = bench.outcome(bench.generator(
                None, port=cluster.ports[1], topic="t", setup="none", pinned=False, seconds=0,
                record_bytes=1 << 10, batch_bytes=1 << 20, in_flight=5,
                count=self.size >> 20), cluster.servers[1])[0]
            shutil.rmtree(cluster.folder / "3")
            logs = self.forget(cluster.folder)
            out.setdefault("dd", self.copy(logs[-1], bench.folder / "dd.data"))
            before_s = sum(cluster.servers[node].cpu_s() for node in (1, 2))
            cluster.start(3, BROKER)
            begun_s = self.begin(cluster, made["bytes"])
            cluster.await_in_sync("t", time.monotonic() + 300)
            took_s = time.monotonic() - begun_s
            out[side] = {"mb_s": made["bytes"] / 1e6 / took_s,
                         "cpu_s_gb": (cluster.cpu_s() - before_s) / made["bytes"] * 1e9}
            cluster.stop()
        return out

    @staticmethod
    def forget(folder):
        """Evicts the segments from the page cache and returns them, sorted by size."""
        os.sync()
        found = sorted(folder.rglob("*.log"), key=lambda path: path.stat().st_size)
        for path in found:
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return found

    @staticmethod
    def copy(source, target):
        size = source.stat().st_size
        began_s = time.monotonic()
        with subprocess.Popen(["dd", f"if={source}", "bs=1M", "iflag=direct", "status=none"],
                              stdout=subprocess.PIPE) as reader:
            subprocess.run(["dd", f"of={target}", "bs=1M", "iflag=fullblock", "oflag=direct",
                            "status=none"], stdin=reader.stdout, check=True)
        took_s = time.monotonic() - began_s
        target.unlink()
        return {"mb_s": size / 1e6 / took_s}

    @staticmethod
    def begin(cluster, size):
        """Returns the time at which replication begins, to exclude the differing startup times."""
        folder = pathlib.Path(cluster.folder / "3")
        while not any(path.stat().st_blocks > 8192 for path in folder.rglob("*.log")):
            time.sleep(0.005)
        return time.monotonic()


class Repair:
    """The latency of a producer while the replica of a dead fourth broker is rebuilt at the default
    rate, and just before. The producer's leader sends the replica, and one of its followers
    receives it."""

    metrics = (("p50_us", "p50 us", 0), ("p99_us", "p99 us", 0), ("mb_s", "MB/s rebuilt", 0))
    SETTINGS = ("leat.repair=repair\nleat.repair.dead.ms={}\nleat.repair.interval.ms=200\n"
                "leat.repair.disk.max.percent=100\n")
    RATE_MIB_S = 50

    @staticmethod
    def load(bench, cluster):
        def copied():
            return sum(path.stat().st_size for path in cluster.folder.glob("3/logs/*/*.log"))
        before, begun_s = copied(), time.monotonic()
        found = bench.outcome(bench.generator(
            None, port=cluster.ports[1], topic="t", setup="none", pinned=False, record_bytes=100,
            batch_records=1, in_flight=1, seconds=bench.arguments.seconds), cluster.servers[1])[0]
        return {"p50_us": found["p50_us"], "p99_us": found["p99_us"],
                "mb_s": (copied() - before - found["bytes"]) / 1e6 / (time.monotonic() - begun_s)}

    @staticmethod
    def wait(bench, check, what):
        until_s = time.monotonic() + GONE_S + bench.arguments.seconds
        while not check():
            if time.monotonic() > until_s:
                raise bench.failed(what)
            time.sleep(0.05)

    def measure(self, bench):
        cluster = Cluster(bench, "leatd", (*NODES, 4),
                          self.SETTINGS.format((bench.arguments.seconds + 3) * 1000))
        cluster.make_topic("t", 1, **{"min.insync.replicas": "2"})
        cluster.make_topic("large", 1, (1, 2, 4))
        bench.outcome(bench.generator(
            None, port=cluster.ports[1], topic="large", setup="none", pinned=False, seconds=0,
            record_bytes=1 << 10, batch_bytes=1 << 16, in_flight=32,
            count=int(16 * self.RATE_MIB_S * (bench.arguments.seconds + 5))), cluster.servers[1])
        CatchUp.forget(cluster.folder)
        cluster.servers[4].stop()
        out = {"before": {**self.load(bench, cluster), "mb_s": 0}}
        if 3 in cluster.partition("large").replicas:
            raise bench.failed("the repair has begun too early")
        self.wait(bench, lambda: 3 in cluster.partition("large").replicas, "no repair begins")
        out = {"leatd": self.load(bench, cluster), **out}
        if 4 not in cluster.partition("large").replicas:
            raise bench.failed("the repair has ended before the measurement")
        cluster.stop()
        return out


def rows(load):
    """Returns the benchmark rows. `load` lists the runner's metrics."""
    metrics = [each for each in load if each[0] in ("records_s", "cpu_s_m", "p50_us", "p99_us")]
    return {
        "cluster-16k": ("three brokers, three replicas: 100 B records, 16 KiB batches, 5 in flight "
                        "for each broker",
                        Produce(metrics, record_bytes=100, batch_bytes=16 << 10, in_flight=5)),
        "cluster-one-record": ("the same with one 100 B record a request, 16 in flight",
                               Produce(metrics, record_bytes=100, batch_records=1, in_flight=16)),
        "cluster-end": ("the broker that leads is stopped, then killed: time without writes",
                        End()),
        "cluster-catch-up": ("a newly started broker with an empty disk copies 2 GiB from the "
                             "leader's disk; dd: copies a file", CatchUp()),
        "cluster-repair": ("one record at a time while a replica is rebuilt; before: the same "
                           "without the repair", Repair()),
    }
