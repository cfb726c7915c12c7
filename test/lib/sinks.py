"""A test case for sinks whose targets are outside the log."""
# SPDX-License-Identifier: Apache-2.0
from lib import case
from lib import command
from lib import streaming

WAIT_S = 60 * case.SLOWER


class SinkCase(streaming.StreamingCase):
    """Each test has an input `topic`, and a `name` for its sink."""

    kafka = "log.retention.ms: -1"

    def setUp(self):
        super().setUp()
        self.topic = self.make_topic(1, name=self.topic_name().replace("-", "_"))
        self.name = f"to_{self.topic}"

    def put(self, numbers):
        self.send(self.topic, [(0, {"n": n}) for n in numbers])

    def status(self):
        return self.rows("SELECT * FROM sys.queries WHERE name = :name", name=self.name)[0]

    def await_status(self, **wanted):
        case.eventually(lambda: wanted.items() <= self.status().items(), WAIT_S, 0.05, self.status)
        return self.status()

    def await_reason(self, state, words):
        def has_reason():
            now = self.status()
            return now["state"] == state and words in (now["reason"] or "") and now["reason"]

        case.eventually(has_reason, WAIT_S, 0.05, self.status)

    def await_letters(self, columns, wanted):
        select = f'SELECT {columns} FROM "{self.name}.dead"'
        case.eventually_equal(lambda: [tuple(row.values()) for row in self.sql(select).rows],
                              wanted, WAIT_S, 0.05)

    def why(self):
        done = command.run(self.server.address, "query", "why", self.name, "--http",
                           f"127.0.0.1:{self.http_port}")
        return done.out + done.err
