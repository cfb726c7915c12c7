"""A test case whose users bind subjects to topics and streams under ACLs."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import typing
import unittest

from lib import api
from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib import rights

TIMEOUT_S = 60 * case.SLOWER
LIMITS = 'permissions { subscribe { allow: ["open.>", "_INBOX.>"], deny: "open.*.secret" } }'
# team has no login for NATS, app and clerk may subscribe to few subjects, and free and ana to all.
USERS = f"""
authorization {{ users: [{{ user: admin, password: p }}, {{ user: free, password: p }},
                         {{ user: app, password: p, {LIMITS} }}] }}
accounts {{ BANK {{ jetstream: enabled, users: [
    {{ user: boss, password: p }}, {{ user: ana, password: p }},
    {{ user: clerk, password: p, {LIMITS} }}] }} }}
"""
KAFKA_USERS = "users { admin: p, team: p, app: p, free: p }"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
ACCOUNTS = (("admin", "app", "free"), ("boss", "clerk", "ana"))


class Ports(typing.NamedTuple):
    kafka: int
    nats: int
    http: int


def new_name():
    return f"t{next(case.names)}"


class Case(unittest.TestCase):
    """All users have every right on the names that begin with t. Clients take turns on `nodes`."""

    rule = None
    placement = ""

    @classmethod
    def start(cls):
        """Returns the ports of each node."""
        ports = Ports(*(leatd.free_port() for _ in range(3)))
        cls.server = leatd.Server(listens=False, config=f"""{USERS}{cls.placement}
            listen: "127.0.0.1:{ports.nats}"
            http: "127.0.0.1:{ports.http}"
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{ports.kafka}"
                {KAFKA_USERS}
                authorizer.class.name: {AUTHORIZER}
                super.users: "User:admin;User:boss"
                leat.audit.log: true
                {f"leat.nats.bindings: {cls.rule}" if cls.rule else ""}
            }}""")
        cls.addClassCleanup(cls.server.close)
        cls.server.start()
        return [ports]

    @classmethod
    def settle(cls):
        leatd.settle()

    @classmethod
    def setUpClass(cls):
        cls.nodes = itertools.cycle(cls.start())
        cls.allow_own_names()

    @classmethod
    def allow_own_names(cls):
        for admin, *users in ACCOUNTS:
            for user in (*users, "team"):
                cls.leat(admin, "acl", "allow", user, "all", "--prefix", "t", "KV_t", "OBJ_t")

    @classmethod
    def leat(cls, user, *args, stdin=None, is_refused=False):
        ports = next(cls.nodes)
        is_doctor = args[0] == "doctor"
        places = [f"--http=127.0.0.1:{ports.http}", f"--nats=127.0.0.1:{ports.nats}"]
        done = command.run(f"127.0.0.1:{ports.kafka}", "-Xsecurity.protocol=sasl_plaintext",
                           "-Xsasl.mechanism=PLAIN", f"-Xsasl.username={user}", "-Xsasl.password=p",
                           *args, *(places if is_doctor else ()), stdin=stdin)
        assert done.code == command.OK or is_doctor or is_refused or "why" in args, done.err
        cls.settle()
        return done.err if is_refused else done.out

    def ask(self, user, name, **fields):
        with api.Client(next(self.nodes).kafka, TIMEOUT_S) as client:
            self.assertEqual(client.login(user, "p")["error_code"], 0)
            answer = client.ask(name, **fields)
        self.settle()
        return answer

    def dial(self, user):
        return self.enterContext(
            jetstream.Client(next(self.nodes).nats, user=user, **{"pass": "p"}))

    def create_all(self, user, subjects_by_topic):
        answer = self.ask(user, "CreateTopics", timeout_ms=60000, topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1,
             "configs": [{"name": "nats.subjects", "value": subjects}]}
            for name, subjects in subjects_by_topic.items()])
        return {each["name"]: each["error_code"] for each in answer["topics"]}

    def create(self, user, name, subjects):
        return self.create_all(user, {name: subjects})[name]

    def alter(self, user, name, subjects, operation=None):
        """Sends AlterConfigs unless there is an operation."""
        config = {"name": "nats.subjects", "value": subjects}
        request = "AlterConfigs" if operation is None else "IncrementalAlterConfigs"
        config |= {} if operation is None else {"config_operation": operation}
        return self.ask(user, request, resources=[
            {"resource_type": rights.TOPIC, "resource_name": name, "configs": [config]}]
        )["responses"][0]["error_code"]

    def may(self, user, verb, name, *subjects, **more):
        """Returns whether a request for a stream succeeds. Only its subjects may be refused."""
        config = {"name": name, "subjects": subjects, "num_replicas": leatd.BROKER_COUNT, **more}
        body = {"config": config, "state": {}} if verb == "RESTORE" else config
        answer = self.dial(user).api(f"STREAM.{verb}.{name}", body)
        self.settle()
        if "error" in answer:
            self.assertIn("leat.nats.bindings", answer["error"]["description"])
        return "error" not in answer

    def warnings(self, admin):
        rows = json.loads(self.leat(admin, "doctor", "--format=json"))
        return "\n".join(row["what"] for row in rows if row["result"] == "warning")
