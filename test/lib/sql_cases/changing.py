"""Test cases for queries over inputs whose rows change."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import subprocess

from lib import leatd
from lib.sql_cases import continuous
from lib.sql_cases import pipelines

COMPACT = {"cleanup.policy": "compact"}


class ChangingCase(pipelines.PipelineCase):
    def table(self, name, columns="id INT PRIMARY KEY, k TEXT, v INT", partitions=1, **settings):
        self.make_topic(partitions, {**COMPACT, **settings}, name)
        self.rows(f"CREATE SOURCE {name} ({columns})")

    def put(self, name, *rows):
        """A row is a tuple of id, k and v, or only an id for a tombstone."""
        self.append(name, 0, [(str(row), None) if isinstance(row, int) else
                              (str(row[0]), {"id": row[0], "k": row[1], "v": row[2]})
                              for row in rows])

    def debezium(self, name, partitions=1):
        self.make_topic(partitions, name=name)
        self.rows(f"CREATE SOURCE {name} (id INT PRIMARY KEY, note TEXT, total DECIMAL(20, 2)) "
                  "WITH (envelope = 'debezium')")

    def sink(self, name, select, *options):
        self.rows(f"CREATE OR REPLACE SINK {name}_sink INTO {name} "
                  f"WITH ({', '.join((continuous.QUICK, *options))}) AS {select}")

    def pause(self, name):
        self.rows(f"ALTER MATERIALIZED VIEW {name} PAUSE")

    def history(self, topic):
        return [(record.key().decode(), record.value() and json.loads(record.value()))
                for record in self.consume(topic)]


class RightsCase(ChangingCase):
    user = "admin"
    kafka = ChangingCase.kafka + """, super.users: "User:admin"
        authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
        listener.security.protocol.map: "PLAINTEXT:SASL_PLAINTEXT"
        users { admin: secret, ana: secret }"""
    settings = "authorization { users: [{ user: other, password: secret }] }"

    def leat(self, *arguments):
        properties = " ".join(f"{name}={value}" for name, value in self.client_settings().items()
                              if name.startswith(("sasl", "security")))
        subprocess.run([os.environ["LEAT"], *arguments], check=True, capture_output=True, env={
            "LEAT_BOOTSTRAP": self.server.address, "LEAT_PROPERTIES": properties,
            "LEAT_HTTP": f"127.0.0.1:{self.http_port}"})
        leatd.settle()

    def as_ana(self, function, *arguments):
        self.user = "ana"
        try:
            function(*arguments)
        finally:
            del self.user
