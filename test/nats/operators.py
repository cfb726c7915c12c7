#!/usr/bin/env python3
"""Operator mode: clients present JWTs signed by their account."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request

from lib import case
from lib import jetstream
from lib import leatd
from lib import nats
from lib import nkey
from lib.nats_cases.operators import ACCOUNT
from lib.nats_cases.operators import OPERATOR
from lib.nats_cases.operators import OTHER
from lib.nats_cases.operators import SECOND
from lib.nats_cases.operators import USER
from lib.nats_cases.operators import account
from lib.nats_cases.operators import configuration
from lib.nats_cases.operators import user
from lib.nats_cases.program import Program

SLOWER = case.SLOWER
VIOLATION = b"-ERR 'Authorization Violation'\r\n"
FOLDER = pathlib.Path(__file__).resolve().parent / "tokens"


def credentials(name):
    """Returns (JWT, key) from a creds file written by the NATS tools."""
    lines = (FOLDER / f"{name}.creds").read_text(encoding="ascii").splitlines()
    seed = next(line for line in lines if line.startswith("SU"))
    return next(line for line in lines if line.startswith("ey")), nkey.Key.of_seed(seed)


def log_in(port, token, key, **fields):
    client = nats.Client(port, 10 * SLOWER, connect=False)
    client.connect(jwt=token, sig=key.sign(client.info["nonce"]), **fields)
    return client


class Tokens(case.ServerCase):
    """JWTs and keys created with the NATS libraries."""

    nats = True
    config = ((FOLDER / "resolver.conf").read_text(encoding="ascii")
              + "\nkafka { anonymous: true }\n")

    def client(self, name):
        client = log_in(self.server.nats_port, *credentials(name))
        self.addCleanup(client.close)
        return client

    def test_who_may_come_in(self):
        for name in ("a-plain", "a-signing-key", "a-scoped", "a-bearer", "a-limited", "b-plain",
                     "sys-admin"):
            with self.subTest(name):
                self.assertEqual(self.client(name).flush(), b"")
        for name in ("a-expired", "a-revoked", "a-scoped-bad", "a-src", "a-ws-only",
                     "a-other-operator"):
            with self.subTest(name):
                self.assertEqual(self.client(name).until_closed(), VIOLATION)

    def test_a_token_needs_its_key(self):
        port = self.server.nats_port
        token, _ = credentials("a-plain")
        for client in (log_in(port, token, USER), log_in(port, token[:-4] + "AAAA", USER),
                       log_in(port, "a.b.c", USER), nats.Client(port, 10 * SLOWER),
                       nats.Client(port, 10 * SLOWER, user="a", **{"pass": "b"})):
            with client:
                self.assertEqual(client.until_closed(), VIOLATION)
        with nats.Client(port, 10 * SLOWER, jwt=credentials("a-bearer")[0]) as client:
            self.assertEqual(client.flush(), b"")

    def test_permissions_and_limits(self):
        scoped, limited = self.client("a-scoped"), self.client("a-limited")
        scoped.send(b"PUB work.sam.x 0\r\n\r\nPUB acct.A 0\r\n\r\nPUB tag.red 0\r\n\r\n"
                    b"PUB work.eve.x 0\r\n\r\n")
        self.assertEqual(scoped.flush(), b"-ERR 'Permissions Violation for Publish to"
                                         b" \"work.eve.x\"'\r\n")
        limited.send(b"SUB ok.1 1\r\nSUB ok.2 2\r\nSUB ok.3 3\r\nSUB secret.x 4\r\n")
        self.assertEqual(limited.flush(), b"-ERR 'maximum subscriptions exceeded'\r\n"
                         b"-ERR 'Permissions Violation for Subscription to \"secret.x\"'\r\n")
        limited.send(b"PUB ok.x 17\r\n")
        self.assertIn(b"Maximum Payload Violation", limited.until_closed())

    def test_exports_and_imports(self):
        exporter, importer = self.client("a-plain"), self.client("b-plain")
        importer.send(b"SUB from.a.> 1\r\nSUB in.x 2\r\n")
        importer.flush()
        exporter.send(b"SUB svc.echo 1\r\nPUB ticks.one 1\r\nt\r\n")
        exporter.flush()
        self.assertEqual(importer.message(), (b"MSG from.a.ticks.one 1 1", b"t"))
        importer.send(b"PUB echo in.x 2\r\nhi\r\n")
        exporter.send(b"PUB %s 3\r\nyes\r\n" % exporter.message()[0].split()[3])
        self.assertEqual(importer.message(), (b"MSG in.x 2 3", b"yes"))

    def test_libnats(self):
        def said(name):
            done = subprocess.run(
                [os.environ["LEAT_LIBNATS_LOGIN"], f"nats://127.0.0.1:{self.server.nats_port}",
                 "creds", str(FOLDER / f"{name}.creds")],
                check=False, stdout=subprocess.PIPE, timeout=60 * SLOWER)
            return done.stdout.decode().strip()
        # nats.c 3.4 omits a signature that starts with a zero byte (1 in 256).
        self.assertIn("in", (said("a-plain") for _ in range(5)))
        self.assertIn("Authorization Violation", said("a-revoked"))


def page(program, path):
    with urllib.request.urlopen(f"http://{program.monitoring}/{path}", timeout=30 * SLOWER) as got:
        return json.load(got)


class File(Tokens):
    """The operator JWT is in a separate file."""

    config = re.sub(r"operator: \S+", f'operator: "{FOLDER}/operator.jwt"', Tokens.config)


class Folder(unittest.TestCase):
    """One JWT file per account, as in nats-server's full resolver."""

    def test_accounts_come_and_go_with_a_reload(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-jwt-"))
        self.addCleanup(shutil.rmtree, folder)
        now = int(time.time())
        old = OPERATOR.token(ACCOUNT, "account", {"limits": {"conn": 0}}, iat=now - 10)

        def put(key, text):
            (folder / f"{key.public}.jwt").write_text(text, encoding="ascii")

        put(ACCOUNT, account(ACCOUNT) + "\n")
        put(nkey.Key("A", 7), account(OTHER))
        (folder / "notes.txt").write_text("not a token", encoding="ascii")
        program = Program(config=f"""operator: {OPERATOR.token(OPERATOR, "operator", {})}
resolver {{ type: full, dir: "{folder}", allow_delete: false, interval: "2m" }}
resolver_preload {{ {ACCOUNT.public}: {old} }}
""")
        self.addCleanup(program.close)
        self.assertIn("subject does not match its file name", program.said)
        other = OTHER.token(USER, "user", {"subs": -1, "payload": -1})
        client = log_in(program.port, user(USER), USER)
        self.addCleanup(client.close)
        self.assertEqual(client.flush(), b"")
        with log_in(program.port, other, USER) as refused:
            self.assertEqual(refused.until_closed(), VIOLATION)
        put(OTHER, account(OTHER))
        put(ACCOUNT, account(ACCOUNT, revocations={USER.public: now + 60}))
        program.signal(signal.SIGHUP)
        self.assertIn(b"User Authentication Revoked", client.until_closed())
        with log_in(program.port, other, USER) as admitted:
            self.assertEqual(admitted.flush(), b"")


class Claims(unittest.TestCase):
    LIMITS = {"subs": -1, "payload": -1, "conn": -1}
    TIER = {"disk_storage": 10**9, "mem_storage": 10**6, "streams": 1, "consumer": -1}

    def start(self, **accounts):
        self.program = Program(config=configuration(**accounts) + "jetstream {}\n")
        self.addCleanup(self.program.close)

    def client(self, key):
        client = jetstream.Client(self.program.port, connect=False)
        self.addCleanup(client.close)
        client.connect(jwt=key.token(USER, "user", {"subs": -1, "payload": -1}),
                       sig=USER.sign(client.info["nonce"]))
        return client

    def test_a_stream_above_both_limits(self):
        limits = {**self.LIMITS, **self.TIER, "disk_storage": 3000, "disk_max_stream_bytes": 1000}
        self.start(ACCOUNT=account(ACCOUNT, limits=limits))
        client = self.client(ACCOUNT)
        for size, code in (2000, 10122), (4000, 10122 if leatd.IS_FOUNDED else 10047):
            answer = client.api("STREAM.CREATE.S", {"name": "S", "max_bytes": size})
            self.assertEqual(answer["error"]["err_code"], code)

    def test_tiered_limits(self):
        self.start(
            ACCOUNT=account(ACCOUNT, limits={**self.LIMITS, "tiered_limits": {"R1": self.TIER}}),
            OTHER=account(OTHER, limits={**self.LIMITS, "tiered_limits": {"R3": self.TIER}}))
        client = self.client(ACCOUNT)
        client.must("STREAM.CREATE.A", {"name": "A"})
        self.assertEqual(client.api("STREAM.CREATE.B", {"name": "B"})["error"]["err_code"], 10027)
        tier = client.must("INFO")["tiers"]["R1"]
        self.assertEqual((tier["streams"], tier["limits"]["max_storage"]), (1, 10**9))
        self.assertIn(f"{OTHER.public}: JetStream is off because tiered_limits", self.program.said)

    def test_a_shared_import_names_the_client_without_its_token(self):
        self.start(
            ACCOUNT=account(ACCOUNT, exports=[{"type": "service", "subject": "ask"}]),
            OTHER=account(OTHER, imports=[
                {"type": "service", "subject": "ask", "account": ACCOUNT.public, "share": True}]))
        self.assertNotIn("share is not supported", self.program.said)
        exporter, importer = self.client(ACCOUNT), self.client(OTHER)
        requests = exporter.subscribe("ask")
        exporter.settle()
        importer.ask("ask")
        info = json.loads(exporter.next(requests).header("Nats-Request-Info"))
        self.assertEqual((info["acc"], info["user"]), (OTHER.public, USER.public))
        self.assertNotIn("jwt", info)

    def test_older_imports_and_chunked_answers(self):
        source = {"account": ACCOUNT.public}
        self.start(
            ACCOUNT=account(ACCOUNT, exports=[
                {"type": "stream", "subject": "news"},
                {"type": "service", "subject": "ask", "response_type": "Chunked"}]),
            OTHER=account(OTHER, imports=[
                {"type": "stream", "subject": "news", "to": "from", **source},
                {"type": "service", "subject": "local", "to": "ask", **source}]))
        exporter, importer = self.client(ACCOUNT), self.client(OTHER)
        requests, news = exporter.subscribe("ask"), importer.subscribe("from.news")
        exporter.settle()
        answers = importer.ask("local")
        reply = exporter.next(requests).reply
        for subject, sid, body in ((reply, answers, b"1"), (reply, answers, b"2"),
                                   ("news", news, b"3")):
            exporter.publish(subject, body)
            self.assertEqual(importer.next(sid).data, body)

    def test_an_account_that_is_not_valid_yet(self):
        self.start(ACCOUNT=OPERATOR.token(ACCOUNT, "account", {"limits": self.LIMITS},
                                          nbf=int(time.time()) + 3600))
        self.assertEqual(self.client(ACCOUNT).until_closed(), VIOLATION)


class Life(unittest.TestCase):
    """Events that close an established connection."""

    def start(self, config, *arguments):
        program = Program(*arguments, config=config)
        self.addCleanup(program.close)
        return program

    def client(self, program, token, key):
        client = log_in(program.port, token, key)
        self.addCleanup(client.close)
        client.flush()
        return client

    def test_an_operator_is_trusted_by_its_key(self):
        rest = configuration().partition("\n")[2]
        program = self.start(f'trusted_keys: ["{OPERATOR.public}"]\n{rest}')
        self.assertEqual(self.client(program, user(USER), USER).flush(), b"")
        with nats.Client(program.port) as client:
            self.assertEqual(client.until_closed(), VIOLATION)

    def test_nobody_logs_in_while_the_operator_is_not_valid(self):
        def config(*times):
            tokens = ", ".join(OPERATOR.token(OPERATOR, "operator", {}, **t) for t in times)
            return f"operator: [{tokens}]\n" + configuration().partition("\n")[2]

        now = int(time.time())
        program = self.start(config({"exp": now - 1}, {"exp": now + 3600}))
        earlier = self.client(program, user(USER), USER)
        program.configure(config({"exp": now - 1}, {"nbf": now + 3600}))
        program.signal(signal.SIGHUP)
        program.until("Reloaded server configuration")
        with log_in(program.port, user(SECOND), SECOND) as client:
            self.assertEqual(client.until_closed(), VIOLATION)
        self.assertEqual(earlier.flush(), b"")

    def test_healthz_reports_that_no_operator_is_valid(self):
        def health(*times):
            tokens = ", ".join(OPERATOR.token(OPERATOR, "operator", {}, **t) for t in times)
            program.configure(f"operator: [{tokens}]\n" + configuration().partition("\n")[2])
            program.signal(signal.SIGHUP)
            program.until("Reloaded server configuration")
            urllib.request.urlopen(f"http://127.0.0.1:{port}/healthz").close()
            try:
                urllib.request.urlopen(f"http://127.0.0.1:{port}/healthz?operators-valid=1").close()
            except urllib.error.HTTPError as error:
                with error:
                    return error.code, json.load(error)["error"]
            return 200, ""

        port, prefix = leatd.free_port(), f'trusted operator "{OPERATOR.public}" JWT '
        program = self.start(configuration(), "-m", port)
        self.assertEqual(health({"exp": 1}, {}), (200, ""))
        self.assertEqual(health({"exp": 1}, {"exp": 60}, {"nbf": 2**32}),
                         (503, prefix + "expired at 1970-01-01T00:01:00Z"))
        self.assertEqual(health({"nbf": 2**32}),
                         (503, prefix + "is not valid before 2106-02-07T06:28:16Z"))

    def test_files_with_which_nats_server_starts(self):
        program = self.start(f'trusted_keys: ["{OPERATOR.public}"]')
        with log_in(program.port, user(USER), USER) as client:
            self.assertEqual(client.until_closed(), VIOLATION)
        program = self.start("tls {}\nallow_non_tls: true\nmappings { a.* b.{{wildcard(1)}} }")
        with jetstream.Client(program.port) as client:
            self.assertEqual([client.info.get(name) for name in ("tls_available", "tls_required")],
                             [True, None])
            client.subscribe("b.>")
            client.publish("a.one")
            self.assertEqual(client.read().subject, "b.one")

    def test_keys_without_an_effect_and_other_algorithms(self):
        program = self.start(
            "max_connect_line: 8192, allowed_algorithms: [ML-DSA-44, ed25519-nkey]\n"
            f"accounts {{ A {{ nkey: {ACCOUNT.public}, "
            "jetstream { cluster_traffic: owner } } }")
        program.configure("allowed_algorithms: [ML-DSA-44]")
        program.signal(signal.SIGHUP)
        program.until("verifies only Ed25519")

    def test_a_token_expires(self):
        program = self.start(configuration())
        client = self.client(program, user(USER, exp=int(time.time()) + 2), USER)
        self.assertIn(b"-ERR 'User Authentication Expired'\r\n", client.until_closed())

    def test_a_distant_expiry_does_not_wrap_around(self):
        program = self.start(configuration())
        now = int(time.time())
        # Unchecked, these are a second from now in nanoseconds, and 1970 in milliseconds.
        distant = [self.client(program, user(USER, exp=exp), USER)
                   for exp in (now + 2**64 // 10**9 + 2, 2**64 // 1000 + 1)]
        self.client(program, user(USER, exp=int(time.time()) + 2), USER).until_closed()
        for client in distant:
            self.assertEqual(client.flush(), b"")

    def test_a_reload_revokes_users_and_removes_accounts(self):
        program = self.start(configuration())
        first = self.client(program, user(USER), USER)
        second = self.client(program, user(SECOND), SECOND)
        third = self.client(program, OTHER.token(USER, "user", {"subs": -1, "payload": -1}), USER)
        program.configure(configuration(
            ACCOUNT=account(ACCOUNT, revocations={USER.public: int(time.time()) + 5}),
            OTHER=account(OTHER, limits={"subs": -1, "payload": -1, "conn": 0})))
        program.signal(signal.SIGHUP)
        program.until("Reloaded server configuration")
        self.assertIn(b"-ERR 'User Authentication Revoked'\r\n", first.until_closed())
        self.assertIn(b"-ERR 'maximum account active connections exceeded'\r\n",
                      third.until_closed())
        second.send(b"SUB a 1\r\nPUB a 0\r\n\r\n")
        self.assertEqual(second.flush(), b"MSG a 1 0\r\n\r\n")
        with log_in(program.port, user(USER), USER) as client:
            self.assertEqual(client.until_closed(), VIOLATION)

    def test_a_default_sentinel_stands_for_a_missing_jwt(self):
        def whoami(**fields):
            with jetstream.Client(program.port, **fields) as client:
                return client.request("$SYS.REQ.USER.INFO").json()["data"]["user"]

        def sentinel(key):
            return f"{configuration()}default_sentinel: {user(key, claims={'bearer_token': True})}"
        program = self.start(sentinel(USER))
        forged = user(SECOND, claims={"bearer_token": True})[:-8] + "AAAAAAAA"
        self.assertEqual({whoami(), whoami(jwt="x"), whoami(jwt=forged)}, {USER.public})
        with log_in(program.port, user(SECOND), USER) as client:
            self.assertEqual(client.until_closed(), VIOLATION)
        program.configure(f"{configuration()}default_sentinel: {user(SECOND)}")
        program.signal(signal.SIGHUP)
        program.until("default sentinel must be a bearer token")
        program.configure(sentinel(SECOND))
        program.signal(signal.SIGHUP)
        program.until("Reloaded server configuration")  # it closes clients of the old sentinel
        case.eventually(lambda: whoami() == SECOND.public, 30 * SLOWER)
        program.configure(configuration())
        program.signal(signal.SIGHUP)
        case.eventually(lambda: self.is_refused(program), 30 * SLOWER)

    @staticmethod
    def is_refused(program):
        with nats.Client(program.port, 10 * SLOWER, connect=False) as client:
            client.send(b'CONNECT {"verbose":false}\r\nPING\r\n')
            return client.line() + b"\r\n" == VIOLATION

    def test_only_pinned_accounts_log_in(self):
        pinned = configuration() + "resolver_pinned_accounts: [%s]"
        program = self.start(pinned % ACCOUNT.public, "-m", "-1")
        other = OTHER.token(USER, "user", {"subs": -1, "payload": -1})
        client = self.client(program, user(USER), USER)
        with log_in(program.port, other, USER) as refused:
            self.assertEqual(refused.until_closed(), VIOLATION)
        self.assertEqual(page(program, "varz")["pinned_account_fails"], 1)
        program.configure(pinned % OTHER.public)
        program.signal(signal.SIGHUP)
        self.assertIn(VIOLATION, client.until_closed())
        self.client(program, other, USER)

    @unittest.skipUnless(os.path.exists("/usr/share/zoneinfo/Asia/Kolkata"), "no time zones")
    def test_hours_are_those_of_the_named_zone(self):
        def token(zone, offset_s, left_s=3600):
            start, end = (time.strftime("%H:%M:%S", time.gmtime(time.time() + offset_s + more_s))
                          for more_s in (-3600, left_s))
            return user(USER, claims={"times": [{"start": start, "end": end}],
                                      "times_location": zone})
        program = self.start(configuration())
        india_s = 5 * 3600 + 1800
        for zone, offset_s in (("Asia/Kolkata", 0), ("UTC", india_s), ("Asia/Atlantis", 0),
                               ("Asia", 0), ("../zoneinfo/UTC", 0), ("tzdata.zi", 0)):
            with log_in(program.port, token(zone, offset_s), USER) as refused:
                self.assertEqual(refused.until_closed(), VIOLATION, zone)
        stays = self.client(program, token("Asia/Kolkata", india_s), USER)
        removed = self.client(program, OTHER.token(USER, "user", {}), USER)
        program.configure(re.sub(f"{OTHER.public}: .*", "", configuration()))
        program.signal(signal.SIGHUP)
        self.assertIn(VIOLATION, removed.until_closed())
        self.assertEqual(stays.flush(), b"")
        # A login that is delayed beyond the end of the hours is refused instead.
        with log_in(program.port, token("Asia/Kolkata", india_s, 2), USER) as client:
            self.assertRegex(client.until_closed(), b"Expired|Authorization Violation")

    def test_a_strict_operator_requires_signing_keys(self):
        signer, own = nkey.Key("O", 6), nkey.Key("A", 7)
        strict = {"strict_signing_key_usage": True, "signing_keys": [signer.public]}
        signed = signer.token(ACCOUNT, "account", {"signing_keys": [own.public]})
        program = self.start(f"operator: {OPERATOR.token(OPERATOR, 'operator', strict)}\n"
                             + configuration(ACCOUNT=signed).partition("\n")[2])
        self.assertIn(f"{OTHER.public}: no trusted operator has signed it", program.said)
        self.client(program, own.token(USER, "user", {"issuer_account": ACCOUNT.public}), USER)
        for token in user(USER), OTHER.token(USER, "user", {}):
            with log_in(program.port, token, USER) as client:
                self.assertEqual(client.until_closed(), VIOLATION)

    def test_names_and_issuers_are_reported(self):
        config = configuration(OTHER=OPERATOR.token(OTHER, "account", {}, exp=1))
        program = self.start(f"{config}system_account: {ACCOUNT.public}", "-m", "-1")
        self.assertNotIn("trusted_operators", json.dumps(page(program, "varz")))
        for key in ACCOUNT, OTHER:
            detail = page(program, f"accountz?acc={key.public}")["account_detail"]
            self.assertEqual((detail.get("issuer_key"), detail["name_tag"], detail["expired"]),
                             (None, key.public, key is OTHER))
        token = user(USER, name="ann", exp=int(time.time()) + 3600, claims={"bearer_token": True})
        with jetstream.Client(program.port, jwt=token) as client:
            varz = client.request("$SYS.REQ.SERVER.PING.VARZ").json()["data"]
            self.assertEqual(varz["trusted_operators_jwt"], [config.split()[1]])
            self.assertEqual(varz["trusted_operators_claim"][0]["sub"], OPERATOR.public)
            detail = client.request(f"$SYS.REQ.ACCOUNT.{OTHER.public}.INFO").json()["data"]
            self.assertEqual((detail["issuer_key"], detail["name_tag"]),
                             (OPERATOR.public, "account"))
            events = client.subscribe("$SYS.ACCOUNT.*.CONNECT")
            me = client.request("$SYS.REQ.USER.INFO").json()["data"]
            self.assertEqual((me["user_name"], me["account_name"]), ("ann", "account"))
            self.assertTrue(0 < me["expires"] <= 3600 * 10**9, me)
            client.settle()
            self.client(program, user(SECOND), SECOND)
            self.assertEqual(client.next(events).json()["client"]["issuer_key"], ACCOUNT.public)

    def test_the_pages_show_the_operator_after_a_login(self):
        program = self.start(configuration() + """monitoring { login: true }
            kafka { listen: none, users { ann: a } }""", "-m", "-1")
        request = urllib.request.Request(f"http://{program.monitoring}/varz",
                                         headers={"Authorization": "Basic YW5uOmE="})
        with urllib.request.urlopen(request, timeout=30 * SLOWER) as got:
            self.assertEqual(json.load(got)["trusted_operators_claim"][0]["sub"], OPERATOR.public)

    def test_what_clients_are_told(self):
        program = self.start(configuration())
        client = log_in(program.port, user(USER), USER)
        self.addCleanup(client.close)
        client.send(b"PING\r\n")
        self.assertEqual(client.line(), b"PONG")
        self.assertEqual(json.loads(client.line()[5:])["remote_account"], ACCOUNT.public)


if __name__ == "__main__":
    unittest.main()
