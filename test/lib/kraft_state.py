"""The state of the mock controller in kraft.py: its metadata log, brokers and elections."""
# SPDX-License-Identifier: Apache-2.0
#
# It follows Kafka 4.3 with eligible leader replicas (KIP-966).
import collections
import dataclasses
import os
import time

from lib import batch
from lib import controller
from lib.controller import record

FEATURES = {"metadata.version": 30, "eligible.leader.replicas.version": 1, "group.version": 1,
            "share.version": 1, "streams.version": 1, "transaction.version": 2}
TOPIC, BROKER = 2, 4  # resource types
UNASSIGNED = bytes(16)  # a directory id
UNKNOWN_TOPIC = 3


def new_id():
    return b"\x10" + os.urandom(15)


def without(these, those):
    return [each for each in these if each not in those]


@dataclasses.dataclass
class Broker:
    id: int
    epoch: int
    incarnation: bytes
    directories: list
    rack: str = None
    is_fenced: bool = True
    is_leaving: bool = False   # in controlled shutdown
    is_held: bool = False      # its heartbeats have no effect
    is_cordoned: bool = False
    heartbeat_s: float = None  # None without a session
    seen: int = -1             # the last metadata offset that it has reported
    leave_offset: int = 0

    @property
    def is_active(self):
        return not self.is_fenced and not self.is_leaving

    def has_directory(self, directory):
        return directory == UNASSIGNED or directory in self.directories


@dataclasses.dataclass
class Partition:
    topic: str
    index: int
    replicas: list
    isr: list
    leader: int
    directories: dict = dataclasses.field(default_factory=dict)  # by broker
    elr: list = dataclasses.field(default_factory=list)
    last_leader: list = dataclasses.field(default_factory=list)  # while there is no leader
    adding: list = dataclasses.field(default_factory=list)
    removing: list = dataclasses.field(default_factory=list)
    recovery: int = 0
    leader_epoch: int = 0
    partition_epoch: int = 0


class Refusal(Exception):
    """The error code and message for one element of a request."""


class Metadata(controller.Node):
    """The metadata log, the state that it describes, and the elections. The methods need the lock
    `changed`, and their records are published by commit()."""

    def __init__(self, port=0):
        self.batches, self.end, self.pending = [], 0, []  # a batch is (end offset, bytes)
        self.brokers = {}
        self.topic_ids = {}   # by name
        self.given_ids = {}   # by name, for topics that are not created yet
        self.partitions = {}  # by topic name: a list
        self.configs = collections.defaultdict(dict)  # by (resource type, name)
        self.unclean_elections = []
        for name, level in FEATURES.items():
            self.append(record(12, "feature_level", 0, name=name, feature_level=level))
        self.configure(BROKER, "", {"min.insync.replicas": "1"})
        super().__init__(port)
        with self.changed:
            self.commit()

    def append(self, value):
        self.pending.append((None, value, ()))

    def commit(self):
        if self.pending:
            data = batch.build(self.pending, int(time.time() * 1000), offset=self.end,
                               epoch=controller.EPOCH)
            self.end += len(self.pending)
            self.batches.append((self.end, data))
            self.pending = []
        self.changed.notify_all()

    def all_partitions(self):
        return [each for partitions in self.partitions.values() for each in partitions]

    def state(self):
        return "\n".join(map(str, (*self.brokers.values(), *self.all_partitions())))

    def find(self, topic, index):
        if not 0 <= index < len(self.partitions.get(topic, ())):
            raise Refusal(UNKNOWN_TOPIC, f"Unable to find partition {topic}:{index}.")
        return self.partitions[topic][index]

    def name_of(self, topic_id):
        return next((name for name, each in self.topic_ids.items() if each == topic_id), None)

    def setting(self, topic, name):
        return self.configs[TOPIC, topic].get(name, self.configs[BROKER, ""].get(name))

    def configure(self, kind, name, values):
        """Changes settings; None deletes one."""
        for key, value in values.items():
            self.append(record(4, "config", 0, resource_type=kind, resource_name=name, name=key,
                               value=value))
            self.configs[kind, name].pop(key, None)
            if value is not None:
                self.configs[kind, name][key] = value
        if "min.insync.replicas" in values:
            for each in self.all_partitions():
                if each.elr and (kind == BROKER or each.topic == name):
                    self.write_change(each, dataclasses.replace(each, elr=[], last_leader=[]))

    def is_active(self, node):
        return node in self.brokers and self.brokers[node].is_active

    def can_lead(self, partition, node):
        return (node in partition.replicas and self.is_active(node)
                and self.brokers[node].has_directory(partition.directories[node]))

    def directories_for(self, replicas, known):
        return {node: known.get(node) or self.brokers[node].directories[0] for node in replicas}

    def choose_leader(self, new, preferred, may_lose):
        """Returns the leader, and whether its election is unclean."""
        for node in (preferred, new.leader, *new.replicas):
            if node in (new.isr or new.elr) and self.can_lead(new, node):
                return node, False
        may_lose = may_lose or self.setting(new.topic, "unclean.leader.election.enable") == "true"
        last = [] if new.isr or new.elr else new.last_leader
        for node in last + (new.replicas if may_lose else []):
            if self.can_lead(new, node):
                return node, True
        return -1, False

    @staticmethod
    def complete_reassignment(new):
        replicas, isr = without(new.replicas, new.removing), without(new.isr, new.removing)
        needed = replicas if len(new.removing) > len(new.adding) else new.adding
        if isr and not without(needed, isr):
            new.replicas, new.isr, new.adding, new.removing = replicas, isr, [], []

    def change(self, old, preferred=None, unclean=(), may_lose=False, **targets):
        """Applies the targets and elects a leader, like Kafka's PartitionChangeBuilder. `unclean`
        are the brokers that may have lost records."""
        new = dataclasses.replace(old, **targets)
        self.complete_reassignment(new)
        new.directories = self.directories_for(new.replicas, new.directories)
        if len(new.isr) >= min(int(self.setting(old.topic, "min.insync.replicas")),
                               len(old.replicas)):
            new.elr = []
        else:
            new.elr = [node for node in without(new.replicas, (*new.isr, *unclean))
                       if node in old.elr + old.isr]
        new.leader, is_unclean = self.choose_leader(new, preferred, may_lose)
        if is_unclean:
            new.isr, new.elr, new.recovery = [new.leader], [], 1
            self.unclean_elections.append((old.topic, old.index, new.leader))
        elif new.leader >= 0 and new.leader not in new.isr:
            new.isr, new.elr = [new.leader], without(new.elr, [new.leader])
        new.last_leader = [] if new.leader >= 0 else old.last_leader or [old.leader]
        self.write_change(old, new)

    def write_change(self, old, new):
        if new == old:
            return
        names = {"isr": "isr", "replicas": "replicas", "adding": "adding_replicas",
                 "removing": "removing_replicas", "elr": "eligible_leader_replicas",
                 "last_leader": "last_known_elr", "recovery": "leader_recovery_state"}
        fields = {field: getattr(new, name) for name, field in names.items()
                  if getattr(new, name) != getattr(old, name)}
        if new.replicas != old.replicas or new.directories != old.directories:
            fields["directories"] = [new.directories[node] for node in new.replicas]
        if new.leader != old.leader or without(old.replicas, new.replicas):
            fields["leader"] = new.leader
            new.leader_epoch += 1
        new.partition_epoch += 1
        self.append(record(5, "partition_change", 2, partition_id=old.index,
                           topic_id=self.topic_ids[old.topic], **fields))
        vars(old).update(vars(new))

    def remove_from_isrs(self, node, is_unclean=False):
        for each in self.all_partitions():
            if node in each.isr or (is_unclean and node in each.elr):
                self.change(each, unclean=[node] * is_unclean, isr=without(each.isr, [node]))

    def change_broker(self, broker, **fields):
        self.append(record(17, "broker_registration_change", 3, broker_id=broker.id,
                           broker_epoch=broker.epoch, **fields))

    def set_fenced(self, broker, is_fenced):
        if broker.is_fenced == is_fenced:
            return
        broker.is_fenced = is_fenced
        if is_fenced:
            self.remove_from_isrs(broker.id)
        self.change_broker(broker, fenced=1 if is_fenced else -1)
        for each in self.all_partitions():
            if each.leader < 0 and not is_fenced:
                self.change(each)
