#!/usr/bin/env python3
"""Exports and imports in account JWTs: authorization, latency and traces."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import shutil
import tempfile
import time
import unittest

from lib import jetstream
from lib import nkey
from lib.nats_cases.operators import ACCOUNT
from lib.nats_cases.operators import OPERATOR
from lib.nats_cases.operators import OTHER
from lib.nats_cases.operators import USER
from lib.nats_cases.operators import account
from lib.nats_cases.program import Program

SIGNER, STRANGER, SYSTEM = nkey.Key("A", 11), nkey.Key("A", 12), nkey.Key("A", 13)
NOW = int(time.time())


def activation(subject, issuer=ACCOUNT, to=OTHER, claims=None, **options):
    return issuer.token(to, "activation", {"subject": subject, "kind": "stream", **(claims or {})},
                        **options)


FOR_ACCOUNT = {"issuer_account": ACCOUNT.public}
# The token with which OTHER imports private.NAME.
ADMITTED = {
    "plain": activation("private.plain"),
    "wide": activation("private.*", exp=NOW + 86400),
    "signer": activation("private.signer", SIGNER, claims=FOR_ACCOUNT),
}
REFUSED = {
    "none": "",
    "forged": activation("private.forged").rpartition(".")[0] + "." + STRANGER.sign("other"),
    "stranger": activation("private.stranger", STRANGER),
    "pretender": activation("private.pretender", STRANGER, claims=FOR_ACCOUNT),
    "stolen": activation("private.stolen", to=STRANGER),
    "subject": activation("private.plain"),
    "kind": activation("private.kind", claims={"kind": "service"}),
    "expired": activation("private.expired", exp=NOW - 10),
    "early": activation("private.early", nbf=NOW + 86400),
    "revoked": activation("private.revoked", iat=NOW - 200),
}
EXPORTS = [
    {"type": "stream", "subject": "private.*", "token_req": True,
     "revocations": {OTHER.public: NOW - 100}},
    {"type": "stream", "subject": "own.*", "account_token_position": 2},
    {"type": "stream", "subject": "pair.*.*"},
    {"type": "service", "subject": "ask", "allow_trace": True,
     "service_latency": {"sampling": "headers", "results": "measured"}},
]


def stream(subject, **claims):
    return {"type": "stream", "subject": subject, "account": ACCOUNT.public, **claims}


IMPORTS = [
    *(stream(f"private.{name}", token=token) for name, token in (ADMITTED | REFUSED).items()),
    *(stream(f"own.{name}") for name in (OTHER.public, STRANGER.public, "*")),
    stream("pair.*.*", local_subject="swapped.$2.$1"),
    {"type": "service", "subject": "ask", "account": ACCOUNT.public},
    *({"type": "service", "subject": f"$SYS.REQ.ACCOUNT.{key.public}.CONNZ",
       "local_subject": local, "account": SYSTEM.public}
      for key, local in ((OTHER, "mine"), (ACCOUNT, "theirs"))),
]


class Claims(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-jwt-"))
        cls.addClassCleanup(shutil.rmtree, folder)
        for key, claims in ((ACCOUNT, {"exports": EXPORTS, "signing_keys": [SIGNER.public]}),
                            (OTHER, {"imports": IMPORTS, "trace": {"dest": "parents"}}),
                            (SYSTEM, {})):
            (folder / f"{key.public}.jwt").write_text(account(key, **claims), encoding="ascii")
        cls.program = Program(config=f"""operator: {OPERATOR.token(OPERATOR, "operator", {})}
system_account: {SYSTEM.public}
resolver {{ type: full, dir: "{folder}" }}
""")
        cls.addClassCleanup(cls.program.close)

    def client(self, key):
        client = jetstream.Client(self.program.port, connect=False)
        self.addCleanup(client.close)
        client.connect(jwt=key.token(USER, "user", {"subs": -1, "payload": -1}),
                       sig=USER.sign(client.info["nonce"]))
        return client

    def imported(self, *subjects):
        """Returns those of the exporter's subjects that reach the importer."""
        exporter, importer = self.client(ACCOUNT), self.client(OTHER)
        sid = importer.subscribe(">")
        importer.settle()
        for subject in (*subjects, "pair.end.the"):
            exporter.publish(subject)
        return list(iter(lambda: importer.next(sid).subject, "swapped.the.end"))

    def test_a_private_export_needs_a_valid_activation(self):
        self.assertEqual(self.imported(*(f"private.{name}" for name in ADMITTED | REFUSED)),
                         [f"private.{name}" for name in ADMITTED])

    def test_an_importer_gets_only_its_own_token(self):
        self.assertEqual(self.imported(f"own.{STRANGER.public}", f"own.{OTHER.public}", "own.*"),
                         [f"own.{OTHER.public}"])

    def test_an_account_imports_only_its_own_connections(self):
        client = self.client(OTHER)
        self.assertIn("connections", client.next(client.ask("mine")).json()["data"])
        self.assertEqual(client.next(client.ask("theirs")).status, "503")

    def test_a_push_with_a_misused_token_is_refused(self):
        system = self.client(SYSTEM)
        token = account(STRANGER, imports=[stream("private.plain", token=ADMITTED["plain"])])
        response = system.next(system.ask("$SYS.REQ.CLAIMS.UPDATE", token)).json()
        self.assertIn("issued to another account", response["error"]["description"])

    def test_latency_and_traces(self):
        exporter, importer = self.client(ACCOUNT), self.client(OTHER)
        requests, results = exporter.subscribe("ask"), exporter.subscribe("measured")
        traces = importer.subscribe("parents")
        exporter.settle()
        importer.ask("ask", headers=(("traceparent", "00-a-b-01"),))
        exporter.publish(exporter.next(requests).reply)
        self.assertEqual(exporter.next(results).json()["status"], 200)
        delivery = importer.next(traces).json()["events"][-1]
        self.assertEqual((delivery["type"], delivery["acc"]), ("eg", ACCOUNT.public))


if __name__ == "__main__":
    unittest.main()
