"""Draws records, masks, derived topics and grants. No protocol may show a hidden value."""
# SPDX-License-Identifier: Apache-2.0
import base64
import contextlib
import json
import os
import random
import time
import unittest

import psycopg

from lib import batch
from lib import browser
from lib import case
from lib import leatd
from lib import rights
from lib.mqtt import client as mqtt
from lib.seams import masks

SEED = int(os.environ.get("LEAT_SEED", "1"))
ROUND_COUNT = 8
SECRET = f"{masks.MARKER}@example.org"
USERS = ("ana", "bob", "eve")
ROWS = {"email": {"id": 7, "email": SECRET}, "buyer.email": {"id": 7, "buyer": {"email": SECRET}},
        "to[]": {"id": 7, "to": ["x", SECRET]}}
ENVELOPES = {
    "": lambda row: row,
    "payload.": lambda row: {"schema": {"type": "struct"}, "payload": row},
    "after.": lambda row: {"before": row, "after": row, "op": "u"},
    "payload.after.": lambda row: {"payload": {"before": row, "after": row, "op": "u"}}}
KEYS = ("k", SECRET, f"eu:{SECRET}", json.dumps({"email": SECRET}),
        base64.b64encode(SECRET.encode()).decode())


class DrawsTest(masks.MaskCase):
    @classmethod
    def setUpClass(cls):
        cls.mqtt_port, cls.postgres_port = leatd.free_port(), leatd.free_port()
        cls.listeners = (f'mqtt {{ listen: "127.0.0.1:{cls.mqtt_port}" }}\n'
                         f'postgres {{ listen: "127.0.0.1:{cls.postgres_port}" }}')
        super().setUpClass()

    def write(self, key, value):
        """A keyed record is followed by its tombstone."""
        if self.is_stream:
            self.boss.request(f"{self.name}.k", value)
            return
        records = batch.build([(key, value, []), (key, None, [])], int(time.time() * 1000))
        self.assertEqual(self.admin.produce(self.name, 0, records)[0], 0)

    def draw_mask(self, draw, field, envelope):
        rules = [f"{draw.choice((envelope, ''))}{field}={draw.choice(('null', 'hash', 'last:4'))}"]
        body = draw.choice((
            {"definition": {"rules": [f"{envelope}id=keep"]}},
            {"definition": {"rules": rules, "others": "keep"}},
            {"definition": {"rules": rules, "others": "keep"}, "unchecked": True}))
        body["definition"]["topic"] = self.name
        self.masks("create", name=self.name, **body)
        self.masks("create", 400, name="misspelt", definition={
            **body["definition"], "rules": [f"{envelope}x{field}=hash"]})
        self.masks("allow", name=self.name, user="ana")
        return body

    def derive(self, draw):
        """Returns the readable names, each of which has the secret for an administrator."""
        view, out, stream = (f"{self.name}_{end}" for end in ("view", "out", "stream"))
        sources = [self.name]
        self.topic(out, nats_subjects=f"{out}.>")
        self.boss.must(f"STREAM.CREATE.{stream}", {
            "name": stream, "subjects": [f"{stream}.>"], "allow_direct": True})
        self.admin_sql(f"CREATE VIEW {view}_plain AS SELECT _value FROM {self.name}")
        for start, subject in (
                *((f"MATERIALIZED VIEW {each}", "") for each in (view, f"{view}2")),
                *((f"SINK {each}_sink INTO {each}", f"'{each}.k' AS _subject, ")
                  for each in (out, stream))):
            self.admin_sql(f"CREATE {start} WITH (commit = '5ms') AS SELECT {subject}"
                           f"CAST(_value AS TEXT) AS copy FROM {draw.choice(sources)} "
                           "WHERE _value IS NOT NULL")
            sources += [] if subject else [start.split()[-1]]
        self.admin_sql(f"CREATE MATERIALIZED VIEW {view}3 WITH (commit = '5ms') AS SELECT "
                       f"json_extract('{{}}', _value) AS x FROM {draw.choice(sources)}")
        mirror = f"{self.name}_mirror"
        self.boss.must(f"STREAM.CREATE.{mirror}", {
            "name": mirror, "allow_direct": True,
            "mirror": {"name": draw.choice([stream] + [self.name] * self.is_stream)}})
        return [*sources, out, mirror, stream, f"{view}3.dead", f"{view}_plain"]

    def admin_sql(self, query):
        status, text = self.http("admin").post("sql", json.dumps({"sql": query}))
        self.assertEqual(status, 200, text)
        return text

    def wait_copied(self, names, count):
        for name in names:
            query = f"""SELECT 1 FROM "{name}" WHERE _value LIKE '%{masks.MARKER}%'"""
            case.eventually_equal(lambda query=query: len(self.admin_sql(query).splitlines()),
                                  count, masks.TIMEOUT_S)

    def read(self, user, names):
        """Returns all that the user gets by asking for the stored records."""
        kafka, nats, seen = self.kafka(user), self.nats(user), []
        with psycopg.connect(host="127.0.0.1", port=self.postgres_port, user=self.start + user,
                             password="p", autocommit=True) as postgres:
            for name in names:
                seen.append(kafka.ask("Fetch", 12, session_epoch=-1, topics=[
                    {"topic": name, "partitions": [{"partition_max_bytes": 1 << 20}]}]))
                query = f'SELECT *, _key FROM "{name}"'.replace(", _key", "", "plain" in name)
                seen.append(self.http(user).post("sql", json.dumps({"sql": query})))
                seen.append(self.http(user).post("sql", json.dumps(
                    {"sql": f"SELECT * FROM sys.columns WHERE table_name = '{name}'"})))
                with contextlib.suppress(psycopg.Error):
                    seen.append(postgres.execute(query).fetchall())
        for name in names[-4:-2] + names[:self.is_stream]:
            for api_name, body in (("DIRECT.GET", {"seq": 1}), ("STREAM.MSG.GET", {"seq": 1})):
                if not nats.is_refused(subject := f"$JS.API.{api_name}.{name}", json.dumps(body)):
                    nats.request(subject, json.dumps(body))
        return repr(seen).encode() + nats.heard

    def listen(self, user, write):
        """Returns what the user's subscriptions to everything receive during write()."""
        nats = self.nats(user)
        with contextlib.closing(mqtt.Client(self.mqtt_port)) as device:
            device.log_in(user=self.start + user, password="p")
            device.subscribe("#", 0)
            sid, seen = nats.subscribe(">"), b""
            nats.settle()
            write()
            self.boss.publish("last")
            while nats.next(sid).subject != "last":
                pass
            while (packet := device.next()).topic != "last":
                seen += packet.payload
        return seen + nats.heard

    def drop_and_grant(self, draw, names):
        """The targets of the sinks remain, and so does the mirror. The views between may go."""
        for end in "out", "stream":
            self.admin_sql(f"DROP SINK {self.name}_{end}_sink")
        if draw.random() < 0.5:
            self.admin_sql(f"DROP MATERIALIZED VIEW {self.name}_view CASCADE")
        user = draw.choice(USERS)
        for name in names[1:]:
            self.acl(user, name, rights.READ)
        leatd.settle()
        self.wait_copied([f"{self.name}_out"], 2)
        self.hidden(self.read(user, names))

    def round(self, draw):
        field, envelope = draw.choice(list(ROWS)), draw.choice(list(ENVELOPES))
        record = draw.choice(KEYS).encode(), json.dumps(ENVELOPES[envelope](ROWS[field])).encode()
        self.is_stream = draw.random() < 0.3
        if self.is_stream:
            self.stream(0)
        else:
            self.topic(cleanup_policy=draw.choice(("delete", "compact")))
        self.write(*record)
        steps = {"mask": lambda: self.draw_mask(draw, field, envelope),
                 "derive": lambda: self.derive(draw)}
        done = {name: steps[name]() for name in draw.sample(list(steps), 2)}
        names = done["derive"]
        self.wait_copied(names, 1)
        grants = [(user, name) for user in USERS for name in names[1:] if draw.random() < 0.7]
        for user, name in grants:
            self.acl(user, name, rights.READ)
        leatd.settle()
        with self.subTest(record=record, is_stream=self.is_stream, mask=done["mask"]):
            self.assertIn(masks.MARKER.encode(), self.read("admin", names))
            self.assertTrue(self.fetch())
            for user in USERS:
                self.hidden(self.read(user, names))

            def write():
                self.write(*record)
                self.wait_copied(names, 2)
                self.read("admin", names)
            self.hidden(self.listen(draw.choice(USERS), write))
            user, name = draw.choice([*grants, *[("ana", None)] * 5])
            if name:
                self.assertEqual(browser.error_codes(self.admin.ask("DeleteAcls", filters=[
                    rights.any_acl(f"User:{self.start}{user}") | {"resource_name_filter": name}])),
                    set())
            else:
                self.masks("revoke", name=self.name, user=user)
            self.hidden(self.read(user, names))
            if draw.random() < 0.7:
                self.drop_and_grant(draw, names)
            self.http("admin").post("masks/delete", json.dumps({"name": self.name}))
            for user in USERS:
                self.hidden(self.read(user, names))

    def rounds(self, numbers):
        self.boss, stem = self.nats("admin"), self.name
        for number in numbers:
            self.name = f"{stem}r{number}"
            self.round(random.Random(SEED * 1000 + number))

    def test_a_first_round(self):
        """In a cluster each query waits for the other nodes, so its sample has only this round."""
        self.rounds([0])

    def test_no_clear_value_appears(self):
        self.rounds(range(1, ROUND_COUNT))


if __name__ == "__main__":
    unittest.main()
