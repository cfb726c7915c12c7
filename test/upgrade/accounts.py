"""An account that had no ACLs before 0.7 keeps what it could do, gains nothing, and closes once."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest

from lib import case
from lib import command
from lib import jetstream
from lib import nkey
from lib.upgrade import make
from lib.upgrade import secured
from lib.upgrade.accounts import SAMPLE
from lib.upgrade.accounts import SHOP
from lib.upgrade.accounts import is_open

TOPIC_DENIED = 29
OPERATOR, USER = nkey.Key("O", 1), nkey.Key("U", 2)
NKEY_USER = f"jetstream: enabled, users: [{{ nkey: {USER.public} }}]"


class AccountsTest(unittest.TestCase):
    def setUp(self):
        self.server = secured.Server()
        self.addCleanup(self.server.close)
        make.unpack(self.server, SAMPLE)
        self.others = "\n".join(line for line in self.server.config.splitlines()
                                if not line.startswith(("accounts", "authorization")))

    def start(self, accounts, listed=()):
        """Starts or restarts the server, and waits until it has listed these accounts as open."""
        if self.server.is_alive():
            self.server.kill()
        self.server.config = f"{self.others}\n{accounts}"
        self.server.start()
        for name in listed:
            case.eventually(lambda n=name: any(f"{n} had no ACLs" in line
                                               for line in self.server.lines), secured.TIMEOUT_S)

    def nats(self, user):
        return self.enterContext(self.server.nats(user))

    def signed(self, **login):
        client = self.enterContext(jetstream.Client(self.server.nats_port, connect=False))
        client.connect(sig=USER.sign(client.info["nonce"]), **login)
        return client

    def assert_has_streams(self, client):
        client.must("STREAM.CREATE.more", {"name": "more", "subjects": ["other.>"]})
        self.assertEqual(client.request("other.a", "x").json()["seq"], 1)

    def doctor(self):
        return command.run(
            self.server.address, "doctor", f"--http=127.0.0.1:{self.server.http_port}",
            "-Xsecurity.protocol=sasl_plaintext", "-Xsasl.mechanism=PLAIN", "-Xsasl.username=kate",
            "-Xsasl.password=k").out

    def test_nats_keeps_every_right_and_the_other_ports_gain_none(self):
        self.start(f"accounts {{ {SHOP} }}", ["SHOP"])
        self.start(f"accounts {{ {SHOP} }}")
        client = self.nats("mia")
        self.assert_has_streams(client)
        self.assertEqual(client.request("jobs.mia", "x").json()["stream"], "jobs")
        self.server.leat("topic", "create", "later", user="ann")
        for topic in "jobs", "more", "private", "later":
            with self.server.kafka("mia") as kafka:
                self.assertEqual(kafka.fetch(topic, 0, 0)[0], TOPIC_DENIED, topic)
            status, text = self.server.http("POST", "/api/v1/sql",
                                            {"sql": f"SELECT count(*) FROM {topic}"}, user="mia")
            self.assertNotEqual(status, 200, text)
        adoption = {"name": "later", "subjects": ["later.>"], "metadata": {"leat.adopt": "true"}}
        self.assertIn("error", client.api("STREAM.CREATE.later", adoption))
        self.nats("ann").must("STREAM.CREATE.later", adoption)
        self.assertFalse(json.loads(self.server.leat("acl", "list", "--format=json", user="ann")))

    def test_the_first_acl_closes_it_for_good(self):
        self.start(f"accounts {{ {SHOP} }}", ["SHOP"])
        self.assertIn("the account SHOP has had no ACLs", self.doctor())
        self.assertIn("until it gets one", self.server.http(
            "GET", "/api/v1/acls/why?user=mia&operation=read&kind=topic&name=jobs", user="ann")[1])
        self.server.leat("acl", "allow", "ann", "read", "orders", user="ann")
        self.assertFalse(is_open(self.nats("mia")))
        self.server.leat("acl", "delete", "ann", "--yes", user="ann")
        self.assertFalse(is_open(self.nats("mia")))
        self.start(f"accounts {{ {SHOP} }}")
        self.assertFalse(is_open(self.nats("mia")))
        self.assertNotIn("SHOP", self.doctor())

    def test_a_mask_cannot_be_granted_in_it(self):
        self.start(f"accounts {{ {SHOP} }}", ["SHOP"])
        mask = {"name": "m", "unchecked": True,
                "definition": {"topic": "jobs", "rules": ["card=null"]}}
        self.assertEqual(self.server.http("POST", "/api/v1/masks/create", mask, user="ann")[0], 200)
        self.assertIn("Create its ACLs first", self.server.http(
            "POST", "/api/v1/masks/allow", {"name": "m", "user": "mia"}, user="ann")[1])

    def test_only_the_accounts_of_that_time_are_open(self):
        """SHOP is known by its topics alone, like an account that a resolver has yet to fetch."""
        self.start("", ["SHOP"])
        self.start(f"accounts {{ {SHOP}, NEW {{ {NKEY_USER} }} }}")
        self.assertTrue(is_open(self.nats("mia")))
        self.assertFalse(is_open(self.signed(nkey=USER.public)))

    def test_an_account_of_nkey_users_with_a_long_name(self):
        name = 70 * "A"
        accounts = f"accounts {{ {name} {{ {NKEY_USER} }} }}"
        self.start(accounts, [name])
        self.start(accounts)
        self.assert_has_streams(self.signed(nkey=USER.public))

    def test_earlier_and_later_accounts_of_jwt_users(self):
        system, preloaded, pushed = (nkey.Key("A", number) for number in (3, 4, 5))
        unlimited = {"subs": -1, "payload": -1}

        def token(key, **limits):
            return OPERATOR.token(key, "account", {"limits": {**unlimited, "conn": -1, **limits}})
        storage = {"disk_storage": -1, "streams": -1, "consumer": -1}
        folder = self.server.folder / "jwt"
        folder.mkdir()
        accounts = f"""
            operator: {OPERATOR.token(OPERATOR, "operator", {})}
            system_account: {system.public}
            resolver {{ type: full, dir: "{folder}" }}
            resolver_preload {{ {system.public}: {token(system)}
                                {preloaded.public}: {token(preloaded, **storage)} }}"""
        self.start(accounts)
        (folder / f"{pushed.public}.jwt").write_text(token(pushed, **storage), encoding="ascii")
        self.start(accounts)
        for account in preloaded, pushed:
            self.assert_has_streams(self.signed(jwt=account.token(USER, "user", unlimited)))


if __name__ == "__main__":
    unittest.main()
