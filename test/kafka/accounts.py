"""Accounts: tenants can use the same names and see nothing of each other."""
# SPDX-License-Identifier: Apache-2.0
import base64
import functools
import hashlib
import http.client
import json
import os
import signal
import unittest

import confluent_kafka

from lib import api
from lib import case
from lib import jetstream
from lib import leatd
from lib import raw
from lib import rights
from lib import world

TIMEOUT_S = 30 * case.SLOWER
USERS = {"ann": "SHOP", "bob": "BANK", "eve": "IDLE", "root": None}
# Server-generated fields, which differ between otherwise equal responses.
VARYING = {"member_id", "topic_id", "producer_id", "producer_epoch", "session_id",
           "client_instance_id", "subscription_id", "partition_size", "usable_bytes",
           "last_fetch_timestamp", "last_caught_up_timestamp", "finalized_features_epoch"}
GROWING = {"high_watermark", "log_end_offset"}  # of the controllers' log
# In a cluster, these cover all accounts for its administrators.
PLACEMENT = ("ElectLeaders", "AlterPartitionReassignments")
NAMES = ("topic", "missing", "group", "consumers", "sharers", "streamers", "left", "txn")


class Owned(world.World):
    """The resources of an account; its topics are not bound to subjects."""

    owner = token = "none"

    @functools.cached_property
    def topic(self):
        name = f"topic-{self.number}"
        answer = self.admin.ask("CreateTopics", topics=[
            {"name": name, "num_partitions": 1, "replication_factor": 1}])
        self.topic_id = answer["topics"][0]["topic_id"]
        return name


class Copy:
    """The names and ids of a World, with `change` applied to the names."""

    records = staticmethod(world.World.records)
    owner = token = "none"

    def __init__(self, of, change, is_there):
        self.of, self.change, self.is_there = of, change, is_there

    def __getattr__(self, name):
        if name == "producer":
            return self.of.producer if self.is_there else (1 << 40, 0)
        if name == "topic_id":
            return self.of.topic_id if self.is_there else os.urandom(16)
        return self.change(name, getattr(self.of, name))


def stored(name, value):
    """Returns the stored name, which a $G client would need to address SHOP's resource."""
    return ("__stream.SHOP." if name in ("topic", "missing") else "\1SHOP.") + value


def mask(answer, of):
    """Returns the response with the request's names and the server-generated fields masked."""
    if isinstance(answer, dict):
        if "log_dir" in answer:  # The replicas are in the order of a hash table, which may grow.
            answer = answer | {"topics": sorted(answer["topics"], key=lambda each: each["name"])}
        varying = VARYING | GROWING if {"current_voters", "replica_id"} & set(answer) else VARYING
        return {key: None if key in varying else mask(value, of) for key, value in answer.items()}
    if isinstance(answer, list):
        return [mask(each, of) for each in answer]
    for name in NAMES if isinstance(answer, str) else ():
        answer = answer.replace(getattr(of, name), f"<{name}>")
    return answer


def post(port, user, path, body):
    """Posts to the console API; returns the status and the body."""
    client = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
    words = base64.b64encode(f"{user}:{user[0]}".encode()).decode()
    try:
        client.request("POST", f"/api/v1/{path}", body, {"Authorization": f"Basic {words}"})
        answer = client.getresponse()
        return answer.status, answer.read().decode()
    finally:
        client.close()


class AccountsTest(case.ServerCase):
    """The users are ann in SHOP, bob in BANK, eve in IDLE, and root, who has no account."""

    cores = 2

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        accounts = "\n".join(
            f"{account} {{ jetstream: enabled, users: [{{ user: {user}, password: {user[0]} }}] }}"
            for user, account in USERS.items() if account)
        cls.config = f"""
            listen: "127.0.0.1:{cls.nats_port}"
            http: "127.0.0.1:{cls.http_port}"
            jetstream: enabled
            accounts {{ {accounts} }}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
                sasl.enabled.mechanisms: "PLAIN,SCRAM-SHA-256"
                connection.failed.authentication.delay.ms: 10
                group.initial.rebalance.delay.ms: 0
                users {{ root: r }}
            }}"""
        cls.serve(listens=False, cores=cls.cores)

    def login(self, user):
        client = api.Client(self.port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        answer = client.login(user, user[0])
        self.assertEqual(answer["error_code"], 0, answer)
        return client

    def options(self, user, **more):
        return {**case.connect(f"127.0.0.1:{self.port}"), "security.protocol": "sasl_plaintext",
                "sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": user[0],
                **{name.replace("_", "."): value for name, value in more.items()}}

    # --- ordinary clients -------------------------------------------------------------------------

    def produce(self, user, text):
        """Produces one record in a transaction."""
        producer = confluent_kafka.Producer(self.options(user, transactional_id="same"))
        producer.init_transactions(TIMEOUT_S)
        producer.begin_transaction()
        producer.produce("same.topic_1", text)
        producer.commit_transaction(TIMEOUT_S)

    def consume(self, user, topic="same.topic_1"):
        """Consumes the group's next record and commits its offset."""
        consumer = confluent_kafka.Consumer(self.options(
            user, group_id="same", auto_offset_reset="earliest", enable_auto_commit=False,
            isolation_level="read_committed"))
        consumer.subscribe([topic])
        message = consumer.poll(TIMEOUT_S)
        self.assertIsNotNone(message, user)
        self.assertIsNone(message.error())
        consumer.commit(message, asynchronous=False)
        consumer.close()
        return message.topic(), message.value().decode()

    def test_side_by_side(self):
        users = [user for user in USERS if user != "eve"]
        for user in users:
            self.login(user).ask("CreateTopics", topics=[
                {"name": "same.topic_1", "num_partitions": 1, "replication_factor": 1}])
        for turn in "12":
            for user in users:
                self.produce(user, user + turn)
            for user in users:
                self.assertEqual(self.consume(user), ("same.topic_1", user + turn))
            self.server.restart(kill=True)
        for user in users:
            client = self.login(user)
            self.assertEqual([group["group_id"] for group in client.ask("ListGroups")["groups"]
                              if group["group_id"] == "same"], ["same"])
            transactions = client.ask("ListTransactions", transactional_id_pattern="sa.*")
            self.assertEqual([each["transactional_id"]
                              for each in transactions["transaction_states"]], ["same"])
            group = client.ask("OffsetFetch", 9, groups=[{"group_id": "same", "topics": None}])
            self.assertEqual([each["name"] for each in group["groups"][0]["topics"]],
                             ["same.topic_1"])

    def test_patterns(self):
        """Subscription patterns match the topic names as the account sees them."""
        clients = {user: self.login(user) for user in ("ann", "root")}
        for user, client in clients.items():
            topic = f"pattern.{user}"
            client.ask("CreateTopics", topics=[
                {"name": topic, "num_partitions": 1, "replication_factor": 1}])
            beat = {"group_id": "patterns", "member_id": "m", "topic_partitions": []}
            client.ask("ConsumerGroupHeartbeat", **beat, rebalance_timeout_ms=1000,
                       subscribed_topic_regex="pattern[.].*")

            def assigned(client=client):
                group = client.ask("ConsumerGroupDescribe", group_ids=["patterns"])["groups"][0]
                return [part["topic_name"]
                        for part in group["members"][0]["target_assignment"]["topic_partitions"]]
            self.assertTrue(case.eventually(assigned, TIMEOUT_S))
            self.assertEqual(assigned(), [topic])

    # --- streams ----------------------------------------------------------------------------------

    def test_streams(self):
        """An account's stream is a topic of its Kafka clients, and a topic may become a stream."""
        nats = jetstream.Client(self.nats_port, user="ann", **{"pass": "a"})
        self.addCleanup(nats.close)
        nats.must("STREAM.CREATE.KV_prices", {"name": "KV_prices", "subjects": ["prices.>"]})
        nats.request("prices.apple", b"3")
        self.assertEqual(self.consume("ann", "KV_prices"), ("KV_prices", "3"))
        for user in "bob", "root":
            answer = self.login(user).ask("Metadata", topics=[{"name": "KV_prices"}],
                                          allow_auto_topic_creation=False)
            self.assertEqual(answer["topics"][0]["error_code"], 3, user)
        producer = confluent_kafka.Producer(self.options("ann"))
        producer.produce("adopted", "by kafka")
        producer.flush(TIMEOUT_S)
        nats.must("STREAM.CREATE.adopted", {"name": "adopted", "subjects": ["adopted"],
                                            "metadata": {"leat.adopt": "true"},
                                            "num_replicas": leatd.BROKER_COUNT})
        self.assertEqual(nats.must("STREAM.INFO.adopted")["state"]["messages"], 1)

    # --- every request type -------------------------------------------------------------------

    def compare(self, row, client, there, ghost):
        """Checks that an existing and a missing resource get the same response."""
        answers = []
        for w in there, ghost:
            if row.before:
                row.before(client, w)
            answers.append(mask(client.ask(row.api, row.version, **row.fields(w)), w))
        self.assertEqual(*answers)

    def test_nobody_can_tell(self):
        """No request reveals SHOP's resources to BANK, or to $G under their stored names."""
        ann = self.login("ann")
        for number, row in enumerate(rights.ROWS):
            w = Owned(ann)
            row.fields(w)
            for user, change in (("bob", lambda name, value: value), ("root", stored)):
                ghost = Copy(w, lambda name, value, change=change: change(name, "no-" + value),
                             is_there=False)
                if row.api.startswith("Sasl") or (
                        leatd.BROKER_COUNT > 1 and user == "root" and row.api in PLACEMENT):
                    continue
                with self.subTest(row=number, api=row.api, user=user), self.login(user) as client:
                    self.compare(row, client, Copy(w, change, is_there=True), ghost)
            topic = ann.ask("Metadata", topics=[{"name": w.topic}])["topics"][0]
            self.assertEqual(topic["topic_id"], w.topic_id, row.api)

    def test_a_share_session_does_not_confirm_a_foreign_id(self):
        ann = self.login("ann")
        for row in rights.ROWS:
            if row.api != "ShareFetch":
                continue
            w = Owned(ann)
            row.fields(w)
            with self.login("bob") as bob:
                self.compare(row, bob, Copy(w, lambda name, value: value, is_there=True),
                             Copy(w, lambda name, value: "no-" + value, is_there=False))

    def test_lists(self):
        """List requests return nothing for an empty account."""
        w = Owned(self.login("ann"))
        self.assertTrue(w.group and w.producer and w.topic)
        w.admin.ask("AlterClientQuotas", entries=[{
            "entity": [{"entity_type": "user", "entity_name": None}],
            "ops": [{"key": "producer_byte_rate", "value": 1e9}]}])
        with self.login("eve") as eve:
            self.assertEqual(eve.ask("Metadata", topics=None)["topics"], [])
            self.assertEqual(eve.ask("ListGroups")["groups"], [])
            self.assertEqual(eve.ask("ListTransactions")["transaction_states"], [])
            self.assertEqual(eve.ask("ListConfigResources")["config_resources"], [])
            self.assertEqual(eve.ask("DescribeClientQuotas")["entries"], [])
            self.assertEqual(eve.ask("DescribeUserScramCredentials")["results"], [])
            self.assertEqual(eve.ask("DescribeTopicPartitions", topics=[])["topics"], [])
            disk, = eve.ask("DescribeLogDirs", topics=None)["results"]
            self.assertEqual((disk["topics"], disk["total_bytes"]), ([], -1))
        with self.login("root") as root:
            shown = str([root.ask("Metadata", topics=None), root.ask("ListGroups"),
                         root.ask("ListTransactions"), root.ask("ListConfigResources"),
                         root.ask("DescribeClientQuotas"), root.ask("DescribeLogDirs", topics=None),
                         root.ask("DescribeUserScramCredentials")])
            self.assertNotIn("SHOP", shown)

    def test_internal_topics_need_the_system_account(self):
        self.assertTrue(Owned(self.login("ann")).producer)
        self.assertEqual(self.login("root").fetch("__transaction_state", 0, 0)[0], 29)

    def test_names(self):
        """Errors about an invalid name use the name as the account sees it."""
        ann = self.login("ann")

        def create(name):
            answer = ann.ask("CreateTopics", topics=[
                {"name": name, "num_partitions": 1, "replication_factor": 1}])["topics"][0]
            self.assertEqual(answer["name"], name)
            return answer["error_code"], answer["error_message"]
        self.assertEqual(create("x" * 235)[0], 0)
        for name, words in (("x" * 236, "account"), ("a b", "characters"), ("..", "'..'"),
                            ("_" * 100, "account"), ("", "empty")):
            with self.subTest(name=name):
                code, message = create(name)
                self.assertEqual(code, 17, message)
                self.assertIn(words, message)
        self.assertIn("'" + "x" * 235 + "'", create("x" * 235)[1])

    # --- users and quotas -------------------------------------------------------------------------

    @staticmethod
    def make_user(client, name):
        """Creates a user whose password is the first letter of the name. Returns the error code."""
        salted = hashlib.pbkdf2_hmac("sha256", name[0].encode(), b"salt", 4096)
        return client.ask("AlterUserScramCredentials", upsertions=[
            {"name": name, "mechanism": 1, "iterations": 4096, "salt": b"salt",
             "salted_password": salted}])["results"][0]["error_code"]

    def test_users(self):
        """A new user belongs to its creator's account, but user names are server-wide."""
        ann, bob = self.login("ann"), self.login("bob")
        w = Owned(ann)
        self.assertTrue(w.topic)
        self.assertEqual(self.make_user(ann, "carl"), 0)
        for user in bob, self.login("root"):
            self.assertEqual(self.make_user(user, "carl"), 93)
            self.assertEqual(user.ask("DescribeUserScramCredentials", users=[{"name": "carl"}])
                             ["results"][0]["error_code"], 91)
            self.assertEqual(user.ask("AlterUserScramCredentials", deletions=[
                {"name": "carl", "mechanism": 1}])["results"][0]["error_code"], 91)
        self.assertEqual(self.make_user(ann, "root"), 93)
        self.server.restart(kill=True)
        for _ in range(2):
            with self.login("carl") as carl:
                found = carl.ask("Metadata", topics=[{"name": w.topic}],
                                 allow_auto_topic_creation=False)
                self.assertEqual(found["topics"][0]["error_code"], 0)

    def test_quotas(self):
        """A quota applies only to the account that set it."""
        ann = self.login("ann")
        quota = {"entity": [{"entity_type": "client-id", "entity_name": "slow"}],
                 "ops": [{"key": "controller_mutation_rate", "value": 0.1}]}
        self.assertEqual(ann.ask("AlterClientQuotas", entries=[quota])["entries"][0]["error_code"],
                         0)
        entries = ann.ask("DescribeClientQuotas", components=[
            {"entity_type": "client-id", "match_type": 0, "match": "slow"}])["entries"]
        self.assertEqual(entries[0]["entity"], quota["entity"])
        for user, is_slow in (("ann", True), ("bob", False), ("root", False)):
            client = api.Client(self.port, timeout_s=TIMEOUT_S, client_id="slow")
            self.addCleanup(client.close)
            client.login(user, user[0])
            answer = client.ask("CreateTopics", topics=[
                {"name": "quota", "num_partitions": 50, "replication_factor": 1}])
            self.assertEqual(answer["throttle_time_ms"] > 0, is_slow, user)

    def query(self, user, sql):
        return post(self.http_port, user, "sql", json.dumps({"sql": sql}))

    def test_queries(self):
        """Queries see the resources of the caller's account, under their names in that account."""
        self.assertEqual(self.make_user(self.login("ann"), "dora"), 0)
        for user in "ann", "bob", "root":
            self.login(user).ask("CreateTopics", topics=[
                {"name": name, "num_partitions": 1, "replication_factor": 1}
                for name in ("same.topic_1", f"only.{user}")])
            self.produce(user, user)
            self.consume(user)
        read = ('SELECT _topic AS topic, _value AS value FROM "Same.topic_1" '
                'ORDER BY _offset DESC LIMIT 1')
        for user, owner in (("ann", "ann"), ("dora", "ann"), ("bob", "bob"), ("root", "root")):
            with self.subTest(user=user):
                code, text = self.query(user, read)
                self.assertEqual((code, json.loads(text)),
                                 (200, {"topic": "same.topic_1", "value": owner}))
                for other in {"ann", "bob", "root"} - {owner}:
                    code, text = self.query(user, f'SELECT * FROM "only.{other}"')
                    self.assertEqual(code, 400, text)
                    self.assertIn(f"There is no topic only.{other}.", text)
                found = {name: self.query(user, f"SELECT * FROM sys.{name}")[1] for name in (
                    "topics", "partitions", "settings", "groups", "lag", "connections", "users",
                    "acls", "history", "metrics", "errors")}
                for name in "topics", "partitions", "settings":
                    self.assertIn(f'"only.{owner}"', found[name])
                for name in "groups", "lag":
                    self.assertIn('"same"', found[name])
                for others in {"ann": ("only.bob", "only.root", '"bob"', '"root"', "BANK"),
                               "bob": ("only.ann", "only.root", '"ann"', '"dora"', "SHOP"),
                               "root": ("only.ann", "only.bob")}[owner]:
                    for name, text in found.items():
                        if (owner, name) != ("root", "metrics"):
                            self.assertNotIn(others, text, name)
                if owner != "root":
                    self.assertNotIn("__stream", str(found))
                    self.assertNotIn("\\u0001", str(found))
                    self.assertEqual((found["metrics"], found["errors"]), ("", ""))
        with jetstream.Client(self.nats_port, user="ann", **{"pass": "a"}) as nats:
            nats.must("STREAM.CREATE.KV_fruits", {"name": "KV_fruits",
                                                  "subjects": ["$KV.fruits.>"]})
            nats.request("$KV.fruits.apple", b"3")
        self.assertEqual(self.query("ann", "SELECT _key, _subject FROM KV_fruits")[1],
                         '{"_key":"apple","_subject":"$KV.fruits.apple"}\n')

    def test_metrics(self):
        """Metrics of an account's groups have an account label beside the group name."""
        self.login("ann").ask("CreateTopics", topics=[
            {"name": "same.topic_1", "num_partitions": 1, "replication_factor": 1}])
        self.produce("ann", "x")
        self.consume("ann")
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)
        self.addCleanup(client.close)
        client.request("GET", "/metrics", headers={
            "Authorization": "Basic " + base64.b64encode(b"root:r").decode()})
        self.assertIn('leat_group_members{group="same",account="SHOP"}',
                      client.getresponse().read().decode())


class AccountAclsTest(case.ServerCase):
    """Each account has its own ACLs, and a super user's privileges end at its own account."""

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        cls.config = f"""
            listen: "127.0.0.1:{cls.nats_port}"
            http: "127.0.0.1:{cls.http_port}"
            jetstream: enabled
            accounts {{ SHOP {{ jetstream: enabled, users: [{{ user: ann, password: a }},
                                        {{ user: carl, password: c }}] }}
                        BANK {{ users: [{{ user: bob, password: b }}] }} }}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
                users {{ root: r, rita: r }}
                authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
                super.users: "User:ann;User:bob;User:root"
            }}"""
        cls.serve(listens=False)

    def login(self, user):
        client = api.Client(self.port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        self.assertEqual(client.login(user, user[0])["error_code"], 0)
        return client

    def may_see(self, user, topic):
        answer = self.login(user).ask("Metadata", topics=[{"name": topic}],
                                      allow_auto_topic_creation=False)
        return answer["topics"][0]["error_code"] == 0

    def may_ask(self, user, stream):
        """Returns whether a NATS client may request the info of a stream, which need not exist."""
        client = jetstream.Client(self.nats_port, user=user, **{"pass": user[0]})
        self.addCleanup(client.close)
        client.publish(f"$JS.API.STREAM.INFO.{stream}", reply="_INBOX.x")
        return b"Permissions Violation" not in client.flush()

    def test_acls(self):
        self.assertFalse(self.may_ask("carl", "other"))  # there are no ACLs yet
        for user in "ann", "bob", "root":
            answer = self.login(user).ask("CreateTopics", topics=[
                {"name": "my.orders", "num_partitions": 1, "replication_factor": 1}])
            self.assertEqual(answer["topics"][0]["error_code"], 0, answer)
        self.assertFalse(self.may_see("carl", "my.orders"))
        everything = {"resource_type": rights.TOPIC, "resource_name": "*", "principal": "User:*",
                      "host": "*", "operation": rights.READ, "permission_type": 3}
        prefix = {**everything, "resource_name": "my", "resource_pattern_type": 4}
        for made_by, acl, sees in (("root", everything, "rita"), ("ann", prefix, "carl")):
            answer = self.login(made_by).ask("CreateAcls", creations=[acl])
            self.assertEqual(answer["results"][0]["error_code"], 0, answer)
            self.assertTrue(self.may_see(sees, "my.orders"))
            self.server.restart()
            self.assertTrue(self.may_see(sees, "my.orders"))
            if made_by == "root":
                self.assertFalse(self.may_see("carl", "my.orders"))
        for user, count in (("root", 1), ("ann", 1), ("bob", 0)):
            found = self.login(user).ask("DescribeAcls", **rights.any_acl(None))["resources"]
            self.assertEqual(len(found), count, user)
        self.assertEqual([self.may_ask("carl", name) for name in ("my", "other")], [True, False])
        gone = self.login("bob").ask("DeleteAcls", filters=[rights.any_acl(None)])
        self.assertEqual(gone["filter_results"][0]["matching_acls"], [])
        self.assertTrue(self.may_see("carl", "my.orders"))

    def test_streams_take_what_their_acls_allow(self):
        clients = {user: jetstream.Client(self.nats_port, user=user, **{"pass": user[0]})
                   for user in ("ann", "carl")}
        for client in clients.values():
            self.addCleanup(client.close)
        clients["ann"].must("STREAM.CREATE.kept", {"name": "kept", "subjects": ["kept.>"]})
        acl = {"resource_type": rights.TOPIC, "resource_name": "kept", "principal": "User:carl",
               "host": "*", "operation": rights.READ, "permission_type": 3}
        ann = self.login("ann")
        ann.ask("DeleteAcls", filters=[rights.any_acl(None)])
        path = "publish/nats?subject=kept.b"
        has_console = post(self.http_port, "ann", path, "x")[0] != 405  # not in every build
        for operation, codes in ((None, {"ann": None, "carl": 10077}),
                                 (rights.READ, {"ann": None, "carl": 10077}),
                                 (rights.WRITE, {"ann": None, "carl": None})):
            if operation:
                ann.ask("CreateAcls", creations=[{**acl, "operation": operation}])
            for user, code in codes.items():
                answer = clients[user].request("kept.a", b"x", [("A", "b")]).json()
                self.assertEqual(answer.get("error", {}).get("err_code"), code, (operation, user))
                status = 403 if code else 200
                if has_console:
                    self.assertEqual(post(self.http_port, user, path, "x")[0], status,
                                     (operation, user))
        if has_console:  # her account has no such stream
            self.assertEqual(post(self.http_port, "rita", path, "x"), (200, '{"taken":false}\n'))
        message = clients["ann"].must("STREAM.MSG.GET.kept", {"last_by_subj": "kept.a"})["message"]
        self.assertEqual(base64.b64decode(message["hdrs"]), b"NATS/1.0\r\nA: b\r\n\r\n")
        ann.ask("DeleteAcls", filters=[rights.any_acl("User:carl")])

    def test_who_may_not_write_gets_nothing_in_behind_who_may(self):
        """The server is paused while both clients send, so that their messages arrive in one
        turn."""
        ann, carl = (jetstream.Client(self.nats_port, user=user, **{"pass": user[0]})
                     for user in ("ann", "carl"))
        self.addCleanup(ann.close)
        self.addCleanup(carl.close)
        ann.must("STREAM.CREATE.row", {"name": "row", "subjects": ["row.>"]})
        admin = self.login("ann")
        admin.ask("CreateAcls", creations=[{
            "resource_type": rights.TOPIC, "resource_name": "row", "principal": "User:carl",
            "host": "*", "operation": rights.READ, "permission_type": 3}])
        self.addCleanup(admin.ask, "DeleteAcls", filters=[rights.any_acl("User:carl")])
        for _ in range(20):
            self.server.process.send_signal(signal.SIGSTOP)
            try:
                sids = ann.ask("row.ann", b"x"), carl.ask("row.carl", b"x")
            finally:
                self.server.process.send_signal(signal.SIGCONT)
            self.assertNotIn("error", ann.next(sids[0]).json())
            self.assertEqual(carl.next(sids[1]).json().get("error", {}).get("err_code"), 10077)
        state = ann.must("STREAM.INFO.row", {"subjects_filter": ">"})["state"]
        self.assertEqual(state["subjects"], {"row.ann": 20})

    def test_copies_stop_when_their_maker_loses_the_right(self):
        ann = self.login("ann")
        acl = {"resource_type": rights.TOPIC, "resource_name": "origin", "principal": "User:carl",
               "host": "*", "operation": rights.READ, "permission_type": 3}
        ann.ask("CreateAcls", creations=[acl, {**acl, "resource_name": "copy", "operation": 2}])
        clients = [jetstream.Client(self.nats_port, user=user, **{"pass": user[0]})
                   for user in ("ann", "carl")]
        for client in clients:
            self.addCleanup(client.close)
        clients[0].must("STREAM.CREATE.origin", {"name": "origin", "subjects": ["origin"]})
        clients[1].must("STREAM.CREATE.copy", {"name": "copy", "sources": [{"name": "origin"}]})

        def becomes(count, *, error):
            def look():
                info = clients[0].must("STREAM.INFO.copy")
                return (info["state"]["messages"], "error" in info["sources"][0]) == (count, error)
            case.eventually(look, 60 * case.SLOWER, what=lambda: (count, error))

        clients[0].request("origin", b"1")
        becomes(1, error=False)
        ann.ask("DeleteAcls", filters=[{**rights.any_acl("User:carl"),
                                        "resource_name_filter": "origin"}])
        clients[0].request("origin", b"2")
        becomes(1, error=True)
        ann.ask("CreateAcls", creations=[acl])
        becomes(2, error=False)
        ann.ask("DeleteAcls", filters=[rights.any_acl("User:carl")])


class StreamLimitsTest(case.ServerCase):
    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port = leatd.free_port(), leatd.free_port()
        cls.config = f"""
            listen: "127.0.0.1:{cls.nats_port}"
            jetstream: enabled
            accounts {{ SHOP {{ users: [{{ user: ann, password: a }}]
                jetstream {{ disk_max_stream_bytes: 9000, max_bytes_required: true }} }} }}
            kafka {{ listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}" }}"""
        cls.serve(listens=False)

    def test_retention_bytes_keeps_the_limit_for_one_stream(self):
        def change(size):
            answer, = client.ask("IncrementalAlterConfigs", resources=[
                {"resource_type": 2, "resource_name": "S",
                 "configs": [{"name": "retention.bytes", "value": str(size)}]}])["responses"]
            return answer["error_message"] if answer["error_code"] else None

        streams = jetstream.Client(self.nats_port, user="ann", **{"pass": "a"})
        self.addCleanup(streams.close)
        streams.must("STREAM.CREATE.S", {"name": "S", "max_bytes": 5000})
        client = api.Client(self.port, timeout_s=TIMEOUT_S)
        self.addCleanup(client.close)
        client.login("ann", "a")
        self.assertEqual([change(size) for size in (9000, 9001, -1)], [
            None, "stream max bytes exceeds account limit max stream bytes",
            "account requires a stream config to have max bytes set"])
        self.assertEqual(streams.must("STREAM.INFO.S")["config"]["max_bytes"], 9000)


class RemovedAccountTest(case.ServerCase):
    """SCRAM users and delegation tokens work only while their account exists."""

    login = AccountsTest.login

    @classmethod
    def setUpClass(cls):
        cls.port, cls.nats_port, cls.http_port = (leatd.free_port() for _ in range(3))
        cls.config = f"""
            listen: "127.0.0.1:{cls.nats_port}"
            http: "127.0.0.1:{cls.http_port}"
            accounts {{ SHOP {{ users: [{{ user: ann, password: a }}] }} }}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.port}"
                sasl.enabled.mechanisms: "PLAIN,SCRAM-SHA-256"
                connection.failed.authentication.delay.ms: 10
                delegation.token.secret.key: throwaway
                users {{ root: r }}
            }}"""
        cls.serve(listens=False, cores=2)

    def sql(self, sql):
        return post(self.http_port, "carl", "sql", json.dumps({"sql": sql}))

    def reload(self, config, status):
        self.server.config = config
        (self.server.folder / "leat.conf").write_text(config, "utf-8")
        self.server.process.send_signal(signal.SIGHUP)

        def is_applied():
            try:
                return self.sql("SELECT 1")[0] == status
            except ConnectionError:  # a reload ends the calls of users whom it does not admit
                return False
        self.assertTrue(case.eventually(is_applied, TIMEOUT_S))

    def logins(self, token):
        """Returns a client of carl and one of his token, and the error codes of their logins."""
        clients = [api.Client(self.port, timeout_s=TIMEOUT_S) for _ in range(2)]
        for client in clients:
            self.addCleanup(client.close)
        answers = (clients[0].login_scram("carl", "c"), clients[1].login_scram(
            token["token_id"], base64.b64encode(token["hmac"]).decode(), ",tokenauth=true"))
        return clients, [answer["error_code"] for answer in answers]

    def test_users_wait_for_their_account(self):
        self.assertEqual(AccountsTest.make_user(self.login("ann"), "carl"), 0)
        topic = Owned(self.login("carl")).topic
        token = self.login("carl").ask("CreateDelegationToken", max_lifetime_ms=-1)
        clients, codes = self.logins(token)
        self.assertEqual(codes, [0, 0])
        self.server.lines.clear()
        self.reload(self.config, 200)
        self.assertTrue(case.eventually(
            lambda: any("reloaded" in line for line in self.server.lines), TIMEOUT_S))
        for client in clients:
            client.ask("Metadata", topics=[])
        other = self.config.replace("SHOP", "BANK")
        self.reload(other, 401)
        for client in clients:
            def is_closed(client=client):
                try:
                    client.ask("Metadata", topics=[])
                except (ConnectionError, raw.Closed):
                    return True
                return False
            self.assertTrue(case.eventually(is_closed, TIMEOUT_S))
        self.assertEqual(self.logins(token)[1], [58, 58])
        self.server.restart()
        self.assertEqual(self.logins(token)[1], [58, 58])
        self.assertEqual(self.sql("SELECT 1")[0], 401)
        self.reload(self.config, 200)
        self.assertTrue(case.eventually(lambda: self.logins(token)[1] == [0, 0], TIMEOUT_S))
        self.assertEqual(self.sql(f'SELECT count(*) FROM "{topic}"')[0], 200)


if __name__ == "__main__":
    unittest.main()
