"""Replaces leatd in the manual's examples, and founds a cluster around the server."""
# SPDX-License-Identifier: Apache-2.0
#
# The cluster ends with the server, so a page cannot start a second time with the same data.
import os
import pathlib
import signal
import sys
import threading

from lib import leatd
from lib.modes import nodes

NO_SERVER = {"--check", "--decrypt", "--help", "--version", "import"}
DEFAULT_HTTP_PORT = 8222


def copy_output(process, is_ready, is_settled):
    """Withholds the ready line until the cluster serves."""
    for line in process.stdout:
        if leatd.READY.search(line.decode(errors="replace")):
            is_ready.set()
            is_settled.wait()
        os.write(sys.stdout.fileno(), line)
    is_ready.set()


def main():
    command = [leatd.BINARY, *sys.argv[1:]]
    if NO_SERVER & {*command}:
        os.execv(leatd.BINARY, command)
    folder = pathlib.Path.cwd()
    cluster = nodes.clusters[folder] = nodes.Cluster(folder)
    cluster.nodes[nodes.FRONT].http_port = DEFAULT_HTTP_PORT
    process = cluster.spawn(command)
    is_ready, is_settled = threading.Event(), threading.Event()
    copier = threading.Thread(target=copy_output, args=(process, is_ready, is_settled), daemon=True)
    copier.start()
    is_ready.wait()
    cluster.settle()
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda number, _: process.send_signal(number))
    is_settled.set()
    copier.join()
    sys.exit(process.wait())


if __name__ == "__main__":
    main()
