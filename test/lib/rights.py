"""The ACLs that Kafka requires for each API, and that Leat requires of NATS clients on topics."""
# SPDX-License-Identifier: Apache-2.0
import dataclasses
from collections.abc import Callable

TOPIC, GROUP, CLUSTER, TXN, TOKEN, USER = range(2, 8)
(READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS,
 IDEMPOTENT_WRITE, CREATE_TOKENS, DESCRIBE_TOKENS) = range(3, 15)
# The valid operations of each resource type.
OPERATIONS = {
    TOPIC: {READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS},
    GROUP: {READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS},
    CLUSTER: {CREATE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS,
              IDEMPOTENT_WRITE},
    TXN: {WRITE, DESCRIBE},
    TOKEN: {DESCRIBE},
    USER: {CREATE_TOKENS, DESCRIBE_TOKENS},
}
# Implied operations: the key is allowed if any operation in its set is allowed.
INCLUDED = {DESCRIBE: {READ, WRITE, DELETE, ALTER}, DESCRIBE_CONFIGS: {ALTER_CONFIGS}}
REFUSALS = {TOPIC: 29, GROUP: 30, CLUSTER: 31, TXN: 53, TOKEN: 65, USER: 65}
BROKER, LOGGER, METRICS, GROUP_CONFIG = 4, 8, 16, 32
LATEST = -1


@dataclasses.dataclass(frozen=True)
class Need:
    """A required permission. Any one of `operations` suffices; `name` is a field of the test's
    world object."""

    kind: int
    operations: tuple[int, ...]
    name: str = ""

    def lacking(self):
        """Returns the operations of the resource type that do not satisfy this requirement."""
        enough = set(self.operations).union(*(INCLUDED.get(each, set())
                                              for each in self.operations))
        return OPERATIONS[self.kind] - enough


@dataclasses.dataclass(frozen=True)
class Row:
    """A request to an API and all the permissions that it requires."""

    api: str
    needs: tuple[Need, ...]
    fields: Callable = lambda w: {}
    version: int | None = None
    # For APIs that filter instead of failing: whether the response shows the last need's resource.
    shows: Callable | None = None
    refusal: int | None = None  # error code, if not the default for the last need's resource
    before: Callable | None = None  # called first, with the same client


def topic(*operations, name="topic"):
    return Need(TOPIC, operations, name)


def group(*operations, name="group"):
    return Need(GROUP, operations, name)


def txn(operation):
    return Need(TXN, (operation,), "txn")


def cluster(*operations):
    return Need(CLUSTER, operations)


def parts(name, w, **fields):
    """Returns a topic list with partition 0 of one topic."""
    return [{name: w.topic, "partitions": [{"partition_index": 0, **fields}]}]


def by_id(w, **fields):
    return [{"topic_id": w.topic_id, "partitions": [{**fields}]}]


def resource(kind, name, config="retention.ms", **fields):
    return {"resources": [{"resource_type": kind, "resource_name": name,
                           **({"configs": [{"name": config, **fields}]} if fields else {})}],
            **({"validate_only": True} if fields else {})}


def member(w):
    return {"group_id": w.group, "member_id": "m"}


def streams_join(w):
    return {"rebalance_timeout_ms": 1000, "process_id": "p", "active_tasks": [],
            "standby_tasks": [], "warmup_tasks": [], "topology": {"subtopologies": [
                {"subtopology_id": "0", "source_topics": [w.topic]}]}}


def producer(w):
    return {"transactional_id": w.txn, "producer_id": w.producer[0],
            "producer_epoch": w.producer[1]}


def old_producer(w):
    return {f"v3_and_below_{name}": value for name, value in producer(w).items()}


def produce(w, **fields):
    return {"acks": -1, "timeout_ms": 1000, "topic_data": [
        {"name": w.topic, "partition_data": [{"index": 0, "records": w.records(**fields)}]}]}


def new_topic(w, **fields):
    return {"topics": [{"name": w.missing, "num_partitions": 1, "replication_factor": 1}],
            "validate_only": True, **fields}


def any_acl(suffix):
    return {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1,
            "permission_type": 1, "principal_filter": suffix}


def names(field, key):
    """Returns a predicate for whether a list in the response contains a name."""
    return lambda answer, name: name in [each[key] for each in answer[field]]


# Inter-broker APIs, which require ClusterAction; cluster/shares.py tests them.
BETWEEN_BROKERS = tuple(f"{verb}ShareGroupState{more}" for verb, more in (
    ("Initialize", ""), ("Read", ""), ("Write", ""), ("Delete", ""), ("Read", "Summary")))
ROWS = [
    # --- records
    Row("Produce", (topic(WRITE),), produce, 12),
    Row("Produce", (txn(WRITE), topic(WRITE)), lambda w: {
        **produce(w, attributes=0x10, producer_id=w.producer[0], producer_epoch=w.producer[1],
                  sequence=0), "transactional_id": w.txn}, 12),
    Row("Fetch", (topic(READ),), lambda w: {
        "session_id": 0, "topics": by_id(w, partition=0, partition_max_bytes=1000)}),
    Row("ListOffsets", (topic(DESCRIBE),), lambda w: {
        "replica_id": -1, "topics": [{"name": w.topic, "partitions": [
            {"partition_index": 0, "timestamp": LATEST}]}]}),
    Row("OffsetForLeaderEpoch", (topic(DESCRIBE),), lambda w: {
        "topics": [{"topic": w.topic, "partitions": [{"partition": 0}]}]}),
    Row("DeleteRecords", (topic(DELETE),), lambda w: {
        "topics": parts("name", w, offset=0), "timeout_ms": 1000}),
    Row("DescribeProducers", (topic(READ),), lambda w: {
        "topics": [{"name": w.topic, "partition_indexes": [0]}]}),
    # --- topics
    Row("Metadata", (topic(DESCRIBE),), lambda w: {"topics": [{"name": w.topic}]}),
    Row("Metadata", (topic(DESCRIBE),), lambda w: {"topics": [{"topic_id": w.topic_id}]}),
    Row("Metadata", (topic(DESCRIBE),), lambda w: {"topics": None},
        shows=lambda answer, w: names("topics", "name")(answer, w.topic)),
    Row("Metadata", (topic(DESCRIBE, name="missing"), topic(CREATE, name="missing")), lambda w: {
        "topics": [{"name": w.missing}], "allow_auto_topic_creation": True}),
    Row("DescribeTopicPartitions", (topic(DESCRIBE),), lambda w: {"topics": [{"name": w.topic}]}),
    Row("CreateTopics", (topic(CREATE, name="missing"), topic(DESCRIBE_CONFIGS, name="missing")),
        new_topic),
    Row("CreateTopics", (cluster(CREATE),), new_topic, 4, refusal=29),
    Row("DeleteTopics", (topic(DELETE),), lambda w: {"topics": [{"name": w.topic}]}),
    Row("DeleteTopics", (cluster(DELETE),), lambda w: {"topics": [{"name": w.topic}]}, refusal=29),
    Row("CreatePartitions", (topic(ALTER),), lambda w: {
        "topics": [{"name": w.topic, "count": 2}], "validate_only": True, "timeout_ms": 1000}),
    # --- settings
    Row("DescribeConfigs", (topic(DESCRIBE_CONFIGS),), lambda w: resource(TOPIC, w.topic)),
    Row("DescribeConfigs", (group(DESCRIBE_CONFIGS),), lambda w: resource(GROUP_CONFIG, w.group)),
    Row("DescribeConfigs", (cluster(DESCRIBE_CONFIGS),), lambda w: resource(BROKER, "1")),
    Row("DescribeConfigs", (cluster(DESCRIBE_CONFIGS),), lambda w: resource(LOGGER, "1")),
    Row("DescribeConfigs", (cluster(DESCRIBE_CONFIGS),), lambda w: resource(METRICS, "m")),
    *(Row(api, (need,), fields)
      for api in ("AlterConfigs", "IncrementalAlterConfigs")
      for need, fields in (
          (topic(ALTER_CONFIGS), lambda w: resource(TOPIC, w.topic, value="1000")),
          (group(ALTER_CONFIGS), lambda w: resource(
              GROUP_CONFIG, w.group, "consumer.session.timeout.ms", value="50000")),
          (cluster(ALTER_CONFIGS), lambda w: resource(BROKER, "", "log.retention.ms", value="1")),
          (cluster(ALTER_CONFIGS), lambda w: resource(METRICS, "m", "interval.ms", value="1000")))),
    Row("ListConfigResources", (cluster(DESCRIBE_CONFIGS),)),
    # --- groups
    Row("FindCoordinator", (group(DESCRIBE),), lambda w: {"coordinator_keys": [w.group]}),
    Row("FindCoordinator", (txn(DESCRIBE),), lambda w: {
        "coordinator_keys": [w.txn], "key_type": 1}),
    Row("JoinGroup", (group(READ),), lambda w: {
        **member(w), "session_timeout_ms": 6000, "protocol_type": "consumer",
        "protocols": [{"name": "range"}]}),
    Row("SyncGroup", (group(READ),), member),
    Row("Heartbeat", (group(READ),), member),
    Row("LeaveGroup", (group(READ),), lambda w: {
        "group_id": w.group, "members": [{"member_id": "m"}]}),
    Row("OffsetCommit", (group(READ), topic(READ)), lambda w: {
        "group_id": w.group, "topics": parts("name", w, committed_offset=0)}, 9),
    Row("OffsetFetch", (group(DESCRIBE), topic(DESCRIBE)), lambda w: {"groups": [
        {"group_id": w.group, "topics": [{"name": w.topic, "partition_indexes": [0]}]}]}, 9),
    Row("OffsetFetch", (group(DESCRIBE), topic(DESCRIBE)), lambda w: {"groups": [
        {"group_id": w.group, "topics": None}]}, 9,
        shows=lambda answer, w: names("topics", "name")(answer["groups"][0], w.topic)),
    Row("OffsetDelete", (group(DELETE), topic(READ)), lambda w: {
        "group_id": w.group, "topics": parts("name", w)}),
    Row("DescribeGroups", (group(DESCRIBE),), lambda w: {"groups": [w.group]}),
    Row("ListGroups", (group(DESCRIBE),),
        shows=lambda answer, w: names("groups", "group_id")(answer, w.group)),
    Row("ListGroups", (cluster(DESCRIBE),),
        shows=lambda answer, w: names("groups", "group_id")(answer, w.group)),
    Row("DeleteGroups", (group(DELETE),), lambda w: {"groups_names": [w.group]}),
    Row("ConsumerGroupHeartbeat", (group(READ), topic(DESCRIBE)), lambda w: {
        **member(w), "rebalance_timeout_ms": 1000, "subscribed_topic_names": [w.topic],
        "topic_partitions": []}),
    Row("ConsumerGroupDescribe", (group(DESCRIBE, name="consumers"), topic(DESCRIBE)), lambda w: {
        "group_ids": [w.consumers]}),
    Row("ShareGroupHeartbeat", (group(READ), topic(DESCRIBE)), lambda w: {
        **member(w), "subscribed_topic_names": [w.topic]}),
    Row("ShareGroupDescribe", (group(DESCRIBE, name="sharers"), topic(DESCRIBE)), lambda w: {
        "group_ids": [w.sharers]}),
    Row("StreamsGroupHeartbeat", (group(READ), topic(DESCRIBE)), lambda w: {
        **member(w), **streams_join(w)}),
    Row("StreamsGroupDescribe", (group(DESCRIBE, name="streamers"), topic(DESCRIBE)), lambda w: {
        "group_ids": [w.streamers]}),
    Row("StreamsGroupTopologyDescriptionUpdate", (group(READ),), member),
    Row("ShareFetch", (group(READ), topic(READ)), lambda w: {
        **member(w), "max_records": 1, "batch_size": 1, "topics": by_id(w, partition_index=0)}),
    Row("ShareAcknowledge", (group(READ), topic(READ)), lambda w: {
        **member(w), "share_session_epoch": 1, "topics": by_id(w, partition_index=0)},
        before=lambda client, w: client.ask("ShareFetch", **member(w))),
    Row("DescribeShareGroupOffsets", (group(DESCRIBE), topic(DESCRIBE)), lambda w: {"groups": [
        {"group_id": w.group, "topics": [{"topic_name": w.topic, "partitions": [0]}]}]}),
    Row("AlterShareGroupOffsets", (group(READ, name="left"), topic(READ)), lambda w: {
        "group_id": w.left, "topics": parts("topic_name", w, start_offset=0)}),
    Row("DeleteShareGroupOffsets", (group(DELETE, name="left"), topic(READ)), lambda w: {
        "group_id": w.left, "topics": [{"topic_name": w.topic}]}),
    # --- transactions
    Row("InitProducerId", (cluster(IDEMPOTENT_WRITE),)),
    Row("InitProducerId", (topic(WRITE),), refusal=31),
    Row("InitProducerId", (txn(WRITE),), lambda w: {
        "transactional_id": w.txn, "transaction_timeout_ms": 1000}),
    Row("AddPartitionsToTxn", (txn(WRITE), topic(WRITE)), lambda w: {
        **old_producer(w), "v3_and_below_topics": [{"name": w.topic, "partitions": [0]}]}, 3),
    Row("AddPartitionsToTxn", (cluster(CLUSTER_ACTION),), lambda w: {"transactions": [
        {**producer(w), "topics": [{"name": w.topic, "partitions": [0]}]}]}),
    Row("AddOffsetsToTxn", (txn(WRITE), group(READ)), lambda w: {
        **producer(w), "group_id": w.group}),
    Row("TxnOffsetCommit", (txn(WRITE), group(READ), topic(READ)), lambda w: {
        **producer(w), "group_id": w.group, "topics": parts("name", w, committed_offset=0)}, 5),
    Row("TxnOffsetCommit", (txn(WRITE), group(READ), topic(READ)), lambda w: {
        **producer(w), "group_id": w.group, "topics": by_id(w, partition_index=0)}),
    Row("EndTxn", (txn(WRITE),), producer),
    Row("WriteTxnMarkers", (cluster(ALTER, CLUSTER_ACTION),), lambda w: {"markers": [
        {"producer_id": w.producer[0], "topics": [{"name": w.topic, "partition_indexes": [0]}]}]}),
    Row("DescribeTransactions", (txn(DESCRIBE),), lambda w: {"transactional_ids": [w.txn]}),
    Row("ListTransactions", (txn(DESCRIBE),), lambda w: {"producer_id_filters": [w.producer[0]]},
        shows=lambda answer, w: names("transaction_states", "transactional_id")(answer, w.txn)),
    # --- the cluster
    Row("DescribeCluster", (cluster(DESCRIBE),), lambda w: {
        "include_cluster_authorized_operations": True},
        shows=lambda answer, w: answer["cluster_authorized_operations"] != 0),
    Row("DescribeLogDirs", (cluster(DESCRIBE),), lambda w: {"topics": None}),
    Row("AlterReplicaLogDirs", (cluster(ALTER),), lambda w: {"dirs": [
        {"path": "/", "topics": [{"name": w.topic, "partitions": [0]}]}]}),
    Row("ElectLeaders", (cluster(ALTER),)),
    Row("AlterPartitionReassignments", (cluster(ALTER),), lambda w: {
        "topics": parts("name", w, replicas=None)}),
    Row("ListPartitionReassignments", (cluster(DESCRIBE),)),
    Row("DescribeQuorum", (cluster(DESCRIBE),), lambda w: {
        "topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}),
    Row("UpdateFeatures", (cluster(ALTER),), lambda w: {"validate_only": True}),
    Row("UnregisterBroker", (cluster(ALTER),), lambda w: {"broker_id": 99}),
    Row("UnregisterController", (cluster(ALTER),), lambda w: {"controller_id": 99}),
    Row("AddRaftVoter", (cluster(ALTER),)),
    Row("RemoveRaftVoter", (cluster(ALTER),)),
    # --- ACLs, quotas and credentials
    Row("DescribeAcls", (cluster(DESCRIBE),), lambda w: any_acl("User:nobody")),
    Row("CreateAcls", (cluster(ALTER),), lambda w: {"creations": [
        {"resource_type": TOPIC, "resource_name": w.topic, "principal": "User:nobody", "host": "*",
         "operation": READ, "permission_type": 3}]}),
    Row("DeleteAcls", (cluster(ALTER),), lambda w: {"filters": [any_acl("User:nobody")]}),
    Row("DescribeClientQuotas", (cluster(DESCRIBE_CONFIGS),)),
    Row("AlterClientQuotas", (cluster(ALTER_CONFIGS),), lambda w: {
        "validate_only": True, "entries": [{
            "entity": [{"entity_type": "user", "entity_name": "u"}],
            "ops": [{"key": "producer_byte_rate", "value": 1.0}]}]}),
    Row("DescribeUserScramCredentials", (cluster(DESCRIBE),)),
    Row("AlterUserScramCredentials", (cluster(ALTER),), lambda w: {
        "deletions": [{"name": "nobody", "mechanism": 1}]}),
    Row("CreateDelegationToken", (), lambda w: {"max_lifetime_ms": 1000}),
    Row("CreateDelegationToken", (Need(USER, (CREATE_TOKENS,), "owner"),), lambda w: {
        "owner_principal_type": "User", "owner_principal_name": "admin"}),
    Row("DescribeDelegationToken", (Need(TOKEN, (DESCRIBE,), "token"),), lambda w: {"owners": None},
        shows=lambda answer, w: names("tokens", "token_id")(answer, w.token)),
    Row("DescribeDelegationToken", (Need(USER, (DESCRIBE_TOKENS,), "owner"),),
        lambda w: {"owners": None},
        shows=lambda answer, w: names("tokens", "token_id")(answer, w.token)),
    Row("RenewDelegationToken", (), lambda w: {"hmac": b"x"}),
    Row("ExpireDelegationToken", (), lambda w: {"hmac": b"x"}),
    # --- no permission required
    Row("ApiVersions", (), lambda w: {"client_software_name": "t", "client_software_version": "1"}),
    Row("SaslHandshake", (), lambda w: {"mechanism": "PLAIN"}),
    Row("SaslAuthenticate", ()),
    Row("GetTelemetrySubscriptions", ()),
    Row("PushTelemetry", ()),
]

# NATS clients access a topic through its view's subjects or through subjects bound to it.
PUBLISHED = ("kafka.{topic}", "{topic}.bound.x")  # these require WRITE
RECEIVED = {  # require READ; {subscription: subject to publish to for it to match}
    "kafka.{topic}.0": "kafka.{topic}",
    "kafka.{topic}.*": "kafka.{topic}",
    "kafka.*.0": "kafka.{topic}",
    "kafka.> queue": "kafka.{topic}",
    "{topic}.bound.x": "{topic}.bound.x",
    "{topic}.bound.x queue": "{topic}.bound.x",
    "{topic}.>": "{topic}.bound.x",
    "*.bound.*": "{topic}.bound.x",
    ">": "{topic}.bound.x",
}

# The operation that each JetStream request requires on the stream's topic. The key is the part of
# the subject between "$JS.API." and the stream name.
STREAMS = {
    "STREAM.CREATE.": CREATE,
    "STREAM.RESTORE.": CREATE,
    "STREAM.SNAPSHOT.": READ,
    "STREAM.UPDATE.": ALTER_CONFIGS,
    "STREAM.INFO.": DESCRIBE,
    "STREAM.WHY.": DESCRIBE,
    "STREAM.MSG.GET.": READ,
    "STREAM.MSG.DELETE.": DELETE,
    "STREAM.PURGE.": DELETE,
    "STREAM.CONFIRM.": DELETE,
    "DIRECT.GET.": READ,
    "CONSUMER.CREATE.": READ,
    "CONSUMER.DURABLE.CREATE.": READ,
    "CONSUMER.MSG.NEXT.": READ,
    "CONSUMER.NAMES.": DESCRIBE,
    "CONSUMER.LIST.": DESCRIBE,
    "CONSUMER.INFO.": DESCRIBE,
    "CONSUMER.WHY.": DESCRIBE,
    "CONSUMER.PAUSE.": READ,
    "CONSUMER.UNPIN.": READ,
    "CONSUMER.RESET.": READ,
    "CONSUMER.DELETE.": READ,
    "STREAM.DELETE.": DELETE,
}
# Only users of the system account get a response.
SYSTEM = ("ACCOUNT.PURGE.", "META.LEADER.STEPDOWN", "META.RESCUE", "SERVER.REMOVE",
          "SERVER.EVACUATE")
# They need gateways, so cluster/regions_rights.py checks them.
GATEWAYS = ("GATEWAY.INFO", "GATEWAY.EXCUSE.", "GATEWAY.FORGET.")
# Allowed for all users; the responses include only streams that the caller may describe.
FILTERED = ("INFO", "STREAM.NAMES", "STREAM.LIST")
# These require ALTER on the cluster. A request that is not in any list is denied.
SERVERS = (
    "STREAM.LEADER.STEPDOWN.", "STREAM.PEER.REMOVE.", "STREAM.PEER.EVACUATE.",
    "STREAM.CANCEL_MOVE.", "CONSUMER.LEADER.STEPDOWN.", "CONSUMER.PEER.REMOVE.",
    "CONSUMER.PEER.EVACUATE.", "ACCOUNT.STREAM.MOVE.", "ACCOUNT.STREAM.CANCEL_MOVE.",
)

# HTTP requests: (path, body, required permission, status when authorized). Routes under /api/v1/,
# except SQL, exist only in builds with the console.
HTTP = (
    ("/api/v1/sql", '{{"sql": "SELECT * FROM \\"{topic}\\""}}', topic(READ), 200),
    ("/v3/clusters/c/topics/{topic}/records", "{{}}", topic(WRITE), 200),
    ("/api/v1/publish?topic={topic}", "x", topic(WRITE), 200),
    ("/api/v1/publish?topic={topic}&key=k&delete=1", "", topic(WRITE), 200),
    ("/api/v1/groups/offsets?group={group}&topic={topic}", "0 0", topic(READ), 200),
    ("/api/v1/groups/offsets?group={group}&topic={topic}", "0 0", group(READ), 200),
    ("/api/v1/groups/why?group={group}&watch=0", None, group(DESCRIBE), 200),
    ("/api/v1/acls/review", None, cluster(DESCRIBE), 200),
    ("/api/v1/acls/why?user=u&operation=read&kind=topic&name=t", None, cluster(DESCRIBE), 200),
    ("/api/v1/connections/disconnect?id=nats-0", "", cluster(ALTER), 404),
    ("/api/v1/buckets/create?bucket={topic}&holds=keys", "", cluster(CREATE), 200),
    ("/api/v1/topics/create?topic={topic}", "", topic(CREATE), 409),
    ("/api/v1/topics/delete?topic={topic}", "", topic(DELETE), 200),
    ("/subjects", None, topic(READ, name="schemas"), 200),
    ("/subjects/s/versions", '{{"schema": "\\"int\\""}}', topic(WRITE, name="subject"), 200),
)
