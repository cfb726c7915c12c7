"""Random faults for a cluster with three leatd under load; no acknowledged record may be lost."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import random
import signal
import sys
import tempfile
import time

from lib import batch
from lib import case
from lib import disk
from lib.compat import compacted
from lib.compat import load
from lib.compat import nodes
from lib.seed import SEED

FAULTS_IN_A_RUN = 24
FAULTS_IN_A_ROW = 4  # after this many, producers must make progress
DISK_BYTES = 320 << 20
DAY_MS = 86_400_000
# Only the cluster-wide defaults retain the records: leatd's config file would delete them.
FORGETFUL = "log.retention.ms=2000\nlog.retention.check.interval.ms=1000\n"
CLEANER = "log.cleaner.backoff.ms=1000\n"
DEFAULTS = {"log.retention.ms": (-1, DAY_MS, 30 * DAY_MS), "log.roll.ms": (5000, 20000, DAY_MS),
            "log.segment.bytes": (1 << 20, 1 << 30), "message.max.bytes": (1 << 20, 5 << 20)}
KEPT = pathlib.Path(__file__).resolve().parents[2] / "build/soak"


class Fault:
    """A temporary fault of one node."""
    names = ()

    def __init__(self, soak, node):
        self.soak, self.node = soak, node
        self.cluster = soak.cluster
        self.broker = soak.cluster.brokers.get(node, soak.cluster.controller)

    def __str__(self):
        who = f"broker {self.node}" if self.node != nodes.CONTROLLER_ID else "the controller"
        return f"{type(self).__name__.lower()} {who}"

    def begin(self):
        """Injects the fault."""

    def end(self):
        """Removes the fault."""


class Kill(Fault):
    longest_s = 8

    def begin(self):
        self.broker.kill()

    def end(self):
        self.broker.start()


class Stop(Kill):
    def begin(self):
        code = self.broker.stop()
        if code:
            raise AssertionError(f"broker {self.node} ended with {code}: {self.broker.tail()}")


class Flip(Stop):
    """Flips one bit of an acknowledged batch, in a partition whose preferred leader is this broker.
    Each partition gets at most one flip, so that a good replica always remains."""

    def begin(self):
        super().begin()
        partition = self.soak.random.choice(self.soak.unflipped(self.node))
        acknowledged = self.soak.acknowledged(partition)
        path = min(self.cluster.log_folder(self.node, partition).glob("*.log"), default=None)
        data = bytearray(path.read_bytes() if path else b"")
        size = sum(len(each.data) for each in batch.split(bytes(data))
                   if each.offset <= acknowledged)
        if not size:
            return
        position = self.soak.random.randrange(size)
        data[position] ^= 1 << self.soak.random.randrange(8)
        path.write_bytes(data)
        self.soak.flips[partition] = (path, bytes(data[:position + 1]))


class Pause(Fault):
    longest_s = 12

    def begin(self):
        self.broker.process.send_signal(signal.SIGSTOP)

    def end(self):
        self.broker.process.send_signal(signal.SIGCONT)


class Cut(Fault):
    """Cuts the link to another node."""
    longest_s = 15

    def __init__(self, soak, node):
        super().__init__(soak, node)
        others = [each for each in (*soak.cluster.brokers, nodes.CONTROLLER_ID) if each != node]
        self.other = soak.random.choice(others)
        self.is_reset = soak.random.random() < 0.5

    def __str__(self):
        other = "the controller" if self.other == nodes.CONTROLLER_ID else f"broker {self.other}"
        return f"cut {super().__str__()[4:]} off {other}"

    def begin(self):
        self.cluster.links.cut(self.node, self.other)

    def end(self):
        self.cluster.links.heal(self.node, self.other, self.is_reset)


class Fill(Fault):
    """Fills the disk with one file."""
    longest_s = 10

    def begin(self):
        disk.fill(self.soak.disks[self.node])

    def end(self):
        disk.free(self.soak.disks[self.node])


class Soak:
    def __init__(self, folder, seed, leat_count=3):
        self.random = random.Random(seed)
        self.cluster = nodes.Cluster(folder, leat_count, leat_settings=FORGETFUL + CLEANER)
        self.leat_count = leat_count
        self.disks = {}
        self.flips = {}  # by partition: the file, and its bytes up to the flipped one
        self.keyed = None
        self.under_way = []  # active faults: (end time, fault)
        self.begun_s = time.monotonic()
        for node in range(1, leat_count + 1 if disk.is_inside() else 0):
            folder = self.cluster.brokers[node].folder / "disk"
            folder.mkdir()
            disk.mount(folder, DISK_BYTES)
            self.disks[node] = folder
            self.cluster.brokers[node].data = folder / "data"

    def start(self):
        self.cluster.start_all(self.defaults())
        self.cluster.create_topic(compacted.TOPIC, [list(self.cluster.brokers)], 2,
                                  compacted.SETTINGS)
        self.cluster.learn_topic_ids()
        self.keyed = compacted.Load(self.cluster.servers)

    def say(self, words):
        count = self.cluster.load.acknowledged if self.cluster.load else 0
        print(f"{time.monotonic() - self.begun_s:6.1f} s {count:7d}  {words}", flush=True)

    def unflipped(self, node):
        """Returns the partitions with this preferred leader that have had no bit flipped."""
        return [each for each in range(node - 1, self.cluster.partitions, len(self.cluster.brokers))
                if node <= self.leat_count and each not in self.flips]

    def acknowledged(self, partition):
        """Returns the highest offset acknowledged to the producer, or -1."""
        return max((send.offset for send in self.cluster.load.sends
                    if send.partition == partition and send.offset is not None), default=-1)

    def damaged(self):
        """The partitions whose flipped bit is still on disk."""
        def has(path, wrong):
            try:
                return path.read_bytes().startswith(wrong)
            except FileNotFoundError:
                return False
        return [partition for partition, flip in self.flips.items() if has(*flip)]

    def read_damage(self):
        """Elects the damaged replicas and reads the topic: no record may be skipped."""
        partitions = self.damaged()
        if not partitions:
            return
        self.say(f"the damaged replicas of the partitions {partitions} are elected and read")
        self.cluster.insist(1, lambda answer: answer["error_code"], "ElectLeaders", 2,
                            topic_partitions=[{"topic": nodes.TOPIC, "partitions": partitions}])
        ends = {each: self.acknowledged(each) for each in partitions}
        reader = load.Reader(self.cluster.servers, nodes.TOPIC, self.cluster.partitions)

        def offsets(partition):
            return [poll.records[0][0] for poll in reader.polls if poll.partition == partition]
        try:
            case.eventually(lambda: all(max(offsets(each), default=-1) >= end
                                        for each, end in ends.items()), nodes.START_S, 0.5, ends)
        finally:
            reader.stop()
        for partition, end in ends.items():
            if offsets(partition)[:end + 1] != list(range(end + 1)):
                raise AssertionError(f"a consumer has not got all records of partition {partition} "
                                     f"up to offset {end}: {self.cluster.state()}")

    def is_whole(self):
        """Whether all flipped bits are gone, and all replicas are in sync."""
        self.read_damage()
        return not self.damaged() and not self.cluster.out_of_sync()

    def judge(self):
        self.keyed.stop(nodes.START_S)
        if not case.within(self.is_whole, nodes.START_S, 2):
            return [f"not repaired: {self.damaged()}; not in sync: {self.cluster.out_of_sync()}"]
        found = self.cluster.judge() + self.keyed.errors[:5]
        for node in self.cluster.brokers:
            found += self.keyed.judge(node, self.cluster.log_folder(node, 0, compacted.TOPIC))
        return found

    def pick(self):
        """Picks a fault for a node that has no active fault."""
        ill = {fault.node for _, fault in self.under_way}
        brokers = [each for each in self.cluster.brokers if each not in ill]
        kinds = [Kill] * 3 + [Stop] * 2 + [Pause] * 2 + [Cut] * 4 + [Flip] * 2
        if self.disks:
            kinds.append(Fill)
        if nodes.CONTROLLER_ID not in ill and self.random.random() < 0.12:
            return self.random.choice((Kill, Stop, Pause))(self, nodes.CONTROLLER_ID)
        kind = self.random.choice(kinds)
        if kind is Fill:
            brokers = [each for each in brokers if each in self.disks]
        if kind is Flip:
            brokers = [each for each in brokers if self.unflipped(each)]
        return kind(self, self.random.choice(brokers)) if brokers else None

    def defaults(self):
        return {name: self.random.choice(values) for name, values in DEFAULTS.items()}

    def change_metadata(self):
        """Changes the defaults and creates a replica that is newer than the controller's snapshot.
        Called while no fault is active. Returns a fault that restarts the replica's broker."""
        defaults, node = self.defaults(), self.random.randint(1, self.leat_count)
        self.say(f"a new topic on broker {node}; all brokers get {defaults}")
        self.cluster.set_defaults(defaults)
        self.cluster.add_single(node)
        return self.random.choice((Kill, Stop))(self, node)

    def end_some(self, now_s):
        """Ends the faults that have expired."""
        for entry in sorted(self.under_way, key=lambda each: each[0]):
            if entry[0] <= now_s:
                self.under_way.remove(entry)
                self.say(f"  no more: {entry[1]}")
                entry[1].end()

    def run(self, count):
        """Injects `count` faults, up to two at a time, and returns messages for the errors
        found."""
        for i in range(count):
            if i % FAULTS_IN_A_ROW == 0:
                self.end_some(float("inf"))
                if not self.cluster.load.goes_on(nodes.START_S):
                    return [*self.cluster.load.errors[:5],
                            f"nothing is acknowledged any more: {self.cluster.state()}"]
                self.read_damage()
            while len(self.under_way) > 1:
                self.end_some(time.monotonic())
                time.sleep(0.05)
            fault = self.pick() if i % (2 * FAULTS_IN_A_ROW) else self.change_metadata()
            if fault:
                length_s = self.random.uniform(0.2, fault.longest_s)
                self.say(f"{fault} for {length_s:.1f} s")
                fault.begin()
                self.under_way.append((time.monotonic() + length_s, fault))
            pause_s = time.monotonic() + self.random.uniform(0, 4)
            while time.monotonic() < pause_s:
                self.end_some(time.monotonic())
                time.sleep(0.05)
        self.end_some(float("inf"))
        return self.judge()

    def close(self):
        for _, fault in self.under_way:
            if isinstance(fault, Pause):
                fault.end()
        if self.keyed:
            self.keyed.is_over.set()
        self.cluster.close()
        for folder in self.disks.values():
            disk.unmount(folder)


def run_once(count, seed, leat_count):
    """Runs a new cluster through `count` faults and returns the errors found."""
    with tempfile.TemporaryDirectory(prefix="leat-soak-") as folder:
        soak = Soak(folder, seed, leat_count)
        found = ["it did not come to an end"]
        try:
            soak.start()
            soak.say(f"{leat_count} of 3 brokers are leatd, seed {seed}")
            found = soak.run(count)
            soak.say(f"the longest time without an acknowledgement was "
                     f"{soak.cluster.load.slowest_s:.1f} s")
        except (AssertionError, OSError) as error:
            found = [str(error)]
        finally:
            if found:
                soak.cluster.keep_words(KEPT / str(seed))
            soak.close()
    return found


def main():
    left = int(sys.argv[1]) if len(sys.argv) > 1 else FAULTS_IN_A_RUN
    seed = SEED
    while left > 0:
        count = min(left, FAULTS_IN_A_RUN)
        # In every third run, one of the brokers is Apache Kafka.
        found = run_once(count, seed, 2 if seed % 3 == 2 else 3)
        for each in found:
            print(f"soak: {each}", file=sys.stderr)
        if found:
            sys.exit(f"soak: LEAT_SEED={seed} ./dev soak {count} begins with the same faults; "
                     f"what the nodes said is in {KEPT / str(seed)}")
        left -= count
        seed += 1


if __name__ == "__main__":
    if not disk.is_inside():
        code = disk.enter()
        if not isinstance(code, str):
            sys.exit(code)
        print(f"soak: no disk will be full: it {code}", file=sys.stderr)
    main()
