"""Writes and reads the sample with users, tokens, ACLs, accounts and schemas."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import json

from lib import api
from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib.upgrade import make
from lib.upgrade import streams

TIMEOUT_S = 30 * leatd.SLOWER
CONFIG = """
listen: "127.0.0.1:%(nats_port)d"
http: "127.0.0.1:%(http_port)d"
jetstream: enabled
authorization { users: [{ user: admin, password: a }] }
accounts { SHOP { jetstream: enabled, users: [{ user: ann, password: n }] } }
kafka {
    listeners: "SASL_PLAINTEXT://127.0.0.1:%(port)d"
    sasl.enabled.mechanisms: "PLAIN,SCRAM-SHA-256"
    connection.failed.authentication.delay.ms: 10
    authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
    super.users: "User:admin;User:kate;User:ann"
    users { kate: k }
    delegation.token.secret.key: secret
    delegation.token.max.lifetime.ms: 3000000000000
    delegation.token.expiry.time.ms: 3000000000000
    log.retention.ms: -1
    offsets.retention.minutes: 2000000000
    offsets.topic.num.partitions: 2
}"""
SCHEMAS = {
    "orders-value": [
        {"schema": '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}'},
        {"schema": '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},'
                   '{"name":"shop","type":"string","default":""}]}'}],
    "events-value": [{"schemaType": "PROTOBUF",
                      "schema": 'syntax = "proto3"; message Event { string name = 1; }'}],
    "notes-value": [{"schemaType": "JSON", "schema": '{"type":"object"}'}],
    ":.eu:orders-value": [{"schema": '"string"'}],
    "deleted-value": [{"schema": '"int"'}],
}
PASSWORDS = {"admin": "a", "kate": "k", "ann": "n", "mia": "m"}


class Server(leatd.Server):
    def __init__(self):
        super().__init__(listens=False, nats=True)
        self.http_port = leatd.free_port()
        self.config = CONFIG % vars(self)

    def kafka(self, user):
        client = api.Client(self.port, timeout_s=TIMEOUT_S)
        assert client.login(user, PASSWORDS[user])["error_code"] == 0
        return client

    def nats(self, user):
        return jetstream.Client(self.nats_port, user=user, **{"pass": PASSWORDS[user]})

    def http(self, method, path, body=None, user="admin"):
        """Sends a request as the user; returns the status and body of the response."""
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        login = f"{user}:{PASSWORDS[user]}".encode()
        try:
            client.request(method, path, None if body is None else json.dumps(body), {
                "Authorization": "Basic " + base64.b64encode(login).decode(),
                "Content-Type": "application/json"})
            answer = client.getresponse()
            return answer.status, answer.read().decode(errors="replace")
        finally:
            client.close()

    def must(self, method, path, body=None):
        status, text = self.http(method, path, body)
        assert status == 200, (path, status, text)
        return json.loads(text)

    def leat(self, *arguments, stdin=None, user="kate"):
        done = command.run(
            self.address, *arguments, "--timeout", f"{TIMEOUT_S}s",
            "-X", "security.protocol=sasl_plaintext", "-X", "sasl.mechanism=PLAIN",
            "-X", f"sasl.username={user}", "-X", f"sasl.password={PASSWORDS[user]}", stdin=stdin)
        assert done.code == 0, (arguments, done)
        return done.out


def populate(server):
    for user in ("kate", "ann"):
        server.leat("topic", "create", "orders", "private", user=user)
        server.leat("produce", "orders", f"of {user}", user=user)
        with server.kafka(user) as client:
            assert case.eventually(lambda: not client.ask(
                "OffsetCommit", 9, group_id="billing", generation_id_or_member_epoch=-1,
                topics=[{"name": "orders", "partitions": [
                    {"partition_index": 0, "committed_offset": 1}]}]
            )["topics"][0]["partitions"][0]["error_code"], TIMEOUT_S)
    for user in ("alice", "bob"):
        server.leat("user", "create", user, stdin=f"{user}'s\n")
    server.leat("acl", "allow", "alice", "all", "*", "group:billing")
    server.leat("acl", "allow", "bob", "describe", "--prefix", "ord", "--host", "127.0.0.1")
    server.restart()  # Later changes are not in a catalogue snapshot.
    server.leat("acl", "deny", "alice", "write", "private")
    server.leat("token", "create", "alice")
    for subject, versions in SCHEMAS.items():
        for version in versions:
            server.must("POST", f"/subjects/{subject}/versions", version)
    server.must("PUT", "/config/orders-value", {"compatibility": "FULL"})
    server.must("DELETE", "/subjects/deleted-value")
    for user in ("admin", "ann"):
        with server.nats(user) as client:
            client.must("STREAM.CREATE.jobs", {"name": "jobs", "subjects": ["jobs.>"]})
            for number in range(6):
                client.request(f"jobs.{user}", str(number))
            streams.consume(client, "jobs", "half", streams.CONSUMERS["half"], 4)


def writes_of(server, user):
    """Returns the error code of an empty Produce to each topic, which changes no data."""
    with api.Client(server.port, timeout_s=TIMEOUT_S) as client:
        assert client.login_scram(user, f"{user}'s")["error_code"] == 0
        answer = client.ask("Produce", 9, acks=-1, timeout_ms=1000, topic_data=[
            {"name": name, "partition_data": [{"index": 0, "records": b""}]}
            for name in ("orders", "private")])
    return {topic["name"]: topic["partition_responses"][0]["error_code"]
            for topic in answer["responses"]}


def see(server):
    def listed(*arguments, user="kate"):
        return json.loads(server.leat(*arguments, "--format", "json", user=user))

    seen = {name: listed(name, "list") for name in ("user", "acl", "token")}
    seen["writes"] = {user: writes_of(server, user) for user in ("alice", "bob")}
    for user in ("kate", "ann"):
        seen[user] = {"records": server.leat("consume", "orders", "-e", user=user),
                      "lag": listed("group", "lag", "billing", user=user)}
    seen["streams"] = {user: streams.see_by(server.nats(user)) for user in ("admin", "ann")}
    seen["schemas"] = {path: server.must("GET", path) for path in (
        "/schemas?deleted=true", "/subjects", "/contexts", "/config/orders-value",
        "/subjects/:.eu:orders-value/versions/1")}
    return seen


def write(name):
    make.write(name, populate, see, Server)
