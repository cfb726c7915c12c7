"""The schema registry after damage in _schemas: a lost id or version is never reused."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import unittest

from lib import command
from lib import damaged
from lib import leatd
from lib import registry as rest


def schema(name):
    return json.dumps({"type": "record", "name": "r",
                       "fields": [{"name": name, "type": "int", "default": 0}]})


def flip(path):
    content = bytearray(path.read_bytes())
    content[content.rindex(b"keytype")] ^= 1
    path.write_bytes(content)


def shorten(path):
    os.truncate(path, path.read_bytes().rindex(b"keytype"))


class DamageTest(unittest.TestCase):

    def setUp(self):
        port = leatd.free_port()
        self.server = leatd.Server(config=f'schema_registry: "http://127.0.0.1:{port}"\n')
        self.addCleanup(self.server.close)
        self.server.start()
        self.registry = rest.Registry(port)

    def register(self, subject, name, **more):
        status, answer = self.registry.register(subject, schema(name), **more)
        self.assertEqual(status, 200, answer)
        return answer["id"], answer["version"]

    def damage(self, how):
        self.server.stop()
        how(damaged.segment(self.server))
        self.server.start()

    def test_lost_numbers_are_left_out(self):
        self.assertEqual(self.register("pay", "first"), (1, 1))
        self.assertEqual(self.register("pay", "amount"), (2, 2))
        self.damage(flip)
        self.assertEqual(self.register("pay", "age"), (3, 3))
        self.assertEqual(self.registry.ask("GET", "/schemas/ids/2")[0], 404)
        self.server.restart(kill=True)
        self.assertEqual(self.register("pay", "next"), (4, 4))
        self.damage(shorten)
        self.assertEqual(self.register("pay", "last"), (5, 5))

    def test_a_lost_context_and_subject(self):
        self.register("pay", "first")
        lost = self.register(":.other:pay", "amount")
        self.damage(flip)
        for new, old in zip(self.register(":.other:pay", "age"), lost):
            self.assertGreater(new, old)

    @unittest.skipUnless(command.BINARY, "built without the command leat")
    def test_the_remedy_of_doctor(self):
        self.register("pay", "first")
        self.register("pay", "amount")
        self.damage(flip)
        self.assertEqual(self.register("pay", "age"), (3, 3))
        advice = command.run(self.server.address, "doctor").out
        self.assertIn("IMPORT", advice)
        self.assertNotIn("topic trim", advice)
        self.assertEqual(self.registry.ask("PUT", "/mode/pay?force=true", {"mode": "IMPORT"})[0],
                         200)
        self.assertEqual(self.register("pay", "amount", id=2, version=2), (2, 2))
        self.assertEqual(self.registry.ask("PUT", "/mode/pay", {"mode": "READWRITE"})[0], 200)
        self.assertIn("amount", self.registry.ask("GET", "/schemas/ids/2")[1]["schema"])
        self.assertEqual(self.register("pay", "next"), (4, 4))


if __name__ == "__main__":
    unittest.main()
