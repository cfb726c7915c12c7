"""Logins, rights, accounts, masks, TLS and reloads on the PostgreSQL listener."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import hashlib
import http.client
import json
import pathlib
import signal
import tempfile
import unittest

import psycopg

from lib import api
from lib import browser
from lib import case
from lib import command
from lib import leatd
from lib import pki
from lib import postgres

HASHED = "$2a$04$6WegDxVJfx7tbuenvoPyzuvMs9ezC1LazuZxsgcVzD1bTTSpEMN3O"  # of "hashed"


class Case(unittest.TestCase):
    """The password of each user is the user's name. The listener requires TLS."""

    options = ""
    more = ""
    users = {"admin": "", "ana": "", "gone": "",
             "narrow": ', permissions: { subscribe: ["kafka.open", "kafka.open.>"] }'}

    @classmethod
    def config(cls, users):
        listed = "\n".join(f"{{ user: {name}, password: {name}{more} }}"
                           for name, more in users.items())
        return f"""
            listen: "127.0.0.1:{cls.nats}"
            http: "127.0.0.1:{cls.http}"
            postgres {{ listen: "127.0.0.1:{cls.port}", tls: true, {cls.options} }}
            {cls.more}
            {cls.authority.block("server")}
            authorization {{ users: [ {listed}, {{ user: hashed, password: "{HASHED}" }} ] }}
            accounts {{ SHOP {{ users: [ {{ user: alice, password: alice }} ] }} }}
            kafka {{
                listeners: "SASL_PLAINTEXT://127.0.0.1:{cls.kafka}"
                nats_users: true
                leat.audit.log: true
                authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
                super.users: "User:admin;User:narrow;User:alice"
            }}"""

    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.authority = pki.Authority(folder)
        cls.authority.sign("server")
        cls.kafka, cls.nats, cls.http, cls.port = (leatd.free_port() for _ in range(4))
        cls.server = leatd.Server(listens=False, config=cls.config(cls.users))
        cls.addClassCleanup(cls.server.close)
        cls.server.start()
        cls.server.intruders.enter("SHOP", cls.kafka, "alice", "alice")

    def leat(self, *args, user="admin", stdin=None):
        done = command.run(f"127.0.0.1:{self.kafka}", "-Xsecurity.protocol=sasl_plaintext",
                           "-Xsasl.mechanism=SCRAM-SHA-256", f"-Xsasl.username={user}",
                           f"-Xsasl.password={user}", *args, stdin=stdin)
        self.assertEqual(done.code, command.OK, done.out + done.err)

    def connect(self, user, **options):
        connection = psycopg.connect(**{
            "host": "127.0.0.1", "port": self.port, "user": user, "password": user,
            "sslmode": "verify-full", "sslrootcert": str(self.authority.certificate),
            "autocommit": True, **options})
        self.addCleanup(connection.close)
        return connection

    def rows(self, user, text):
        with self.connect(user) as connection:
            return connection.execute(text).fetchall()

    def topic(self, name, value, user="admin"):
        self.leat("topic", "create", name, user=user)
        self.leat("produce", name, json.dumps(value), user=user)

    def await_audit(self, **members):
        terms = " AND ".join(f"_value ->> '{name}' = '{value}'" for name, value in members.items())

        def is_written():
            try:
                return self.rows("admin", "SELECT 1 FROM __audit_log WHERE "
                                          f"_value ->> 'api' = 'PostgreSQL' AND {terms}")
            except psycopg.errors.UndefinedTable:
                return False
        case.eventually(is_written, postgres.TIMEOUT_S, what=members)


class RightsTest(Case):
    def follow(self, user, topic):
        """Returns a connection with a cursor that follows the topic."""
        connection = self.connect(user)
        connection.execute(f"DECLARE c CURSOR WITH HOLD FOR SELECT n FROM {topic} EMIT CHANGES")
        return connection

    def test_a_login_needs_tls_and_the_password(self):
        self.assertEqual(postgres.psql(
            self.port, "SELECT current_user", options="user=ana password=ana sslmode=verify-full "
            f"sslrootcert={self.authority.certificate}"), (0, "current_user\nana\n(1 row)\n"))
        with self.assertRaisesRegex(psycopg.OperationalError, "requires TLS"):
            self.connect("ana", sslmode="disable")
        for user, password in ("ana", "wrong"), ("nobody", "nobody"), ("hashed", HASHED):
            with self.assertRaisesRegex(psycopg.OperationalError, "authentication failed"):
                self.connect(user, password=password)
        self.await_audit(event="refusal", user="nobody")

    def test_a_scram_user_ends_with_its_removal(self):
        self.leat("user", "create", "sam", stdin=b"sam\n")
        leatd.settle()
        connection, holder = self.connect("sam"), self.connect("sam")
        holder.execute("DECLARE c CURSOR WITH HOLD FOR VALUES (1), (2)")
        self.assertEqual(holder.execute("FETCH c").fetchall(), [(1,)])
        self.assertEqual(connection.execute("SELECT current_user").fetchall(), [("sam",)])
        self.leat("user", "delete", "sam", "--yes")
        leatd.settle()
        with self.assertRaisesRegex(psycopg.OperationalError, "removed or changed"):
            connection.execute("SELECT 1")
        with self.assertRaisesRegex(psycopg.OperationalError, "removed or changed"):
            holder.execute("FETCH c")

    def test_a_newer_mechanism_ends_the_older_password(self):
        self.leat("user", "create", "ula", stdin=b"ula\n")
        with api.Client(self.kafka) as client:
            client.login("admin", "admin")
            client.ask("AlterUserScramCredentials", upsertions=[{
                "name": "ula", "mechanism": 2, "iterations": 4096, "salt": b"salt",
                "salted_password": hashlib.pbkdf2_hmac("sha512", b"new", b"salt", 4096)}])
        leatd.settle()
        with self.assertRaisesRegex(psycopg.OperationalError, "authentication failed"):
            self.connect("ula")
        self.leat("user", "create", "ula", stdin=b"new\n")
        leatd.settle()
        self.connect("ula", password="new")

    def test_no_record_follows_the_deletion_of_a_user(self):
        self.topic("news", {"n": "before"})
        self.leat("user", "create", "tom", stdin=b"tom\n")
        self.leat("acl", "allow", "*", "read", "news")  # The user's own ACLs end with it.
        self.addCleanup(self.leat, "acl", "delete", "*", "read", "news", "--yes")
        fetcher = self.follow("tom", "news").pgconn
        fetcher.send_query(b"FETCH c")
        responses = []
        for client in (browser.Client(self.http, "tom", "tom"),
                       browser.Client(self.http, "tom", "tom").log_in()):
            connection, response = client.start("sql", json.dumps({"sql": "SUBSCRIBE news"}))
            self.addCleanup(connection.close)
            self.assertEqual(response.status, 200)
            responses.append(response)
        self.leat("user", "delete", "tom", "--yes")
        self.leat("produce", "news", json.dumps({"n": "after"}))
        with self.subTest("PostgreSQL"):
            self.assertIn(b"removed or changed", fetcher.get_result().error_message)
        for response in responses:
            with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
                for line in response:
                    self.assertNotIn(b"after", line)

    def test_acls_and_masks(self):
        self.topic("pay", {"card": "4111", "n": 1})
        listed = "SELECT table_name FROM information_schema.columns WHERE column_name = 'card'"
        self.assertEqual(self.rows("ana", listed), [])
        self.assertEqual(self.rows("ana", "SELECT 1 FROM pg_class WHERE relname = 'pay'"), [])
        self.leat("acl", "allow", "ana", "describe", "pay")
        leatd.settle()
        self.assertEqual(self.rows("ana", "SELECT 1 FROM pg_class WHERE relname = 'pay'"), [(1,)])
        self.assertEqual(self.rows("ana", listed), [])
        with self.assertRaises(psycopg.errors.InsufficientPrivilege):
            self.rows("ana", "SELECT * FROM pay")
        self.await_audit(event="refusal", principal="User:ana", resource="query")
        with self.assertRaises(psycopg.errors.InsufficientPrivilege):
            self.rows("ana", "CREATE MATERIALIZED VIEW stolen AS SELECT card FROM pay")
        self.await_audit(event="refusal", principal="User:ana", name="stolen")
        self.leat("mask", "create", "pay", "pay", "n=keep", "--http", f"127.0.0.1:{self.http}")
        self.leat("mask", "allow", "pay", "ana", "--http", f"127.0.0.1:{self.http}")
        leatd.settle()
        self.assertEqual(self.rows("ana", "SELECT card, n FROM pay"), [(None, 1)])
        self.connect("admin").execute("CREATE SOURCE pay (card TEXT, n INTEGER)")
        self.await_audit(event="change", principal="User:admin", name="pay")

    def test_the_catalog_has_only_what_the_user_may_describe(self):
        admin = self.connect("admin")
        self.leat("topic", "create", "hidden", "-c", "retention.ms=-1")
        admin.execute("CREATE SOURCE hidden (hidden_id TEXT PRIMARY KEY)")
        admin.execute("CREATE MATERIALIZED VIEW hidden_count AS SELECT count(*) AS n FROM hidden")
        self.addCleanup(admin.execute, "DROP MATERIALIZED VIEW hidden_count")
        leatd.settle()
        key, index, view = admin.execute(
            "SELECT oid, conindid, 'hidden_count'::regclass::oid FROM pg_constraint "
            "WHERE conname = 'hidden_pkey'").fetchone()
        texts = [f"SELECT * FROM {table}" for table in (
            "pg_class", "pg_attribute", "pg_constraint", "information_schema.key_column_usage",
            "information_schema.table_constraints")]
        texts += [f"SELECT {value}" for value in (
            f"pg_get_constraintdef({key})", f"pg_get_indexdef({index})", f"pg_get_viewdef({view})",
            f"pg_get_indexdef({index}, 1, true)", f"{view}::regclass",
            "'hidden' WHERE to_regclass('hidden') > 0",
            f"'hidden' FROM pg_index WHERE indexrelid = {index}")]
        for user in "admin", "ana", "alice":
            connection = self.connect(user)
            for text in texts:
                self.assertEqual("hidden" in str(connection.execute(text).fetchall()),
                                 user == "admin", (user, text))
            self.assertEqual(connection.execute("SELECT rolname FROM pg_roles").fetchall(),
                             [(user,)])
        # The definition of a view names its inputs.
        self.leat("acl", "allow", "ana", "describe", "hidden_count")
        leatd.settle()
        self.assertEqual(self.rows("ana", f"SELECT {view}::regclass, pg_get_viewdef({view})"),
                         [("hidden_count", None)])

    def test_a_subscription_is_masked_and_ends_with_its_right(self):
        self.topic("cards", {"card": "4111"})
        http = "--http", f"127.0.0.1:{self.http}"
        with self.assertRaises(psycopg.errors.InsufficientPrivilege):
            self.rows("ana", "SUBSCRIBE cards")
        self.leat("acl", "allow", "ana", "describe", "cards")
        self.leat("mask", "create", "cards", "cards", "card=null", *http)
        self.leat("mask", "allow", "cards", "ana", *http)
        leatd.settle()
        rows = self.connect("ana").cursor().stream("SUBSCRIBE cards")
        self.assertNotIn("4111", str(next(rows)))
        self.leat("produce", "cards", '{"card": "4222"}')
        self.assertRegex(str(next(rows)), "insert.*card.: ?null")
        self.leat("mask", "delete", "cards", "--yes", *http)
        with self.assertRaises(psycopg.errors.InsufficientPrivilege):
            next(rows)
        self.await_audit(event="refusal", principal="User:ana",
                         reason="ana may not read the topic cards.")

    def test_a_lookup_applies_rights_and_masks(self):
        self.leat("topic", "create", "keyed", "-c", "retention.ms=-1")
        self.leat("produce", "keyed", "--key", "a", '{"id": "a", "card": "4111"}')
        self.connect("admin").execute("CREATE SOURCE keyed (id TEXT, card TEXT, PRIMARY KEY (id))")
        by_key, by_id = (f"SELECT card FROM keyed WHERE {name} = 'a'" for name in ("_key", "id"))
        self.assertEqual(self.rows("admin", by_key) + self.rows("admin", by_id), [("4111",)] * 2)
        with self.assertRaises(psycopg.errors.InsufficientPrivilege):
            self.rows("ana", by_key)
        self.leat("acl", "allow", "ana", "describe", "keyed")
        http = ("--http", f"127.0.0.1:{self.http}")
        for rule, wanted in (("card=null key=keep", [[(None,)], [(None,)]]), ("id=null", [[], []]),
                             ("card=null", [[], []]), ("key=last:0", [[], [("4111",)]])):
            self.leat("mask", "create", "keyed", "keyed", *rule.split(), "--others", "keep", *http)
            self.leat("mask", "allow", "keyed", "ana", *http)
            leatd.settle()
            self.assertEqual([self.rows("ana", by_key), self.rows("ana", by_id)], wanted, rule)
            self.leat("mask", "delete", "keyed", "--yes", *http)

    def test_an_account_sees_only_its_own(self):
        self.topic("shared", {"n": 1})
        self.topic("shared", {"n": 2}, user="alice")
        self.assertEqual(self.rows("alice", "SELECT n FROM shared"), [(2,)])
        self.assertEqual(self.rows("alice", "SELECT tablename FROM pg_tables"), [("shared",)])
        self.connect("admin")
        self.assertEqual(self.rows("alice", "SELECT DISTINCT user FROM sys.connections "
                                            "WHERE protocol = 'postgres'"), [("alice",)])

    def test_a_reload_ends_the_connections_that_it_affects(self):
        self.topic("open", {"n": 0})
        self.topic("closed", {"n": 0})
        with self.assertRaises(psycopg.errors.InsufficientPrivilege):
            self.rows("narrow", "SELECT n FROM closed")
        kept, idle = self.follow("admin", "open"), self.connect("narrow")
        ended = self.connect("gone"), self.follow("narrow", "open")
        self.server.config = self.config({k: v for k, v in self.users.items() if k != "gone"})
        self.server.command()  # writes the configuration
        self.server.process.send_signal(signal.SIGHUP)
        case.eventually_equal(lambda: self.rows(
            "admin", "SELECT count(*) FROM sys.connections WHERE protocol = 'postgres' "
            "AND user IN ('gone', 'narrow')"), [(1,)], postgres.TIMEOUT_S)
        for connection in ended:
            with self.assertRaises(psycopg.OperationalError):
                connection.execute("SELECT 1")
        self.assertEqual(idle.execute("SELECT n FROM open").fetchall(), [(0,)])
        self.leat("produce", "open", '{"n": 1}')
        self.assertEqual(kept.execute("FETCH c").fetchall(), [(1,)])


class CleartextTest(Case):
    options = "cleartext_passwords: true"
    more = "console { read_only: true }"

    def test_a_hashed_password_and_the_read_only_mode(self):
        self.assertEqual(self.rows("hashed", "SELECT current_user"), [("hashed",)])
        with self.assertRaisesRegex(psycopg.OperationalError, "authentication failed"):
            self.connect("hashed", password=HASHED)
        self.topic("t", {"n": 1})
        with self.assertRaisesRegex(psycopg.errors.InsufficientPrivilege, "read-only"):
            self.rows("admin", "CREATE SOURCE t (n INTEGER)")


class OpenTest(unittest.TestCase):
    def test_a_token_and_guests_without_http(self):
        port = leatd.free_port()
        server = leatd.Server(nats=True, config=f'http: none\npostgres: "127.0.0.1:{port}"\n'
                              'authorization { token: secret }\nkafka { anonymous: true }')
        self.addCleanup(server.close)
        server.start()
        for login, user in ("user=guest", "ANONYMOUS"), ("user=token password=secret", "token"):
            self.assertEqual(postgres.psql(port, "SELECT current_user FROM sys.metrics LIMIT 1",
                                           options=login), (0, f"current_user\n{user}\n(1 row)\n"))
        self.assertIn("authentication failed",
                      postgres.psql(port, "SELECT 1", options="user=token password=wrong")[1])
        self.assertEqual(server.stop(), 0)


if __name__ == "__main__":
    unittest.main()
