"""Classifies the request types and HTTP routes by their result for a masked user."""
# SPDX-License-Identifier: Apache-2.0
from lib import rights

# Kafka APIs that return masked records, that accept a mask for READ, and that insist on READ.
KAFKA_MASKED = {"FETCH", "SHARE_FETCH"}
KAFKA_ACCEPTED = {"OFFSET_COMMIT", "OFFSET_DELETE", "TXN_OFFSET_COMMIT", "SHARE_ACKNOWLEDGE",
                  "ALTER_SHARE_GROUP_OFFSETS", "DELETE_SHARE_GROUP_OFFSETS"}
KAFKA_REFUSED = {"DESCRIBE_PRODUCERS"}
KAFKA_WITHOUT_RECORDS = set("""
    ADD_OFFSETS_TO_TXN ADD_PARTITIONS_TO_TXN ADD_RAFT_VOTER ALTER_CLIENT_QUOTAS ALTER_CONFIGS
    ALTER_PARTITION_REASSIGNMENTS ALTER_REPLICA_LOG_DIRS ALTER_USER_SCRAM_CREDENTIALS API_VERSIONS
    CONSUMER_GROUP_DESCRIBE CONSUMER_GROUP_HEARTBEAT CREATE_ACLS CREATE_DELEGATION_TOKEN
    CREATE_PARTITIONS CREATE_TOPICS DELETE_ACLS DELETE_GROUPS DELETE_RECORDS
    DELETE_SHARE_GROUP_STATE DELETE_TOPICS DESCRIBE_ACLS DESCRIBE_CLIENT_QUOTAS DESCRIBE_CLUSTER
    DESCRIBE_CONFIGS DESCRIBE_DELEGATION_TOKEN DESCRIBE_GROUPS DESCRIBE_LOG_DIRS DESCRIBE_QUORUM
    DESCRIBE_SHARE_GROUP_OFFSETS DESCRIBE_TOPIC_PARTITIONS DESCRIBE_TRANSACTIONS
    DESCRIBE_USER_SCRAM_CREDENTIALS ELECT_LEADERS END_TXN EXPIRE_DELEGATION_TOKEN FIND_COORDINATOR
    GET_TELEMETRY_SUBSCRIPTIONS HEARTBEAT INCREMENTAL_ALTER_CONFIGS INITIALIZE_SHARE_GROUP_STATE
    INIT_PRODUCER_ID JOIN_GROUP LEAVE_GROUP LIST_CONFIG_RESOURCES LIST_GROUPS LIST_OFFSETS
    LIST_PARTITION_REASSIGNMENTS LIST_TRANSACTIONS METADATA OFFSET_FETCH OFFSET_FOR_LEADER_EPOCH
    PRODUCE PUSH_TELEMETRY READ_SHARE_GROUP_STATE READ_SHARE_GROUP_STATE_SUMMARY REMOVE_RAFT_VOTER
    RENEW_DELEGATION_TOKEN SASL_AUTHENTICATE SASL_HANDSHAKE SHARE_GROUP_DESCRIBE
    SHARE_GROUP_HEARTBEAT STREAMS_GROUP_DESCRIBE STREAMS_GROUP_HEARTBEAT
    STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE SYNC_GROUP
    UNREGISTER_BROKER UNREGISTER_CONTROLLER UPDATE_FEATURES WRITE_SHARE_GROUP_STATE
    WRITE_TXN_MARKERS""".split())

# JetStream requests that a masked user may send. The server refuses all others.
JETSTREAM_ALLOWED = {
    "STREAM.MSG.GET.", "DIRECT.GET.", "CONSUMER.MSG.NEXT.", "CONSUMER.CREATE.",
    "CONSUMER.DURABLE.CREATE.", "CONSUMER.DELETE.", "CONSUMER.PAUSE.", "CONSUMER.RESET.",
    "CONSUMER.UNPIN.", "STREAM.INFO.", "CONSUMER.INFO.", "CONSUMER.NAMES.", "CONSUMER.LIST.",
    "CONSUMER.WHY.", "STREAM.WHY.", "INFO", "STREAM.NAMES", "STREAM.LIST"}
JETSTREAM_REFUSED = {
    "STREAM.SNAPSHOT.", "STREAM.CREATE.", "STREAM.RESTORE.", "STREAM.UPDATE.", "STREAM.DELETE.",
    "STREAM.PURGE.", "STREAM.CONFIRM.", "STREAM.MSG.DELETE.", *rights.SYSTEM, *rights.SERVERS,
    *rights.GATEWAYS}

# Routes below /api/v1/, with parameters and a body that aim at the masked stream.
ROUTES = {
    "sql": ("", '{{"sql": "SELECT _value, _headers, * FROM {name}"}}'),
    "console": ("", ""), "login": ("", ""), "logout": ("", ""),
    "acls/why": ("?user=u&operation=read&kind=topic&name={name}", ""),
    "acls/review": ("", ""),
    "users/password": ("", ""), "users/delete": ("", ""),
    "groups/why": ("?group=g&watch=0", ""),
    "groups/offsets": ("?group=g&topic={name}", "0 0"),
    "publish": ("?topic={name}", "x"),
    "publish/nats": ("?wait=1&subject=$JS.API.DIRECT.GET.{name}", '{{"seq": 1}}'),
    "connections/disconnect": ("?id=nats-0", ""),
    "topics/create": ("?topic={name}", ""), "topics/delete": ("?topic={name}", ""),
    "buckets/create": ("?bucket={name}&holds=keys", ""),
    "objects": ("?bucket={name}&name=x&part=0", ""),
    "kafka/describe": ("", ""), "kafka/alter": ("", ""),
    "jetstream/describe": ("?api=STREAM.MSG.GET.{name}", '{{"seq": 1}}'),
    "jetstream/alter": ("?api=STREAM.SNAPSHOT.{name}", '{{"deliver_subject": "x"}}'),
    "subscribe": None,  # test_no_copy_reaches_a_masked_user reads from it
    "events": None, "events/nats": None,  # scripts/routes.py reads from them
    "cluster/join": ("", ""), "cluster/join/announce": ("", ""), "cluster/join/move": ("", ""),
    "cluster/join/stream": ("", ""), "cluster/repair": ("", ""), "cluster/balance": ("", ""),
    "cluster/leaves": ("?node=1", ""), "bucket/test": ("", ""),
    "bucket/check": ("", "{{}}"), "bucket/trash": ("", "{{}}"), "bucket/release": ("", ""),
    "mqtt/sessions": ("", ""), "mqtt/sessions/delete": ("?client={name}", ""),
    "masks": ("", ""), "dashboards": ("", ""),
    "masks/why": ("", '{{"user": "somebody", "topic": "{name}"}}'),
    **{f"masks/{verb}": ("", '{{"name": "{name}", "user": "somebody"}}')
       for verb in ("create", "allow", "revoke", "delete", "release", "test")},
}
