"""A test case for servers with encrypted data directories."""
# SPDX-License-Identifier: Apache-2.0
import hashlib
import json

from lib import command
from lib import leatd
from lib.seams import contexts


def files(server):
    return [path for path in sorted(server.data.rglob("*")) if path.is_file()]


def digests(server):
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in files(server)}


class EncryptedCase(contexts.ContextCase):
    def key(self, server, name):
        path = server.folder / name
        if not path.exists():
            self.assertEqual(command.run(server.address, "key", "create", path).code, 0)
        return path

    def encrypted(self, **options):
        server = self.server(**options)
        server.encryption = f'key_file: "{self.key(server, "first")}"'
        return server

    def status(self, server, *keys):
        done = command.run(server.address, "key", "status", "--data", server.data, "--format",
                           "json", *keys)
        return done.code, json.loads(done.out)

    def refusal(self, server, *more):
        before = digests(server)
        code, printed = leatd.run([*server.command()[1:], *more])
        self.assertNotEqual(code, 0, printed)
        self.assertEqual(digests(server), before)
        return printed
