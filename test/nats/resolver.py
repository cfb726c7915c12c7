#!/usr/bin/env python3
"""Account resolvers: JWTs are fetched from a web server, or pushed by the operator."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import os
import pathlib
import shutil
import signal
import tempfile
import threading
import time
import unittest
import unittest.mock

from lib import case
from lib import leatd
from lib import nats
from lib import nkey
from lib import pki
from lib import pushes
from lib import web
from lib.nats_cases.program import Program

SLOWER = case.SLOWER
VIOLATION = b"-ERR 'Authorization Violation'\r\n"
PATH = "/jwt/v1/accounts/"
OPERATOR, STRANGER = nkey.Key("O", 1), nkey.Key("O", 9)
SHOP, BANK, MAIL = nkey.Key("A", 2), nkey.Key("A", 3), nkey.Key("A", 4)
USER, SECOND = nkey.Key("U", 5), nkey.Key("U", 6)
UNLIMITED = {"subs": -1, "payload": -1, "conn": -1}


def account(key, signer=OPERATOR, **options):
    claims = {"limits": UNLIMITED, **options.pop("claims", {})}
    return signer.token(key, "account", claims, **options).encode()


def log_in(port, owner, key=USER):
    client = nats.Client(port, 30 * SLOWER, connect=False)
    client.connect(jwt=owner.token(key, "user", {"subs": -1, "payload": -1}),
                   sig=key.sign(client.info["nonce"]))
    return client


class ResolverTest(unittest.TestCase):
    """Each test has its own server and web site."""

    def site(self, certificate=None):
        site = web.Site(certificate)
        self.addCleanup(site.close)
        site.pages[PATH] = b""
        return site

    def start(self, site, more="", operator=None):
        operator = operator or OPERATOR.token(OPERATOR, "operator", {})
        resolver = f"resolver: URL({site.url(PATH)})" if site else ""
        program = Program(config=f"operator: {operator}\n{resolver}\n{more}\n")
        self.addCleanup(program.close)
        return program

    def put(self, site, *accounts):
        for key, token in accounts:
            site.pages[PATH + key.public] = token

    def enter(self, program, owner, key=USER):
        client = log_in(program.port, owner, key)
        self.addCleanup(client.close)
        self.assertEqual(client.flush(), b"")
        return client

    def assert_out(self, program, owner, key=USER):
        with log_in(program.port, owner, key) as client:
            self.assertEqual(client.until_closed(), VIOLATION)

    def stop(self, program):
        program.signal(signal.SIGTERM)
        words = program.process.stdout.read().decode()
        self.assertEqual(program.wait(), 0, words)

    def test_accounts_are_fetched_when_needed(self):
        site = self.site()
        self.put(site, (SHOP, account(SHOP)), (BANK, account(BANK, STRANGER)),
                 (MAIL, account(SHOP)))
        program = self.start(site)
        first, second = self.enter(program, SHOP), self.enter(program, SHOP, SECOND)
        first.send(b"SUB a 1\r\n")
        first.flush()
        second.send(b"PUB a 1\r\nx\r\n")
        self.assertEqual(first.message(), (b"MSG a 1 1", b"x"))
        self.assertEqual(site.asked.count(PATH + SHOP.public), 1)
        for owner in (BANK, MAIL, nkey.Key("A", 7)):
            self.assert_out(program, owner)
        self.assertEqual(site.asked.count(PATH), 1)
        self.stop(program)

    def test_an_account_with_an_invalid_activation_token_is_fetched(self):
        site = self.site()
        imports = [{"subject": "u", "account": BANK.public, "type": "stream", "token": "old"}]
        self.put(site, (SHOP, account(SHOP, claims={"imports": imports})))
        self.enter(self.start(site), SHOP)

    def test_many_at_once(self):
        site = self.site()
        owners = [nkey.Key("A", number) for number in range(10, 110)]
        self.put(site, *((owner, account(owner)) for owner in owners))
        program = self.start(site)
        clients = [log_in(program.port, owner) for owner in owners for _ in range(2)]
        for client in clients:
            self.addCleanup(client.close)
            self.assertEqual(client.flush(), b"")
        self.assertEqual(len(site.asked), len(set(site.asked)))

    def test_imports_bring_their_accounts(self):
        site = self.site()
        exports = [{"name": "t", "subject": "ticks.>", "type": "stream"}]
        imports = [{"name": "t", "subject": "ticks.>", "account": BANK.public, "type": "stream"},
                   {"name": "u", "subject": "u", "account": MAIL.public, "type": "stream"}]
        self.put(site, (SHOP, account(SHOP, claims={"imports": imports})),
                 (BANK, account(BANK, claims={"exports": exports})))
        program = self.start(site)
        importer = self.enter(program, SHOP)
        importer.send(b"SUB ticks.> 1\r\n")
        importer.flush()
        exporter = self.enter(program, BANK)
        exporter.send(b"PUB ticks.one 1\r\nt\r\n")
        self.assertEqual(importer.message(), (b"MSG ticks.one 1 1", b"t"))
        program.until("ignoring parts of accounts")

    def test_an_expired_account_is_fetched_again(self):
        site = self.site()
        self.put(site, (SHOP, account(SHOP, exp=int(time.time()) + 3)), (BANK, account(BANK)))
        program = self.start(site)
        client, other = self.enter(program, SHOP), self.enter(program, BANK)
        self.assertIn(b"Expired", client.until_closed())
        self.put(site, (SHOP, account(SHOP)))
        self.enter(program, SHOP)
        self.assertEqual(other.flush(), b"")

    def test_a_reload_fetches_all_again(self):
        site = self.site()
        self.put(site, (SHOP, account(SHOP)), (BANK, account(BANK)), (MAIL, account(MAIL)))
        program = self.start(site)
        first, second = self.enter(program, SHOP), self.enter(program, SHOP, SECOND)
        gone, same = self.enter(program, BANK), self.enter(program, MAIL)
        revocations = {USER.public: int(time.time()) + 5}
        self.put(site, (SHOP, account(SHOP, claims={"revocations": revocations})), (BANK, 404),
                 (MAIL, 500))
        program.signal(signal.SIGHUP)
        self.assertIn(b"-ERR 'User Authentication Revoked'\r\n", first.until_closed())
        self.assertIn(b"-ERR 'Account Authentication Expired'\r\n", gone.until_closed())
        self.assertEqual(second.flush(), b"")
        self.assertEqual(same.flush(), b"")
        self.assert_out(program, SHOP)
        self.enter(program, MAIL)

    def test_a_slow_server(self):
        site = self.site()
        gate = threading.Event()
        self.addCleanup(gate.set)
        site.pages[PATH + SHOP.public] = lambda: gate.wait(60) and account(SHOP)
        program = self.start(site)
        with log_in(program.port, SHOP) as client:
            self.assertTrue(site.wait_for(PATH + SHOP.public, 1, 30 * SLOWER))
            gate.set()
            self.assertEqual(client.flush(), b"")
        site.pages[PATH + BANK.public] = lambda: threading.Event().wait(5 * SLOWER) or b""
        self.assert_out(program, BANK)
        program.until("the account resolver is unreachable: no complete response within 2000")

    def test_the_end_while_a_login_waits(self):
        site = self.site()
        gate = threading.Event()
        self.addCleanup(gate.set)
        site.pages[PATH + SHOP.public] = lambda: gate.wait(60) and b""
        program = self.start(site)
        with log_in(program.port, SHOP):
            self.assertTrue(site.wait_for(PATH + SHOP.public, 1, 30 * SLOWER))
            self.stop(program)

    def test_https(self):
        folder = tempfile.mkdtemp(prefix="leat-resolver-")
        self.addCleanup(shutil.rmtree, folder)
        authority = pki.Authority(folder)
        site = self.site(authority.sign("site"))
        self.put(site, (SHOP, account(SHOP)))
        program = self.start(site, f'resolver_tls {{ ca_file: "{authority.certificate}" }}')
        self.enter(program, SHOP)
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=str(authority.certificate)):
            self.enter(self.start(site), SHOP)
        # On a busy machine, parsing the system's bundle can outlast the resolver's timeout.
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=os.devnull):
            program = self.start(site)
        if "is unreachable" not in program.said:  # it can precede the end of the start
            program.until("is unreachable")
        self.assertIn("TLS handshake error: unable to get local issuer", program.said)
        self.assert_out(program, SHOP)

    def test_the_operator_names_the_server(self):
        site = self.site()
        self.put(site, (SHOP, account(SHOP)))
        claims = {"account_server_url": site.url("/jwt/v1")}
        self.enter(self.start(None, operator=OPERATOR.token(OPERATOR, "operator", claims)), SHOP)

    def test_the_system_account_updates_the_accounts_in_use(self):
        site = self.site()
        self.put(site, (pushes.SYSTEM, account(pushes.SYSTEM)),
                 (SHOP, account(SHOP, iat=1, claims={"imports": [
                     {"subject": "u", "account": MAIL.public, "type": "stream"}]})))
        program = self.start(site, f"system_account: {pushes.SYSTEM.public}")
        client = self.enter(program, SHOP)
        self.put(site, (MAIL, account(MAIL)))
        self.enter(program, MAIL)  # although the fetch for its importer has just failed
        with pushes.Client(program.port) as admin:
            self.assertIn("data", admin.claims("SERVER.PING.VARZ"))
            revoked = account(SHOP, claims={"revocations": {"*": int(time.time()) + 60}})
            self.assertEqual(admin.change(f"ACCOUNT.{SHOP.public}.CLAIMS.UPDATE", revoked),
                             "jwt updated")
            self.assertEqual(admin.change(f"ACCOUNT.{BANK.public}.CLAIMS.UPDATE", account(BANK)),
                             "jwt update skipped")
        self.assertIn(b"User Authentication Revoked", client.until_closed())


class Full(unittest.TestCase):
    """The directory does not exist at first, and the system account has no JWT."""

    COUNT = 3 if leatd.IS_FOUNDED else 1

    def setUp(self):
        parent = tempfile.mkdtemp(prefix="leat-jwt-")
        self.addCleanup(shutil.rmtree, parent)
        self.folder = pathlib.Path(parent) / "nats" / "jwt"

    def start(self, *options):
        self.program = Program(config=pushes.configuration(self.folder, *options) + "jetstream {}")
        self.addCleanup(self.program.close)
        self.admin = self.enter(pushes.SYSTEM)

    def enter(self, owner):
        client = pushes.Client(self.program.port, owner)
        self.addCleanup(client.close)
        client.settle()
        return client

    def assert_out(self, owner):
        with pushes.Client(self.program.port, owner) as client:
            self.assertEqual(client.until_closed(), VIOLATION)

    def push(self, token):
        return self.admin.push(token, self.COUNT)

    def delete(self, token):
        return self.admin.delete(token, self.COUNT)

    def test_pushes_apply_at_once_and_survive_a_kill(self):
        self.start()
        self.assert_out(SHOP)
        shop, bank = pushes.revoking(SHOP, 2), pushes.account(BANK)
        self.assertEqual(self.push(pushes.account(SHOP, 1)), "jwt updated")
        self.assertEqual(self.admin.change(f"ACCOUNT.{BANK.public}.CLAIMS.UPDATE", bank, self.COUNT,
                                           [("A", "b")]), "jwt updated")
        client, other = self.enter(SHOP), self.enter(BANK)
        self.assertEqual(self.push(shop), "jwt updated")
        self.assertIn(b"User Authentication Revoked", client.until_closed())
        self.assertEqual(other.settle(), [])
        self.program.close()
        self.start()
        self.assert_out(SHOP)
        self.enter(BANK)
        self.assertEqual(self.admin.listed(), {SHOP.public, BANK.public})
        self.assertEqual(self.admin.pack(), {SHOP.public: shop, BANK.public: bank})
        digests = (hashlib.sha256(token.encode()).digest() for token in (shop, bank))
        self.assertEqual(self.admin.pack(bytes(a ^ b for a, b in zip(*digests))), {})
        for key, token in (BANK, bank), (MAIL, ""):
            found = self.admin.request(f"$SYS.REQ.ACCOUNT.{key.public}.CLAIMS.LOOKUP")
            self.assertEqual((found.status, found.data.decode()), ("", token))

    def test_a_stricter_scope_applies_to_an_open_connection(self):
        def scoped(step, **template):
            return pushes.account(SHOP, step, signing_keys=[{
                "kind": "user_scope", "key": BANK.public, "role": "r",
                "template": {"subs": -1, "payload": -1, **template}}])
        self.start()
        self.assertEqual(self.push(scoped(1)), "jwt updated")
        client = self.enterContext(nats.Client(self.program.port, 30 * SLOWER, connect=False))
        client.connect(jwt=BANK.token(USER, "user", {"issuer_account": SHOP.public}),
                       sig=USER.sign(client.info["nonce"]))
        client.send(b"PUB secret 0\r\n\r\n")
        self.assertEqual(client.flush(), b"")
        self.assertEqual(self.push(scoped(2, pub={"deny": ["secret"]})), "jwt updated")
        client.send(b"PUB secret 0\r\n\r\n")
        self.assertIn(b"Permissions Violation", client.flush())

    def test_refused_changes_leave_the_account(self):
        self.start("type: full, limit: 1")
        token = pushes.account(SHOP, 5)
        self.assertEqual(self.push(token), "jwt updated")
        twice = {"a": [{"subject": "b", "weight": 50}] * 2}
        for why, refused in {
                "three parts": "", "signature is wrong": token[:-8] + "AAAAAAAA",
                "wrong type": SHOP.token(USER, "user", {}),
                "not signed by a trusted operator": pushes.account(SHOP, 6, STRANGER),
                "issuer or signature is not valid": pushes.account(SHOP, 6, SHOP),
                "issued in the future": pushes.account(SHOP, 10**6),
                "has a newer JWT": pushes.revoking(SHOP, 4),
                "duplicate entry": pushes.account(SHOP, 6, mappings=twice),
                "store is full": pushes.account(BANK)}.items():
            self.assertIn(why, self.push(refused))
        self.assertIn("subject does not match", self.admin.change(
            f"ACCOUNT.{BANK.public}.CLAIMS.UPDATE", pushes.revoking(SHOP, 6)))
        self.assertIn("delete must be enabled", self.delete(pushes.deletion([SHOP], 6)))
        client = self.enter(SHOP)
        for subject in "UPDATE", "LIST", "PACK", "DELETE":
            answer = client.request(f"$SYS.REQ.CLAIMS.{subject}", pushes.revoking(SHOP, 6))
            self.assertEqual(answer.status, "503")
        self.assertEqual([(path.name, path.read_text("ascii")) for path in self.folder.iterdir()],
                         [(f"{SHOP.public}.jwt", token)])

    def test_a_deleted_account_keeps_its_streams(self):
        self.start()
        self.push(pushes.account(SHOP, 1))
        client = self.enter(SHOP)
        client.must("STREAM.CREATE.S", {"name": "S"})
        self.assertEqual(client.request("S", b"kept").json()["seq"], 1)
        for why, refused in {"not trusted": pushes.deletion([SHOP], 2, STRANGER),
                             "not self signed": pushes.deletion([SHOP], 2, STRANGER, OPERATOR),
                             "malformed request": pushes.deletion([SHOP, USER], 2),
                             "issued in the future": pushes.deletion([SHOP], 10**6),
                             "system account": pushes.deletion([SHOP, pushes.SYSTEM], 2),
                             "issued after this request": pushes.deletion([SHOP], 0)}.items():
            self.assertIn(why, self.delete(refused))
        self.assertEqual(client.settle(), [])
        self.assertEqual(self.delete(pushes.deletion([SHOP, BANK], 2)), "deleted 2 accounts")
        self.assertIn(b"Account Authentication Expired", client.until_closed())
        self.assertEqual([path.name for path in self.folder.glob("A*")],
                         [f"{SHOP.public}.jwt.deleted"])
        self.assertIn("was deleted after this JWT", self.push(pushes.account(SHOP, 1)))
        self.assert_out(SHOP)
        self.assertEqual(self.push(pushes.account(SHOP, 3)), "jwt updated")
        self.assertEqual(self.enter(SHOP).must("STREAM.INFO.S")["state"]["messages"], 1)

    def test_a_hard_deletion_survives_a_kill(self):
        self.start("type: full, allow_delete: true, hard_delete: true")
        for step in -1, 1:  # JetStream also returns to an account that had no streams
            self.push(pushes.account(SHOP, step))
            self.assertEqual(self.enter(SHOP).must("INFO")["streams"], 0)
            self.assertEqual(self.delete(pushes.deletion([SHOP], step + 1)), "deleted 1 accounts")
        self.assertEqual(list(self.folder.glob("A*")), [])
        self.program.close()
        self.start()
        self.assertIn("was deleted after this JWT", self.push(pushes.account(SHOP, 1)))

    def test_a_repeated_deletion_is_stored_once(self):
        self.start()
        token = pushes.deletion([SHOP], 1)
        # The last character of a signature has four bits that carry nothing.
        for spelling in token, token[:-1] + chr(ord(token[-1]) + 1):
            self.assertEqual(self.delete(spelling), "deleted 1 accounts")
        self.assertEqual(len(list(self.folder.glob("*.deletion"))), 1)

    def test_requests_through_an_import_get_their_own_responses(self):
        self.start()
        subject = "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP"
        imported = {"subject": subject, "local_subject": "find.*", "type": "service",
                    "account": pushes.SYSTEM.public}
        self.push(pushes.account(pushes.SYSTEM, exports=[{"subject": subject, "type": "service"}]))
        tokens = {SHOP: pushes.account(SHOP, imports=[imported]), BANK: pushes.account(BANK)}
        for token in tokens.values():
            self.push(token)
        client = self.enter(SHOP)
        sids = {key: client.subscribe(f"in.{key.public}") for key in tokens}
        client.send("".join(f"PUB find.{key.public} in.{key.public} 0\r\n\r\n"
                            for key in tokens).encode())
        for key, token in tokens.items():
            self.assertEqual(client.next(sids[key]).data.decode(), token)

    def test_a_retired_signing_key_does_not_block_its_accounts(self):
        self.start()
        plain = pushes.configuration(self.folder) + "jetstream {}"
        operator = pushes.OPERATOR.token(pushes.OPERATOR, "operator",
                                         {"signing_keys": [STRANGER.public]})
        self.program.configure(f"operator: {operator}\n" + plain.partition("\n")[2])
        self.program.signal(signal.SIGHUP)
        case.eventually(lambda: self.push(pushes.account(SHOP, 5, STRANGER)) == "jwt updated",
                        30 * SLOWER)
        client = self.enter(SHOP)
        self.program.configure(plain)
        self.program.signal(signal.SIGHUP)
        client.until_closed()
        case.eventually_equal(self.admin.listed, set(), 30 * SLOWER)
        self.assertEqual(self.push(pushes.account(SHOP, 1)), "jwt updated")

    def test_the_directory_decides_at_a_reload(self):
        self.start()
        for key in SHOP, BANK:
            self.push(pushes.account(key))
        shop, bank = self.enter(SHOP), self.enter(BANK)
        moved = self.folder.rename(self.folder.with_name("moved"))
        self.assertIn("cannot use the directory", self.push(pushes.revoking(SHOP, 1)))
        self.program.signal(signal.SIGHUP)
        self.program.until("the resolver directory is missing")
        self.assertEqual(bank.settle(), [])
        (moved / f"{BANK.public}.jwt").write_text(pushes.revoking(BANK, 0), encoding="ascii")
        moved.rename(self.folder)
        self.program.signal(signal.SIGHUP)
        self.assertIn(b"User Authentication Revoked", bank.until_closed())
        self.assertEqual(shop.settle(), [])

    def test_a_damaged_jwt_of_the_system_account_admits_nobody(self):
        self.folder.mkdir(parents=True)
        (self.folder / f"{pushes.SYSTEM.public}.jwt").write_text("ey", encoding="ascii")
        self.program = Program(config=pushes.configuration(self.folder))
        self.addCleanup(self.program.close)
        self.assert_out(pushes.SYSTEM)


if __name__ == "__main__":
    unittest.main()
