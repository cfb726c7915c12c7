"""Lets the tests' Kafka clients behave as a real client does in the cluster of nodes.py."""
# SPDX-License-Identifier: Apache-2.0
#
# The raw clients have one connection. A request that any broker may answer stays on it, and so
# reaches the node that leads nothing. Only the requests that Kafka's protocol directs to a leader
# or a coordinator go there. A cluster applies a change after its response, as Kafka does, so each
# change is followed by the barrier.
import collections
import concurrent.futures
import copy
import functools
import socket
import struct

import confluent_kafka.admin
import kafka.admin

from lib import api
from lib import raw
from lib.modes import nodes


def keys(names):
    return {api.Client.schemas[name].api.key for name in names.split()}


TO_LEADER = keys("""Produce Fetch ListOffsets OffsetForLeaderEpoch DeleteRecords DescribeProducers
    WriteTxnMarkers ShareFetch ShareAcknowledge DescribeLogDirs AlterReplicaLogDirs""")
TO_COORDINATOR = keys("""JoinGroup SyncGroup Heartbeat LeaveGroup OffsetCommit OffsetFetch
    OffsetDelete DescribeGroups DeleteGroups ListGroups ConsumerGroupHeartbeat ConsumerGroupDescribe
    ShareGroupHeartbeat ShareGroupDescribe StreamsGroupHeartbeat StreamsGroupDescribe
    DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets AddPartitionsToTxn
    AddOffsetsToTxn EndTxn TxnOffsetCommit DescribeTransactions ListTransactions""")
CHANGES = keys("""CreateTopics DeleteTopics CreatePartitions AlterConfigs IncrementalAlterConfigs
    CreateAcls DeleteAcls AlterClientQuotas AlterUserScramCredentials CreateDelegationToken
    RenewDelegationToken ExpireDelegationToken AlterPartitionReassignments UpdateFeatures""")
# The first versions with a flexible header, of the requests that begin with a transactional id.
FLEXIBLE = {raw.PRODUCE: 9, raw.INIT_PRODUCER_ID: 2}


def frames_of(data):
    """Splits data into whole requests; returns None for anything else."""
    frames, at = [], 0
    while at + 4 <= len(data) and (size := struct.unpack_from(">i", data, at)[0]) >= 10:
        frames.append(data[at:at + 4 + size])
        at += 4 + size
    return frames if at == len(data) else None


def route(frame):
    """Returns the API key of a request, its node, and whether it gets a response."""
    reader = raw.Reader(frame)
    _, key, version, _ = reader.take("ihhi")
    node = (nodes.LEADER if key in TO_LEADER
            else nodes.COORDINATOR if key in TO_COORDINATOR else nodes.FRONT)
    if node == nodes.LEADER and any(name.encode() in frame[:256] for name, *_ in nodes.COORDINATED):
        node = nodes.COORDINATOR
    if key not in FLEXIBLE:
        return key, node, True
    try:
        reader.string()
        if version >= FLEXIBLE[key]:
            reader.varint()
            name = reader.compact()
        else:
            name = reader.string() if key != raw.PRODUCE or version >= 3 else None
        if key == raw.PRODUCE:
            return key, node, reader.take("h") != 0
        return key, node if name is None else nodes.COORDINATOR, True
    except (struct.error, IndexError, UnicodeError):  # a test sends a malformed request
        return key, node, True


class Connection(socket.socket):
    """A connection to the first node, which opens one to another node when a request needs it."""

    def __init__(self, client, cluster):
        timeout_s = client.socket.gettimeout()
        super().__init__(fileno=client.socket.detach())
        super().settimeout(timeout_s)
        self.client, self.cluster, self.port = client, cluster, self.getpeername()[1]
        self.others = {}
        self.unanswered = collections.deque()  # (API key, node), in the order of the requests
        self.node = nodes.FRONT  # of the last request
        self.response = b""

    def to(self, node):
        if node == nodes.FRONT:
            return super()
        if node not in self.others:
            other = copy.copy(self.client)
            other.socket = self.others[node] = socket.create_connection(
                ("127.0.0.1", self.cluster.nodes[node].ports[self.port]), self.gettimeout())
            other.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if repeat_login := getattr(other, "repeat_login", None):
                repeat_login(other)
        return self.others[node]

    def sendall(self, data):
        frames = frames_of(data)
        if frames is None:
            self.to(self.node).sendall(data)
        for frame in frames or ():
            key, node, is_answered = route(frame)
            # Tests use ApiVersions to probe the connection that their last request took.
            self.node = self.node if key == raw.API_VERSIONS else node
            self.to(self.node).sendall(frame)
            if is_answered:
                self.unanswered.append((key, self.node))

    def read_response(self):
        """Reads the next response, or as much as the node has sent before it closed."""
        key, node = self.unanswered[0]
        data, size = bytearray(), 4
        while len(data) < size and (part := self.to(node).recv(min(size - len(data), 1 << 20))):
            data += part
            if len(data) == 4:
                size += struct.unpack(">i", data)[0]
        self.unanswered.popleft()
        if key in CHANGES:
            self.cluster.settle()
        return bytes(data)

    def recv(self, size):
        if not self.response and not self.unanswered:
            return self.to(self.node).recv(size)
        data = self.response or self.read_response()
        self.response = data[size:]
        return data[:size]

    def recv_into(self, view):
        data = self.recv(len(view))
        view[:len(data)] = data
        return len(data)

    def settimeout(self, value):
        for node in (nodes.FRONT, *self.others):
            self.to(node).settimeout(value)

    def shutdown(self, how):
        for node in (nodes.FRONT, *self.others):
            self.to(node).shutdown(how)

    def close(self):
        for other in self.others.values():
            other.close()
        super().close()


def attach(client, port):
    """Routes the requests of a raw client that has connected to the first node of a cluster."""
    if cluster := nodes.owner_of(port):
        client.socket = Connection(client, cluster)


def then_settle(function):
    @functools.wraps(function)
    def wrapper(*arguments, **options):
        result = function(*arguments, **options)
        # librdkafka returns a future for each resource.
        futures = [each for each in (result.values() if isinstance(result, dict) else ())
                   if isinstance(each, concurrent.futures.Future)]
        for future in futures:
            future.result = then_settle(future.result)
        if not futures:
            nodes.settle()
        return result
    return wrapper


def wrap_admin_clients():
    """Adds the barrier to the changes of the libraries' admin clients."""
    for kind in (confluent_kafka.admin.AdminClient, kafka.admin.KafkaAdminClient):
        for name in dir(kind):
            if name.startswith(("create_", "delete_", "alter_")):
                setattr(kind, name, then_settle(getattr(kind, name)))
