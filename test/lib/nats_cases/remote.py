"""A test case for mirrors and sources whose origin is behind a leaf connection."""
# SPDX-License-Identifier: Apache-2.0
import json

from lib import case
from lib import copies
from lib import sites


class Case(sites.Case):
    def why(self, client, name, cause):
        """Waits until the stream's only origin has this cause, and returns its explanation."""
        def read():
            return sites.ask(client, f"STREAM.WHY.{name}")["sources"][0]
        return case.eventually(lambda: (found := read())["cause"] == cause and found, sites.WAIT_S,
                               what=read)

    def publish(self, client, subject, texts):
        for answer in client.burst([(subject, text, ()) for text in texts]):
            self.assertNotIn("error", json.loads(answer))

    def wait_texts(self, client, name, texts):
        copies.wait_for(client, name, messages=len(texts))
        self.assertEqual([each.data.decode() for each in sites.messages(client, name)], list(texts))
