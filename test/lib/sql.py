"""Sends SQL queries to a server over HTTP."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json

from lib import case
from lib import leatd


class Answer:
    """A query response: the HTTP status, and the rows or the error."""

    def __init__(self, response):
        self.status = response.status
        self.type = response.getheader("Content-Type")
        self.text = response.read().decode()
        lines = [json.loads(line) for line in self.text.splitlines()] if "json" in self.type else []
        self.rows = [line for line in lines if not any(key.startswith("@") for key in line)]
        self.columns = next((line["@columns"] for line in lines if "@columns" in line), None)
        self.end = next((line["@end"] for line in lines if "@end" in line), None)
        name = "@error" if self.status == 200 else "error"
        self.error = next((line[name] for line in lines if name in line), None)


class SqlCase(case.ServerCase):
    """A server with an HTTP port; `kafka` and `settings` add to its configuration."""

    nats = True
    kafka = ""
    settings = ""

    @classmethod
    def serve(cls, **options):
        cls.http_port = leatd.free_port()
        cls.config = (f'kafka {{ {cls.kafka} }}\nhttp: "127.0.0.1:{cls.http_port}"\n'
                      f"jetstream {{}}\n{cls.settings}")
        super().serve(**options)

    def post(self, body, headers=None):
        client = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=60 * case.SLOWER)
        try:
            client.request("POST", "/api/v1/sql", body, headers or {})
            return Answer(client.getresponse())
        finally:
            client.close()

    def sql(self, query, **more):
        return self.post(json.dumps({"sql": query, **more}))

    def rows(self, query, **params):
        answer = self.sql(query, params=params)
        self.assertEqual((answer.status, answer.error), (200, None), f"{query}: {answer.text}")
        return answer.rows
