"""Logins, accounts, permissions, ACLs, masks, quotas, limits and reloads apply to MQTT clients."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import json
import pathlib
import signal
import time
import unittest

from lib import case
from lib import leatd
from lib import nkey
from lib.mqtt import client
from lib.mqtt import device


class AccountsTest(client.Case):
    config = """
        accounts {
            A { users: [{user: a, password: a}
                        {user: apps, password: apps, allowed_connection_types: [STANDARD]}
                        {user: guest, password: guest, permissions: {
                            publish: "open.>", subscribe: {allow: "open.>", deny: "open.secret"}}}
                        {user: lamp, password: lamp, permissions: {
                            subscribe: lamp, allow_responses: true}}]
                exports: [{stream: "shared.>"}] }
            B { users: [{user: b, password: b}]
                imports: [{stream: {account: A, subject: "shared.>"}, prefix: from}] }
            C { users: [{user: c, password: c}]
                limits { max_connections: 1, max_subscriptions: 2, max_payload: 500 } }
        }"""

    def test_logins(self):
        for login in {}, {"user": "a", "password": "wrong"}, {"user": "apps"}:
            self.assertEqual([self.dial(version).log_in(**login).reason for version in (4, 5)],
                             [5, client.BAD_LOGIN], login)

    def test_accounts_share_only_exports(self):
        a, b = (self.connect("same", user=name) for name in "ab")
        b.subscribe("#", 1)
        a.publish("private")
        a.publish("shared/1")
        self.assertEqual(b.next().topic, "from/shared/1")

    def test_a_persistent_session_belongs_to_its_user(self):
        self.connect("own", user="a", session_expiry=600).subscribe("mine", 1).leave()
        self.connect(user="a").publish("mine")
        for clean in False, True:
            self.assertEqual([self.dial(version).log_in("own", "guest", clean=clean).reason
                              for version in (4, 5)], [2, 0x85])
        self.assertEqual(self.connect("own", user="a", clean=False).next().topic, "mine")
        self.connect("own", user="guest")  # The last connection had no expiry interval.

    def test_permissions(self):
        owner = self.connect(user="a")
        owner.publish("open/secret", retain=True)
        watcher = self.connect(user="a").subscribe("+", 1).subscribe("open/end", 1)
        for version, denied in (4, client.UNSPECIFIED), (5, client.NOT_AUTHORIZED):
            guest = self.connect(version=version, user="guest")
            self.assertEqual(guest.ask_for("closed"), denied)
            for qos in 1, 2:
                self.assertEqual(guest.publish("$SYS/broker/connection/b/state", qos=qos),
                                 denied if version == 5 else 0)
                if version == 5:
                    self.assertEqual(guest.publish("closed", qos=qos, retain=True), denied)
                else:
                    old = self.connect(version=4, user="guest")
                    self.assertRaises(ConnectionError, old.publish, "closed", qos=qos, retain=True)
            for qos in 0, 1:
                guest.subscribe("open/#", qos)
                owner.publish("open/secret")
                owner.publish("open/plain")
                self.assertEqual(guest.next().topic, "open/plain")
        self.assertEqual(self.dial().log_in(user="guest", will="closed").reason,
                         client.NOT_AUTHORIZED)
        self.connect(version=4, user="guest", will="closed").close()
        self.connect(version=4, user="guest", will="open/end").close()
        self.assertEqual(watcher.next().topic, "open/end")
        owner.publish("open/secret", b"", retain=True)

    def test_a_shared_message_goes_on_to_a_member_that_may_receive_it(self):
        owner = self.connect(user="a")
        guests = [self.connect(user="guest").subscribe("$share/g/open/+", 1) for _ in range(2)]
        member = self.connect("member", user="a", session_expiry=600)
        member.subscribe("$share/g/open/+", 1)
        for _ in range(20):
            owner.publish("open/secret")
        self.assertEqual([each.topic for each in member.take(20)], ["open/secret"] * 20)
        member.sync()
        member.leave()
        owner.publish("open/secret", b"later")
        self.assertEqual(self.connect("member", user="a", clean=False).next().payload, b"later")
        for guest in guests:
            guest.sync()  # fails if a message has come
            guest.leave()

    def test_a_response_is_permitted_once(self):
        lamp, asker = self.connect(user="lamp").subscribe("lamp", 1), self.connect(user="a")
        for qos in 0, 1:
            asker.publish("lamp", qos=qos, response=f"back{qos}")
            lamp.next()
            self.assertEqual([lamp.publish(f"back{qos}") for _ in range(2)],
                             [client.NO_SUBSCRIBERS, client.NOT_AUTHORIZED])

    def test_limits_of_an_account(self):
        first = self.connect(user="c")
        self.assertEqual([self.dial(version).log_in(user="c").reason for version in (4, 5)],
                         [3, client.QUOTA])
        self.assertEqual([first.ask_for(name) for name in "abc"], [0, 0, client.QUOTA])
        first.post("t", b"x" * 501)
        self.assertEqual(first.ending(), client.TOO_LARGE)


class AclTest(client.Case):
    admin = ("-Xsecurity.protocol=sasl_plaintext", "-Xsasl.mechanism=SCRAM-SHA-256",
             "-Xsasl.username=admin", "-Xsasl.password=admin")
    config = """
        authorization { users: [{user: admin, password: admin}, {user: ana, password: ana}
                                {user: fast, password: fast}] }
        kafka {
            listeners: "SASL_PLAINTEXT://@KAFKA@"
            nats_users: true
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin"
            leat.audit.log: true
            quota.window.num: 2
        }"""

    def bind(self, name):
        self.leat("topic", "create", name, "-c", f"nats.subjects={name}.>")

    def test_publishing_needs_write(self):
        self.bind("in")
        ana = self.connect(user="ana")
        self.assertEqual(ana.publish("in/1", b"denied"), client.NOT_AUTHORIZED)
        self.assertEqual(ana.publish("free", response="in/1"), client.NOT_AUTHORIZED)
        self.leat("acl", "allow", "ana", "write", "in")
        self.assertEqual(ana.publish("in/1", b"allowed"), 0)
        self.assertEqual(self.leat("consume", "in", "-e", "-f", "%v\\n"), "allowed\n")

    def test_receiving_needs_read_and_a_mask_is_not_enough(self):
        self.bind("cards")
        self.leat("mask", "create", "m", "cards", "card=null")
        self.leat("mask", "allow", "m", "ana")
        admin = self.connect(user="admin")
        admin.publish("cards/1", b'{"card":1}', retain=True)
        readers = [self.connect(user="ana").subscribe("+/1", qos) for qos in (0, 1)]
        admin.publish("cards/1", b'{"card":2}')
        admin.publish("free/1")
        self.assertEqual([each.next().topic for each in readers], ["free/1"] * 2)
        self.leat("acl", "allow", "ana", "read", "cards")
        admin.publish("cards/1", b'{"card":3}')
        self.assertEqual([each.next().payload for each in readers], [b'{"card":3}'] * 2)

    def test_the_audit_log(self):
        self.bind("audited")
        self.dial().log_in("intruder", user="eve")
        self.connect(user="ana").publish("audited/1")

        def events():
            lines = self.leat("consume", "__audit_log", "-e", "-f", "%v\\n").splitlines()
            return {(each["principal"], each.get("user") or each.get("name"))
                    for each in map(json.loads, lines) if each["event"] == "refusal"}
        case.eventually(lambda: {("User:ANONYMOUS", "eve"), ("User:ana", "audited.1")} <= events(),
                        device.TIMEOUT_S, what=events)

    def test_the_quota_of_a_publisher(self):
        self.leat("quota", "set", "user:fast", "producer_byte_rate=10000")
        fast, other = self.connect(user="fast"), self.connect(user="ana")
        began = time.monotonic()
        fast.post("rate", b"x" * 30000)
        self.assertEqual(other.publish("rate", b"x" * 30000), client.NO_SUBSCRIBERS)
        self.assertEqual(fast.publish("rate"), client.NO_SUBSCRIBERS)
        self.assertGreater(time.monotonic() - began, 0.9)


class ChangesTest(client.Case):
    USERS = "authorization { users: [{user: a, password: a%s}, {user: %s, password: b}] }\n"
    config = USERS % ("", "b") + 'lame_duck_duration: "300ms", lame_duck_grace_period: "100ms"'
    block = "no_auth_user: a"
    memory = "64m"

    def test_no_auth_user_applies_to_one_port(self):
        self.connect()
        self.assertIn(b"Authorization Violation", self.nats().until_closed())

    def test_a_reload_applies_to_open_connections(self):
        self.addCleanup(self.reload, self.config, self.block)
        removed, revoked = self.connect(user="b"), self.connect().subscribe("no", 1)
        kept = self.connect().subscribe("yes", 1)
        self.reload(self.config.replace(self.USERS % ("", "b"), self.USERS % (
            ', permissions: {publish: {deny: "no"}, subscribe: {deny: "no"}}', "c")), self.block)
        self.assertEqual([removed.ending(), revoked.ending()], [client.NOT_AUTHORIZED] * 2)
        self.assertEqual(kept.publish("no"), client.NOT_AUTHORIZED)
        self.connect().publish("yes")
        self.assertEqual(kept.next().topic, "yes")

    def test_a_reload_changes_the_settings_of_the_block(self):
        self.addCleanup(self.reload, self.config, self.block)
        before = self.connect()
        self.reload(self.config, f"""{self.block}
            reject_qos2_publish: true, downgrade_qos2_subscribe: true, leat_max_keep_alive: 99
            ack_wait: 100ms, max_ack_pending: 1, leat_max_queued: 1
            consumer_inactive_threshold: 1s""")
        sender, old = self.connect(), self.connect("old", version=4, clean=False)
        self.assertEqual([sender.connack.properties[name] for name in ("qos", "keep_alive")],
                         [1, 99])
        self.assertEqual([before.ask_for("other", 2), old.ask_for("t", 2)], [1, 1])
        before.post("t", qos=2)
        self.assertEqual(before.ending(), 0x9B)
        for payload in b"sent", b"dropped", b"queued":
            sender.publish("t", payload)
        self.assertEqual([old.expect(device.PUBLISH).payload, old.next().payload], [b"sent"] * 2)
        self.assertEqual(next(each for each in iter(lambda: old.next().payload, None)
                              if each != b"sent"), b"queued")
        old.leave()
        case.eventually(lambda: sender.publish("t") == client.NO_SUBSCRIBERS, device.TIMEOUT_S, 0.1)

    def test_memory_bounds_unfinished_packets(self):
        bystander, other = self.connect().subscribe("alive", 0), self.connect()
        senders = [self.connect() for _ in range(300)]
        for sender, size in zip(senders, [1 << 20] * 100 + [50000] * 200):
            sender.socket.settimeout(0.02)
            with contextlib.suppress(ConnectionError, TimeoutError):
                sender.socket.sendall(b"\x30" + device.varint(size) + bytes(size - 100))
        self.expect_log("no memory is left for an unfinished packet")
        self.assertEqual(other.publish("alive"), 0)
        self.assertEqual(bystander.next().topic, "alive")
        if leatd.SLOWER == 1:  # a sanitizer has memory of its own
            self.assertLess(self.server.rss_peak_bytes(), 90 << 20)
        for sender in senders:
            sender.close()
        case.eventually(lambda: self.page("/varz")["connections"] <= 2, device.TIMEOUT_S)
        self.connect().post("alive")
        self.assertEqual(bystander.next().topic, "alive")

    def test_a_stop_and_lame_duck_mode_give_their_reasons(self):
        for number, reason in (signal.SIGUSR2, 0x9C), (signal.SIGTERM, 0x8B):
            connections = [self.connect() for _ in range(2)]
            self.server.process.send_signal(number)
            self.assertEqual([each.ending() for each in connections], [reason] * 2)
            self.assertEqual(self.server.wait(), 0)
            self.server.start()


class OperatorTest(client.Case):
    TOKENS = pathlib.Path(__file__).resolve().parents[1] / "nats/tokens"
    config = (TOKENS / "resolver.conf").read_text(encoding="ascii")

    def log_in(self, name):
        lines = (self.TOKENS / f"{name}.creds").read_text(encoding="ascii").splitlines()
        token = next(line for line in lines if line.startswith("ey"))
        return self.dial().log_in(user="any", password=token, will="gone").reason

    def test_only_a_bearer_jwt_is_a_password(self):
        self.assertEqual([self.log_in("a-bearer"), self.log_in("a-plain")], [0, client.BAD_LOGIN])


class ExpiryTest(client.Case):
    OPERATOR, ACCOUNT, USER = (nkey.Key(kind, 1) for kind in "OAU")

    @classmethod
    def setUpClass(cls):
        limits = {"subs": -1, "conn": -1, "payload": -1, "data": -1}
        cls.config = (f"operator: {cls.OPERATOR.token(cls.OPERATOR, 'operator', {})}\n"
                      f"resolver: MEMORY\nresolver_preload {{ {cls.ACCOUNT.public}: "
                      f"{cls.OPERATOR.token(cls.ACCOUNT, 'account', {'limits': limits})} }}")
        super().setUpClass()

    def token(self, **options):
        return self.ACCOUNT.token(self.USER, "user", {
            "bearer_token": True, "subs": -1, "payload": -1, "data": -1}, **options)

    def test_the_will_follows_the_expiry_of_a_jwt(self):
        watcher = self.connect(user="any", password=self.token()).subscribe("gone", 1)
        self.connect(user="any", password=self.token(exp=int(time.time()) + 5 * case.SLOWER),
                     will="gone")
        self.assertEqual(watcher.next().topic, "gone")


class BlockTest(client.Case):
    """The block has the settings of nats-server, and a login of its own."""

    config = "server_name: one\njetstream { domain: edge }\nno_auth_user: ANONYMOUS"
    block = """authorization { token: secret, timeout: 60 }
        js_domain: edge, stream_replicas: 1, consumer_replicas: 1, consumer_memory_storage: true
        ackwait: "1m", max_inflight: 100, api_timeout: "30s", consumer_auto_cleanup: "1h" """

    def test_the_token_applies_to_one_port(self):
        self.assertEqual(self.dial().log_in(user="any", password="wrong").reason, client.BAD_LOGIN)
        self.connect(user="any", password="secret")
        self.assertEqual(self.nats().settle(), [])
        self.assertEqual(self.page("/varz")["mqtt"]["max_ack_pending"], 100)


class ConnectionRateTest(client.Case):
    def test_an_address_that_connects_too_often_is_refused(self):
        self.connect()
        self.leat("quota", "set", "ip:127.0.0.1", "connection_creation_rate=1")
        self.assertIn(0x9F, [self.dial().log_in().reason for _ in range(40)])


if __name__ == "__main__":
    unittest.main()
