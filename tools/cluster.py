"""Runs three leatd as brokers under a controller of Apache Kafka, on loopback, until Ctrl-C."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request

CONTROLLER_PORT = 19092
BROKERS = (1, 2, 3)
KAFKA_PORT, NATS_PORT, HTTP_PORT = 9091, 4221, 8221  # each broker adds its id
START_S = 60
JAVA = ("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp")

CONTROLLER = """process.roles=controller
node.id=100
controller.quorum.bootstrap.servers=127.0.0.1:{port}
controller.listener.names=CONTROLLER
listeners=CONTROLLER://127.0.0.1:{port}
log.dirs={folder}/controller
default.replication.factor=3
min.insync.replicas=2
"""
BROKER = """process.roles=broker
node.id={node}
controller.quorum.bootstrap.servers=127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{port}
log.dirs={folder}/{node}
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.min.isr=2
leat.cluster.member=broker
"""
OWN = """listen: "127.0.0.1:{nats}"
http: "127.0.0.1:{http}"
"""


class Cluster:
    """The cluster's processes. Its data stays in the directory and is reused at the next start."""

    def __init__(self, leatd: str, jars: str, folder: pathlib.Path) -> None:
        self.leatd, self.java, self.folder = leatd, (*JAVA, jars), folder
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        folder.mkdir(parents=True, exist_ok=True)

    def write(self, name: str, text: str, **values: object) -> str:
        path = self.folder / name
        path.write_text(text.format(folder=self.folder, **values), encoding="utf-8")
        return str(path)

    def tool(self, *arguments: str) -> str:
        done = subprocess.run([*self.java, "kafka.tools.StorageTool", *arguments],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"cluster: Kafka's StorageTool has failed: {done.stdout}{done.stderr}")
        return done.stdout

    def launch(self, name: str, command: tuple[str, ...]) -> None:
        """Starts a process in its own session, so that Ctrl-C reaches only this program."""
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log,
                                                    start_new_session=True)

    def start(self) -> None:
        controller = self.write("controller.properties", CONTROLLER, port=CONTROLLER_PORT)
        if not (self.folder / "controller" / "meta.properties").exists():
            identity = self.tool("random-uuid").split()[-1]
            self.tool("format", "--standalone", "-t", identity, "-c", controller)
        self.launch("controller", (*self.java, "kafka.Kafka", controller))
        for node in BROKERS:
            settings = self.write(f"{node}.properties", BROKER, node=node,
                                  controller=CONTROLLER_PORT, port=KAFKA_PORT + node)
            more = self.write(f"{node}.conf", OWN, nats=NATS_PORT + node, http=HTTP_PORT + node)
            self.launch(str(node), (self.leatd, "--kafka-config", settings, "--config", more))

    def is_live(self, node: int) -> bool:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{HTTP_PORT + node}/clusterz",
                                        timeout=5) as answer:
                return bool(json.load(answer)["state"] == "running")
        except (urllib.error.URLError, ConnectionError, TimeoutError, ValueError, KeyError):
            return False

    def wait(self) -> None:
        until = time.monotonic() + START_S
        while not all(self.is_live(node) for node in BROKERS):
            self.look()
            if time.monotonic() > until:
                self.fail("the brokers are not live after a minute", str(BROKERS[0]))
            time.sleep(0.2)

    def look(self) -> None:
        for name, process in self.processes.items():
            if process.poll() is not None:
                self.fail("it has ended", name)

    def fail(self, why: str, name: str) -> None:
        path = self.folder / f"{name}.log"
        last = path.read_text(encoding="utf-8", errors="replace").splitlines()[-10:]
        self.stop()
        sys.exit("\n".join((f"cluster: {name}: {why}; the end of {path}:", *last)))

    def stop(self) -> None:
        """Stops the brokers first, since a clean shutdown needs the controller."""
        names = [name for name in self.processes if name != "controller"]
        for some in (names, ["controller"]):
            for name in some:
                self.processes[name].terminate()
            for name in some:
                self.processes[name].wait()


def main() -> None:
    cluster = Cluster(sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3]))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    cluster.start()
    try:
        cluster.wait()
        print("Three brokers are live; Ctrl-C stops them, and what they have stays in",
              cluster.folder)
        for node in BROKERS:
            print(f"  broker {node}: Kafka on 127.0.0.1:{KAFKA_PORT + node}, NATS on "
                  f"127.0.0.1:{NATS_PORT + node}, console at http://127.0.0.1:{HTTP_PORT + node}/")
        sys.stdout.flush()
        while True:
            cluster.look()
            time.sleep(1)
    except KeyboardInterrupt:
        cluster.stop()


if __name__ == "__main__":
    main()
