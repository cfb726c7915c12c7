"""Runs the programs of containers and pods, each in a network namespace on a private bridge."""
# SPDX-License-Identifier: Apache-2.0
#
# The test itself is the bridge's gateway, as a container engine's host is. The directories of a
# container are replaced by temporary ones, in its command, its variables and its files.
import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

from lib import leatd

ROOT = pathlib.Path(__file__).resolve().parents[3]
NETWORK = "172.18.0."
GATEWAY = f"{NETWORK}1"
DIRECTORIES = re.compile(r"/var/lib/leat|/etc/leat")


def run(*command, **options):
    done = subprocess.run([str(word) for word in command], text=True, capture_output=True,
                          check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{command} failed:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


def main():
    """Runs the tests in namespaces whose processes end with them."""
    if os.getpid() != 1:
        user = ["--map-root-user"] if os.getuid() else []
        os.execvp("unshare", ["unshare", *user, "--net", "--mount", "--pid", "--fork",
                              "--kill-child", "--mount-proc", sys.executable, *sys.argv])
    # Process 1 must collect orphans, or a stopped controller would remain as a zombie.
    if child := os.fork():
        while (ended := os.wait())[0] != child:
            pass
        sys.exit(os.waitstatus_to_exitcode(ended[1]))
    run("sh", "-ec", "ip link set lo up; ip link add bridge0 type bridge; "
                     f"ip address add {GATEWAY}/24 dev bridge0; ip link set bridge0 up")
    with tempfile.NamedTemporaryFile() as names:
        os.chmod(names.name, 0o644)  # an image's user is not root
        run("mount", "--bind", names.name, "/etc/hosts")
        unittest.main()


@dataclasses.dataclass
class Container:
    """A service or a pod. `ports` maps a published host and port to a port of the container."""

    names: list
    command: list
    environment: dict
    files: dict = dataclasses.field(default_factory=dict)
    ports: dict = dataclasses.field(default_factory=dict)
    prefix: list = ()  # a command that enters an image, which has the real directories


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def forward(client, address):
    with client, contextlib.suppress(OSError), socket.create_connection(address) as server:
        back = threading.Thread(target=copy, args=(server, client), daemon=True)
        back.start()
        copy(client, server)
        back.join()


def accept(listener, address):
    with listener, contextlib.suppress(OSError):
        while True:
            client, _ = listener.accept()
            threading.Thread(target=forward, args=(client, address), daemon=True).start()


def publish(test, published, address):
    """Forwards connections until the end of the test, and returns the published port."""
    listener = socket.create_server(published)
    test.addCleanup(listener.shutdown, socket.SHUT_RDWR)
    threading.Thread(target=accept, args=(listener, address), daemon=True).start()
    return listener.getsockname()[1]


class Host:
    """One container. `enter` is the prefix of a command that runs in its network."""

    count = 1

    def __init__(self, container, variables, test):
        Host.count += 1
        self.container, self.address = container, f"{NETWORK}{Host.count}"
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="leat-deploy-"))
        self.variables, self.process = variables, None
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        test.addCleanup(self.close)
        self.holder.stdout.readline()
        self.enter = ["nsenter", f"--target={self.holder.pid}", "--net"]
        link = f"host{Host.count}"
        run("sh", "-ec", f"ip link add {link} type veth peer name eth0 netns {self.holder.pid}; "
                         f"ip link set {link} master bridge0 up")
        run(*self.enter, "sh", "-ec", "ip link set lo up; ip link set eth0 up; "
                                      f"ip address add {self.address}/24 dev eth0")
        self.path("/var/lib/leat").mkdir(parents=True)
        (self.folder / "bin").mkdir()
        (self.folder / "bin/leatd").symlink_to(os.path.abspath(leatd.BINARY))
        for name, text in container.files.items():
            self.path(name).parent.mkdir(parents=True, exist_ok=True)
            self.path(name).write_text(self.local(text))
        for published, port in container.ports.items():
            publish(test, published, (self.address, port))

    def local(self, text):
        return DIRECTORIES.sub(lambda found: f"{self.folder}{found[0]}", text)

    def path(self, name):
        return pathlib.Path(self.local(name))

    def start(self):
        variables = {name: self.local(value) for name, value in self.container.environment.items()}
        command = [word if self.container.prefix else self.local(word)
                   for word in self.container.command]
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(
                [*self.enter, *self.container.prefix, *command], stdout=log, stderr=log,
                cwd=self.path("/var/lib/leat"),
                env={"PATH": f"{self.folder}/bin:{os.environ['PATH']}", **self.variables,
                     **variables})

    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def close(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.holder.communicate()
        shutil.rmtree(self.folder, ignore_errors=True)  # a controller may still be writing


def start(test, containers, variables):
    """Starts the containers, which resolve each other's names, until the end of the test."""
    hosts = [Host(container, variables, test) for container in containers]
    pathlib.Path("/etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(
        f"{host.address} {' '.join(host.container.names)}\n" for host in hosts))
    for host in hosts:
        host.start()
    return hosts
