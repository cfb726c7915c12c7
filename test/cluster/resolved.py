"""With a URL resolver, a node serves the streams of accounts that have had no login on it."""
# SPDX-License-Identifier: Apache-2.0
import unittest

import placed
import trio

from lib import nkey
from lib import web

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


if __name__ == "__main__":
    unittest.main()
