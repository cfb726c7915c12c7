"""A test case with ACLs, a hash key, and the command leat as an administrator."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import pathlib
import tempfile
import unittest
from unittest import mock

from lib import case
from lib import command
from lib import leatd

HASH_KEY = "0123456789abcdef0123456789abcdef"


class MaskedCase(unittest.TestCase):
    """The password of each user is the user's name."""

    settings = ""
    kafka_settings = ""

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        # A byte-order mark is no part of the key.
        (cls.folder / "hash.key").write_text(HASH_KEY, encoding="utf-8-sig")
        cls.kafka, cls.nats, cls.http = (f"127.0.0.1:{leatd.free_port()}" for _ in range(3))
        cls.enterClassContext(mock.patch.dict(os.environ, LEAT_HTTP=cls.http, NATS_URL=cls.nats))
        cls.server = leatd.Server(listens=False, config=f"""
            listen: "{cls.nats}"
            http: "{cls.http}"
            {cls.settings}
            masking {{ hash_key_file: "{cls.folder}/hash.key" }}
            authorization {{ users: [ {{ user: admin, password: admin }}
                                      {{ user: ana, password: ana }} ] }}
            kafka {{
                listeners: "SASL_PLAINTEXT://{cls.kafka}"
                nats_users: true
                {cls.kafka_settings}
                authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
                super.users: "User:admin"
            }}""")
        cls.addClassCleanup(cls.server.close)
        cls.server.start()

    @staticmethod
    def login(user):
        """Returns librdkafka's settings for a user."""
        return {"security.protocol": "sasl_plaintext", "sasl.mechanism": "SCRAM-SHA-256",
                "sasl.username": user, "sasl.password": user}

    def leat(self, *args, user="admin", code=command.OK):
        flags = [f"-X{name}={value}" for name, value in self.login(user).items()]
        done = command.run(self.kafka, "--timeout", f"{30 * case.SLOWER}s", *flags, *args)
        self.assertEqual(done.code, code, f"leat {' '.join(args)}: {done.out}{done.err}")
        return done

    def leat_json(self, *args, code=command.OK):
        return json.loads(self.leat(*args, "--json", code=code).out)

    def mask(self, topic, *rules):
        """Lets ana read the topic through a mask with its name, which shows all else."""
        if not any(rule.startswith("key=") for rule in rules):
            rules += ("key=keep",)
        self.leat("mask", "create", topic, topic, "--others", "keep", *rules, "--unchecked")
        self.leat("mask", "allow", topic, "ana")
