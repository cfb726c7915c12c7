"""Writes all samples of a release: LEATD=<its leatd> LEAT=<its leat> record.py COMMIT [KIND...]."""
# SPDX-License-Identifier: Apache-2.0
#
# Run it in a tree with the sources of that commit, from which the interface is read. The founded
# cluster needs Java, and the controller's jars in LEAT_KAFKA_JARS. The outboxes need PostgreSQL.
import contextlib
import json
import sys
import types

from docs import openapi
from lib.upgrade import interface
from lib.upgrade import make
from lib.upgrade import outputs
from lib.upgrade import replica
from lib.upgrade import secured
from lib.upgrade import state
from lib.upgrade import streams
from lib.upgrade import three_nodes
from lib.upgrade import views
from upgrade import clustered
from upgrade import discarded
from upgrade import events
from upgrade import registry
from upgrade import resumed

VALUES = {"produceV3": {"cluster": "@CLUSTER@"}, "disconnect": {"id": "CONNECTION"}}
CATALOGUE = [["GET", f"/iceberg/v1/{path}"] for path in (
    "config", "namespaces", "namespaces/default", "namespaces/default/tables",
    "namespaces/default/tables/t")]


def examples(in_cluster):
    """Yields the requests with the examples of the OpenAPI file."""
    def send(method, target, body, headers):
        return [method, target.replace("=CONNECTION", "=@CONNECTION@"),
                headers.get("Content-Type"), body]

    for name, operation in openapi.OPERATIONS.items():
        if operation.get("x-cluster", False) == in_cluster:
            if name == "moveTopic":
                yield "topic create orders -p 1"
            yield openapi.ServerTest.call(types.SimpleNamespace(send=send), operation,
                                          VALUES.get(name), {})


def outputs_of_steps():
    steps = {"standalone": [*examples(False), *CATALOGUE, *outputs.STANDALONE],
             "cluster": [["GET", "/api/v1/cluster/leaves?node=2"], ["GET", "/clusterz?topics=1"],
                         *outputs.CLUSTER, *examples(True)],
             "regions": outputs.REGIONS}
    lines = [f"{line} " for line in outputs.STANDALONE + outputs.CLUSTER + outputs.REGIONS]
    missing = [name for name in interface.command_names() if name not in outputs.WITHOUT_CSV
               and not any(line.startswith(f"{name} ") for line in lines)]
    assert not missing, f"lib/upgrade/outputs.py needs a line for {missing}"
    found = {}
    for name, kind in outputs.SITES.items():
        with kind() as site:
            site.start()
            found[name] = [[step, site.run(step)] for step in steps[name]]
    return found


def write_interface(commit):
    with contextlib.closing(secured.Server()) as server:
        make.unpack(server, f"{commit}-secured-stopped")
        found = interface.of(openapi.ROOT / "src", server.start())
    text = json.dumps(found | {"outputs": outputs_of_steps()}, indent=1)
    with open(make.FOLDER / f"{commit}-interface.json", "x", encoding="utf-8") as file:
        file.write(text + "\n")


WRITERS = {
    "kafka": lambda commit: make.write(f"{commit}-kafka", make.populate,
                                       lambda server: state.of(server.port)),
    "streams": lambda commit: make.write(f"{commit}-streams", streams.populate, streams.see),
    "secured": lambda commit: secured.write(f"{commit}-secured"),
    "replica": lambda commit: replica.write(f"{commit}-replica"),
    "queries": lambda commit: views.write(f"{commit}-queries", views.Server),
    "encrypted": lambda commit: views.write(f"{commit}-encrypted", views.EncryptedServer),
    "staged": lambda commit: views.write(f"{commit}-staged", views.StagedServer),
    "registry": registry.write,
    "clustered": clustered.write,
    **{each.kind: each().write_samples for each in resumed.KINDS + discarded.KINDS + events.KINDS},
    "plans": resumed.PlansTest().write_samples,
    "founded": lambda commit: three_nodes.write(f"{commit}-founded"),
    "interface": write_interface,
}

if __name__ == "__main__":
    for each in sys.argv[2:] or WRITERS:
        print(f"Writing {sys.argv[1]}-{each}.", flush=True)
        WRITERS[each](sys.argv[1])
