#!/usr/bin/env python3
"""With stored_users, the users that `leat user` creates log in with NATS, MQTT and the console."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import hashlib
import http.client
import json
import unittest

from lib import api
from lib import browser
from lib import case
from lib import command
from lib import jetstream
from lib import leatd
from lib import leaves
from lib import nats
from lib import nkey
from lib import raw
from lib import websocket
from lib.mqtt import client

TIMEOUT_S = 60 * case.SLOWER
VIOLATION = b"-ERR 'Authorization Violation'\r\n"
REVOKED = b"-ERR 'User Authentication Revoked'\r\n"
KEY = nkey.Key("U", 1).public
CONFIG = """
    authorization {{
        stored_users: {is_on}
        timeout: 60
        default_permissions {{ publish: {{ deny: "{denied}" }} }}
        users: [{{user: watcher, password: watcher}}, {{nkey: %s}} {users}]
        {more}
    }}
    accounts {{ SHOP {{ users: [{{user: owner, password: owner}} {tenants}] }} }}
    websocket {{ listen: 127.0.0.1:{websocket}, no_tls: true }}
    leafnodes {{ listen: 127.0.0.1:{leaf} }}
    kafka {{
        listeners: "SASL_PLAINTEXT://@KAFKA@"
        users {{ admin: admin {kafka} }}
        authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
        super.users: "User:admin;User:watcher;User:owner"
    }}""" % KEY


def options_of(user, password=None):
    return ("-Xsecurity.protocol=sasl_plaintext", "-Xsasl.mechanism=SCRAM-SHA-256",
            f"-Xsasl.username={user}", f"-Xsasl.password={password or user}")


class StoredUsersTest(client.Case):
    admin = options_of("admin")

    @classmethod
    def setUpClass(cls):
        cls.ports = {"websocket": leatd.free_port(), "leaf": leatd.free_port()}
        cls.config = cls.config_with()
        super().setUpClass()
        cls.server.intruders.enter("SHOP", int(cls.kafka.split(":")[1]), "owner", "owner")

    @classmethod
    def config_with(cls, **changes):
        return CONFIG.format(**{"is_on": "true", "denied": "closed", "users": "", "more": "",
                                "tenants": "", "kafka": "", **cls.ports, **changes})

    @contextlib.contextmanager
    def changed(self, **changes):
        self.reload(self.config_with(**changes), self.block)
        try:
            yield
        finally:
            self.reload(self.config, self.block)

    def create(self, user, password=None, login=None):
        done = command.run(self.kafka, *(login or self.admin), "--timeout", f"{TIMEOUT_S}s",
                           "user", "create", user, stdin=f"{password or user}\n")
        self.assertEqual(done.code, command.OK, done)

    def delete(self, user):
        self.leat("user", "delete", user, "--yes")

    def log_in(self, user, password=None, port=None):
        return self.enterContext(jetstream.Client(port or self.nats_port, user=user,
                                                  **{"pass": password or user}))

    def served(self, user, password=None, port=None):
        connection = self.log_in(user, password, port)
        self.assertEqual(connection.flush(), b"")
        return connection

    def on_every_node(self, user):
        urls = self.served(user).info.get("connect_urls", [f":{self.nats_port}"])
        self.assertEqual(len(urls), 3 if leatd.IS_FOUNDED else 1)
        return [self.served(user, port=int(url.rpartition(":")[2])) for url in urls]

    def kafka_client(self, user):
        connection = self.enterContext(api.Client(int(self.kafka.rpartition(":")[2]), TIMEOUT_S))
        self.assertEqual(connection.login(user, user)["error_code"], 0)
        return connection

    def http(self, user, path, body=None):
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=TIMEOUT_S)))
        login = base64.b64encode(f"{user}:{user}".encode()).decode()
        connection.request("GET" if body is None else "POST", f"/api/v1/{path}", body, {
            "Authorization": f"Basic {login}", "Content-Type": "application/json"})
        return connection.getresponse()

    def streams_page(self, user):
        return self.http(user, "jetstream/describe?api=STREAM.LIST", "{}")

    def assert_refused(self, user, password=None):
        self.assertTrue(self.log_in(user, password).until_closed().endswith(VIOLATION))
        self.assertEqual(self.dial().log_in(user=user, password=password).reason, client.BAD_LOGIN)

    def assert_ends(self, connection, error):
        """A client whose name has passed to another account or to a callout gets no error."""
        self.assertEqual(connection.spoken(), error and error.strip())
        self.assertIsNone(connection.spoken())

    def test_logins(self):
        self.assert_refused("ann")
        self.create("ann")
        self.assert_refused("ann", "wrong")
        for fields in {}, {"user": "ann"}, {"user": "ann", "pass": "ann", "nkey": KEY}:
            with nats.Client(self.nats_port, TIMEOUT_S, **fields) as other:
                self.assertEqual(other.until_closed(), VIOLATION, fields)
        me = self.served("ann").request("$SYS.REQ.USER.INFO").json()["data"]
        self.assertEqual((me["user"], me["account"]), ("ann", "$G"))
        for version in 4, 5:
            self.connect(version=version, user="ann")
        with websocket.Client(self.ports["websocket"], TIMEOUT_S) as page:
            self.assertEqual(page.connect(user="ann", **{"pass": "ann"}), [])
        self.assertEqual(self.streams_page("ann").status, 200)
        for user, answer in ("ann", b"-ERR 'Authorization"), ("watcher", b"INFO "):
            with leaves.Leaf(self.ports["leaf"], name="box", user=user, **{"pass": user}) as leaf:
                self.assertTrue(leaf.answer.startswith(answer), leaf.answer)

    def test_default_permissions_and_acls(self):
        self.create("bea")
        self.nats("watcher").must("STREAM.CREATE.guarded", {"name": "guarded", "subjects": ["g"]})
        bea, device = self.served("bea"), self.connect(user="bea")
        bea.publish("closed")
        self.assertIn(b'Permissions Violation for Publish to "closed"', bea.flush())
        self.assertEqual([device.publish(each) for each in ("closed", "g")],
                         [client.NOT_AUTHORIZED] * 2)
        self.assertNotIn(b"guarded", self.streams_page("bea").read())
        self.leat("acl", "allow", "bea", "write", "guarded")
        self.assertEqual(device.publish("g"), 0)
        self.assertIn(b"guarded", self.streams_page("bea").read())
        with self.changed(denied="$JS.API.>"):
            bea.publish("closed")
            self.assertEqual(bea.flush(), b"")
            bea.publish("$JS.API.INFO")
            self.assertIn(b"Permissions Violation", bea.flush())
            self.assertEqual(self.streams_page("bea").status, 403)

    def test_a_deletion_ends_the_connections_and_drops_the_will(self):
        self.create("cem")
        self.create("kept")
        watcher = self.connect(user="watcher").subscribe("will/+", 1)
        connections, kept = self.on_every_node("cem"), self.served("kept")
        device = self.connect("cem", user="cem", will="will/cem", session_expiry=600)
        device.subscribe("orders", 1)
        kafka, events = self.kafka_client("cem"), self.http("cem", "events/nats?subject=news")
        self.assertEqual(events.status, 200)
        self.delete("cem")
        for connection in connections:
            self.assert_ends(connection, REVOKED)
        self.assertEqual(device.ending(), client.NOT_AUTHORIZED)
        self.assertIn(b"Revoked", events.read())
        self.assert_refused("cem")
        self.assertEqual(kept.flush(), b"")
        self.connect(user="kept", will="will/kept").close()
        self.assertEqual(watcher.next().topic, "will/kept")
        watcher.publish("orders")
        self.create("cem")  # This is the same user, but not for an earlier connection.
        self.assertRaises((raw.Closed, ConnectionError), kafka.metadata)
        self.assertEqual(self.connect("cem", user="cem", clean=False).next().topic, "orders")

    def test_a_deletion_or_a_new_password_ends_the_http_streams_of_records(self):
        self.leat("topic", "create", "followed")
        self.leat("produce", "followed", "first")
        streams = {}
        for user in "gone", "renewed", "same":
            self.create(user)
            self.leat("acl", "allow", user, "read", "followed")
            streams[user] = [self.http(user, "events?topic=followed"),
                             self.http(user, "sql", '{"sql":"SUBSCRIBE followed"}')]
            self.assertEqual([each.status for each in streams[user]], [200, 200])
        self.delete("gone")
        self.create("renewed", "new")
        for stream in streams["gone"] + streams["renewed"]:
            self.assertRaises((http.client.IncompleteRead, ConnectionError), stream.read, 500)
        self.leat("produce", "followed", "later")
        for stream in streams["same"]:
            self.assertTrue(any(b"later" in line for line in stream))

    def test_a_user_changes_its_own_password(self):
        self.create("dan")
        self.leat("acl", "allow", "dan", "alter", "cluster:")
        watcher = self.connect(user="watcher").subscribe("will/dan", 1)
        connections, kafka = self.on_every_node("dan"), self.kafka_client("dan")
        device = self.connect(user="dan", will="will/dan")
        self.create("dan", "new", options_of("dan"))
        for connection in connections:
            self.assert_ends(connection, VIOLATION)
        self.assertEqual(device.ending(), client.NOT_AUTHORIZED)
        self.assertEqual(watcher.next().topic, "will/dan")
        self.assertRaises((raw.Closed, ConnectionError), kafka.metadata)
        self.assert_refused("dan")
        self.served("dan", "new")

    def test_a_session_changes_and_deletes_its_own_user(self):
        def change(old, route, **body):
            session = browser.Client(self.http_port, "kim", old).log_in()
            status, text = session.post(f"users/{route}", json.dumps({"name": "kim", **body}))
            self.assertEqual(status, 200, text)
            leatd.settle()

        def logs_in(password):
            return {command.run(self.kafka, *options_of("kim", password),
                                f"-Xsasl.mechanism={each}", "topic", "list").code == command.OK
                    for each in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")}

        self.create("kim")
        self.leat("acl", "allow", "kim", "alter", "cluster:")
        change("kim", "password", password="new")
        self.assertEqual((logs_in("kim"), logs_in("new")), ({False}, {True}))
        change("new", "delete")
        self.assertEqual(logs_in("new"), {False})
        self.assertNotIn("kim", self.leat("acl", "list"))

    def test_an_unchanged_password_ends_no_connection(self):
        self.create("lea")
        connections, device = self.on_every_node("lea"), self.connect(user="lea")
        self.create("lea")
        self.assertEqual(self.http("admin", "users/password",
                                   '{"name": "lea", "password": "lea"}').status, 200)
        leatd.settle()
        self.assertEqual({each.flush() for each in connections}, {b""})
        device.subscribe("news", 1)

    def test_a_password_login_accepts_only_the_newer_mechanism(self):
        self.create("max")
        old = "max"
        for mechanism, digest, new in (2, "sha512", "b"), (1, "sha256", "c"), (2, "sha512", "d"):
            connection = self.served("max", old)
            self.kafka_client("admin").ask("AlterUserScramCredentials", upsertions=[{
                "name": "max", "mechanism": mechanism, "iterations": 4096, "salt": b"salt",
                "salted_password": hashlib.pbkdf2_hmac(digest, new.encode(), b"salt", 4096)}])
            self.assert_ends(connection, VIOLATION)
            self.assert_refused("max", old)
            self.assertEqual([browser.Client(self.http_port, "max", each).post("login")[0]
                              for each in (old, new)], [401, 200])
            old = new

    def test_a_deletion_removes_the_acls_and_the_entries_in_masks(self):
        def post(path, **body):
            response = self.http("admin", path, json.dumps(body))
            text = response.read()
            self.assertEqual(response.status, 200, text)
            return text

        for name in "cards", "mails":
            self.leat("topic", "create", name)
            post("masks/create", name=name, definition={"topic": name, "rules": ["a=null"]},
                 unchecked=True)
        for user in "ned", "ned2":
            self.create(user)
            self.leat("acl", "deny", user, "write", "cards")
            for name in "cards", "mails":
                post("masks/allow", name=name, user=user)
        self.delete("ned")
        for text in self.leat("acl", "list"), post("masks").decode():
            self.assertRegex(text, r"\bned2\b")
            self.assertNotRegex(text, r"\bned\b")
        self.assertEqual(self.http("admin", "users/delete", '{"name": "ned"}').status, 404)

    def test_background_work_pauses_while_the_user_is_deleted(self):
        self.create("eve")
        self.leat("acl", "allow", "eve", "all", "--prefix", "eve-", "_subjects:in")
        eve, watcher = self.served("eve"), self.served("watcher")
        eve.must("STREAM.CREATE.eve-in", {"name": "eve-in", "subjects": ["in"]})
        eve.must("STREAM.CREATE.eve-mirror", {"name": "eve-mirror", "mirror": {"name": "eve-in"}})
        eve.must("STREAM.CREATE.eve-copy", {"name": "eve-copy", "sources": [{"name": "eve-in"}]})
        eve.must("CONSUMER.CREATE.eve-in.push", {"stream_name": "eve-in", "config": {
            "durable_name": "push", "deliver_subject": "pushed", "ack_policy": "none"}})

        def sql(user, text):
            response = self.http(user, "sql", json.dumps({"sql": text}))
            body = response.read()
            self.assertEqual(response.status, 200, body)
            return body

        def copies():
            return [watcher.must(f"STREAM.INFO.eve-{name}") for name in ("mirror", "copy")]

        def is_query_paused():
            return b"can no longer log in" in sql("admin", "SELECT reason FROM sys.queries")

        def expect(count):
            self.assertEqual(watcher.next(pushed).data, b"%d" % count)
            case.eventually(lambda: [each["state"]["messages"] for each in copies()] == [count] * 2
                            and not is_query_paused(), TIMEOUT_S)

        sql("eve", 'CREATE MATERIALIZED VIEW "eve-view" AS SELECT _value FROM "eve-in"')
        pushed = watcher.subscribe("pushed")
        watcher.request("in", b"1")
        expect(1)
        self.delete("eve")
        watcher.request("in", b"2")
        case.eventually(lambda: all("may not read" in str(each) for each in copies())
                        and is_query_paused(), TIMEOUT_S)
        self.assertEqual([each["state"]["messages"] for each in copies()], [1, 1])
        self.assertEqual(watcher.settle(), [])
        self.create("eve")
        self.leat("acl", "allow", "eve", "all", "--prefix", "eve-")
        expect(2)
        with self.changed(is_on="false"):
            watcher.request("in", b"3")
            case.eventually(lambda: all("may not read" in str(each) for each in copies()),
                            TIMEOUT_S)
            self.assertEqual(watcher.settle(), [])
        expect(3)

    def test_a_reload_turns_the_setting_off(self):
        self.create("fay")
        connection, device = self.served("fay"), self.connect(user="fay")
        kafka = self.kafka_client("fay")
        with self.changed(is_on="false"):
            self.assert_ends(connection, VIOLATION)
            self.assertEqual(device.ending(), client.NOT_AUTHORIZED)
            self.assert_refused("fay")
            self.assertEqual(self.streams_page("fay").status, 403)
            kafka.metadata()
            self.delete("fay")
            self.assertRaises((raw.Closed, ConnectionError), kafka.metadata)

    def test_a_configured_user_hides_a_stored_one(self):
        self.create("gus")
        configured = ", {user: gus, password: other}"
        for change in {"users": configured}, {"tenants": configured}, {"kafka": ", gus: other"}:
            connection = self.served("gus")
            with self.subTest(change), self.changed(**change):
                self.assert_ends(connection, None if "tenants" in change else VIOLATION)
                self.assert_refused("gus")
                if "kafka" in change:
                    self.assert_refused("gus", "other")
                else:
                    self.served("gus", "other")
        self.assertEqual(self.streams_page("admin").status, 403)

    def test_other_authorities_keep_precedence(self):
        self.create("hal")
        issuer = nkey.Key("A", 1).public
        for more in (f"timeout: 0.1, auth_callout {{ issuer: {issuer}, auth_users: [watcher] }}",
                     "proxy_required: true"):
            connection = self.served("hal")
            with self.subTest(more), self.changed(more=more):
                self.assert_ends(connection, None if "callout" in more else VIOLATION)
                self.assertTrue(self.log_in("hal").until_closed().endswith(VIOLATION))
                self.assertEqual(self.streams_page("hal").status, 403)

    def test_a_token_excludes_the_setting(self):
        path = self.server.folder / "token.conf"
        path.write_text("authorization { token: t, stored_users: true }", encoding="utf-8")
        code, said = leatd.run(["--check", "-c", str(path)], cwd=self.server.folder)[:2]
        self.assertEqual(code, 2)
        self.assertIn("stored_users cannot be combined with token", said)

    def test_users_of_an_account_do_not_enter_the_default_account(self):
        self.create("ida", login=options_of("owner"))
        self.kafka_client("ida")
        self.assert_refused("ida")
        self.assertEqual(self.streams_page("ida").status, 403)

    def test_the_list_of_users(self):
        self.create("joe")
        rows = [line.split() for line in self.leat("user", "list").splitlines()]
        self.assertIn(["joe", "SCRAM-SHA-512", "4096", "stored"], rows)
        self.assertEqual({row[0]: row[1] for row in rows if row[-1] == "configuration"},
                         {"admin": "password", "watcher": "password", KEY: "nkey",
                          "mole": "password"})
        listed = json.loads(self.leat("user", "list", "--format", "json"))
        self.assertIn({"user": "joe", "mechanism": "SCRAM-SHA-512", "iterations": 4096}, listed)
        self.assertEqual({row["mechanism"] for row in listed}, {"SCRAM-SHA-256", "SCRAM-SHA-512"})
        own = command.run(self.kafka, *options_of("owner"), "user", "list").out
        self.assertCountEqual(
            [line.split()[0] for line in own.splitlines() if "configuration" in line],
            ["owner", "mole-SHOP"])


if __name__ == "__main__":
    unittest.main()
