"""Queries read the types of registered schemas, and write Avro and Protobuf."""
# SPDX-License-Identifier: Apache-2.0
import decimal
import json
import os
import re
import struct
import subprocess
import unittest

from confluent_kafka import admin

from lib import case
from lib.sql_cases import continuous
from lib.sql_cases import typed
from lib.sql_cases.encoded import EncodedCase
from lib.sql_cases.encoded import record
from lib.sql_cases.encoded import varint

MICROS = "2024-03-05T10:00:00.123456Z"
COLUMNS = ("(id INT, ratio REAL, name TEXT, ok BOOLEAN, doc JSON, at TIMESTAMP(6), day DATE, "
           "price DECIMAL(30, 2), raw BYTES)")
NAMES = "id, ratio, name, ok, doc, at, day, price, raw"
ROW = {"id": 0, "ratio": 0.5, "name": "größe", "ok": False, "doc": {"a": [1]}, "at": MICROS,
       "day": "2024-03-05", "price": "-12345678901234567890.10", "raw": "QVA4PQ=="}


class SchemaInputTest(EncodedCase):
    def test_avro(self):
        micros = {"type": "long", "logicalType": "timestamp-micros"}
        head = self.register("avro", record(
            at=["null", micros],
            wall={"type": "long", "connect.name": "io.debezium.time.MicroTimestamp"},
            ms={"type": "long", "logicalType": "timestamp-millis"},
            price={"type": "bytes", "logicalType": "decimal", "precision": 22, "scale": 2}))
        time = typed.MS * 1000 + 456
        values = [head + varint(1) + varint(time + more) + varint(time) + varint(typed.MS) +
                  varint(9) + (10**20 + 1).to_bytes(9, "big") for more in (0, 10**8)]
        price = decimal.Decimal("1000000000000000000.01")
        topic = self.source("(at TIMESTAMP(6), wall TIMESTAMP, price DECIMAL(22, 2)) "
                            "WITH (time_zone = 'Europe/Berlin')", values[0])
        wanted = [MICROS, "2024-03-05T09:00:00.123Z", price]
        self.assertEqual(self.table(f"SELECT at, wall, price FROM {topic}"), [wanted])
        written, = self.view("from_avro", f"SELECT at, wall, price FROM {topic}", records_out=1)
        self.assertEqual(list(typed.exact(written.value()).values()), wanted)

        topic = self.source(None, *values)
        self.assertEqual(self.table(f"SELECT at, at / 1000, ms FROM {topic} "
                                    f"WHERE ms = '{typed.ISO}' LIMIT 1"),
                         [[time, typed.MS, typed.MS]])
        self.assertEqual(self.table(f"SELECT at, ms, price FROM {topic} LIMIT 1",
                                    typed_output=True), [[MICROS, typed.ISO, price]])
        select = (f"SELECT window_start, count(*) AS n FROM TUMBLE({topic}, at, "
                  "INTERVAL '1' SECOND) GROUP BY 1")
        self.assertEqual(self.table(select)[0], [(typed.MS - 123) * 1000, 1])
        written, = self.view("in_micros", select, ", idle = 'off'", records_out=1)
        self.assertEqual(json.loads(written.value()),
                         {"window_start": (typed.MS - 123) * 1000, "n": 1})
        self.rows(f"CREATE SOURCE {topic} (at TIMESTAMP(3))")
        written, = self.view("by_second", select, ", idle = 'off'", records_out=1)
        self.assertEqual(json.loads(written.value()),
                         {"window_start": "2024-03-05T10:00:00.000Z", "n": 1})

    def test_protobuf(self):
        head = self.register("proto", 'syntax = "proto3"; import "google/protobuf/timestamp.proto";'
                             "message M { google.protobuf.Timestamp at = 1; }", "PROTOBUF")
        time = b"\x08" + varint(typed.MS // 1000, False) + b"\x10" + varint(123456789, False)
        topic = self.source("(at TIMESTAMP(6))", head + b"\0\x0a" + bytes([len(time)]) + time)
        self.assertEqual(self.table(f"SELECT at, _value FROM {topic}"),
                         [[MICROS, f'{{"at":{typed.MS}}}']])


class FormatTest(EncodedCase):
    def test_other_queries_read_what_a_view_wrote(self):
        topic = self.source(COLUMNS, ROW, {}, {"id": "seven"})
        wanted = self.table(f"SELECT {NAMES} FROM {topic} LIMIT 2")
        wanted[0][4] = json.dumps(ROW["doc"])
        for form in ("avro", "protobuf"):
            records = self.view(form, f"SELECT * FROM {topic}", f", format = '{form}'",
                                records_in=3, records_out=2)
            version = self.registry(f"/subjects/{form}-value/versions/1")
            self.assertEqual(records[0].value()[:5], struct.pack(">bi", 0, version["id"]))
            self.assertEqual(self.reasons(form), ["bad_output"])
            self.assertEqual(self.table(f"SELECT {NAMES} FROM {form}"), wanted)
            read = self.view(f"{form}_read", f"SELECT at, day, price, raw FROM {form}",
                             records_out=2)
            self.assertEqual(list(typed.exact(read[0].value()).values()), wanted[0][5:])

    def test_a_given_subject(self):
        self.register("inner", '{"type": "record", "name": "Doc", "fields": '
                      '[{"name": "a", "type": {"type": "array", "items": "int"}}]}')
        head = self.register("given", record(id="int", doc="Doc"),
                             references=[{"name": "Doc", "subject": "inner", "version": 1}])
        self.register("given", record(id="long"))
        topic = self.source(None, {"id": 5, "doc": {"a": [1]}}, {"id": 2**40, "doc": {"a": []}})
        select = f"SELECT id, doc FROM {topic}"
        for options, message in (("format = 'avro', subject = 'none'", "no subject none"),
                                 ("format = 'avro', subject = 'given', version = 9", "version"),
                                 ("format = 'avro', subject = 'given'", "no field doc"),
                                 ("format = 'protobuf', subject = 'given'", "type AVRO"),
                                 ("format = 'avro'", "id has no type"),
                                 ("subject = 'given'", "needs format")):
            self.refused(f"CREATE MATERIALIZED VIEW given WITH ({options}) AS {select}", 400,
                         message)
        self.refused(f"CREATE MATERIALIZED VIEW given WITH (format = 'avro') AS SELECT count(*) "
                     f"FROM {topic}", 400, "Use AS")
        self.view("given", select, ", format = 'avro', subject = 'given', version = 1",
                  records_out=1, dead_letters=1)
        self.registry("/subjects/given", "DELETE")
        self.server.restart()
        self.put(topic.strip('"'), {"id": -1, "doc": {"a": []}})
        case.eventually(lambda: len(self.consume("given")) == 2, continuous.TIMEOUT_S)
        self.assertEqual([one.value() for one in self.consume("given")],
                         [head + b"\x0a\2\2\0", head + b"\1\0"])

    def test_field_numbers_are_never_used_again(self):
        topic = self.source(COLUMNS, ROW)
        for columns, numbers in (("id, name, ok", {"id": 1, "name": 2, "ok": 3}),
                                 ("name, id", {"name": 2, "id": 1}),
                                 ("ratio, name AS id", {"ratio": 4, "id": 5}),
                                 ("ok, ratio", {"ok": 6, "ratio": 4})):
            self.rows("CREATE OR REPLACE MATERIALIZED VIEW numbered WITH (format = 'protobuf', "
                      f"keep_old_rows = true) AS SELECT {columns} FROM {topic}")
            text = self.registry("/subjects/numbered-value/versions/latest")["schema"]
            self.assertEqual({name: int(number)
                              for name, number in re.findall(r"(\w+) = (\d+);", text)}, numbers)

    def test_an_incompatible_replacement_changes_nothing(self):
        topic = self.source(COLUMNS, ROW)
        self.view("steady", f"SELECT id FROM {topic}", ", format = 'avro'", records_out=1)
        self.refused("CREATE OR REPLACE MATERIALIZED VIEW steady WITH (format = 'avro', "
                     f"keep_old_rows = true) AS SELECT name AS id FROM {topic}", 400,
                     "subject steady-value")
        self.put(topic.strip('"'), {"id": 1})
        self.until("steady", records_out=2)
        self.assertEqual(self.table("SELECT id FROM steady"), [[0], [1]])

    def test_a_tombstone_stays_one(self):
        topic = self.source(COLUMNS, ROW)
        self.view("single", f"SELECT id, count(*) AS n FROM {topic} GROUP BY id "
                  "HAVING count(*) = 1", ", format = 'avro'", records_out=1)
        self.put(topic.strip('"'), ROW)
        self.until("single", records_out=2)
        self.assertIsNone(self.consume("single")[-1].value())


@continuous.needs_leat
class FormatRightsTest(EncodedCase):
    user = "admin"
    settings = "authorization { users: [{ user: other, password: secret }] }"
    kafka = EncodedCase.kafka + """
        super.users: "User:admin"
        authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
        listener.security.protocol.map: "PLAINTEXT:SASL_PLAINTEXT"
        users { admin: secret, alice: secret }"""

    def allow(self, operation, prefix):
        properties = " ".join(f"{name}={value}" for name, value in self.client_settings().items()
                              if name.startswith(("sasl", "security")))
        subprocess.run([os.environ["LEAT"], "acl", "allow", "alice", operation, "--prefix", prefix],
                       env={"LEAT_BOOTSTRAP": self.server.address, "LEAT_PROPERTIES": properties},
                       check=True, capture_output=True)

    def test_the_creator_needs_the_rights_of_the_registry(self):
        client = admin.AdminClient(self.client_settings())
        client.create_topics([admin.NewTopic("mine", 1, 1)])["mine"].result(continuous.TIMEOUT_S)
        self.register("secret", record(n="long"))
        for operation in ("read", "create", "write"):
            self.allow(operation, "mine")
        for operation, options in (("read", ", subject = 'secret'"), ("write", "")):
            create = (f"CREATE MATERIALIZED VIEW mine_{operation} WITH (format = 'avro'{options}) "
                      "AS SELECT _offset AS n FROM mine")
            self.user = "alice"
            self.refused(create, 403, f"{operation.title()} on the topic _schemas")
            self.user = "admin"
            self.assertEqual(self.registry("/subjects"), ["secret"])
            self.allow(operation, "_schemas" if options else "_schemas:mine_write-value")
            self.user = "alice"
            case.eventually(lambda create=create: self.sql(create).status == 200,
                            continuous.TIMEOUT_S)
            self.user = "admin"


if __name__ == "__main__":
    unittest.main()
