"""Runs a cluster of three leatd on loopback until Ctrl-C, configured as on three machines."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import signal
import subprocess
import sys
import time
import urllib.request

NODES = (0, 1, 2)
KAFKA_PORT, NATS_PORT, HTTP_PORT, REGISTRY_PORT = 9092, 4222, 8222, 8081  # of the first node
ROUTE_PORTS = (6222, 6225, 6228)  # the next two are for the controller and for replication
START_S = 240

NODE = """server_name: {name}
listen: "127.0.0.1:{nats}"
http: "127.0.0.1:{http}"
schema_registry: "127.0.0.1:{registry}"
jetstream {{ store_dir: {name} }}
cluster {{
  name: leat
  listen: "127.0.0.1:{route}"
  routes: [{routes}]
}}
kafka {{ listen: "127.0.0.1:{kafka}" }}
"""


def name_of(node: int) -> str:
    return f"n{node + 1}"


def is_healthy(node: int) -> bool:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://127.0.0.1:{HTTP_PORT + node}/healthz", timeout=5):
            return True
    except OSError:
        return False


class Cluster:
    """The cluster's processes. Its data stays in the directory and is reused at the next start."""

    def __init__(self, leatd: str, folder: pathlib.Path) -> None:
        self.leatd, self.folder = pathlib.Path(leatd).resolve(), folder
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        folder.mkdir(parents=True, exist_ok=True)

    def start(self, node: int) -> None:
        """Starts a node in its own session, so that Ctrl-C reaches only this program."""
        name = name_of(node)
        (self.folder / f"{name}.conf").write_text(NODE.format(
            name=name, nats=NATS_PORT + node, http=HTTP_PORT + node, kafka=KAFKA_PORT + node,
            registry=REGISTRY_PORT + node, route=ROUTE_PORTS[node],
            routes=", ".join(f'"nats://127.0.0.1:{port}"' for port in ROUTE_PORTS)), "utf-8")
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                (self.leatd, "--config", f"{name}.conf"), cwd=self.folder, stdout=log, stderr=log,
                start_new_session=True)

    def wait(self) -> None:
        until = time.monotonic() + START_S
        for node in NODES:
            while not is_healthy(node):
                self.check(time.monotonic() > until, name_of(node), f"is not ready in {START_S} s")
                for name, process in self.processes.items():
                    self.check(process.poll() is not None, name, "has ended")
                time.sleep(0.2)

    def check(self, has_failed: bool, name: str, why: str) -> None:
        if has_failed:
            path = self.folder / f"{name}.log"
            last = path.read_text(encoding="utf-8", errors="replace").splitlines()[-10:]
            sys.exit("\n".join((f"cluster: {name} {why}; the end of {path}:", *last)))

    def stop(self) -> None:
        for process in self.processes.values():
            process.terminate()
        for process in self.processes.values():
            process.wait()


def main() -> None:
    cluster = Cluster(sys.argv[1], pathlib.Path(sys.argv[2]))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        for node in NODES:
            cluster.start(node)
        cluster.wait()
        print("Three nodes are ready. Ctrl-C stops them, and their data stays in", cluster.folder)
        for node in NODES:
            print(f"  {name_of(node)}: Kafka on 127.0.0.1:{KAFKA_PORT + node}, NATS on "
                  f"127.0.0.1:{NATS_PORT + node}, schemas on 127.0.0.1:{REGISTRY_PORT + node}, "
                  f"console at http://127.0.0.1:{HTTP_PORT + node}/, "
                  f"process {cluster.processes[name_of(node)].pid}", flush=True)
        # The other nodes continue when one is killed, so that a failover can be tried.
        for process in cluster.processes.values():
            process.wait()
    except KeyboardInterrupt:
        pass
    finally:
        cluster.stop()


if __name__ == "__main__":
    main()
