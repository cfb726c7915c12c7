"""Helpers to stop a server, damage its records on disk, and restart it."""
# SPDX-License-Identifier: Apache-2.0
import shutil
import time

from lib import batch
from lib import leatd
from lib import raw

TOPIC = "orders"
COUNT = 60
SIZE = 1000
ZEROED = 20000  # bytes zeroed at the end of a segment


def filled(**options):
    """Returns a stopped server whose one topic has COUNT one-record batches in one segment."""
    server = leatd.Server(**options)
    try:
        server.start()
        with raw.Client(server.port) as client:
            if client.create_topic(TOPIC)[0]:
                raise leatd.ServerError("the topic was not made")
            for i in range(COUNT):
                produce(client, b"%d " % i)
        server.stop()
    except BaseException:
        server.close()
        raise
    return server


def produce(client, value):
    """Produces one record."""
    record = (None, value.ljust(SIZE, b"."), ())
    code = client.produce(TOPIC, 0, batch.build([record], int(time.time() * 1000)))[0]
    if code:
        raise leatd.ServerError(f"a record was not taken: {code}")


def segment(server):
    """Returns the segment file with the records, which is the largest one."""
    return max((server.data / "logs").rglob("*.log"), key=lambda path: path.stat().st_size)


def zero_end(server):
    """Zeroes the end of the segment, as a disk does when it loses blocks."""
    path = segment(server)
    size = path.stat().st_size
    with open(path, "r+b") as file:
        file.seek(size - ZEROED)
        file.write(bytes(ZEROED))


def lose_logs(server):
    """Deletes the directory of all segments and accepts the loss with --recover logs."""
    shutil.rmtree(server.data / "logs")
    server.args = ["--recover", "logs"]
