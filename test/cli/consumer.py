"""leat consumer: over NATS, with and without a login and TLS."""
# SPDX-License-Identifier: Apache-2.0
import os
import unittest
from unittest import mock

from lib import command
from lib import jetstream

LOGIN = "ann:secret@"
WHY = ("consumer", "why", "ORDERS", "mail")


class WhyTest(command.CommandCase):
    nats = True
    config = "authorization { user: ann, password: secret }\nkafka { anonymous: true }\n"

    def ask(self, login=LOGIN, code=0, flags=()):
        url = f"nats://{login}127.0.0.1:{self.server.nats_port}"
        with mock.patch.dict(os.environ, NATS_URL=url):
            done = self.leat_both(*WHY, *flags, code=code)
        return done.err if code else done.out

    def test_why(self):
        client = jetstream.Client(self.server.nats_port, user="ann", **{"pass": "secret"})
        self.addCleanup(client.close)
        self.addCleanup(client.forget_streams)
        self.assertIn("ORDERS > mail: stream not found", self.ask(code=command.NOT_FOUND))
        client.must("STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders"]})
        client.must("CONSUMER.CREATE.ORDERS.mail", {"stream_name": "ORDERS", "config": {
            "name": "mail", "ack_policy": "explicit", "max_ack_pending": 1}})
        for _ in range(3):
            client.request("orders", "x")
        self.assertRegex(self.ask(), "^ORDERS > mail: no pull request is waiting; 3 messages "
                         "have not been delivered yet\nNext: start a client")
        client.pull("ORDERS", "mail", 1)
        client.ask("$JS.API.CONSUMER.MSG.NEXT.ORDERS.mail", '{"expires":60000000000}')
        client.flush()
        self.assertIn("1 message is unacknowledged, max_ack_pending is 1", self.ask())

    def test_login(self):
        self.assertIn("NATS_URL", self.ask("", code=command.DENIED))
        self.assertIn("Authorization Violation", self.ask("ann:wrong@", code=command.DENIED))


class SecureTest(command.CommandCase):
    nats = True
    tls = True

    def test_tls(self):
        place = ("--nats", f"localhost:{self.server.nats_port}")
        self.assertIn("add -X security.protocol=ssl",
                      self.leat_both(*WHY, *place, code=command.USAGE).err)
        said = self.leat_both(*WHY, *place, "-X", "security.protocol=ssl", "-X",
                              f"ssl.ca.location={self.authority}", code=command.NOT_FOUND)
        self.assertIn("stream not found", said.err)


if __name__ == "__main__":
    unittest.main()
