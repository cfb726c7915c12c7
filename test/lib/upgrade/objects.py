"""Writes and checks a tiered topic with every kind of object in its bucket."""
# SPDX-License-Identifier: Apache-2.0
import shutil

from lib import batch
from lib import case
from lib import leatd
from lib import tiered

BEGAN_MS = 1_798_000_000_000
SETTINGS = {"remote.storage.enable": "true", "local.retention.ms": "1", "retention.ms": "-1"}
START, COPIED, END = 1, 4, 5


def record(number):
    return batch.build([(None, b"%d" % number, ())], BEGAN_MS + number)


class Server(leatd.Server):
    packed = ("data", "bucket")

    def __init__(self, kind, store):
        super().__init__(cores=1)
        key = self.folder / "bucket.key"
        key.write_text("0123456789" * 4)
        self.encryption = leatd.ENCRYPTION if kind == "encrypted" else None
        self.config = store.config(more=f'key_file: "{key}"' if self.encryption else "",
                                   trash=None)

    def format(self):
        return (self.data / "format").read_text().split()[0]


def copy(log, numbers):
    for number in numbers:
        log.append(record(number))
    case.eventually_equal(lambda: log.offset(tiered.EARLIEST_LOCAL), max(numbers) + 1,
                          tiered.WAIT_S)


def populate(store, server):
    """Leaves objects of two epochs, a start, an owner, and one record that is only on the disk."""
    log = tiered.Log("orders", server.start().port)
    with log.client() as client:
        assert client.create_topic(log.name, 1, SETTINGS)[0] == 0
        copy(log, (0, 1))
        assert client.delete_records(log.name, 0, START) == (START, 0)
    case.eventually(lambda: "start-" in " ".join(list(store.objects)), tiered.WAIT_S)
    server.kill()
    shutil.rmtree(server.data)
    server.args = ["--recover", "bucket"]
    server.start()
    copy(log, range(2, COPIED))
    store.fault = lambda *_: 503
    log.append(record(COPIED))


def check(log, end):
    log.sent = {number: record(number) for number in range(end)}
    assert log.offset(tiered.LATEST) == end, log.offset(tiered.LATEST)
    log.check(START)
    case.eventually_equal(lambda: log.offset(BEGAN_MS + 2), 2, tiered.WAIT_S)
