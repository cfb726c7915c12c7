"""Runs leatd on a temporary directory, and leat demo --all beside it, until Ctrl-C."""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

PORTS = (9092, 4222, 8222, 1883)  # Kafka, NATS, HTTP and MQTT
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
START_S, STOP_S = 60, 20

CONFIG = """kafka {{ listen: "{}" }}
listen: "{}"
http: "{}"
mqtt {{ listen: "{}" }}
"""


def free_addresses(ports: tuple[int, ...]) -> list[str]:
    """Returns the ports if all are free, and otherwise others. A mixture would let a client with
    default addresses talk to two servers."""
    with contextlib.ExitStack() as stack:
        probes = [stack.enter_context(socket.socket()) for _ in ports]
        try:
            for probe, port in zip(probes, ports):
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, port != 0)
                probe.bind(("127.0.0.1", port))
        except OSError:
            if not any(ports):
                raise
            return free_addresses((0,) * len(ports))
        return [f"127.0.0.1:{probe.getsockname()[1]}" for probe in probes]


@contextlib.contextmanager
def running(process: subprocess.Popen[bytes]) -> Iterator[subprocess.Popen[bytes]]:
    """Stops the process at the end. No further signal may interrupt that."""
    try:
        yield process
    finally:
        for number in SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        process.terminate()
        try:
            process.wait(STOP_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def run(build: pathlib.Path, folder: pathlib.Path, stack: contextlib.ExitStack) -> str:
    """Returns only after a failure. The processes have their own sessions, so that Ctrl-C reaches
    only this program, which stops the client first."""
    kafka, nats, http, mqtt = free_addresses(PORTS)
    (folder / "leat.conf").write_text(CONFIG.format(kafka, nats, http, mqtt), "utf-8")
    log = folder / "leatd.log"
    with open(log, "wb") as output:
        server = stack.enter_context(running(subprocess.Popen(
            (build / "leatd", "--config", "leat.conf"), cwd=folder, stdout=output, stderr=output,
            start_new_session=True)))
    until = time.monotonic() + START_S
    while b"ready in" not in log.read_bytes():
        if server.poll() is not None or time.monotonic() > until:
            return "demo: leatd did not start:\n" + log.read_text("utf-8", "replace")
        time.sleep(0.05)
    print(f"Leat serves Kafka on {kafka}, NATS on {nats} and MQTT on {mqtt}.\n"
          f"Its data in {folder} is removed at the end.", flush=True)
    if not kafka.endswith(f":{PORTS[0]}"):
        print("A default port is in use. For other commands, run:\n"
              f"  export LEAT_BOOTSTRAP={kafka} LEAT_HTTP={http} NATS_URL={nats}", flush=True)
    # The user's profile and variables are meant for other servers.
    variables = {name: value for name, value in os.environ.items() if not name.startswith("LEAT_")}
    client = stack.enter_context(running(subprocess.Popen(
        (build / "leat", "demo", "--all", "--profile", "none", "--bootstrap", kafka, "--nats", nats,
         "--http", http, "--mqtt", mqtt), env=variables, start_new_session=True)))
    code = client.wait()
    return f"demo: leat ended with code {code}; leatd logged:\n" + log.read_text("utf-8", "replace")


def main() -> None:
    for number in SIGNALS:
        signal.signal(number, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt), contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="leat-demo-"))
        sys.exit(run(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(folder), stack))


if __name__ == "__main__":
    main()
