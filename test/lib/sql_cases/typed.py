"""A test case for sources and views with typed columns."""
# SPDX-License-Identifier: Apache-2.0
import decimal
import json
import os
import subprocess

import confluent_kafka

from lib.sql_cases import continuous

MS = 1709632800123
ISO = "2024-03-05T10:00:00.123Z"


def exact(text):
    return json.loads(text, parse_float=decimal.Decimal)


class TypedCase(continuous.ContinuousCase):
    def put(self, topic, *records):
        """Produces values, or pairs of a key and a value. None is a tombstone."""
        def encoded(part):
            return part if part is None or isinstance(part, bytes) else json.dumps(part)
        producer = confluent_kafka.Producer(self.client_settings())
        for record in records:
            key, value = record if isinstance(record, tuple) else (None, record)
            producer.produce(topic, encoded(value), encoded(key), timestamp=MS)
        self.assertEqual(producer.flush(continuous.TIMEOUT_S), 0)

    def source(self, definition, *records):
        """Returns the quoted name of a new topic with these records and this source."""
        topic = self.make_topic(1)
        self.put(topic, *records)
        if definition:
            self.rows(f'CREATE SOURCE "{topic}" {definition}')
        return f'"{topic}"'

    def table(self, query, **more):
        answer = self.sql(query, **more)
        self.assertEqual((answer.status, answer.error), (200, None), f"{query}: {answer.text}")
        return [list(exact(line).values()) for line in answer.text.splitlines()]

    def view(self, name, select, options="", **wanted):
        """Creates a view, and returns its records when its status has the wanted values."""
        self.rows(f"CREATE MATERIALIZED VIEW {name} WITH ({continuous.QUICK}{options}) AS {select}")
        self.until(name, **wanted)
        return self.consume(name)

    def reasons(self, name):
        return [dict(record.headers())["Leat-Reason"].decode()
                for record in self.consume(f"{name}.dead")]

    def leat(self, *arguments):
        return subprocess.run([os.environ["LEAT"], *arguments, "--http",
                               f"127.0.0.1:{self.http_port}"], capture_output=True, text=True,
                              check=False, timeout=continuous.TIMEOUT_S).stdout
