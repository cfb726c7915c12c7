"""A mock of Kafka's active controller for one broker, based on a recorded metadata log."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import socketserver
import struct
import threading
import time

from lib import api
from lib import batch
from lib import raw

CLUSTER_ID = "dSkvBBG6SyqjLBQl3NwP_Q"
NODE_ID = 100
EPOCH = 1
RECORDS = api.schema_model.File(str(api.ROOT / "schema/kafka/metadata_records.msg"))
LOG = pathlib.Path(__file__).resolve().parents[1] / "cluster/metadata.log"
VERSIONS = {"Fetch": (4, 18), "FetchSnapshot": (0, 1), "ApiVersions": (0, 4),
            "DescribeCluster": (0, 2), "BrokerRegistration": (0, 4), "BrokerHeartbeat": (0, 2),
            "Envelope": (0, 0), "AllocateProducerIds": (0, 0), "CreateTopics": (2, 7),
            "DescribeConfigs": (1, 4),
            "AlterPartition": (2, 3), "AssignReplicasToDirs": (0, 0)}
SCHEMAS_BY_KEY = {file.api.key: file for file in api.Client.schemas.values()}
WAIT_S = 20
CONTROL, SNAPSHOT_HEADER, SNAPSHOT_FOOTER = 0x20, 3, 4
ASSIGNED = b"\1" * 16  # id of the topic that Controller.assign() creates


def record(kind, name, version, /, **fields):
    """Encodes the value of a metadata record."""
    message = next(m for m in RECORDS.messages if m.c_name == f"kafka_{name}_record")
    return bytes((1, kind, version)) + api.Codec(message, version).write(message.root, fields)


def topic_id_of(name):
    """Returns the id that a topic gets when a request creates it."""
    return name.encode().ljust(16, b"\2")[:16]


class Node(socketserver.ThreadingTCPServer):
    """A mock cluster node. on_<api>() handles each API in VERSIONS, with the lock held."""
    allow_reuse_address = True
    daemon_threads = True
    VERSIONS = {}

    def __init__(self, port=0, tls=None):
        self.changed = threading.Condition()
        self.sockets = set()
        self.tls = tls      # an SSLContext
        super().__init__(("127.0.0.1", port), Connection)
        self.port = self.server_address[1]
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def get_request(self):
        connection, peer = super().get_request()
        if self.tls:  # the handshake is deferred to the first read, in the connection's thread
            connection = self.tls.wrap_socket(connection, server_side=True,
                                              do_handshake_on_connect=False)
        return connection, peer

    def close(self):
        """Closes all sockets, as if the process had exited."""
        self.shutdown()
        for each in list(self.sockets):
            each.close()
        self.server_close()

    def wait(self, what):
        """Waits until the predicate `what` is true for the node."""
        with self.changed:
            if not self.changed.wait_for(lambda: what(self), WAIT_S):
                raise AssertionError(f"not within {WAIT_S} s: {self.state()}")

    def state(self):
        return ""

    def answer(self, name, request):
        return getattr(self, "on_" + name.lower())(request)

    def on_apiversions(self, _):
        keys = {name: api.Client.schemas[name].api.key for name in self.VERSIONS}
        return {"api_keys": [{"api_key": keys[name], "min_version": low, "max_version": high}
                             for name, (low, high) in self.VERSIONS.items()]}


class Controller(Node):
    VERSIONS = VERSIONS

    def __init__(self, port=0, tls=None):
        self.log = LOG.read_bytes()
        self.end = self.last_end(self.log)
        self.snapshot, self.snapshot_end = b"", 0  # latest snapshot and its exclusive end offset
        self.is_elected = False  # True if newly elected: the high watermark is still unknown
        self.fetches = []        # offset of each Fetch request
        self.registrations, self.heartbeats = [], []
        self.broker = None       # the broker's registration
        self.epoch = -1
        self.epochs = []         # broker epoch of each registration
        self.is_fenced = True
        self.topic, self.has_topic = "assigned", False
        # state of the assigned topic's partition
        self.isr, self.leader_epoch, self.partition_epoch = [], -1, 0
        self.changes = []        # each requested ISR, as [(broker, broker epoch)]
        self.change_errors = []  # error codes for the next ISR changes
        self.folder = bytes(16)  # last reported log directory of the assigned topic's replica
        self.refusals = []       # error codes for the next registrations
        self.envelopes = []      # forwarded client requests: (API, request, envelope)
        self.busy = 0            # number of upcoming envelopes to reject with NOT_CONTROLLER
        self.producer_ids = 5000
        self.taken = set()       # names of topics created by requests
        self.reassignments = []  # topics of AlterPartitionReassignments requests
        self.moving = []         # [(topic, partition)] that ListPartitionReassignments returns
        super().__init__(port, tls)

    def state(self):
        return f"last heartbeat: {self.heartbeats[-1:]}"

    @staticmethod
    def last_end(log):
        at = end = 0
        while at < len(log):
            offset, size = struct.unpack_from(">qi", log, at)
            end = offset + struct.unpack_from(">i", log, at + 23)[0] + 1
            at += 12 + size
        return end

    def append(self, value):
        data = batch.build([(None, value, ())], int(time.time() * 1000), offset=self.end,
                           epoch=EPOCH)
        self.log += data
        self.end += 1

    def assign(self, *replicas, epoch=0, isr=None):
        """Assigns the test topic's only partition to these brokers; the first is the leader."""
        with self.changed:
            if not self.has_topic:
                self.append(record(2, "topic", 0, name=self.topic, topic_id=ASSIGNED))
                self.has_topic = True
            self.isr, self.leader_epoch = list(isr or replicas[:1]), epoch
            self.partition_epoch += 1
            self.append(record(3, "partition", 2, partition_id=0, topic_id=ASSIGNED,
                               replicas=replicas, isr=self.isr, leader=replicas[0],
                               leader_epoch=epoch, partition_epoch=self.partition_epoch,
                               directories=[bytes(16)] * len(replicas)))
            self.changed.notify_all()

    def add(self, *values):
        """Appends metadata records."""
        with self.changed:
            for value in values:
                self.append(value)
            self.changed.notify_all()

    def set(self, name, value, topic=None, broker=""):
        """Sets a config of the topic, else the broker, else all brokers; None deletes it."""
        self.add(record(4, "config", 0, resource_type=2 if topic else 4,
                        resource_name=topic or str(broker), name=name,
                        value=None if value is None else str(value)))

    def take_snapshot(self):
        """Snapshots the log. A broker that starts later reads the snapshot, then newer records."""
        def control(kind):
            return batch.build([(struct.pack(">hh", 0, kind), b"", ())], 0, epoch=EPOCH,
                               attributes=CONTROL)
        with self.changed:
            self.snapshot = control(SNAPSHOT_HEADER) + self.log + control(SNAPSHOT_FOOTER)
            self.snapshot_end = self.end

    def add_broker(self, port, epoch=1):
        """Registers broker 1 as unfenced; a higher epoch simulates a restart."""
        self.add(record(0, "register_broker", 4, broker_id=1, incarnation_id=b"\3" * 16,
                        broker_epoch=epoch, features=[], rack=None, fenced=False,
                        log_dirs=[b"\4" * 16],
                        end_points=[{"name": "INTERNAL", "host": "127.0.0.1", "port": port,
                                     "security_protocol": 0}]))

    # --- request handlers, called with the lock held ----------------------------------------------

    def on_describecluster(self, request):
        assert request["endpoint_type"] == 2, request
        return {"cluster_id": CLUSTER_ID, "controller_id": NODE_ID, "endpoint_type": 2}

    def on_fetch(self, request):
        part = request["topics"][0]["partitions"][0]
        answer = {"partition_index": 0, "error_code": 0, "high_watermark": self.end,
                  "current_leader": {"leader_id": NODE_ID, "leader_epoch": EPOCH},
                  "aborted_transactions": [], "records": b""}
        if request["cluster_id"] != CLUSTER_ID:
            return {"error_code": 104}
        self.fetches.append(part["fetch_offset"])
        if part["current_leader_epoch"] != EPOCH:
            answer.update(error_code=74, high_watermark=-1)
        elif self.snapshot and part["fetch_offset"] == 0:
            answer.update(snapshot_id={"end_offset": self.snapshot_end, "epoch": EPOCH})
        elif self.is_elected:
            self.changed.wait(0.05)
            answer.update(high_watermark=-1)
        else:
            if part["fetch_offset"] >= self.end:
                self.changed.wait(request["max_wait_ms"] / 1000)
            answer.update(records=self.log_from(part["fetch_offset"]), high_watermark=self.end)
        return {"responses": [{"topic_id": request["topics"][0]["topic_id"],
                               "partitions": [answer]}],
                "node_endpoints": [{"node_id": NODE_ID, "host": "127.0.0.1", "port": self.port,
                                    "rack": None}]}

    def on_fetchsnapshot(self, request):
        topic = request["topics"][0]
        part = topic["partitions"][0]
        return {"topics": [{"name": topic["name"], "partitions": [
            {"index": 0, "snapshot_id": part["snapshot_id"], "size": len(self.snapshot),
             "position": part["position"],
             "unaligned_records": self.snapshot[part["position"]:]}]}]}

    def log_from(self, offset):
        at = 0
        while at < len(self.log):
            base, size = struct.unpack_from(">qi", self.log, at)
            if base + struct.unpack_from(">i", self.log, at + 23)[0] >= offset:
                break
            at += 12 + size
        return self.log[at:]

    def on_brokerregistration(self, request):
        self.registrations.append(request)
        if self.refusals:
            return {"error_code": self.refusals.pop(0)}
        self.broker, self.epoch, self.is_fenced = request, self.end, True
        self.epochs.append(self.epoch)
        self.append(record(0, "register_broker", 4, broker_id=request["broker_id"],
                           incarnation_id=request["incarnation_id"], broker_epoch=self.epoch,
                           end_points=request["listeners"], features=request["features"],
                           rack=request["rack"], fenced=True, log_dirs=request["log_dirs"]))
        return {"broker_epoch": self.epoch}

    def on_brokerheartbeat(self, request):
        self.heartbeats.append(request)
        if request["broker_epoch"] != self.epoch:
            return {"error_code": 77}
        is_caught_up = request["current_metadata_offset"] >= self.epoch
        if is_caught_up and self.is_fenced and not request["want_fence"]:
            self.is_fenced = False
            self.append(record(17, "broker_registration_change", 3, fenced=-1,
                               broker_id=request["broker_id"], broker_epoch=self.epoch))
        elif is_caught_up and not self.is_fenced and request["want_fence"]:
            self.is_fenced = True
            self.append(record(17, "broker_registration_change", 3, fenced=1,
                               broker_id=request["broker_id"], broker_epoch=self.epoch))
        return {"is_caught_up": is_caught_up, "is_fenced": self.is_fenced,
                "should_shut_down": request["want_shut_down"]}


    def on_createtopics(self, request):
        return {"topics": [{"name": topic["name"], "replication_factor": 2,
                            "error_code": self.create(topic, request.get("validate_only"))}
                           for topic in request["topics"]]}

    def on_deletetopics(self, request):
        """Deletes topics by id."""
        self.taken = {name for name in self.taken
                      if topic_id_of(name) not in [each["topic_id"] for each in request["topics"]]}
        for each in request["topics"]:
            self.append(record(9, "remove_topic", 0, topic_id=each["topic_id"]))
        return {"responses": [{"topic_id": each["topic_id"]} for each in request["topics"]]}

    def create(self, topic, is_trial):
        """Creates the topic on broker 1, unless the request has replica assignments."""
        if topic["name"] in self.taken:
            return 36
        if is_trial:
            return 0
        self.taken.add(topic["name"])
        topic_id = topic_id_of(topic["name"])
        places = [each["broker_ids"] for each in topic.get("assignments") or ()]
        self.append(record(2, "topic", 0, name=topic["name"], topic_id=topic_id))
        for i, replicas in enumerate(places or [[1]] * max(topic["num_partitions"], 1)):
            self.append(record(3, "partition", 2, partition_id=i, topic_id=topic_id,
                               replicas=replicas, isr=replicas, leader=replicas[0],
                               leader_epoch=0, partition_epoch=0,
                               directories=[bytes(16)] * len(replicas)))
        for each in topic.get("configs") or ():
            self.append(record(4, "config", 0, resource_type=2, resource_name=topic["name"],
                               name=each["name"], value=each["value"]))
        return 0

    def on_alterpartitionreassignments(self, request):
        self.reassignments += request["topics"]
        return {"responses": [{"name": topic["name"], "partitions": [
            {"partition_index": each["partition_index"]} for each in topic["partitions"]]}
            for topic in request["topics"]]}

    def on_listpartitionreassignments(self, request):
        return {"topics": [{"name": name, "partitions": [each]} for name, each in self.moving]}

    def on_allocateproducerids(self, request):
        assert request["broker_epoch"] == self.epoch, request
        self.producer_ids += 2
        return {"producer_id_start": self.producer_ids - 2, "producer_id_len": 2}

    def on_alterpartition(self, request):
        assert request["broker_epoch"] == self.epoch, request
        topic = request["topics"][0]
        asked = topic["partitions"][0]
        brokers = [(each["broker_id"], each["broker_epoch"])
                   for each in asked["new_isr_with_epochs"]]
        self.changes.append(brokers)
        error = self.change_errors.pop(0) if self.change_errors else 0
        if asked["partition_epoch"] != self.partition_epoch:
            error = error or 95
        if not error:
            self.isr = [broker for broker, _ in brokers]
            self.partition_epoch += 1
            self.append(record(5, "partition_change", 2, partition_id=0, topic_id=ASSIGNED,
                               isr=self.isr))
        return {"topics": [{"topic_id": topic["topic_id"], "partitions": [
            {"partition_index": 0, "error_code": error, "leader_id": request["broker_id"],
             "leader_epoch": self.leader_epoch, "isr": self.isr,
             "partition_epoch": self.partition_epoch}]}]}

    def on_assignreplicastodirs(self, request):
        assert request["broker_epoch"] == self.epoch, request
        self.folder = request["directories"][-1]["id"]
        self.append(record(5, "partition_change", 2, partition_id=0, topic_id=ASSIGNED,
                           directories=[self.folder, bytes(16)]))
        return {"directories": request["directories"]}

    def store_settings(self, request):
        """A handler of IncrementalAlterConfigs, for subclasses."""
        (resource,) = request["resources"]
        for each in resource["configs"]:
            self.append(record(
                4, "config", 0, resource_type=resource["resource_type"],
                resource_name=resource["resource_name"], name=each["name"],
                value=None if each["config_operation"] else each["value"]))
        return {"responses": [{"resource_type": resource["resource_type"]}]}

    def on_describeconfigs(self, request):
        return {"results": [{"resource_type": each["resource_type"],
                             "resource_name": each["resource_name"],
                             "configs": [{"name": "retention.ms", "value": "7"}]}
                            for each in request["resources"]]}

    def on_envelope(self, request):
        if self.busy:
            self.busy -= 1
            return {"error_code": 41}
        file, asked, start = read_request(request["request_data"])
        self.envelopes.append((file.api.name, asked, request))
        answer = getattr(self, "on_" + file.api.name.lower(), lambda _: None)(asked)
        if answer is None:
            return {"error_code": 35}
        return {"response_data": start + write_response(file, request["request_data"], answer)}


def version_of(data):
    return struct.unpack_from(">h", data, 2)[0]


def read_request(data):
    """Returns the API's schema, the request's fields and the response header."""
    key, version, correlation = struct.unpack_from(">hhi", data)
    file = SCHEMAS_BY_KEY[key]
    reader = raw.Reader(data)
    reader.at = 8
    reader.bytes_of(max(reader.take("h"), 0))
    if version >= file.api.flexible:
        reader.take("b")
    request = file.messages[0]
    start = struct.pack(">i", correlation)
    if version >= file.api.response_flexible:
        start += b"\0"
    return file, api.Codec(request, version).read(request.root, reader), start


class ResponseCodec(api.Codec):
    """Omits the fields that only other versions of the response have."""

    def write(self, of, values):
        others = {field.name for field in of.fields} - {field.name for field in self.fields(of)}
        return super().write(of, {name: values[name] for name in values if name not in others})


def write_response(file, request_data, fields):
    response = file.messages[1]
    return ResponseCodec(response, version_of(request_data)).write(response.root, fields)


class Connection(socketserver.BaseRequestHandler):
    def handle(self):
        self.server.sockets.add(self.request)
        try:
            while self.answer_one():
                pass
        except OSError:
            pass
        finally:
            self.server.sockets.discard(self.request)

    def take(self, size):
        data = b""
        while len(data) < size:
            more = self.request.recv(size - len(data))
            if not more:
                return None
            data += more
        return data

    def answer_one(self):
        head = self.take(4)
        data = head and self.take(int.from_bytes(head, "big"))
        if not data:
            return False
        file, asked, out = read_request(data)
        with self.server.changed:
            fields = self.server.answer(file.api.name, asked)
            self.server.changed.notify_all()
        out += write_response(file, data, fields)
        self.request.sendall(struct.pack(">i", len(out)) + out)
        return True
