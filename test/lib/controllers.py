"""Hosts the real controllers of founded clusters in one JVM, which makes a founding cheap."""
# SPDX-License-Identifier: Apache-2.0
#
# A node with variables() in its environment runs hosted/bin/java in place of Java. That script
# hands its arguments to hosted/Host.java, and the controller runs until the script ends. It then
# resigns in order, so a test of a controller's crash or pause needs a JVM of its own.
import atexit
import contextlib
import functools
import os
import pathlib
import socket
import subprocess
import sys

from lib import case
from lib import leatd

HOME = pathlib.Path(__file__).resolve().parent / "hosted"


def command(port):
    return ["java", "-Xmx2g", "-XX:MetaspaceSize=128m", "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1", "-Dlog4j2.level=OFF",
            "-cp", os.environ["LEAT_KAFKA_JARS"] + "/*", str(HOME / "Host.java"), str(port)]


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@functools.cache
def variables():
    """Starts the JVM for this process and its children, unless LEAT_CONTROLLER_HOST has a port."""
    if not os.environ.get("LEAT_CONTROLLER_HOST"):
        port = leatd.free_port()
        host = subprocess.Popen(command(port), stdin=subprocess.DEVNULL, stdout=sys.stderr)
        atexit.register(host.wait)
        atexit.register(host.kill)
        case.eventually(lambda: host.poll() is not None or is_listening(port), 300, 0.1)
        if host.poll() is not None:
            raise leatd.ServerError("the JVM for the controllers did not start; it needs a JDK")
        os.environ["LEAT_CONTROLLER_HOST"] = str(port)
    return {"JAVA_HOME": str(HOME), "LEAT_CONTROLLER_HOST": os.environ["LEAT_CONTROLLER_HOST"]}


def await_shutdown(directory, timeout_s):
    """A hosted controller still writes to its directory for a moment after the script has ended."""
    address = "127.0.0.1", int(os.environ["LEAT_CONTROLLER_HOST"])
    with socket.create_connection(address, timeout_s) as host:
        host.sendall(f"{directory.resolve()}\n\n".encode())
        with contextlib.suppress(TimeoutError):  # It cannot stop while it is still starting.
            host.recv(1)
