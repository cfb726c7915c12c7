"""Random faults for a JetStream cluster with three real controllers and clients of nats.go."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_STREAMS_CLIENT is the program built from streams/. The argument is the number of faults.
import collections
import contextlib
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import threading
import time

from lib import leatd
from lib import streams_history
from lib.cluster import trio
from lib.seed import SEED

FAULT_COUNT = 24
FAULT_S_MAX = 6
MEASUREMENTS = 3
STREAMS = ("LOG", "QUEUE", "KV_B")
KEPT = pathlib.Path(__file__).resolve().parents[2] / "build/soak"


class Clients:
    """The process with the clients, and the events that it has printed."""

    def __init__(self, cluster):
        self.events, self.counts, self.probed_s = [], collections.Counter(), 0
        self.log = cluster[1].folder / "clients.log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [os.environ["LEAT_STREAMS_CLIENT"], *(node.url for node in cluster)],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for event in map(json.loads, self.process.stdout):
            if event["op"] == "probe":
                self.probed_s = max(self.probed_s, event["time"])
            self.events.append(event)
            self.counts[event["op"], event.get("stream")] += 1

    def wait_for(self, *kinds):
        """Waits for another event of each (operation, stream)."""
        before = self.counts.copy()
        trio.until(lambda: all(self.counts[each] > before[each] for each in kinds),
                   lambda: f"no {[each for each in kinds if self.counts[each] == before[each]]}")

    def wait_for_service(self):
        self.wait_for(*(("publish", name) for name in STREAMS), ("ack", "LOG"), ("ack", "QUEUE"))

    def command(self, name):
        before = self.counts[name, None]
        print(name, file=self.process.stdin, flush=True)
        trio.until(lambda: self.counts[name, None] > before, lambda: name, 10 * trio.WAIT_S)

    def close(self):
        self.process.kill()
        self.process.wait()


class Soak:
    def __init__(self, cluster, clients):
        self.cluster, self.clients = cluster, clients
        self.random = random.Random(SEED)
        # Only this node loses synced data, so another replica always has it.
        self.unreliable = self.random.choice(list(cluster))
        self.begun_s = time.monotonic()

    def say(self, words):
        print(f"{time.monotonic() - self.begun_s:6.1f} s {len(self.clients.events):7d}  {words}",
              flush=True)

    def measure(self, is_leader):
        """Kills a replica of PROBE, and returns the seconds until a write is acknowledged."""
        self.cluster.wait_in_sync()
        leader = self.cluster.leader("PROBE")
        node = leader if is_leader else self.random.choice(self.cluster.others(leader))
        began_s = time.time()
        self.cluster.kill(node)
        killed_s = time.time()
        trio.until(lambda: self.clients.probed_s > killed_s, lambda: "writes do not resume")
        seconds = time.time() - began_s
        self.cluster.start_node(node)
        return seconds

    def flip(self, node):
        self.cluster.stop(node)
        paths = sorted(each for each in node.data.glob("logs/*/*.log") if each.stat().st_size)
        if not paths:
            self.say(f"{node} has copied nothing since it was wiped, so no bit is flipped")
            return
        path = self.random.choice(paths)
        data = bytearray(path.read_bytes())
        data[self.random.randrange(len(data))] ^= 1 << self.random.randrange(8)
        path.write_bytes(data)

    def begin(self, spared=None):
        """Begins a fault. Returns its victim and the function that ends it."""
        cluster = self.cluster
        kind = self.random.choice(("kill", "kill", "stop", "freeze", "freeze", "flip", "wipe",
                                   "controller"))
        node = self.unreliable if kind in ("flip", "wipe") else self.random.choice(list(cluster))
        if kind == "controller":
            node = cluster.active_controller()
        if node == spared:
            return None, lambda: None
        self.say(f"{kind} {node}")
        if kind == "controller":
            cluster.controller.kill(node)
            return node, lambda: cluster.controller.start(node)
        (self.flip if kind == "flip" else getattr(cluster, kind))(node)
        end = cluster.thaw if kind == "freeze" else cluster.start_node
        return node, lambda: end(node, wait=False)

    def run(self, count):
        """Injects faults, up to two at a time, and returns the violations."""
        self.clients.wait_for_service()
        for role in "leader", "follower":
            times = ", ".join(f"{self.measure(role == 'leader'):.1f}" for _ in range(MEASUREMENTS))
            self.say(f"writes resume {times} s after the {role} is killed")
        while count > 0:
            faults = [self.begin()]
            if count > 1 and self.random.random() < 0.4:
                time.sleep(self.random.uniform(0, FAULT_S_MAX / 2))
                faults.append(self.begin(spared=faults[0][0]))
            self.random.shuffle(faults)
            for _, end in faults:
                time.sleep(self.random.uniform(0, FAULT_S_MAX / len(faults)))
                end()
            count -= sum(node is not None for node, _ in faults)
            self.clients.wait_for_service()
        self.clients.command("end")
        for node in self.cluster:
            self.cluster.wait_in_sync()
            for name in STREAMS:
                self.cluster.lead(node, name)
            self.say(f"reading all streams from {node}")
            self.clients.command("audit")
        self.say(", ".join(f"{total} {op} {stream}" for (op, stream), total
                           in sorted(self.clients.counts.items(), key=str) if stream))
        return streams_history.judge(self.clients.events)

    def keep_logs(self, folder):
        folder.mkdir(parents=True, exist_ok=True)
        for node in self.cluster:
            shutil.copy(node.log, folder / f"{node}.log")
        shutil.copy(self.clients.log, folder)
        (folder / "history.json").write_text("\n".join(map(json.dumps, self.clients.events)))


def main():
    count = int(sys.argv[1]) if len(sys.argv) > 1 else FAULT_COUNT
    with (contextlib.closing(trio.Trio(kafka=os.environ["KAFKA_JARS"], controllers=3)) as cluster,
          contextlib.closing(Clients(cluster.start())) as clients):
        soak = Soak(cluster, clients)
        try:
            errors = soak.run(count)
        except (AssertionError, OSError, leatd.ServerError) as error:
            errors = [str(error)]
        errors += [f"{node} has crashed" for node in cluster
                   if any(map(leatd.FAULT.search, node.lines))]
        if errors:
            soak.keep_logs(KEPT / f"streams-{SEED}")
            sys.exit("\n".join([*errors[:10], f"soak: LEAT_SEED={SEED} repeats the faults; the "
                                f"logs and the history are in {KEPT}/streams-{SEED}"]))
        soak.say("no violation")


if __name__ == "__main__":
    main()
