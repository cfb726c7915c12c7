"""A mock of Kafka's active controller that manages any number of brokers by Kafka's rules."""
# SPDX-License-Identifier: Apache-2.0
#
# It has no authorizer, and does not validate the values of settings.
import collections
import copy
import dataclasses
import hashlib
import hmac
import re
import time

from lib import controller
from lib.controller import record
from lib.kraft_state import BROKER
from lib.kraft_state import TOPIC
from lib.kraft_state import UNKNOWN_TOPIC
from lib.kraft_state import Broker
from lib.kraft_state import Metadata
from lib.kraft_state import Partition
from lib.kraft_state import Refusal
from lib.kraft_state import new_id
from lib.kraft_state import without

NOT_REPLICA, INVALID_TOPIC, TOPIC_EXISTS, INVALID_PARTITIONS = 6, 17, 36, 37
INVALID_FACTOR, INVALID_ASSIGNMENT, INVALID_CONFIG, NOT_CONTROLLER = 38, 39, 40, 41
INVALID_REQUEST, FENCED_EPOCH, STALE_BROKER_EPOCH, NO_PREFERRED, NO_ELIGIBLE = 42, 74, 77, 80, 83
NOT_NEEDED, NO_REASSIGNMENT, NOT_FOUND, INVALID_VERSION, UNKNOWN_TOPIC_ID = 84, 85, 91, 95, 100
DUPLICATE = 92
DUPLICATE_BROKER, UNKNOWN_BROKER, OTHER_CLUSTER, INELIGIBLE, NEW_LEADER = 101, 102, 104, 107, 108
SET, DELETE, APPEND, SUBTRACT = range(4)
ACL_ANY, ACL_MATCH, ACL_PREFIXED = 1, 2, 4
PRODUCER_ID_BLOCK = 1000


def outcome(action, *arguments):
    """Runs the action, and returns its error fields together with the fields that it returns."""
    try:
        return {"error_code": 0, "error_message": None, **(action(*arguments) or {})}
    except Refusal as refusal:
        return dict(zip(("error_code", "error_message"), refusal.args))


class Controller(Metadata):
    """The requests of brokers and administrators. Without session_ms, no session expires."""
    VERSIONS = {**controller.VERSIONS, "DeleteTopics": (1, 6), "CreatePartitions": (0, 3),
                "AlterConfigs": (0, 2), "IncrementalAlterConfigs": (0, 1), "ElectLeaders": (0, 2),
                "AlterPartitionReassignments": (0, 1), "ListPartitionReassignments": (0, 0),
                "UnregisterBroker": (0, 0), "CreateAcls": (1, 3), "DeleteAcls": (1, 3),
                "AlterUserScramCredentials": (0, 0), "AlterClientQuotas": (0, 1),
                "UpdateFeatures": (0, 2)}

    def __init__(self, port=0, session_ms=None):
        self.session_ms = session_ms
        self.requests = []  # (API, request), without Fetch and BrokerHeartbeat
        self.before = {}    # by API: gets the request; a result other than None is the response
        self.after = {}     # by API: gets the request once its records are committed
        self.fetched = {}   # by broker: the offset of its last Fetch
        self.deaf = set()
        self.cut_off = set()
        self.acls, self.users = {}, set()
        self.producer_id = self.placed_count = 0
        super().__init__(port)

    # --- for tests --------------------------------------------------------------------------------

    def report_no_authorizer(self):
        """Responds to DescribeAcls, for which `leat doctor` would otherwise wait."""
        self.VERSIONS = {**self.VERSIONS, "DescribeAcls": (1, 3)}
        self.before["DescribeAcls"] = lambda _: {"error_code": 54}  # SECURITY_DISABLED

    def fence(self, node):
        """Ends the broker's session, and ignores its heartbeats until release() or a restart."""
        with self.changed:
            if broker := self.brokers.get(node):
                broker.is_held, broker.heartbeat_s = True, None
                self.set_fenced(broker, True)
                self.commit()

    def release(self, node):
        with self.changed:
            if node in self.brokers:
                self.brokers[node].is_held = False

    def deafen(self, node, is_noticed=False):
        """Withholds new metadata from the broker until hear(). With is_noticed, the broker can
        tell that its metadata is not confirmed."""
        with self.changed:
            self.deaf.add(node)
            (self.cut_off.add if is_noticed else self.cut_off.discard)(node)

    def hear(self, node):
        with self.changed:
            self.deaf.discard(node)
            self.changed.notify_all()

    def elect(self, node, topic, index=0):
        """Elects a replica that is in sync, and keeps the order of the replicas. Returns whether
        it leads."""
        with self.changed:
            partition = self.find(topic, index)
            if node in partition.isr:
                self.change(partition, preferred=node)
                self.commit()
            return partition.leader == node

    def partition(self, topic, index=0):
        """Returns a copy of the partition's state, or None."""
        with self.changed:
            return copy.deepcopy(dict(enumerate(self.partitions.get(topic, ()))).get(index))

    def add_foreign_broker(self, node, port=None, rack=None, listener="INTERNAL"):
        """Registers a live broker without Leat's features. Without a port, it has no listener."""
        listeners = [{"name": listener, "host": "127.0.0.1", "port": port}] if port else []
        with self.changed:
            self.on_brokerregistration({
                "broker_id": node, "cluster_id": controller.CLUSTER_ID, "rack": rack,
                "incarnation_id": new_id(), "log_dirs": [new_id()], "features": [],
                "listeners": listeners, "previous_broker_epoch": -1})
            self.brokers[node].heartbeat_s, self.brokers[node].seen = None, float("inf")
            self.set_fenced(self.brokers[node], False)
            self.commit()

    # --- the protocol -----------------------------------------------------------------------------

    def service_actions(self):
        """Expires sessions. The server's loop calls this between its polls."""
        if self.session_ms is None:
            return
        with self.changed:
            for broker in self.brokers.values():
                if (broker.heartbeat_s is not None
                        and time.monotonic() - broker.heartbeat_s > self.session_ms / 1000):
                    broker.heartbeat_s = None
                    self.set_fenced(broker, True)
                    self.commit()

    def answer(self, name, request):
        if name not in ("Fetch", "BrokerHeartbeat", "ApiVersions", "Envelope"):
            self.requests.append((name, request))
        response = self.before.get(name, lambda _: None)(request)
        if response is None:
            response = super().answer(name, request)
        self.commit()
        self.after.get(name, lambda _: None)(request)
        return response

    def on_envelope(self, request):
        file, asked, start = controller.read_request(request["request_data"])
        if file.api.name not in self.VERSIONS:
            return {"error_code": 35}
        return {"response_data": start + controller.write_response(
            file, request["request_data"], self.answer(file.api.name, asked))}

    def on_describecluster(self, _):
        return {"cluster_id": controller.CLUSTER_ID, "controller_id": controller.NODE_ID,
                "endpoint_type": 2}

    def on_fetch(self, request):
        if request["cluster_id"] != controller.CLUSTER_ID:
            return {"error_code": OTHER_CLUSTER}
        topic = request["topics"][0]
        offset = topic["partitions"][0]["fetch_offset"]
        node = request.get("replica_state", {}).get("replica_id", request.get("replica_id"))
        answer = {"error_code": FENCED_EPOCH, "high_watermark": -1, "aborted_transactions": [],
                  "records": b"", "current_leader": {"leader_id": controller.NODE_ID,
                                                     "leader_epoch": controller.EPOCH}}
        if topic["partitions"][0]["current_leader_epoch"] == controller.EPOCH:
            self.fetched[node] = offset
            self.changed.notify_all()
            self.changed.wait_for(lambda: self.end > offset and node not in self.deaf,
                                  request["max_wait_ms"] / 1000)
            answer.update(error_code=0, high_watermark=offset)
            if node not in self.deaf:
                answer.update(high_watermark=self.end, records=b"".join(
                    data for end, data in self.batches if end > offset))
            elif node in self.cut_off:
                answer.update(high_watermark=-1)
        return {"responses": [{"topic_id": topic["topic_id"], "partitions": [answer]}],
                "node_endpoints": [{"node_id": controller.NODE_ID, "host": "127.0.0.1",
                                    "port": self.port, "rack": None}]}

    # --- brokers ----------------------------------------------------------------------------------

    def sender(self, request):
        """Returns the broker of a request, or None if its epoch is stale."""
        broker = self.brokers.get(request["broker_id"])
        return broker if broker and broker.epoch == request["broker_epoch"] else None

    def on_brokerregistration(self, request):
        node = request["broker_id"]
        broker = self.brokers.get(node)
        if request["cluster_id"] != controller.CLUSTER_ID:
            return {"error_code": OTHER_CLUSTER}
        if not broker or broker.incarnation != request["incarnation_id"]:
            if broker and broker.heartbeat_s is not None and self.session_ms is not None:
                return {"error_code": DUPLICATE_BROKER}
            if broker:
                self.set_fenced(broker, True)
            if not broker or broker.epoch != request["previous_broker_epoch"]:
                self.remove_from_isrs(node, is_unclean=True)
            broker = self.brokers[node] = Broker(
                node, self.end + len(self.pending), request["incarnation_id"], request["log_dirs"],
                request["rack"])
        broker.heartbeat_s = time.monotonic()
        self.append(record(0, "register_broker", 4, broker_id=node, broker_epoch=broker.epoch,
                           incarnation_id=broker.incarnation, end_points=request["listeners"],
                           features=request["features"], rack=broker.rack, fenced=broker.is_fenced,
                           in_controlled_shutdown=broker.is_leaving, log_dirs=broker.directories))
        return {"broker_epoch": broker.epoch}

    def may_shut_down(self, broker):
        """A broker may stop once every active broker knows that it leads nothing."""
        if broker.is_active and any(each.leader == broker.id for each in self.all_partitions()):
            broker.is_leaving = True
            self.change_broker(broker, in_controlled_shutdown=1)
            self.remove_from_isrs(broker.id)
            broker.leave_offset = self.end + len(self.pending) - 1
        return broker.is_fenced or not broker.is_leaving or all(
            each.seen >= broker.leave_offset for each in self.brokers.values() if each.is_active)

    def on_brokerheartbeat(self, request):
        broker = self.sender(request)
        if not broker:
            return {"error_code": STALE_BROKER_EPOCH}
        broker.seen = request["current_metadata_offset"]
        is_caught_up, is_over = broker.seen >= broker.epoch, False
        cordoned = request.get("cordoned_log_dirs")
        if cordoned is not None and bool(cordoned) != broker.is_cordoned:
            broker.is_cordoned = bool(cordoned)
            self.change_broker(broker, cordoned_log_dirs=cordoned)
        if request["want_shut_down"]:
            is_over = self.may_shut_down(broker)
            self.set_fenced(broker, is_over)
        elif not broker.is_held:
            self.set_fenced(broker, request["want_fence"] or not is_caught_up)
        broker.heartbeat_s = None if is_over or broker.is_held else time.monotonic()
        return {"is_caught_up": is_caught_up, "is_fenced": broker.is_fenced,
                "should_shut_down": is_over}

    def on_unregisterbroker(self, request):
        broker = self.brokers.get(request["broker_id"])
        if not broker:
            return {"error_code": UNKNOWN_BROKER, "error_message":
                    f"Broker ID {request['broker_id']} is not currently registered"}
        broker.is_fenced = True
        self.remove_from_isrs(broker.id, is_unclean=True)
        self.append(record(1, "unregister_broker", 0, broker_id=broker.id,
                           broker_epoch=broker.epoch))
        del self.brokers[broker.id]
        return {}

    def on_updatefeatures(self, request):
        """Does not check whether the nodes support the levels."""
        for each in () if request.get("validate_only") else request["feature_updates"]:
            self.append(record(12, "feature_level", 0, name=each["feature"],
                               feature_level=each["max_version_level"]))
        return {}

    def on_allocateproducerids(self, request):
        if not self.sender(request):
            return {"error_code": STALE_BROKER_EPOCH}
        self.producer_id += PRODUCER_ID_BLOCK
        self.append(record(15, "producer_ids", 0, broker_id=request["broker_id"],
                           broker_epoch=request["broker_epoch"], next_producer_id=self.producer_id))
        return {"producer_id_start": self.producer_id - PRODUCER_ID_BLOCK,
                "producer_id_len": PRODUCER_ID_BLOCK}

    def assign_directory(self, broker, directory, topic_id, index):
        topic = self.name_of(topic_id)
        if topic is None:
            raise Refusal(UNKNOWN_TOPIC_ID)
        partition = self.find(topic, index)
        if broker.id not in partition.replicas:
            raise Refusal(NOT_REPLICA)
        directories = {**partition.directories, broker.id: directory}
        if broker.has_directory(directory):  # Kafka holds no election then
            self.write_change(partition, dataclasses.replace(partition, directories=directories))
        else:
            self.change(partition, directories=directories, isr=without(partition.isr, [broker.id]))

    def on_assignreplicastodirs(self, request):
        broker = self.sender(request)
        if not broker:
            return {"error_code": STALE_BROKER_EPOCH}
        directories = copy.deepcopy(request["directories"])
        for directory in directories:
            for topic in directory["topics"]:
                for each in topic["partitions"]:
                    each["error_code"] = outcome(
                        self.assign_directory, broker, directory["id"], topic["topic_id"],
                        each["partition_index"])["error_code"]
        return {"directories": directories}

    # --- leaders and replicas ---------------------------------------------------------------------

    def alter_partition(self, node, topic, asked):
        if topic is None:
            raise Refusal(UNKNOWN_TOPIC_ID)
        partition = self.find(topic, asked["partition_index"])
        epochs = dict.fromkeys(asked.get("new_isr", ()), -1) or {
            each["broker_id"]: each["broker_epoch"] for each in asked["new_isr_with_epochs"]}
        for code, is_wrong in (
                (NOT_CONTROLLER, asked["leader_epoch"] > partition.leader_epoch
                 or asked["partition_epoch"] > partition.partition_epoch),
                (FENCED_EPOCH, asked["leader_epoch"] < partition.leader_epoch),
                (INVALID_REQUEST, node != partition.leader),
                (INVALID_VERSION, asked["partition_epoch"] < partition.partition_epoch),
                (INVALID_REQUEST, node not in epochs or without(epochs, partition.replicas)),
                (INVALID_REQUEST, asked["leader_recovery_state"]
                 and (len(epochs) > 1 or not partition.recovery)),
                (INELIGIBLE, any(not self.is_active(each) or epoch not in (
                    -1, self.brokers[each].epoch) for each, epoch in epochs.items()))):
            if is_wrong:
                raise Refusal(code)
        self.change(partition, isr=list(epochs), recovery=asked["leader_recovery_state"])
        if partition.leader != node:
            raise Refusal(NEW_LEADER)
        return {"leader_id": node, "leader_epoch": partition.leader_epoch, "isr": partition.isr,
                "partition_epoch": partition.partition_epoch,
                "leader_recovery_state": partition.recovery}

    def on_alterpartition(self, request):
        def alter(topic, asked):
            fields = outcome(self.alter_partition, request["broker_id"], topic, asked)
            fields.pop("error_message", None)
            return {"partition_index": asked["partition_index"], **fields}
        if not self.sender(request):
            return {"error_code": STALE_BROKER_EPOCH}
        return {"topics": [{"topic_id": topic["topic_id"], "partitions": [
            alter(self.name_of(topic["topic_id"]), each) for each in topic["partitions"]]}
            for topic in request["topics"]]}

    def elect_leader(self, topic, index, is_unclean):
        partition = self.find(topic, index)
        if partition.leader >= 0 if is_unclean else partition.leader == partition.replicas[0]:
            raise Refusal(NOT_NEEDED, "Leader election not needed for topic partition.")
        before = partition.leader
        self.change(partition, preferred=partition.replicas[0], may_lose=is_unclean)
        if partition.leader == before:
            raise Refusal(NO_ELIGIBLE if is_unclean else NO_PREFERRED, "No leader is available.")

    def on_electleaders(self, request):
        asked = request["topic_partitions"]
        topics = asked if asked is not None else [
            {"topic": name, "partitions": range(len(each))}
            for name, each in self.partitions.items()]
        results = []
        for topic in topics:
            found = [{"partition_id": index, **outcome(
                self.elect_leader, topic["topic"], index, request.get("election_type") == 1)}
                for index in topic["partitions"]]
            results.append({"topic": topic["topic"], "partition_result": [
                each for each in found if asked is not None or each["error_code"] != NOT_NEEDED]})
        return {"replica_election_results": results}

    def check_replicas(self, replicas):
        if not replicas or len(set(replicas)) < len(replicas) or without(replicas, self.brokers):
            raise Refusal(INVALID_ASSIGNMENT, f"The manual partition assignment {replicas} is "
                          "empty, repeats a broker, or includes one that is not registered.")

    def reassign(self, topic, asked, may_resize):
        old, target = self.find(topic, asked["partition_index"]), asked["replicas"]
        if target is None:
            if not old.adding and not old.removing:
                raise Refusal(NO_REASSIGNMENT, "No partition reassignment is in progress.")
            if not without(old.isr, old.adding):
                raise Refusal(INVALID_ASSIGNMENT, "Unable to revert partition assignment because "
                              "it would require an unclean leader election.")
            self.change(old, replicas=without(old.replicas, old.adding), adding=[], removing=[],
                        isr=without(old.isr, old.adding))
            return
        self.check_replicas(target)
        if not may_resize and len(target) != len(without(old.replicas, old.adding)):
            raise Refusal(INVALID_FACTOR, "The replication factor is changed.")
        removing = sorted(without(old.replicas, target))
        self.change(old, replicas=target + removing, removing=removing or old.removing,
                    adding=sorted(without(target, old.replicas)) or old.adding)

    def on_alterpartitionreassignments(self, request):
        may_resize = request.get("allow_replication_factor_change", True)
        return {"responses": [{"name": topic["name"], "partitions": [
            {"partition_index": each["partition_index"],
             **outcome(self.reassign, topic["name"], each, may_resize)}
            for each in topic["partitions"]]} for topic in request["topics"]]}

    def on_listpartitionreassignments(self, request):
        asked = {each["name"]: each["partition_indexes"] for each in request["topics"] or ()}
        topics = collections.defaultdict(list)
        for each in self.all_partitions():
            if (each.adding or each.removing) and (
                    request["topics"] is None or each.index in asked.get(each.topic, ())):
                topics[each.topic].append({
                    "partition_index": each.index, "replicas": each.replicas,
                    "adding_replicas": each.adding, "removing_replicas": each.removing})
        return {"topics": [{"name": name, "partitions": each} for name, each in topics.items()]}

    # --- topics -----------------------------------------------------------------------------------

    def place(self, count, factor):
        """Places replicas round-robin. Like Kafka, it uses fenced brokers if it must."""
        usable = sorted(node for node, each in self.brokers.items() if not each.is_cordoned)
        live = [node for node in usable if self.is_active(node)]
        if not live or not 0 < factor <= len(usable):
            raise Refusal(INVALID_FACTOR, f"Unable to replicate the partition {factor} time(s): "
                          f"only {len(usable)} broker(s) are registered.")
        starts = [(self.placed_count + i) % len(live) for i in range(count)]
        self.placed_count += count
        return [(live[at:] + live[:at] + without(usable, live))[:factor] for at in starts]

    def check_places(self, places):
        for replicas in places:
            self.check_replicas(replicas)
            if len(replicas) != len(places[0]) or not any(map(self.is_active, replicas)):
                raise Refusal(INVALID_ASSIGNMENT, f"All of the brokers {replicas} are fenced, or "
                              "the partitions have different numbers of replicas.")

    def add_partitions(self, topic, places):
        for replicas in places:
            isr = [node for node in replicas if self.is_active(node)]
            new = Partition(topic, len(self.partitions[topic]), replicas, isr, isr[0],
                            self.directories_for(replicas, {}))
            self.partitions[topic].append(new)
            self.append(record(3, "partition", 2, partition_id=new.index, replicas=replicas,
                               topic_id=self.topic_ids[topic], isr=isr, leader=new.leader,
                               leader_epoch=0, partition_epoch=0,
                               directories=list(new.directories.values())))

    def create_topic(self, asked, is_trial):
        name, count, factor = asked["name"], asked["num_partitions"], asked["replication_factor"]
        if not re.fullmatch(r"[A-Za-z0-9._-]{1,249}", name) or name in (".", ".."):
            raise Refusal(INVALID_TOPIC, f"Topic name is invalid: '{name}'")
        if name in self.topic_ids:
            raise Refusal(TOPIC_EXISTS, f"Topic '{name}' already exists.")
        for other in self.topic_ids:
            if other.replace(".", "_") == name.replace(".", "_"):
                raise Refusal(INVALID_TOPIC, f"Topic '{name}' collides with '{other}'.")
        configs = {each["name"]: each["value"] for each in asked["configs"]}
        self.check_configs(TOPIC, configs)
        places = [each["broker_ids"] for each in
                  sorted(asked["assignments"], key=lambda each: each["partition_index"])]
        if places and (count, factor) != (-1, -1):
            raise Refusal(INVALID_REQUEST, "A manual partition assignment was specified, but "
                          "numPartitions or the replication factor was not set to -1.")
        if count == 0 or count < -1:
            raise Refusal(INVALID_PARTITIONS, "Number of partitions was set to an invalid value.")
        places = places or self.place(abs(count), 1 if factor == -1 else factor)
        self.check_places(places)
        if not is_trial:
            self.topic_ids[name], self.partitions[name] = self.given_ids.get(name) or new_id(), []
            self.append(record(2, "topic", 0, name=name, topic_id=self.topic_ids[name]))
            self.configure(TOPIC, name, configs)
            self.add_partitions(name, places)
        return {"topic_id": self.topic_ids.get(name, bytes(16)), "num_partitions": len(places),
                "replication_factor": len(places[0]), "configs": self.describe(TOPIC, name)}

    def on_createtopics(self, request):
        return {"topics": [
            {"name": each["name"], **outcome(self.create_topic, each, request["validate_only"])}
            for each in request["topics"]]}

    def grow_topic(self, asked, is_trial):
        name = asked["name"]
        factor = len(self.find(name, 0).replicas)
        count = asked["count"] - len(self.partitions[name])
        if count <= 0:
            raise Refusal(INVALID_PARTITIONS, "The topic already has that many partitions.")
        places = [each["broker_ids"] for each in asked["assignments"] or ()]
        self.check_places(places)
        if not is_trial:
            self.add_partitions(name, places or self.place(count, factor))

    def on_createpartitions(self, request):
        return {"results": [
            {"name": each["name"], **outcome(self.grow_topic, each, request["validate_only"])}
            for each in request["topics"]]}

    def delete_topic(self, asked):
        name = asked["name"] or self.name_of(asked["topic_id"])
        if name not in self.topic_ids:
            raise Refusal(UNKNOWN_TOPIC if name else UNKNOWN_TOPIC_ID, "The topic does not exist.")
        topic_id = self.topic_ids.pop(name)
        del self.partitions[name]
        self.configs.pop((TOPIC, name), None)
        self.append(record(9, "remove_topic", 0, topic_id=topic_id))
        return {"name": name, "topic_id": topic_id}

    def on_deletetopics(self, request):
        topics = request.get("topics") or [{"name": each} for each in request["topic_names"]]
        return {"responses": [{**each, **outcome(self.delete_topic, each)} for each in topics]}

    # --- settings, ACLs, users and quotas ---------------------------------------------------------

    @staticmethod
    def check_configs(kind, values):
        """Kafka rejects topic settings that it does not know, such as Leat's own."""
        for name in values if kind == TOPIC else ():
            if name.startswith(("leat.", "nats.")):
                raise Refusal(INVALID_CONFIG, f"Unknown topic config name: {name}")

    def describe(self, kind, name):
        source = 1 if kind == TOPIC else 2 if name else 3
        return [{"name": key, "value": value, "config_source": source}
                for key, value in self.configs[kind, name].items()]

    def alter_configs(self, asked, is_trial, is_incremental):
        kind, name = asked["resource_type"], asked["resource_name"]
        if kind == TOPIC:
            self.find(name, 0)
        old = self.configs[kind, name]
        values = {} if is_incremental else dict.fromkeys(old)
        for each in asked["configs"]:
            operation, value = each.get("config_operation", SET), each["value"]
            if operation in (APPEND, SUBTRACT):
                items = without(old.get(each["name"], "").split(","), [""])
                value = ",".join(items + without(value.split(","), items) if operation == APPEND
                                 else without(items, value.split(",")))
            values[each["name"]] = None if operation == DELETE else value
        self.check_configs(kind, values)
        if (kind, name) == (BROKER, "") and values.get("min.insync.replicas", "") is None:
            raise Refusal(INVALID_CONFIG, "Cluster-level min.insync.replicas cannot be removed "
                          "while ELR is enabled.")
        if not is_trial:
            self.configure(kind, name, {key: value for key, value in values.items()
                                        if value != old.get(key)})

    def on_alterconfigs(self, request, is_incremental=False):
        return {"responses": [
            {"resource_type": each["resource_type"], "resource_name": each["resource_name"],
             **outcome(self.alter_configs, each, request["validate_only"], is_incremental)}
            for each in request["resources"]]}

    def on_incrementalalterconfigs(self, request):
        return self.on_alterconfigs(request, is_incremental=True)

    def on_describeconfigs(self, request):
        """Describes only the settings that have been set."""
        def describe(kind, name, keys):
            if kind == TOPIC:
                self.find(name, 0)
            return {"configs": [each for each in self.describe(kind, name)
                                if not keys or each["name"] in keys]}
        return {"results": [
            {"resource_type": each["resource_type"], "resource_name": each["resource_name"],
             **outcome(describe, each["resource_type"], each["resource_name"],
                       each["configuration_keys"])} for each in request["resources"]]}

    def on_createacls(self, request):
        for each in request["creations"]:
            acl = {key.replace("resource_pattern", "pattern"): value for key, value in each.items()}
            if acl not in self.acls.values():
                acl_id = new_id()
                self.acls[acl_id] = acl
                self.append(record(18, "access_control_entry", 0, id=acl_id, **acl))
        return {"results": [{} for _ in request["creations"]]}

    def delete_acls(self, asked):
        asked = {key.removesuffix("_filter"): value for key, value in asked.items()}
        name = None
        if asked["pattern_type"] == ACL_MATCH:
            name, asked["pattern_type"] = asked.pop("resource_name"), ACL_ANY

        def matches(acl):
            own = acl["resource_name"]
            return all(value in (None, ACL_ANY, acl[key]) for key, value in asked.items()) and (
                name is None or (name.startswith(own) if acl["pattern_type"] == ACL_PREFIXED
                                 else own in (name, "*")))
        found = [acl_id for acl_id, acl in self.acls.items() if matches(acl)]
        for acl_id in found:
            self.append(record(19, "remove_access_control_entry", 0, id=acl_id))
        return {"matching_acls": [self.acls.pop(acl_id) for acl_id in found]}

    def on_deleteacls(self, request):
        return {"filter_results": [self.delete_acls(each) for each in request["filters"]]}

    def on_alteruserscramcredentials(self, request):
        codes = {}
        names = [each["name"] for each in request["deletions"] + request["upsertions"]]
        if len(set(names)) < len(names):
            return {"results": [{"user": name, "error_code": DUPLICATE} for name in set(names)]}
        for each in request["deletions"]:
            user = each["name"], each["mechanism"]
            codes[each["name"]] = 0 if user in self.users else NOT_FOUND
            if user in self.users:
                self.users.remove(user)
                self.append(record(22, "remove_user_scram_credential", 0, **each))
        for each in request["upsertions"]:
            digest = "sha256" if each["mechanism"] == 1 else "sha512"
            client_key, server_key = (hmac.digest(each["salted_password"], text, digest)
                                      for text in (b"Client Key", b"Server Key"))
            codes[each["name"]] = 0
            self.users.add((each["name"], each["mechanism"]))
            self.append(record(11, "user_scram_credential", 0, server_key=server_key,
                               stored_key=hashlib.new(digest, client_key).digest(), **{
                                   key: each[key] for key in each if key != "salted_password"}))
        return {"results": [{"user": name, "error_code": code} for name, code in codes.items()]}

    def on_alterclientquotas(self, request):
        for entry in () if request["validate_only"] else request["entries"]:
            for each in entry["ops"]:
                self.append(record(14, "client_quota", 0, entity=entry["entity"], **each))
        return {"entries": [{"entity": each["entity"]} for each in request["entries"]]}
