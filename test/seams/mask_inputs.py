"""Neither a change in the schema registry nor the error message of a query lifts a mask."""
# SPDX-License-Identifier: Apache-2.0
import json
import unittest
import urllib.error
import urllib.request

from lib import batch
from lib import case
from lib import rights
from lib.seams import masks

NOT_PERMITTED = 42205


class InputsTest(masks.MaskCase):
    def registry(self, user, method, path, **body):
        """Returns the error code, or else the response."""
        request = urllib.request.Request(f"http://127.0.0.1:{self.http_port}{path}",
                                         json.dumps(body).encode() if body else None,
                                         self.http(user).headers, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as got:
                return json.load(got)
        except urllib.error.HTTPError as error:
            return json.load(error)["error_code"]

    def register(self, user, subject, field, kind="string", **body):
        schema = {"type": "record", "name": "inner" if kind == "string" else "outer",
                  "fields": [{"name": field, "type": kind}], "doc": self.name}
        return self.registry(user, "POST", f"/subjects/{subject}/versions",
                             schema=json.dumps(schema), **body)

    def test_a_schema_id_keeps_its_schema(self):
        own, inner, other = f"{self.name}-value", f"{self.name}.inner", f"{self.name}.other"
        references = [{"name": "inner", "subject": inner, "version": 1}]
        self.topic()
        self.register("admin", inner, "card")
        used = self.register("admin", own, "pay", "inner", references=references)["id"]
        head = b"\0" + used.to_bytes(4, "big")
        self.produce(head + batch.varint(len(masks.MARKER)) + masks.MARKER.encode())
        self.mask(rules=["pay.card=const:x"])
        for operation in rights.WRITE, rights.DELETE, rights.ALTER_CONFIGS:
            for name in "", f":{own}", f":{inner}", f":{other}":
                self.acl("ana", f"_schemas{name}", operation)
        freed = self.register("ana", other, "note")["id"]
        for subject, outcome in ((own, NOT_PERMITTED), (inner, NOT_PERMITTED), (other, [1])):
            self.assertEqual(self.registry("ana", "DELETE", f"/subjects/{subject}"), [1])
            self.assertEqual(self.registry("ana", "DELETE", f"/subjects/{subject}?permanent=true"),
                             outcome)
            self.registry("ana", "PUT", f"/mode/{subject}", mode="IMPORT")
        self.assertEqual(self.registry("admin", "DELETE",
                                       f"/subjects/{own}/versions/1?permanent=true"), NOT_PERMITTED)
        for subject, number in ((own, freed + 1), (inner, freed + 1), (other, freed)):
            self.assertEqual(self.register("ana", subject, "pan", id=number, version=1),
                             NOT_PERMITTED, subject)
        self.assertEqual(self.register("admin", other, "note", id=freed, version=1)["id"], freed)
        self.assertEqual(self.register("ana", own, "pan", id=freed + 1, version=2)["version"], 2)

        def write_tombstone(client):
            key = json.dumps({"keytype": "SCHEMA", "subject": other, "version": 1, "magic": 1})
            return client.produce("_schemas", 0, batch.build([(key.encode(), None, ())], 0))[0]
        self.assertEqual(write_tombstone(self.ana), masks.REFUSED)
        self.assertEqual(write_tombstone(self.admin), 0)
        self.assertEqual(self.fetch()[0][1], head + b"\x02x")
        self.masks("delete", name=self.name)
        self.assertEqual(self.registry("ana", "DELETE",
                                       f"/subjects/{own}/versions/1?permanent=true"), 1)

    def test_a_masked_member_of_a_oneof_still_replaces_an_earlier_one(self):
        self.topic()
        schema = 'syntax = "proto3"; message M { oneof pay { string iban = 1; string card = 2; } }'
        used = self.registry("admin", "POST", f"/subjects/{self.name}-value/versions",
                             schema=schema, schemaType="PROTOBUF")["id"]
        head, iban, card = b"\0" + used.to_bytes(4, "big") + b"\0", b"\x0a\1i", b"\x12\1c"
        self.produce(head + iban + card, head + card + iban)
        self.mask(rules=["card=null"])
        self.assertEqual([record[1] for record in self.fetch().values()], [head, head + iban])

    def test_another_context_does_not_take_over_a_schema_id(self):
        own = f"{self.name}-value"
        self.topic()
        for subject in (own, f":.prod:{own}"):
            self.registry("admin", "PUT", f"/mode/{subject}", mode="IMPORT")
        self.register("admin", f":.prod:{own}", "card", id=5000, version=1)
        self.mask()
        self.assertEqual(self.register("admin", own, "pan", id=5000, version=1), NOT_PERMITTED)

    def test_the_reason_for_a_pause_needs_read(self):
        self.topic()
        self.mask()
        self.produce(masks.value(0))
        view = f"{self.name}_paths"
        for user, topic, right in (("ana", view, rights.DESCRIBE), ("bob", view, rights.DESCRIBE),
                                   ("bob", self.name, rights.READ)):
            self.acl(user, topic, right)
        self.sql(f"CREATE MATERIALIZED VIEW {view} WITH (start = 'earliest', on_error = 'pause') "
                 f"AS SELECT json_extract('{{}}', card) AS x FROM {self.name}", "admin")
        query = f"SELECT reason FROM sys.queries WHERE name = '{view}' AND state = 'paused'"
        self.assertIn("may quote", case.eventually(lambda: self.sql(query), masks.TIMEOUT_S)[0][0])
        self.assertIn(masks.MARKER.encode(),
                      self.http("bob").post("sql", json.dumps({"sql": query}))[1])

    def test_a_dead_letter_does_not_quote_its_record(self):
        self.topic()
        self.mask()
        self.mask(name="letters", topic=f"{self.name}_paths.dead")
        self.produce(masks.value(0))
        self.sql(f"CREATE MATERIALIZED VIEW {self.name}_paths WITH (start = 'earliest') "
                 f"AS SELECT json_extract('{{}}', card) AS x FROM {self.name}", "admin")
        query = f"""SELECT card, _headers ->> 'Leat-Message' FROM "{self.name}_paths.dead" """
        case.eventually(lambda: masks.MARKER.encode() in self.http("admin").post(
            "sql", json.dumps({"sql": query}))[1], masks.TIMEOUT_S)
        self.assertEqual(self.sql(query), [("****0000", None)])


class AccountInputsTest(InputsTest):
    start = "shop-"


if __name__ == "__main__":
    unittest.main()
