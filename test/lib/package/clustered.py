"""Runs the three services of the compose file from the image leat:cluster, on one machine."""
# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
import threading
import time

import yaml

USER = 65532
DEADLINE_S = 240


def unpack(layout, root):
    """Extracts the first image of an OCI layout."""
    def blob(described):
        return layout / "blobs" / described["digest"].replace(":", "/")
    document = json.loads((layout / "index.json").read_text())
    while "manifests" in document:
        document = json.loads(blob(document["manifests"][0]).read_text())
    root.mkdir()
    for layer in document["layers"]:
        subprocess.run(["tar", "-xzf", blob(layer), "-C", root], check=True)


def check(host, path):
    """The nodes share one network, so each listens on its own loopback address."""
    compose = yaml.safe_load(path.read_text(encoding="utf-8"))
    text = compose["configs"]["node"]["content"].replace("$$", "$")
    host.path("etc/hosts").write_text(
        "127.0.0.1 localhost\n" + "".join(f"127.0.0.1{i} n{i}\n" for i in (1, 2, 3)))
    lines = []
    for name, service in compose["services"].items():
        port = service["environment"]["ADVERTISED"].strip('"').rpartition(":")[2]
        host.path(f"etc/{name}.conf").write_text(text.replace("0.0.0.0:", f"{name}:").replace(
            "/var/lib/leat", f"/var/lib/leat/{name}").replace(
            "port: 6222", f'listen: "{name}:6222"').replace(
            "HOST://:9092,CONTAINERS://:", f"HOST://127.0.0.1:{port},CONTAINERS://{name}:"))
        process = host.start("/entrypoint", *service["command"][:-1], f"/etc/{name}.conf",
                             user=USER,
                             environment={"PATH": "/usr/bin", **service["environment"]})
        threading.Thread(target=lines.extend, args=(process.stdout,), daemon=True).start()
    deadline = time.monotonic() + DEADLINE_S
    while host.run("leat", "topic", "create", "orders", check=False).returncode != 0:
        if time.monotonic() > deadline:
            raise TimeoutError("".join(lines))
        time.sleep(1)
    host.run("leat", "produce", "orders", "hello")
    assert host.run("leat", "consume", "orders", "-e", "-q", "-b", "n3:29092").stdout == "hello\n"
