"""Account resolvers in a cluster: each node gets the accounts that it needs or has missed."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import shutil
import signal
import tempfile
import unittest

from lib import case
from lib import nkey
from lib import pushes
from lib import routes
from lib import web
from lib.cluster import placed
from lib.cluster import trio

PATH = "/accounts/"
OPERATOR, ACCOUNT, USER = nkey.Key("O", 1), nkey.Key("A", 2), nkey.Key("U", 3)
UNLIMITED = {"subs": -1, "payload": -1}
LIMITS = {**UNLIMITED, "conn": -1, "disk_storage": -1, "mem_storage": -1, "streams": -1,
          "consumer": -1}


class ResolverTest(placed.Case):
    def setUp(self):
        self.site = web.Site()
        self.addCleanup(self.site.close)
        self.site.pages[PATH] = b""
        self.site.pages[PATH + ACCOUNT.public] = OPERATOR.token(
            ACCOUNT, "account", {"limits": LIMITS}).encode()
        self.start(cores=2, config=f"""operator: {OPERATOR.token(OPERATOR, "operator", {})}
            resolver: URL({self.site.url(PATH)})
            kafka {{ anonymous: true }}""")
        self.cluster.lead(1, placed.REGISTRY)

    def log_in(self, node):
        client = placed.Client(self.cluster[node].nats_port, timeout_s=trio.WAIT_S, connect=False)
        self.addCleanup(client.close)
        client.connect(jwt=ACCOUNT.token(USER, "user", UNLIMITED), headers=True, no_responders=True,
                       sig=USER.sign(client.info["nonce"]))
        client.settle()
        return client

    def test_leaders_fetch_the_account(self):
        client = self.log_in(3)
        self.assertNotIn("error", client.create("S", num_replicas=3))
        self.cluster.wait_in_sync()
        (topic,) = set(self.cluster.topics()) - {placed.REGISTRY}
        self.cluster.restart(2)
        self.cluster.lead(2, topic)
        self.assertEqual(client.store("S"), 1)

    def test_a_request_is_refused_while_the_account_cannot_be_fetched(self):
        client = self.log_in(3)
        token = self.site.pages.pop(PATH + ACCOUNT.public)
        self.assertEqual(client.request("$JS.API.STREAM.NAMES").status, "503")
        self.site.pages[PATH + ACCOUNT.public] = token
        trio.until(lambda: not client.request("$JS.API.STREAM.NAMES").status)


SHOP, BANK, MAIL = (nkey.Key("A", number) for number in (4, 5, 6))
VIOLATION = b"-ERR 'Authorization Violation'\r\n"


def enter(test, port, owner=pushes.SYSTEM):
    client = pushes.Client(port, owner)
    test.addCleanup(client.close)
    client.settle()
    return client


def wait_for_servers(admin, count):
    """Waits until the subscriptions of that many resolvers are known at the client's server."""
    sid = admin.subscribe(admin.inbox)
    answers = []

    def has_all():
        admin.publish("$SYS.REQ.CLAIMS.LIST", reply=admin.inbox)
        answers.extend(each.json()["server"]["id"] for each in admin.settle())
        return len(set(answers)) == count
    trio.until(has_all)
    admin.unsubscribe(sid)


class PushTest(placed.Case):
    def test_a_node_catches_up_and_serves_the_streams(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-jwt-"))
        self.addCleanup(shutil.rmtree, folder)
        self.start(cores=2, config=lambda node: pushes.configuration(folder / str(node))
                   + "kafka { anonymous: true }")
        admin = enter(self, self.cluster[1].nats_port)
        wait_for_servers(admin, 3)
        for key in SHOP, BANK:
            self.assertEqual(admin.push(pushes.account(key, 1), 3), "jwt updated")
        self.cluster.lead(1, placed.REGISTRY)
        self.cluster.kill(3)
        wanted = {BANK.public: pushes.revoking(BANK, 2), MAIL.public: pushes.account(MAIL, 2)}
        for token in wanted.values():
            self.assertEqual(admin.push(token, 2), "jwt updated")
        # The deletion is from the same second as the JWT.
        self.assertEqual(admin.delete(pushes.deletion([SHOP], 1), 2), "deleted 1 accounts")
        self.cluster.restart(3)
        for node in 3, 2, 1:
            other = enter(self, self.cluster[node].nats_port)
            case.eventually_equal(other.listed, set(wanted), trio.WAIT_S)
            case.eventually_equal(lambda files=folder / str(node): {
                path.stem: path.read_text("ascii") for path in files.glob("*.jwt")},
                wanted, trio.WAIT_S)
            case.eventually_equal(other.pack, wanted, trio.WAIT_S)  # any one node responds
        client = placed.Client(self.cluster[3].nats_port, timeout_s=trio.WAIT_S, connect=False)
        self.addCleanup(client.close)
        client.connect(jwt=MAIL.token(USER, "user", UNLIMITED), headers=True, no_responders=True,
                       sig=USER.sign(client.info["nonce"]))
        self.assertNotIn("error", client.create("S", num_replicas=3))
        self.assertEqual(client.store("S"), 1)


class RoutesTest(routes.Case):
    def test_a_cache_has_only_the_accounts_in_use(self):
        full, cache = self.cluster("LL", lambda index: pushes.configuration(
            "jwt", "type: cache, timeout: 1m" if index else "type: full, allow_delete: true"))
        admin, other = enter(self, full.port), enter(self, cache.port)
        wait_for_servers(admin, 2)
        wait_for_servers(other, 2)
        for key in SHOP, BANK:
            self.assertEqual(other.push(pushes.account(key), 2), "jwt update skipped")
        client = enter(self, cache.port, SHOP)
        self.assertEqual(other.listed(), {SHOP.public})
        with pushes.Client(cache.port, MAIL) as refused:
            self.assertEqual(refused.until_closed(), VIOLATION)
        self.assertEqual(admin.push(pushes.revoking(SHOP, 1), 2), "jwt updated")
        self.assertIn(b"User Authentication Revoked", client.until_closed())
        cache.kill()
        admin.push(pushes.account(SHOP, 2))
        stored = cache.start().folder / "jwt" / f"{SHOP.public}.jwt"
        trio.until(lambda: stored.read_text("ascii") == pushes.account(SHOP, 2))

    def test_a_file_that_is_removed_before_a_reload_does_not_return(self):
        one, _ = self.cluster("LL", pushes.configuration("jwt"))
        admin = enter(self, one.port)
        wait_for_servers(admin, 2)
        self.assertEqual(admin.push(pushes.account(SHOP), 2), "jwt updated")
        file = one.folder / "jwt" / f"{SHOP.public}.jwt"
        file.unlink()
        one.process.send_signal(signal.SIGHUP)
        trio.until(lambda: SHOP.public not in admin.pack())

        def is_refused():
            """The login asks the peer for the account. One during the reload expires instead."""
            with pushes.Client(one.port, SHOP) as refused:
                return refused.until_closed() == VIOLATION
        trio.until(is_refused)
        self.assertFalse(file.exists())
        self.assertEqual(admin.push(pushes.account(SHOP), 2), "jwt updated")
        enter(self, one.port, SHOP)

    def test_leat_and_nats_server_exchange_their_accounts(self):
        nodes = {SHOP: self.node(), BANK: self.node(is_leat=False)}
        for key, node in nodes.items():
            (node.folder / "jwt").mkdir()
            (node.folder / "jwt" / f"{key.public}.jwt").write_text(pushes.account(key), "ascii")
            node.configure([nodes[SHOP]],
                           pushes.configuration("jwt", 'type: full, interval: "200ms"'))
            node.start()
        # After a second, nats-server 2.9 stores an empty file for the unknown system account.
        for node in nodes.values():
            trio.until(lambda node=node: {path.stem for path in node.folder.glob("jwt/*.jwt")
                                          if path.stat().st_size} == {SHOP.public, BANK.public},
                       node.log)


if __name__ == "__main__":
    unittest.main()
