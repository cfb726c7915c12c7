#!/usr/bin/env python3
"""Auth callouts: an external service decides which clients may connect."""
# SPDX-License-Identifier: Apache-2.0
import json
import shutil
import signal
import ssl
import tempfile
import time
import unittest

from lib import leatd
from lib import leaves
from lib import nats
from lib import nkey
from lib import pki
from lib.mqtt import client as mqtt
from lib.nats_cases.callout import CONFIG
from lib.nats_cases.callout import ISSUER
from lib.nats_cases.callout import SLOWER
from lib.nats_cases.callout import STRANGER
from lib.nats_cases.callout import SUBJECT
from lib.nats_cases.callout import Named
from lib.nats_cases.callout import Service
from lib.nats_cases.callout import admit
from lib.nats_cases.callout import answer
from lib.nats_cases.program import Program

VIOLATION = b"-ERR 'Authorization Violation'\r\n"


class CalloutCase(unittest.TestCase):
    def start(self, config):
        program = Program(config=config)
        self.addCleanup(program.close)
        return program

    def serve(self, client, decide, curve=None):
        service = Service(client, decide, curve)
        self.addCleanup(service.close)
        return service

    def whoami(self, client):
        client.send(b"SUB me 9\r\nPUB $SYS.REQ.USER.INFO me 0\r\n\r\n")
        data = json.loads(client.message()[1])["data"]
        client.send(b"UNSUB 9\r\n")
        return data


class Callout(CalloutCase):
    """Callouts with users and accounts defined in the configuration file."""

    def begin(self, decide=None, timeout_s=30, more=""):
        """Returns (program, service); without `decide`, no service is started."""
        program = self.start(CONFIG % (timeout_s, more))
        return program, decide and self.listen(program, decide)

    def listen(self, program, decide, curve=None):
        client = nats.Client(program.port, 60 * SLOWER, user="service", **{"pass": "s"})
        return self.serve(client, decide, curve)

    def client(self, program, user="zoe", password="z", **fields):
        client = nats.Client(program.port, 60 * SLOWER, user=user, **{"pass": password}, **fields)
        self.addCleanup(client.close)
        return client

    def test_what_the_service_is_asked(self):
        program = self.start(CONFIG % (30, "") + "server_tags: [West]")
        service = self.listen(program, admit)
        client = self.client(program, name="till", lang="py", version="1")
        self.assertEqual(client.flush(), b"")
        request, = service.requests
        server = client.info["server_id"]
        asked = request["nats"]
        self.assertEqual((request["iss"], request["aud"], request["sub"]),
                         (server, "nats-authorization-request", ISSUER.public))
        self.assertEqual(asked["server_id"], {"name": server, "id": server, "host": "127.0.0.1",
                                              "version": client.info["version"], "tags": ["west"]})
        self.assertEqual(asked["client_info"], {
            "host": "127.0.0.1", "id": client.info["client_id"], "user": "zoe", "name": "till",
            "kind": "Client", "type": "nats"})
        self.assertEqual(asked["connect_opts"], {
            "user": "zoe", "pass": "z", "name": "till", "lang": "py", "version": "1",
            "protocol": 1})
        self.assertLessEqual(request["exp"], time.time() + 31)

    def test_what_the_service_is_asked_about_devices_and_leaves(self):
        """nats-server sends the same, except for a device's name, lang and version."""
        mqtt_port, leaf_port = leatd.free_port(), leatd.free_port()
        program = self.start(CONFIG % (30, "") + f"""
            jetstream: enabled, server_name: hub
            mqtt {{ listen: 127.0.0.1:{mqtt_port} }}
            leafnodes {{ listen: 127.0.0.1:{leaf_port} }}""")
        service = self.listen(program, lambda request: answer(request, error="unknown"))

        def asked():
            request = service.requests[-1]["nats"]
            del request["client_info"]["id"]
            return request["client_info"], request["connect_opts"]

        token = ISSUER.token(nkey.Key("U", 1), "user", {})
        for password, more in ("z", {}), (token, {"jwt": token}):
            device = mqtt.Client(mqtt_port)
            self.addCleanup(device.close)
            device.log_in("meter", "zoe", password)
            self.assertEqual(asked(), (
                {"host": "127.0.0.1", "user": "zoe", "name": "meter", "mqtt_id": "meter",
                 "kind": "Client", "type": "mqtt"},
                {"user": "zoe", "pass": password, "auth_token": password, "name": "meter",
                 "lang": "mqtt", "version": "5.0", "protocol": 0, **more}))
        leaves.Leaf(leaf_port, name="box", user="zoe", **{"pass": "z"}).close()
        self.assertEqual(asked()[0], {"host": "127.0.0.1", "user": "zoe", "name": "box",
                                      "kind": "Leafnode"})

    def test_who_is_admitted(self):
        rules = {"pub": {"allow": ["a.>", "$SYS.REQ.USER.INFO"]}}
        program, service = self.begin(lambda request: admit(request, claims=rules))
        me = self.whoami(self.client(program))
        self.assertEqual((me["user"], me["account"]), ("zoe", "SHOP"))
        self.assertEqual(me["permissions"]["publish"]["allow"], rules["pub"]["allow"])
        # The service decides even for a user that is in the configuration.
        me = self.whoami(self.client(program, "bob", "wrong"))
        self.assertEqual((me["user"], me["account"]), ("bob", "SHOP"))
        self.assertEqual(len(service.requests), 2)

    def test_permissions_and_limits(self):
        rules = {"pub": {"allow": ["a.>"]}, "sub": {"deny": ["secret"]}, "subs": 2, "payload": 10}
        program, _ = self.begin(lambda request: admit(request, claims=rules))
        client = self.client(program)
        client.send(b"SUB a.b 1\r\nPUB a.b 1\r\nx\r\nPUB b 0\r\n\r\nSUB secret 2\r\n")
        said = client.flush()
        self.assertIn(b"MSG a.b 1 1", said)
        self.assertIn(b'Permissions Violation for Publish to "b"', said)
        self.assertIn(b'Permissions Violation for Subscription to "secret"', said)
        client.send(b"SUB c 3\r\nSUB d 4\r\n")
        self.assertIn(b"maximum subscriptions exceeded", client.flush())
        client.send(b"PUB a.b 11\r\n12345678901\r\n")
        self.assertIn(b"Maximum Payload Violation", client.until_closed())

    def test_answers_that_let_nobody_in(self):
        stranger = nkey.Key("U", 3).public
        old = int(time.time()) - 10
        answers = {
            "service returned an error: not today": lambda r: answer(r, error="not today"),
            "not signed by the configured issuer": lambda r: admit(r, signer=STRANGER),
            "response is not signed by the configured issuer":
                lambda r: answer(r, STRANGER, jwt=ISSUER.token(Named(r["user_nkey"]), "user", {},
                                                               aud="SHOP")),
            "not for expected user": lambda r: answer(r, user=stranger, error="x"),
            "user JWT is for another user": lambda r: admit(r, user=stranger),
            "response is not for server": lambda r: answer(r, audience=nkey.Key("N", 3).public),
            "claim is expired": lambda r: admit(r, exp=old),
            "callout's user JWT does not exist": lambda r: admit(r, account="NONE"),
            "neither a user nor an error": answer,
            "connection type is not allowed":
                lambda r: admit(r, claims={"allowed_connection_types": ["MQTT"]}),
            "address is not allowed": lambda r: admit(r, claims={"src": ["192.0.2.0/24"]}),
            "proxy connection required": lambda r: admit(r, claims={"proxy_required": True}),
            "which requires operator mode":
                lambda r: admit(r, claims={"issuer_account": ISSUER.public}),
            "a permission is not a valid subject":
                lambda r: admit(r, claims={"pub": {"allow": ["a..b"]}}),
            "user's name is not valid": lambda r: admit(r, name="ANONYMOUS"),
            "the token does not have three parts": lambda r: "eyJ0.no",
            "authentication failed": lambda r: "",
            "signature is wrong":
                lambda r: (lambda token: token[:-8] + "AAAAAAAA")(answer(r, error="x")),
        }
        program, _ = self.begin(lambda r: answers[r["connect_opts"]["pass"]](r))
        watcher = self.client(program, "service", "s")
        watcher.send(b"SUB $SYS.ACCOUNT.CLIENT.AUTH.ERR 1\r\n")
        watcher.flush()
        for why in answers:
            with self.subTest(why):
                self.assertEqual(self.client(program, password=why).until_closed(), VIOLATION)
                program.until(why)
                event = json.loads(watcher.message()[1])
                self.assertEqual((event["client"]["user"], event["client"]["acc"]), ("zoe", "AUTH"))
                self.assertIn(why.replace("authentication failed", ""), event["reason"])

    def test_a_user_that_requires_a_proxy_is_refused(self):
        def required(config):
            return config.replace("password: a", "password: a, proxy_required: true")
        program, _ = self.begin(admit)
        client = self.client(program, "ann", "wrong")
        client.flush()
        program.configure(required(CONFIG % (30, "")) + "no_auth_user: ann")
        program.signal(signal.SIGHUP)
        self.assertIn(VIOLATION, client.until_closed())
        for user, password in ("ann", "a"), ("ann", "wrong"), ("", ""):
            self.assertEqual(self.client(program, user, password).until_closed(), VIOLATION)
        self.assertEqual(self.client(program, "bob", "b").flush(), b"")
        for rules in (required("users: [{user: ann, password: a}]"), "token: a, proxy_required: on",
                      required("user: ann, password: a")):
            program = self.start(f"authorization {{ {rules} }}")
            self.assertEqual(self.client(program, "ann", "a", auth_token="a").until_closed(),
                             VIOLATION)
            program.until("proxy connection required")

    def test_the_callout_decides_on_the_user_of_a_full_account(self):
        program = self.start(CONFIG.replace("max_payload: 100", "max_connections: 1") % (30, ""))
        types = {"allowed_connection_types": ["standard"]}
        service = self.listen(program, lambda request: admit(request, claims=types))
        self.assertEqual(self.client(program, "ann", "a").flush(), b"")
        self.assertIn(b"maximum account active", self.client(program, "ann", "a").until_closed())
        self.assertEqual(len(service.requests), 2)

    def test_who_needs_no_callout(self):
        program, service = self.begin(lambda request: answer(request, error="no"),
                                      more=", allowed_accounts: [SHOP]")
        with self.client(program, "service", "s") as client:
            self.assertEqual(client.flush(), b"")
        with self.client(program, "service", "wrong") as client:
            self.assertEqual(client.until_closed(), VIOLATION)
        with self.client(program, "bob", "b") as client:  # a user of account BANK
            self.assertEqual(client.flush(), b"")
        self.assertEqual(service.requests, [])
        for user, password in ("ann", "a"), ("bob", "wrong"), ("zoe", "z"):
            with self.client(program, user, password) as client:
                self.assertEqual(client.until_closed(), VIOLATION)
        self.assertEqual(len(service.requests), 3)

    def test_requests_are_for_the_service_alone(self):
        program, service = self.begin(lambda request: admit(request, account="AUTH"))
        guest = self.client(program)
        guest.send(b"SUB > 1\r\nSUB %s 2\r\nPUB %s 0\r\n\r\n" % (SUBJECT, SUBJECT))
        said = guest.flush()
        self.assertIn(b"Permissions Violation for Subscription to", said)
        self.assertIn(b"Permissions Violation for Publish to", said)
        self.client(program).flush()
        self.assertEqual(guest.flush(), b"")  # neither the request nor the response
        guest.send(b"PUB $SYS._INBOX.a.b 0\r\n\r\n")
        self.assertIn(b"Permissions Violation for Publish to", guest.flush())
        with self.client(program, "service", "s") as other:
            other.send(b"PUB %s 0\r\n\r\n" % SUBJECT)
            self.assertIn(b"Permissions Violation for Publish to", other.flush())
        self.assertEqual(len(service.requests), 2)

    def test_no_answer(self):
        program, _ = self.begin(timeout_s=0.2)
        client = self.client(program)
        self.assertEqual(client.until_closed(), VIOLATION)
        program.until("no callout service subscribed within 200 ms")
        service = self.listen(program, lambda request: None)
        self.assertEqual(self.client(program).until_closed(), VIOLATION)
        program.until("the callout service did not respond within 200 ms")
        self.assertEqual(len(service.requests), 1)

    def test_a_service_that_comes_later(self):
        program, _ = self.begin()
        early = [self.client(program) for _ in range(20)]
        self.listen(program, admit)
        for client in early:
            self.assertEqual(client.flush(), b"")

    def test_many_at_once(self):
        program, service = self.begin(admit)
        clients = [self.client(program, f"user{number}") for number in range(300)]
        for client in clients[::3]:
            client.close()
        for number, client in enumerate(clients):
            if number % 3:
                self.assertEqual(client.flush(), b"")
        self.assertEqual(self.whoami(clients[-1])["user"], "user299")
        self.assertLessEqual(len(service.requests), 300)

    def test_a_login_ends(self):
        program, _ = self.begin(lambda request: admit(request, exp=int(time.time()) + 2))
        client = self.client(program)
        client.flush()
        self.assertIn(b"-ERR 'User Authentication Expired'\r\n", client.until_closed())

    def test_a_reload(self):
        program, _ = self.begin(lambda r: admit(r, account=r["connect_opts"]["pass"]))
        shop, bank = self.client(program, password="SHOP"), self.client(program, password="BANK")
        for client in shop, bank:
            self.assertEqual(client.flush(), b"")
        program.configure((CONFIG % (30, "")).replace("BANK {", "LANK {"))
        program.signal(signal.SIGHUP)
        self.assertIn(VIOLATION, bank.until_closed())
        self.assertEqual(shop.flush(), b"")
        program.configure((CONFIG % (30, "")).replace(ISSUER.public, STRANGER.public))
        program.signal(signal.SIGHUP)
        self.assertIn(VIOLATION, shop.until_closed())

    def test_a_reload_brings_a_callout(self):
        program = self.start("accounts { SHOP { users: [ { user: ann, password: a } ] } }\n"
                             "authorization {}")
        ann = self.client(program, "ann", "a")
        ann.flush()
        program.configure(CONFIG % (30, ""))
        program.signal(signal.SIGHUP)
        self.assertNotIn(b"-ERR", ann.until_closed())  # on reconnect, the callout applies
        service = self.listen(program, admit)
        self.client(program, "ann", "a").flush()
        self.assertEqual(len(service.requests), 1)

    def test_clients_without_credentials(self):
        program = self.start(CONFIG % (30, "") + "no_auth_user: ann")
        service = self.listen(program, admit)
        for first in b"CONNECT {\"verbose\":false}\r\n", b"":
            client = nats.Client(program.port, 60 * SLOWER, connect=False)
            self.addCleanup(client.close)
            client.send(first + b"SUB me 1\r\nPUB me 1\r\nx\r\n")
            while (line := client.spoken()) == b"+OK":
                pass  # a client without CONNECT is verbose
            self.assertEqual(line, b"MSG me 1 1")
            asked = service.requests[-1]["nats"]
            self.assertEqual(asked["client_info"]["user"], "ann")
            self.assertEqual(asked["connect_opts"]["pass"], "a")
        self.assertEqual(len(service.requests), 2)

    def test_the_end_while_a_login_waits(self):
        program, service = self.begin(lambda request: None)
        self.client(program)
        self.assertTrue(service.asked.wait(60 * SLOWER))
        program.signal(signal.SIGTERM)
        program.process.stdout.read()
        self.assertEqual(program.wait(), 0)

    def test_sealed(self):
        curve = nkey.Curve(5)
        program, _ = self.begin(more=f", xkey: {curve.public}")
        service = self.listen(program, admit, curve)
        self.assertEqual(self.whoami(self.client(program))["user"], "zoe")
        service.curve = None
        service.serve = lambda reply, token: service.client.send(
            b"PUB %s %d\r\n%s\r\n" % (reply, len(token), token))
        self.assertEqual(self.client(program).until_closed(), VIOLATION)
        program.until("is not encrypted with the configured xkey")

    def test_tls(self):
        folder = tempfile.mkdtemp(prefix="leat-callout-")
        self.addCleanup(shutil.rmtree, folder)
        authority = pki.Authority(folder)
        server, alice = authority.sign("server"), authority.sign("alice")
        context = ssl.create_default_context(cafile=authority.certificate)
        context.load_cert_chain(alice)
        program = self.start(f"""{CONFIG % (30, "")}
            tls {{ cert_file: "{server}", key_file: "{server}", verify: true
                  ca_file: "{authority.certificate}" }}""")

        def dial(user, password):
            client = nats.Client(program.port, 60 * SLOWER, connect=False)
            client.socket = context.wrap_socket(client.socket, server_hostname="localhost")
            client.connect(user=user, **{"pass": password})
            return client
        service = self.serve(dial("service", "s"), admit)
        with dial("zoe", "z") as client:
            self.assertEqual(client.flush(), b"")
        shown = service.requests[0]["nats"]["client_tls"]
        self.assertEqual(shown["version"], "1.3")
        self.assertRegex(shown["cipher"], "^TLS_")
        chain, = shown["verified_chains"]
        self.assertEqual([ssl.PEM_cert_to_DER_cert(text) for text in chain],
                         [ssl.PEM_cert_to_DER_cert((authority.folder / name).read_text("ascii"))
                          for name in ("alice.crt", "ca.crt")])


OPERATOR, AUTH, SHOP, BANK = nkey.Key("O", 1), *(nkey.Key("A", number) for number in (5, 6, 7))
SERVER, SENTINEL = nkey.Key("U", 8), nkey.Key("U", 9)


class Operator(CalloutCase):
    """Operator mode: the account in the client's initial JWT selects the callout service."""

    def begin(self, decide, curve=None, more=""):
        def account(key, **claims):
            return OPERATOR.token(key, "account", {
                "limits": {"subs": -1, "payload": -1, "conn": -1}, **claims})
        callout = {"auth_users": [SERVER.public], "allowed_accounts": [SHOP.public]}
        if curve:
            callout["xkey"] = curve.public
        program = self.start(f"""
            operator: {OPERATOR.token(OPERATOR, "operator", {})}
            resolver: MEMORY
            resolver_preload {{
                {AUTH.public}: {account(AUTH, authorization=callout)}
                {SHOP.public}: {account(SHOP)}
                {BANK.public}: {account(BANK)}
            }}
            {more}""")
        return program, self.serve(self.client(program, SERVER), decide, curve)

    def client(self, program, key, password="", **claims):
        client = nats.Client(program.port, 60 * SLOWER, connect=False)
        self.addCleanup(client.close)
        client.connect(jwt=AUTH.token(key, "user", {"subs": -1, "payload": -1, **claims}),
                       sig=key.sign(client.info["nonce"]), **{"pass": password})
        return client

    def guest(self, program, password=""):
        return self.client(program, SENTINEL, password, bearer_token=True,
                           pub={"deny": [">"]}, sub={"deny": [">"]})

    def decide(self, request):
        """The password selects the account that signs the user JWT."""
        signer = {"shop": SHOP, "bank": BANK, "auth": AUTH}[request["connect_opts"]["pass"]]
        user = signer.token(Named(request["user_nkey"]), "user", {}, name="zoe")
        return answer(request, AUTH, jwt=user)

    def test_accounts(self):
        program, service = self.begin(self.decide)
        for password, account in ("shop", SHOP), ("auth", AUTH):
            me = self.whoami(self.guest(program, password))
            self.assertEqual((me["user"], me["account"]), ("zoe", account.public))
        self.assertEqual(service.requests[0]["nats"]["client_info"]["user"], SENTINEL.public)
        self.assertEqual(self.guest(program, "bank").until_closed(), VIOLATION)
        program.until("not among the callout's allowed accounts")
        program.signal(signal.SIGHUP)
        program.until("Reloaded server configuration")
        self.assertEqual(self.guest(program, "shop").flush(), b"")

    def test_the_default_sentinel_leads_to_the_service(self):
        sentinel = AUTH.token(SENTINEL, "user", {"bearer_token": True})
        program, service = self.begin(self.decide, more=f"default_sentinel: {sentinel}")
        for fields in {}, {"jwt": sentinel[:-8] + "AAAAAAAA"}:
            with nats.Client(program.port, 60 * SLOWER, **fields, **{"pass": "shop"}) as client:
                self.assertEqual(self.whoami(client)["account"], SHOP.public)
            self.assertEqual(service.requests[-1]["nats"]["connect_opts"]["jwt"], sentinel)

    def test_the_request_has_the_name_and_the_tags_of_the_jwt(self):
        program, service = self.begin(self.decide)
        self.client(program, SENTINEL, "shop", tags=["site:north"]).flush()
        info = service.requests[0]["nats"]["client_info"]
        self.assertEqual((info["user"], info["name_tag"], info["tags"]),
                         (SENTINEL.public, "user", ["site:north"]))

    def test_strangers(self):
        program, _ = self.begin(lambda request: answer(request, SHOP, error="no"))
        self.assertEqual(self.guest(program).until_closed(), VIOLATION)
        program.until("not signed by a key of the service's account")

    def test_a_claimed_account_does_not_replace_its_signature(self):
        def decide(request):
            signer, claimed = {"key": (SHOP, AUTH), "claim": (AUTH, SHOP)}[
                request["connect_opts"]["pass"]]
            return answer(request, signer, issuer_account=claimed.public,
                          jwt=SHOP.token(Named(request["user_nkey"]), "user", {}))
        program, _ = self.begin(decide)
        for wrong in "key", "claim":
            self.assertEqual(self.guest(program, wrong).until_closed(), VIOLATION)

    def test_sealed(self):
        program, _ = self.begin(self.decide, nkey.Curve(5))
        self.assertEqual(self.whoami(self.guest(program, "shop"))["account"], SHOP.public)


if __name__ == "__main__":
    unittest.main()
