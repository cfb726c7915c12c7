"""SCRAM users, accounts and schemas are the same on every node of a cluster."""
# SPDX-License-Identifier: Apache-2.0
import base64
import concurrent.futures
import contextlib
import http.client
import json
import shutil
import unittest

from lib import api
from lib import command
from lib import leatd
from lib import raw
from lib.cluster import placed
from lib.cluster import trio
from lib.cluster.tenants import ACCOUNTS
from lib.cluster.tenants import LISTENERS
from lib.cluster.tenants import REGISTRY
from lib.cluster.tenants import Case
from lib.cluster.tenants import credential

TOPIC_AUTHORIZATION_FAILED = 29
INVALID_CONFIG = 40
UNACCEPTABLE_CREDENTIAL = 93


class AccountsTest(Case):
    def test_users_log_in_everywhere_until_they_are_deleted(self):
        for creator, name in (("gus", "global"), ("alice", "tenant")):
            self.assertEqual(self.add_user(1, creator, name), 0)
            for node in self.cluster:
                trio.until(lambda n=node, u=name: self.may_log_in(n, u, u[0]))
                self.assertFalse(self.may_log_in(node, name, "wrong"))
            self.assertNotEqual(self.add_user(2, "bob", name), 0)
        self.assertEqual(self.add_user(3, "gus", "tenant"), UNACCEPTABLE_CREDENTIAL)
        self.assertEqual(self.cluster.controller.users, {("global", 1)})
        self.cluster.wipe(3)
        self.cluster.restart(3)
        for creator, name in (("gus", "global"), ("alice", "tenant")):
            trio.until(lambda u=name: self.may_log_in(self.cluster[3], u, u[0]))
            self.ask(3, creator, "AlterUserScramCredentials",
                     deletions=[{"name": name, "mechanism": 1}])
            for node in self.cluster:
                trio.until(lambda n=node, u=name: not self.may_log_in(n, u, u[0]))

    def test_both_mechanisms_change_in_one_step_and_the_newer_has_the_password(self):
        def change(node, creator, **fields):
            answer = self.ask(node, creator, "AlterUserScramCredentials", **fields)
            self.assertEqual(answer["results"][0]["error_code"], 0)

        def accepts(node, name, password):
            with contextlib.suppress(raw.Closed, ConnectionError), \
                    api.Client(node.client_port, timeout_s=trio.WAIT_S) as client:
                return client.login(name, password)["error_code"] == 0
            return None

        def expect(name, passwords):
            trio.until(lambda: all(accepts(node, name, each) is (each in passwords)
                                   for node in self.cluster for each in "xy"))

        for creator, name in ("gus", "global"), ("alice", "tenant"):
            change(1, creator, is_whole=True, upsertions=[credential(name, "x", each)
                                                          for each in (1, 2)])
            expect(name, "x")
            change(2, creator, upsertions=[credential(name, "y", 2)])
            expect(name, "y")
        self.cluster.wipe(3)
        self.cluster.restart(3)
        for creator, name in ("gus", "global"), ("alice", "tenant"):
            expect(name, "y")
            change(3, creator, is_whole=True, deletions=[{"name": name, "mechanism": each}
                                                         for each in (1, 2)])
            expect(name, "")

    def test_users_from_before_the_cluster_can_be_deleted(self):
        node = self.cluster[1]
        self.cluster.wipe(1)
        self.cluster.configure(
            node, settings=LISTENERS.format(node=node) + "leat.cluster.member=broker")
        with contextlib.closing(leatd.Server()) as single:
            with contextlib.closing(api.Client(single.start().port)) as client:
                client.ask("AlterUserScramCredentials", upsertions=[
                    credential(name, "old") for name in ("kept", "deleted", "replaced")])
            single.stop()
            shutil.copytree(single.data, node.data, dirs_exist_ok=True)
        self.cluster.restart(1)
        trio.until(lambda: self.may_log_in(node, "deleted", "old"))
        self.assertEqual(self.add_user(2, "gus", "replaced"), 0)
        trio.until(lambda: self.may_log_in(node, "replaced", "r"))
        for name in ("deleted", "replaced"):
            answer = self.ask(1, "gus", "AlterUserScramCredentials",
                              deletions=[{"name": name, "mechanism": 1}])
            self.assertEqual(answer["results"][0]["error_code"], 0)
        trio.until(lambda: not self.may_log_in(node, "replaced", "r"))
        self.cluster.restart(1)
        trio.until(lambda: self.may_log_in(node, "kept", "old"))
        for name in ("deleted", "replaced"):
            self.assertFalse(self.may_log_in(node, name, "old"), name)

    def test_commands_do_not_vouch_for_topics_of_other_accounts(self):
        def run(user, *args):
            login = ("security.protocol=sasl_plaintext", "sasl.mechanism=PLAIN",
                     f"sasl.username={user}", f"sasl.password={user[0]}")
            return command.run(f"127.0.0.1:{self.cluster[1].client_port}", *args,
                               *(word for each in login for word in ("-X", each)))
        self.assertEqual(run("gus", "cluster", "status", "2").code, command.OK)
        self.ask(1, "alice", "CreateTopics", topics=[
            {"name": "only", "num_partitions": -1, "replication_factor": -1,
             "assignments": [{"partition_index": 0, "broker_ids": [2]}]}])
        trio.until(lambda: self.produce(2, "alice", "only", b"one") == 0)
        self.ask(2, "bob", "Metadata", topics=None)
        trio.until(lambda: self.topics(1, "alice") == ["only"])
        for user, args in (("gus", ["status", "2"]), ("bob", ["status", "2"]),
                           ("gus", ["leave", "2", "--yes"]), ("gus", ["move", "2", "3", "--yes"])):
            done = run(user, "cluster", *args)
            self.assertEqual((done.code, "outside your account" in done.err),
                             (command.FAILED, True), done)
        self.cluster.kill(2)
        trio.until(lambda: json.loads(
            run("alice", "topic", "list", "--format", "json").out)[0]["records"] is None)

    def test_topics_are_replicated_and_stay_in_their_account(self):
        stored = "__stream.SHOP.orders"
        self.assertEqual(self.add_user(1, "alice", "tenant"), 0)
        self.assertEqual(self.create(2, "alice", "orders")["name"], "orders")
        self.cluster.wait_in_sync()
        leader = self.cluster.leader(stored)
        trio.until(lambda: self.produce(leader, "alice", "orders", b"one") == 0)
        self.cluster.kill(leader)
        leader = self.cluster.leader(stored)
        trio.until(lambda: self.fetch(leader, "alice", "orders") == (0, [b"one"]))
        self.assertEqual([self.topics(leader, user) for user in ("alice", "bob", "gus")],
                         [["orders"], [], []])
        for user in ("bob", "gus"):
            for name in (stored, REGISTRY):
                node = self.cluster.leader(name)
                for replica in (-1, self.cluster.others(node)[0].id):
                    code, values = self.fetch(node, user, name, replica)
                    self.assertEqual((code != 0, values), (True, []))
                self.assertNotEqual(self.produce(node, user, name, b"two"), 0)
                topic_id = next(base64.urlsafe_b64decode(each["id"] + "==")
                                for each in node.report("?topics=1")["topics"]
                                if each["name"] == name)
                for version, field in ((4, {"topic_names": [name]}),
                                       (6, {"topics": [{"name": None, "topic_id": topic_id}]})):
                    self.assertNotEqual(self.ask(node, user, "DeleteTopics", version, **field)
                                        ["responses"][0]["error_code"], 0)
        self.assertEqual(self.ask(leader, "alice", "DeleteTopics", 4, topic_names=["orders"])
                         ["responses"], [{"name": "orders", "error_code": 0}])
        self.assertEqual(set(self.cluster.topics()), {REGISTRY})

    def test_accounts_are_refused_beside_a_java_broker(self):
        self.assertEqual(self.topics(1, "alice"), [])
        self.cluster.controller.add_foreign_broker(9)
        self.cluster.settle()
        with self.assertRaises((raw.Closed, ConnectionError)):
            self.connect(1, "alice").ask("Metadata", topics=None)
        self.assertEqual(self.topics(1, "gus"), [])


class RightsTest(Case):
    settings = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:alice
"""

    def test_the_acls_of_an_account_hold_on_every_node(self):
        acl = {"resource_type": 2, "resource_name": "orders", "resource_pattern_type": 3,
               "principal": "User:tenant", "host": "*", "operation": 8, "permission_type": 3}
        self.assertEqual(self.add_user(1, "alice", "tenant"), 0)
        self.assertEqual(self.create(1, "alice", "orders")["error_code"], 0)
        trio.until(lambda: self.may_log_in(self.cluster[2], "tenant", "t"))
        for user in ("tenant", "bob"):
            self.assertEqual(self.create(2, user, "mine")["error_code"], TOPIC_AUTHORIZATION_FAILED)
            self.ask(2, user, "Metadata", topics=[{"name": "mine"}], allow_auto_topic_creation=True)
        self.assertEqual(self.topics(2, "tenant"), [])
        self.assertEqual(self.ask(3, "alice", "CreateAcls", creations=[acl])["results"][0]
                         ["error_code"], 0)
        trio.until(lambda: self.topics(2, "tenant") == ["orders"])
        self.cluster.stop(2)
        self.cluster.restart(2)
        trio.until(lambda: self.may_log_in(self.cluster[2], "tenant", "t"))
        self.assertEqual(self.topics(2, "tenant"), ["orders"])
        self.ask(1, "alice", "DeleteAcls", filters=[
            {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1,
             "permission_type": 1}])
        trio.until(lambda: self.topics(2, "tenant") == [])
        self.assertEqual(set(self.cluster.topics()), {REGISTRY, "__stream.SHOP.orders"})


class SubjectRightsTest(Case):
    settings = RightsTest.settings.replace("User:alice", "User:alice;User:gus")
    options = Case.options | {"config": ACCOUNTS.replace(
        "users { gus: g }", "users { gus: g, ida: i }").replace(
            "{ user: alice,", "{ user: carl, password: c }, { user: alice,")}

    def register(self, node, user, subject):
        """Returns the status, after retrying an error of the server like any client."""
        login = base64.b64encode(f"{user}:{user[0]}".encode()).decode()

        def send():
            with contextlib.closing(http.client.HTTPConnection(
                    "127.0.0.1", node.http_port, timeout=trio.WAIT_S)) as connection:
                connection.request(
                    "POST", f"/subjects/{subject}/versions", json.dumps({"schema": '"int"'}),
                    {"Content-Type": "application/json", "Authorization": f"Basic {login}"})
                status = connection.getresponse().status
                return status < 500 and status
        return trio.until(send)

    def test_the_rights_on_a_subject_hold_on_every_node(self):
        self.cluster.intrude("SHOP", self.cluster[1].client_port, "alice", "a")
        for admin, user in ("gus", "ida"), ("alice", "carl"):
            created = self.ask(1, admin, "CreateAcls", creations=[
                {"resource_type": 2, "resource_name": name, "resource_pattern_type": 3,
                 "principal": f"User:{user}", "host": "*", "operation": 2, "permission_type": 3}
                for name in ("_schemas", f"_schemas:{user}")])
            self.assertEqual([each["error_code"] for each in created["results"]], [0, 0])
        self.cluster.barrier()
        for node in self.cluster:
            for user, other in ("ida", "carl"), ("carl", "ida"):
                self.assertEqual([self.register(node, user, name) for name in (user, other)],
                                 [200, 403])


class SchemasTest(unittest.TestCase):
    def setUp(self):
        self.ports = {node: leatd.free_port() for node in (1, 2, 3)}
        self.cluster = trio.start(
            self, routes=False, jetstream=False,
            config=lambda node: f'schema_registry: "http://127.0.0.1:{self.ports[node]}"')

    def call(self, node, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.ports[node], timeout=trio.WAIT_S)) as connection:
            connection.request("POST" if body else "GET", path, body and json.dumps(body),
                               {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def register(self, node, name):
        """Returns the id. Like any client, this retries after an error of the server."""
        body = {"schema": json.dumps({"type": "record", "name": name, "fields": []})}
        return trio.until(lambda: self.call(node, f"/subjects/{name}/versions", body)[1].get("id"))

    def name_of(self, node, schema_id):
        return json.loads(self.call(node, f"/schemas/ids/{schema_id}")[1]["schema"])["name"]

    def test_concurrent_writers_on_all_nodes_get_different_ids(self):
        names = [f"s{i}" for i in range(18)]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            ids = list(pool.map(self.register, [1, 2, 3] * 6, names))
        self.assertEqual(sorted(ids), list(range(1, 19)))
        self.cluster.wait_in_sync()
        self.cluster.kill(self.cluster.leader("_schemas"))
        for node in self.cluster.running():
            self.assertEqual(self.register(node.id, "later"), 19)
            self.assertEqual([self.name_of(node.id, each) for each in ids], names)

    def test_without_a_leader_known_schemas_are_served_and_no_other_is_denied(self):
        known = self.register(1, "known")
        self.cluster.wait_in_sync()
        self.cluster.lead(2, "_schemas")
        self.cluster.kill(2, fence=False)
        self.assertEqual(self.name_of(1, known), "known")
        self.assertEqual(self.call(1, "/schemas/ids/99")[1]["error_code"], 50003)


class StreamSettingsTest(Case):
    settings = ("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                "super.users=User:root;User:alice;User:ANONYMOUS\n")
    options = {"config": """accounts {
        SHOP { jetstream: { max_file: 1MB, disk_max_stream_bytes: 9000 }
               users: [ { user: alice, password: a } ] }
    }
    authorization { users: [ { user: root, password: r } ] }
    kafka { anonymous: true, users { gus: g } }
    """}

    def nats(self, user):
        return self.enterContext(contextlib.closing(placed.Client(
            self.cluster[1].nats_port, timeout_s=trio.WAIT_S, **{"user": user, "pass": user[0]})))

    def set_size(self, user, size):
        return self.ask(2, user, "IncrementalAlterConfigs", resources=[
            {"resource_type": 2, "resource_name": "S",
             "configs": [{"name": "retention.bytes", "value": str(size)}]}]
        )["responses"][0]["error_code"]

    def test_the_retention_of_a_stream_needs_the_right_and_stays_within_the_account(self):
        self.cluster.intrude("SHOP", self.cluster[1].client_port, "alice", "a")
        clients = [self.nats("alice"), self.nats("root")]
        for client in clients:
            client.must("STREAM.CREATE.S", {"name": "S"})
        self.assertEqual([self.set_size("alice", 5000), self.set_size("alice", 1 << 30),
                          self.set_size("alice", 9001), self.set_size("gus", 6000)],
                         [0, INVALID_CONFIG, INVALID_CONFIG, TOPIC_AUTHORIZATION_FAILED])
        self.assertEqual([each.must("STREAM.INFO.S")["config"]["max_bytes"] for each in clients],
                         [5000, -1])


if __name__ == "__main__":
    unittest.main()
