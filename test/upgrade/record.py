"""Writes all samples of a release: LEATD=<its leatd> LEAT=<its leat> record.py COMMIT [SOURCES]."""
# SPDX-License-Identifier: Apache-2.0
#
# If SOURCES, the src directory of that commit, is given, the interface is recorded too. The founded
# cluster needs Java, and the controller's jars in LEAT_KAFKA_JARS.
import json
import pathlib
import sys

from upgrade import interface
from upgrade import make
from upgrade import replica
from upgrade import secured
from upgrade import state
from upgrade import streams
from upgrade import three_nodes
from upgrade import views


def main(commit, sources=None):
    make.write(f"{commit}-kafka", make.populate, lambda server: state.of(server.port))
    make.write(f"{commit}-streams", streams.populate, streams.see)
    secured.write(f"{commit}-secured")
    replica.write(f"{commit}-replica")
    views.write(f"{commit}-queries", views.Server)
    views.write(f"{commit}-encrypted", views.EncryptedServer)
    views.write(f"{commit}-staged", views.StagedServer)
    three_nodes.write(f"{commit}-founded")
    if sources:
        server = secured.Server()
        try:
            make.unpack(server, f"{commit}-secured-stopped")
            text = json.dumps(interface.of(pathlib.Path(sources), server.start()), indent=1)
        finally:
            server.close()
        (make.HERE / f"{commit}-interface.json").write_text(text + "\n", encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
