#!/usr/bin/env python3
"""Operator mode with a URL resolver: account JWTs are fetched from a web server."""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import signal
import tempfile
import threading
import time
import unittest
import unittest.mock

from lib import case
from lib import nats
from lib import nkey
from lib import pki
from lib import web
from server import Program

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
        program = self.start(site)
        program.until("is unreachable: TLS handshake error: unable to get local issuer")
        self.assert_out(program, SHOP)

    def test_the_operator_names_the_server(self):
        site = self.site()
        self.put(site, (SHOP, account(SHOP)))
        claims = {"account_server_url": site.url("/jwt/v1")}
        self.enter(self.start(None, operator=OPERATOR.token(OPERATOR, "operator", claims)), SHOP)


if __name__ == "__main__":
    unittest.main()
