"""The loads on the tables of Kafka's users and clients, on the audit log, and on masks."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import json
from collections.abc import Sequence

from kafka_calls import NO_ROOM
from kafka_calls import ask_all
from kafka_calls import connect
from kafka_calls import count_accepted
from kafka_calls import pool_of
from kafka_calls import produce_to_all
from query_loads import avro_batches
from query_loads import post_all
from rig import TIMEOUT_S
from rig import Rig
from rig import Row
from rig import in_parts
from topic_loads import batch_of
from topic_loads import create

from lib import api
from lib import batch
from lib import case
from lib import leatd
from lib import quotas
from lib import raw

CLIENT_METRICS = 16  # a resource type
RATE = "producer_byte_rate"
CREDENTIAL = {"mechanism": 1, "iterations": 4096, "salt": b"salt",
              "salted_password": hashlib.pbkdf2_hmac("sha256", b"secret", b"salt", 4096)}
GUARDED = """authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users: "User:ANONYMOUS" """


def add_login_listener(rig: Rig) -> None:
    """The rig's own clients stay anonymous."""
    server, rig.login_port = rig.server, leatd.free_port()
    server.listens = False
    server.config = f"listen: 127.0.0.1:{server.nats_port}\n" + server.config.replace(
        "kafka {", f"""no_auth_user: ANONYMOUS
    kafka {{
        anonymous: true
        listeners: "PLAINTEXT://{server.address},SASL_PLAINTEXT://127.0.0.1:{rig.login_port}"
        users {{ ana: secret }}""")


def log_in(rig: Rig, user: str = "ana") -> api.Client:
    client = connect(rig, rig.login_port)
    assert client.login_scram(user, "secret")["error_code"] == 0
    return client


def add_users(rig: Rig, client: api.Client, names: Sequence[str]) -> int:
    return sum(count_accepted(rig, client.ask("AlterUserScramCredentials", upsertions=[
        {"name": name, **CREDENTIAL} for name in part])["results"], *NO_ROOM)
        for part in in_parts(names))


def scram_users(rig: Rig, size: int) -> None:
    """SCRAM users with names of 1 KB."""
    names = [f"{index:01000}" for index in rig.shuffled(size)]
    with rig.measure(size):
        add_users(rig, rig.kafka, names)
    log_in(rig, names[0])


def delegation_tokens(rig: Rig, size: int) -> None:
    """Delegation tokens of one user."""
    for client in pool_of(rig, rig.login_port):
        client.login_scram("ana", "secret")
    with rig.measure(size):
        answers = ask_all(rig, "CreateDelegationToken", [{}] * size, 1, rig.login_port)
    count = count_accepted(rig, answers, *NO_ROOM)
    assert len(client.ask("DescribeDelegationToken", 1)["tokens"]) == count


def set_quotas(rig: Rig, names: Sequence[str]) -> int:
    return sum(count_accepted(rig, rig.kafka.ask("AlterClientQuotas", 0, entries=[
        {"entity": [{"entity_type": "client-id", "entity_name": name}],
         "ops": [{"key": RATE, "value": 1e6}]} for name in part])["entries"], *NO_ROOM)
        for part in in_parts(names))


def quota_rules(rig: Rig, size: int) -> None:
    """Client ids with a quota of their own."""
    with rig.measure(size):
        count = set_quotas(rig, [f"c{index}" for index in rig.shuffled(size)])
    assert len(quotas.describe(rig.kafka)) == count


def quota_meters(rig: Rig, size: int) -> None:
    """Client ids that produce under the default quota."""
    create(rig)
    assert quotas.alter(rig.kafka, {"client-id": None}, {RATE: 1e6})[0] == 0
    body = rig.kafka.produce_body("t", 0, batch_of([(None, b"x")]))
    with rig.measure(size):
        for part in in_parts(rig.shuffled(size)):
            rig.kafka.socket.sendall(b"".join(raw.frame(raw.PRODUCE, 7, 0, body, f"c{index}")
                                              for index in part))
            assert not any(rig.kafka.produce_answer(rig.kafka.receive()[1])[0] for _ in part)


def field(number: int, data: bytes) -> bytes:
    """Encodes a Protobuf field that has a length."""
    return bytes(raw.varint(number << 3 | 2) + raw.varint(len(data)) + data)


def pushed_metrics(rig: Rig, size: int) -> None:
    """Clients that push 100 metrics each."""
    assert rig.kafka.alter_setting(CLIENT_METRICS, "all", "metrics", "*")[0] == 0
    gauge = field(5, field(1, b"\x21" + bytes(8)))  # of OpenTelemetry, with the value 0
    metrics = field(1, field(2, b"".join(field(2, field(1, b"pushed%d" % index) + gauge)
                                         for index in range(100))))
    clients = ask_all(rig, "GetTelemetrySubscriptions", [{}] * size)
    with rig.measure(size):
        count_accepted(rig, ask_all(rig, "PushTelemetry", ({
            "client_instance_id": each["client_instance_id"], "metrics": metrics,
            "subscription_id": each["subscription_id"]} for each in clients)))
        assert rig.http("/metrics").count(b"pushed99{") == 256


def audit_events(rig: Rig, size: int) -> None:
    """Changes of a quota, with audit events of 1 KB that must be stored or counted as lost."""
    def count_events() -> int:
        (row,) = rig.sql("SELECT total(action = 'quota.alter') AS stored, "
                         "total(_value ->> 'count') AS lost FROM __audit_log")
        rig.result.refused_count = int(row["lost"])
        return int(row["stored"] + row["lost"])
    names = [f"{index:0900}" for index in rig.shuffled(512)]
    with rig.measure(size):
        assert set_quotas(rig, names * (size // 512)) == size
    case.eventually_equal(count_events, size, TIMEOUT_S, 1)


def create_masks(rig: Rig, topics: Sequence[str], allowed_count: int) -> None:
    post_all(rig, (("/api/v1/masks/create", {
        "name": topic, "definition": {"topic": topic, "rules": ["card=last:4"]}})
        for topic in topics))
    post_all(rig, (("/api/v1/masks/allow", {"name": topic, "user": "ana"})
                   for topic in topics[:allowed_count]))


def read_values(client: api.Client, topic: str, offset: int = 0) -> list[bytes]:
    code, _, data = client.fetch(topic, 0, offset, size=1)
    assert code == 0, code
    return [value for _, _, value, _ in batch.Batch(data).records()]


def masks(rig: Rig, size: int) -> None:
    """Masks, through a tenth of which a user then reads."""
    topics = [f"t{index}" for index in rig.shuffled(size)]
    used = topics[:size // 10]
    for topic in used:
        rig.kafka.create_topic(topic)
        rig.kafka.produce(topic, 0, batch_of([(None, b'{"card":"12345678"}')]))
    client = log_in(rig)
    with rig.measure(size):
        create_masks(rig, topics, len(used))
        for topic in rig.random.choices(used, k=size // 2):
            assert json.loads(*read_values(client, topic)) == {"card": "****5678"}


def masked_schemas(rig: Rig, size: int) -> None:
    """Avro schemas of the records that a user reads through a mask."""
    create(rig)
    produce_to_all(rig.kafka, 1, avro_batches(rig, size, 10_000))
    create_masks(rig, ["t"], 1)
    client = log_in(rig)
    with rig.measure(10_000):
        for offset in range(0, 10_000, 100):
            assert sum(b"****5678" in each for each in read_values(client, "t", offset)) == 100


ROWS = (
    Row(scram_users, 6000, prepare=add_login_listener),
    Row(delegation_tokens, 1100, "delegation.token.secret.key: key", prepare=add_login_listener),
    Row(quota_rules, 10_000),
    Row(quota_meters, 6500),
    Row(pushed_metrics, 256),
    Row(audit_events, 8192, "leat.audit.log: true"),
    Row(masks, 320, GUARDED, prepare=add_login_listener),
    Row(masked_schemas, 1024, GUARDED, prepare=add_login_listener),
)
