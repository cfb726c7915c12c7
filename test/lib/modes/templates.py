"""Keeps the stopped directories of founded clusters, and copies them to other ports."""
# SPDX-License-Identifier: Apache-2.0
#
# All processes of a run share the directory LEAT_TEMPLATES, which has one template for each
# configuration. A template has the data directories 1, 2 and 3.
import fcntl
import hashlib
import json
import os
import pathlib
import re
import struct
import subprocess
import tempfile

from lib import batch

LOG = "controller/metadata/__cluster_metadata-0"
HOST = b"127.0.0.1"
PORTS_OF_A_NODE = 3  # for routes, the controller and replication
CRC_AT, CRC_END = 17, 21


def provide(config, found):
    """Returns the template of the configuration. The first caller has found(config, folder) write
    its directories and return the nodes' route ports, and the others wait for that."""
    home = pathlib.Path(os.environ["LEAT_TEMPLATES"])
    template = home / hashlib.sha256(config.encode()).hexdigest()[:16]
    with open(template.with_suffix(".lock"), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not template.exists():
            folder = pathlib.Path(tempfile.mkdtemp(dir=home))
            ports = found(config, folder)
            # leatd writes the settings again, and a controller waits for them. Without the votes,
            # it does not wait for its former leader.
            for name in ("controller/server.properties", f"{LOG}/quorum-state"):
                for path in folder.glob(f"*/{name}"):
                    path.unlink()
            (folder / "ports.json").write_text(json.dumps(ports), encoding="ascii")
            folder.rename(template)
    return template


def count(home):
    return len(list(pathlib.Path(home).glob("*/ports.json")))


def move_log(path, moved):
    """Replaces the addresses in a file of Kafka's record batches, and corrects the checksums."""
    addresses = {HOST + struct.pack(">H", old): HOST + struct.pack(">H", new)
                 for old, new in moved.items()}
    pattern = re.compile(b"|".join(map(re.escape, addresses)))
    data, at = bytearray(path.read_bytes()), 0
    while at < len(data):
        end = at + 12 + batch.HEADER.unpack_from(data, at)[1]
        body, changes = pattern.subn(lambda found: addresses[found[0]],
                                     bytes(data[at + CRC_END:end]))
        if changes:
            data[at + CRC_AT:end] = struct.pack(">I", batch.crc32c(body)) + body
        at = end
    path.write_bytes(data)


def copy(template, directories, route_ports):
    """Fills the nodes' data directories. Copies run side by side, so each gets its own ports."""
    ports = json.loads((template / "ports.json").read_text(encoding="ascii"))
    moved = {old + i: new + i for old, new in zip(ports, route_ports)
             for i in range(PORTS_OF_A_NODE)}
    for node, data in enumerate(directories, 1):
        data.mkdir(parents=True, exist_ok=True)
        # Most of a node's bytes are the zeros of its preallocated journal.
        subprocess.run(["cp", "-aT", "--sparse=always", template / str(node), data], check=True)
        setup = data / "cluster.setup"
        setup.write_text(re.sub(r'(?<="port":)\d+', lambda found: str(moved[int(found[0])]),
                                setup.read_text(encoding="utf-8")), encoding="utf-8")
        for path in (data / LOG).iterdir():
            if path.suffix in (".log", ".checkpoint"):
                move_log(path, moved)
