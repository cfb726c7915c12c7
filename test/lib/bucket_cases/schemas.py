"""Test cases for Iceberg tables with columns from the registry, and with daily partitions."""
# SPDX-License-Identifier: Apache-2.0
import base64
import datetime
import itertools
import json
import time

from lib import batch
from lib import case
from lib import raw
from lib.bucket_cases import sinks

ALL = "SELECT * FROM orders"


def avro(**fields):
    return {"schemaType": "AVRO", "schema": json.dumps({"type": "record", "name": "R", "fields": [
        {"name": name, "type": kind} for name, kind in fields.items()]})}


def logical(kind, name, **more):
    return {"type": kind, "logicalType": name, **more}


class SchemaCase(sinks.TableCase):
    def setUp(self):
        super().setUp()
        self.make_topic()
        self.registry("/config", {"compatibility": "NONE"}, "PUT")

    def registry(self, path, body, method="POST"):
        response = self.request(method, path, json.dumps(body))
        answer = json.load(response)
        self.assertEqual((response.status, answer.get("error")), (200, None), answer)
        return answer

    def encode(self, schema, *values, subject="orders-value"):
        self.registry(f"/subjects/{subject}/versions", schema)
        version = self.registry(f"/subjects/{subject}", schema)["version"]
        message = "?message=R" if schema["schemaType"] == "PROTOBUF" else ""
        return [base64.b64decode(each) for each in self.registry(
            f"/subjects/{subject}/versions/{version}/encode{message}",
            {"records": [json.dumps(value) for value in values]})["records"]]

    def write(self, schema, *values):
        self.send(self.encode(schema, *values))

    def columns(self):
        return {field["name"]: field["type"] for field in self.table().fields}

    def expect(self, *rows):
        self.until(state="running", records_out=len(rows), dead_letters=0)
        self.assert_rows(rows)

    def assert_columns(self, *names):
        self.assert_table(f"SELECT {', '.join(names)} FROM orders")
        self.assertEqual(tuple(self.columns()), names)


class DaysCase(SchemaCase):
    """The sink follows the schemas, and its table is partitioned and merged."""

    options = ", partition_by = 'day(day)', snapshots = 2"
    fields = {"n": "int", "day": logical("int", "date")}

    def records(self, *days, **more):
        return self.encode(avro(**self.fields, **dict.fromkeys(more, "int")),
                           *({"n": next(self.numbers), "day": day, **more} for day in days))

    def fill(self, count, *days, **more):
        for _ in range(count):
            self.commit(self.records(*days, **more))

    def send(self, records, topic="orders"):
        """Sends one batch, so that the records are in one commit."""
        data = batch.build([(None, value) for value in records], int(time.time() * 1000))
        with raw.Client(self.server.port) as client:
            self.assertEqual(client.produce(topic, 0, data)[0], 0)


class MergedCase(DaysCase, sinks.SampleCase):
    """The table has a file without a partition, merged files whose inputs are in the trash, an
    expired partition whose file is not yet there, an added column, and two files to be appended."""

    days = "2201-01-01", "2201-01-02"

    def populate(self):
        self.configure(self.bucket.config(trash='"1h"', more=f'key_file: "{self.key_file()}"'))
        self.server.restart()
        self.encode(avro(**self.fields), {"n": 0, "day": 0})
        self.create(ALL)
        self.fill(1, "2001-01-01")
        self.create(ALL, self.options + sinks.KEEP + ", retention = '30d'", "CREATE OR REPLACE")
        self.fill(16, *self.days)
        self.until_files(1 + 2)
        self.fill(2, *self.days, added=1)
        self.fill(1, "2001-01-01", added=1)
        self.until_files(1 + 2 + 4)
        self.leave_pending(self.records(*self.days, added=1))

    def resume(self):
        self.assertEqual((len(self.table().rows()), len(self.table().trash())), (37, 32))
        self.server.start()
        self.until(state="running", records_out=40)
        self.numbers = itertools.count(40)
        self.fill(13, *self.days, added=1, later=2)
        self.until_files(1 + 2 + 2)
        self.fill(2, self.days[0])
        self.assert_rows(
            (row["n"], datetime.date(1970, 1, 1) + datetime.timedelta(row["day"]), row["added"],
             row["later"])
            for row in self.rows("SELECT n, day, added, later FROM orders WHERE n <> 37"))
        case.eventually(lambda: sum(key.endswith(".parquet") for key in self.table().objects) == 7,
                        sinks.WAIT_S, 0.02, lambda: self.table().objects.keys())
