"""Writes the sample of an encrypted directory: LEATD=<its leatd> encrypted.py COMMIT."""
# SPDX-License-Identifier: Apache-2.0
#
# Ciphertext cannot be compressed, so the sample is small: a stream whose first messages are in a
# segment, and whose last ones are only in the journal.
import base64
import sys

from lib import jetstream
from lib import leatd
from lib.upgrade import make

MESSAGES = [f"message {number}".encode() for number in range(20)]


class Server(leatd.Server):
    def __init__(self):
        super().__init__(config="jetstream: enabled", nats=True, cores=1)
        self.encryption = leatd.ENCRYPTION


def see(server):
    with jetstream.Client(server.nats_port) as client:
        last = client.must("STREAM.INFO.S")["state"]["last_seq"]
        return [base64.b64decode(client.must("STREAM.MSG.GET.S", {"seq": seq})["message"]["data"])
                for seq in range(1, last + 1)]


def main(commit):
    server = Server().start()
    try:
        for messages in (MESSAGES[:10], MESSAGES[10:]):
            with jetstream.Client(server.restart().nats_port) as client:
                client.must("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
                for message in messages:
                    client.request("s", message)
        server.kill()
        make.shrink(server)
        make.pack(server, make.FOLDER / f"{commit}-encrypted.tar.xz")
    finally:
        server.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
