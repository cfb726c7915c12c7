#!/usr/bin/env python3
"""Installs Leat in every way that docs/install.md names, uses it, upgrades and removes it."""
# SPDX-License-Identifier: Apache-2.0
import concurrent.futures
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time
import unittest

import yaml

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from lib.package import clustered
from lib.package import machine
from lib.seams import capabilities

ROOT = pathlib.Path(__file__).resolve().parents[2]
# dev runs this file in a mount namespace: the files are in memory and vanish with the last process.
FOLDER = ROOT / "build/life"
DEADLINE_S = 60
# A start loads libcurl, but makes no request without a tiered topic.
BUCKET = 'bucket { url: "s3://b", endpoint: "http://127.0.0.1:9000", access_key_id: a\n' \
         "secret_access_key: s }\n"
IMAGE_SIZE_MAX = 18_000_000  # libcurl and its libraries take 4.4 MB
USER = 65532


def run(*command, **options):
    """Returns the command's output, and shows it if the command fails."""
    done = subprocess.run([str(word) for word in command], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{command} ended with {done.returncode}:\n{done.stdout[-5000:]}")
    return done.stdout


class Stopwatch:
    """Prints each step with the total elapsed time."""

    def __init__(self):
        self.begin = time.monotonic()

    def say(self, words):
        print(f"{time.monotonic() - self.begin:4.0f} s  {words}", flush=True)


class Files:
    """The files that the tests install, built once from committed sources: the previous commit's
    packages from a git URL, this commit's from a clone and from a release archive, and a Debian
    root."""

    def __init__(self):
        self.watch = Stopwatch()
        self.clone = FOLDER / "clone"
        self.archive = FOLDER / "from/an/archive"
        run("git", "clone", "--quiet", f"file://{ROOT}", self.clone)
        commit = run("git", "-C", self.clone, "rev-parse", "HEAD").strip()
        if self.has_commit("HEAD~1"):
            run("git", "-C", self.clone, "checkout", "--quiet", "HEAD~1")
        else:
            self.watch.say("this clone has no commit before: upgrades are to the same one")
        self.watch.say("the packages of the commit before")
        self.old = self.package(self.clone, "old")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            debian = pool.submit(self.debian)
            run("git", "-C", self.clone, "checkout", "--quiet", "--force", commit)
            self.watch.say("the packages of this commit, and a Debian to install them in")
            self.new = self.package(self.clone, "new")
            self.base = debian.result()
        here = ROOT / "test/package"
        run("gcc", "-o", FOLDER / "confine", here / "confine.c")
        run(sys.executable, here / "unit_filter.py", self.clone / "etc/leat.service",
            FOLDER / "leat.bpf")
        self.watch.say("the tests")

    @functools.cached_property
    def again(self):
        self.watch.say("the packages of a release archive")
        self.archive.mkdir(parents=True)
        run("sh", "-c", f"git -C {self.clone} archive HEAD | tar -x -C {self.archive}")
        return self.package(self.archive, "again")

    def has_commit(self, name):
        return subprocess.run(["git", "-C", self.clone, "rev-parse", "--verify", "--quiet", name],
                              stdout=subprocess.DEVNULL, check=False).returncode == 0

    def package(self, source, name):
        """Builds the packages of `source` and returns their directory."""
        run(source / "dev", "package")
        return shutil.move(source / "build/package", FOLDER / name)

    def debian(self):
        """Bootstraps a minimal Debian with the package's dependencies, from this machine's
        mirror."""
        needs = {"systemd"}
        for package in self.old.glob("leat_*"):
            for field in ("Depends", "Recommends"):
                named = run("dpkg-deb", "--field", package, field).strip()
                needs.update(need.split("|")[-1].split()[0] for need in named.split(",") if need)
        release = run("sh", "-c", ". /etc/os-release && echo $VERSION_CODENAME").strip()
        sources = run("apt-get", "indextargets", "--format", "$(ORIGIN) $(RELEASE) $(REPO_URI)",
                      "Created-By: Packages").splitlines()
        mirror = next(line.split()[2] for line in sources if line.startswith(f"Debian {release} "))
        base = FOLDER / "debian"
        run("debootstrap", "--variant=minbase", "--include=" + ",".join(sorted(needs)), release,
            base, mirror)
        # systemd is installed but not running, so a script replaces systemctl.
        (base / "usr/bin/systemctl").rename(base / "usr/bin/systemctl.real")
        shutil.copy(ROOT / "test/package/systemctl.sh", base / "usr/bin/systemctl")
        (base / "run/systemd/system").mkdir(parents=True, exist_ok=True)
        return base


files = None


def setUpModule():
    global files
    run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", FOLDER)
    files = Files()


class LifeTest(unittest.TestCase):
    """Base class with helpers to start machines and wait for conditions."""

    def machine(self, root):
        started = machine.Machine(root, FOLDER, FOLDER)
        self.addCleanup(started.close)
        return started

    def capabilities(self, *steps):
        """Runs the workloads of test/seams against the server of the machine."""
        run("nsenter", f"--target={self.host.leader}", "--net", sys.executable, "-B",
            ROOT / "test/seams/installed.py", *steps,
            env={**os.environ, "PYTHONPATH": str(ROOT / "test")})

    def eventually(self, check, words):
        deadline = time.monotonic() + DEADLINE_S
        while not (found := check()):
            if time.monotonic() > deadline:
                self.fail(words)
            time.sleep(0.05)
        return found


class PackageTest(LifeTest):

    def setUp(self):
        self.host = self.machine(files.base)

    def install(self, pattern):
        # Allows downgrades: of two commits with the same time, either may have the higher version.
        self.host.run("sh", "-c", "apt-get install --yes --reinstall --allow-downgrades "
                      f"/mnt/{pattern}_*.deb",
                      environment={"DEBIAN_FRONTEND": "noninteractive"})

    def is_active(self):
        return self.host.run("systemctl", "is-active", "leat", check=False).returncode == 0

    def consume(self, topic):
        return self.host.run("leat", "consume", topic, "--exit", "--quiet").stdout.split()

    def test_installed_used_removed_purged(self):
        self.install("new/leat")
        self.assertTrue(self.is_active())
        self.assertEqual(self.host.run("systemd-analyze", "verify", "leat.service").stdout, "")
        values = [str(number) for number in range(1000)]
        self.host.run("leat", "produce", "orders", stdin="\n".join(values))
        self.assertEqual(self.consume("orders"), values)
        self.host.run("systemctl", "reload", "leat")
        log = self.host.path("run/leat.log")
        self.eventually(lambda: "configuration reloaded" in log.read_text(),
                        "the service did not reload")
        self.host.run("apt-get", "remove", "--yes", "leat")
        self.assertFalse(self.is_active())
        self.install("new/leat")
        self.assertEqual(self.consume("orders"), values)
        self.assertIn("are kept", self.host.run("apt-get", "purge", "--yes", "leat").stdout)
        self.assertFalse(self.is_active())
        self.host.run("sh", "-c", "! test -e /etc/leat && ! test -e /usr/bin/leatd")
        self.install("new/leat")
        self.assertEqual(self.consume("orders"), values)

    def test_every_capability_under_the_restrictions_of_the_unit(self):
        self.install("new/leat")
        self.host.run("sh", "-c", "cat > /etc/leat/leat.conf",
                      stdin=f"data: /var/lib/leat\nkafka {{ {capabilities.SETTINGS} }}\n")
        self.host.run("systemctl", "restart", "leat")
        status = self.host.run("sh", "-c", "cat /proc/$(cat /run/leat.pid)/status").stdout
        self.assertIn("Seccomp:\t2", status)
        self.capabilities("write", "check", "use")
        self.host.run("leat", "backup", "/srv/backup", "--data", "/var/lib/leat")
        self.host.run("systemctl", "stop", "leat")
        self.host.run("sh", "-c", "rm -r /var/lib/leat && cp -a /srv/backup /var/lib/leat && "
                                  "chown -R leat: /var/lib/leat")
        self.host.run("systemctl", "start", "leat")
        self.capabilities("check", "use")

    def configure(self, text):
        self.host.run("sh", "-c", "cat > /etc/leat/leat.conf", stdin=text)
        return self.host.run("systemctl", "restart", "leat", check=False)

    def test_encryption_under_the_restrictions_of_the_unit(self):
        self.install("new/leat")
        self.host.run("leat", "produce", "orders", "converted-marker")
        self.host.run("sh", "-c", "leat key create /etc/leat/master.key && "
                                  "chown leat: /etc/leat/master.key")
        self.assertEqual(self.configure(
            'data: /var/lib/leat\nencryption { key_file: "/etc/leat/master.key" }\n').returncode, 0)
        self.host.run("leat", "produce", "orders", "encrypted-marker")
        self.host.run("systemctl", "restart", "leat")
        self.assertEqual(self.consume("orders"), ["converted-marker", "encrypted-marker"])
        self.assertEqual(
            self.host.run("grep", "-rl", "ed-marker", "/var/lib/leat", check=False).stdout, "")

    def test_a_bucket_finds_libcurl(self):
        self.install("new/leat")
        self.assertEqual(self.configure(f"data: /var/lib/leat\n{BUCKET}").returncode, 0)
        self.host.run("sh", "-c", "grep -q libcurl /proc/$(cat /run/leat.pid)/maps")

    def test_upgraded_while_a_producer_writes(self):
        self.install("old/leat")
        process_file = self.host.path("run/leat.pid")
        before = process_file.read_text()
        self.host.run("leat", "topic", "create", "orders")
        writer = self.host.start("leat", "produce", "orders", "--report", "%v\n")
        reported = []
        reader = threading.Thread(target=lambda: reported.extend(writer.stdout))
        reader.start()
        stop = threading.Event()

        def write():
            number = 0
            while not stop.wait(0.001):
                writer.stdin.write(f"{number}\n")
                writer.stdin.flush()
                number += 1
            writer.stdin.close()

        feeder = threading.Thread(target=write)
        feeder.start()
        self.addCleanup(stop.set)
        self.eventually(lambda: reported, "nothing is written before the upgrade")
        self.install("new/leat")
        self.assertNotEqual(process_file.read_text(), before)
        count = len(reported)
        self.eventually(lambda: len(reported) > count, "nothing is written after the upgrade")
        stop.set()
        feeder.join()
        self.assertEqual(writer.wait(DEADLINE_S), 0, reported[-3:])
        reader.join()
        acknowledged = [line.strip() for line in reported if line.strip().isdigit()]
        self.assertEqual(self.consume("orders"), acknowledged)

    def test_stands_in_for_nats_server(self):
        self.install("new/leat*")
        self.assertIn("leatd", self.host.run("/usr/sbin/nats-server", "--version").stdout)


class SourceTest(LifeTest):

    def test_same_packages_from_clone_and_archive(self):
        names = sorted(path.name for path in files.new.iterdir())
        self.assertEqual(sorted(path.name for path in files.again.iterdir()), names)
        for name in names:
            self.assertEqual((files.again / name).read_bytes(), (files.new / name).read_bytes(),
                             name)

    def test_lintian(self):
        packages = sorted(files.new.glob("*.deb"))
        self.assertEqual(run("lintian", "--allow-root", "--fail-on=error,warning", *packages), "")

    def test_cmake_install(self):
        root = FOLDER / "root"
        self.assertTrue(files.again)
        run("cmake", "--install", files.archive / "build/release", "--prefix", "/opt/leat",
            env={**os.environ, "DESTDIR": str(root)})
        self.assertIn("/opt/leat/bin/leatd --config /opt/leat/etc/leat/leat.conf",
                      (root / "opt/leat/lib/systemd/system/leat.service").read_text())
        run(root / "opt/leat/bin/leatd", "--check", root / "opt/leat/etc/leat/leat.conf")
        for page in ("man1/leat.1", "man5/leat.conf.5", "man8/leatd.8"):
            self.assertIn(".SH", (root / "opt/leat/share/man" / page).read_text())


class ImageTest(LifeTest):

    @classmethod
    def setUpClass(cls):
        files.watch.say("the image")
        print(run(files.clone / "dev", "image"), end="", flush=True)
        cls.layout = files.clone / "build/image/oci"
        cls.images = {image["platform"]["architecture"]: cls.document(image)
                      for image in cls.index(cls.layout)["manifests"]}
        cls.native = run("dpkg", "--print-architecture").strip()
        cls.config = cls.document(cls.images[cls.native]["config"])["config"]
        cls.root = FOLDER / "image"
        cls.root.mkdir()
        for layer in cls.images[cls.native]["layers"]:
            run("tar", "--extract", "--gzip", "--file", cls.blob(layer), "--directory", cls.root)
        files.watch.say("the image's tests")

    @classmethod
    def blob(cls, described):
        return cls.layout / "blobs" / described["digest"].replace(":", "/")

    @classmethod
    def document(cls, described):
        return json.loads(cls.blob(described).read_text())

    @classmethod
    def index(cls, layout):
        return cls.document(json.loads((layout / "index.json").read_text())["manifests"][0])

    def setUp(self):
        self.host = self.machine(self.root)
        # Container engines create this file.
        self.host.path("etc/hosts").write_text("127.0.0.1 localhost\n")

    def start(self, *words, **variables):
        """Starts the image like a container engine; returns the process and its output lines."""
        environment = dict(variable.split("=", 1) for variable in self.config["Env"])
        process = self.host.start(*self.config["Entrypoint"], *words, user=USER,
                                  folder=self.config["WorkingDir"],
                                  environment=environment | variables)
        lines = []
        reader = threading.Thread(target=lambda: lines.extend(process.stdout), daemon=True)
        reader.start()
        return process, lines

    def wait_for(self, pattern, lines):
        try:
            self.eventually(lambda: re.search(pattern, "".join(lines)), pattern)
        except AssertionError:
            self.fail(f"no line has '{pattern}': {''.join(lines)}")

    def test_sizes_and_user(self):
        self.assertEqual(sorted(self.images), ["amd64", "arm64"])
        for image in self.images.values():
            self.assertLess(sum(layer["size"] for layer in image["layers"]), IMAGE_SIZE_MAX)
            self.assertEqual(self.document(image["config"])["config"]["User"], f"{USER}:{USER}")

    def test_started_alone(self):
        _, lines = self.start()
        self.wait_for("ready in .* NATS on 0.0.0.0:4222", lines)
        self.assertIn("advertises localhost:9092, which is reachable",
                      self.host.run("leat", "doctor").stdout)

    def test_a_bucket_finds_libcurl(self):
        self.host.path("tmp/leat.conf").write_text(BUCKET)
        self.wait_for("ready in", self.start("leatd", "--config", "/tmp/leat.conf")[1])

    def test_compose_file(self):
        compose = yaml.safe_load((files.clone / "compose.yaml").read_text(encoding="utf-8"))
        service = compose["services"]["leat"]
        (config,) = service["configs"]
        self.host.path(config["target"][1:]).write_text(
            compose["configs"][config["source"]]["content"])
        # Compose resolves the name of a service.
        self.host.path("etc/hosts").write_text("127.0.0.1 localhost leat\n")
        _, lines = self.start(*service["command"], **service["environment"])
        self.wait_for("ready in .* NATS on 0.0.0.0:4222", lines)
        self.assertIn("ok", self.host.run(*service["healthcheck"]["test"][1:], user=USER).stdout)
        self.host.run("leat", "produce", "orders", "hello", "-b", "localhost:9092")
        self.assertEqual(
            self.host.run("leat", "consume", "orders", "-e", "-q", "-b", "leat:29092").stdout,
            "hello\n")

    def test_every_capability(self):
        self.host.path("tmp/leat.conf").write_text(
            f'http: "127.0.0.1:8222"\nkafka {{ {capabilities.SETTINGS} }}\n')
        _, lines = self.start("leatd", "--config", "/tmp/leat.conf")
        self.wait_for("ready in", lines)
        self.capabilities("write", "check", "use")

    def kafka(self, script, shell, commands):
        """Starts the image like Testcontainers' Kafka modules: the container waits for a script."""
        _, lines = self.start(
            "sh", "-c", f"while [ ! -f {script} ]; do sleep 0.1; done; {shell} {script}",
            CLUSTER_ID="4L6g3nShT-eMCtK--X86sw",
            KAFKA_LISTENERS="PLAINTEXT://:9092,BROKER://:9093,CONTROLLER://:9094",
            KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
                                                 "CONTROLLER:PLAINTEXT",
            KAFKA_INTER_BROKER_LISTENER_NAME="BROKER", KAFKA_PROCESS_ROLES="broker,controller",
            KAFKA_CONTROLLER_LISTENER_NAMES="CONTROLLER", KAFKA_NODE_ID="1",
            KAFKA_CONTROLLER_QUORUM_VOTERS="1@localhost:9094",
            KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR="1", KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS="1",
            KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR="1",
            KAFKA_TRANSACTION_STATE_LOG_MIN_ISR="1",
            KAFKA_LOG_FLUSH_INTERVAL_MESSAGES="9223372036854775807",
            KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS="0")
        text = ("#!/bin/bash\nexport KAFKA_ADVERTISED_LISTENERS="
                f"PLAINTEXT://localhost:9092,BROKER://localhost:9093\n{commands}\n")
        self.host.run("sh", "-c", f"cat > {script}.new; chmod 777 {script}.new; "
                                  f"mv {script}.new {script}", stdin=text)
        self.wait_for("Transitioning from RECOVERY to RUNNING", lines)
        self.host.run("leat", "produce", "orders", "hello")
        self.assertEqual(self.host.run("leat", "consume", "orders", "-e", "-q").stdout, "hello\n")

    def test_testcontainers_with_apache_kafka(self):
        self.kafka("/tmp/testcontainers_start.sh", "", "/etc/kafka/docker/run")

    def test_testcontainers_with_confluent_kafka(self):
        """Older modules change the scripts of Confluent's image before they run them."""
        folder = "/etc/confluent/docker"
        self.kafka("/usr/sbin/testcontainers_start.sh", "bash",
                   f"source {folder}/bash-config\n"
                   f"sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' {folder}/configure\n"
                   f"echo 'kafka-storage format' >> {folder}/configure\n"
                   f"echo '' > {folder}/ensure\n{folder}/configure\n{folder}/launch")

    def test_nats_helm_chart(self):
        """Uses the arguments, configuration, probes and shutdown of the chart's pod."""
        self.host.run("sh", "-c", "mkdir -p /etc/nats-config /var/run/nats && "
                      "chmod 777 /var/run/nats && cat > /etc/nats-config/nats.conf", stdin="""{
  "http_port": 8222,
  "lame_duck_duration": "1s",
  "lame_duck_grace_period": "100ms",
  "pid_file": "/var/run/nats/nats.pid",
  "port": 4222,
  "server_name": $SERVER_NAME
}
""")
        process, lines = self.start("--config", "/etc/nats-config/nats.conf", SERVER_NAME="nats-0")
        self.wait_for("Server is ready", lines)
        for question in ("", "?js-server-only=true", "?js-enabled-only=true"):
            self.assertIn("ok", self.host.run(
                "wget", "-qO-", f"http://127.0.0.1:8222/healthz{question}").stdout)
        self.host.run("nats-server", "-sl=ldm=/var/run/nats/nats.pid", user=USER)
        self.assertEqual(process.wait(DEADLINE_S), 0, lines)


class ClusterTest(LifeTest):
    """The package leat-controller and the image leat:cluster, whose jars need Maven."""

    def setUp(self):
        if not shutil.which("mvn"):
            self.skipTest("the controller's jars are fetched with mvn")

    def test_package(self):
        run(files.clone / "dev", "package", "controller")
        (package,) = (files.clone / "build/package").glob("leat-controller_*")
        self.assertEqual(run("lintian", "--allow-root", "--fail-on=error,warning", package), "")
        self.assertIn("usr/share/leat/controller/kafka_2.13-", run("dpkg-deb", "-c", package))

    def test_image_with_the_compose_file(self):
        run(files.clone / "dev", "image", "cluster", run("dpkg", "--print-architecture").strip())
        root = FOLDER / "image-cluster"
        clustered.unpack(files.clone / "build/image-cluster/oci", root)
        clustered.check(self.machine(root), files.clone / "etc/compose-cluster.yaml")


def main():
    program = unittest.main(exit=False, verbosity=2)
    result = program.result
    failed = len(result.failures) + len(result.errors)
    print(f"{max(result.testsRun - failed, 0)} passed, {failed} failed", flush=True)
    return failed > 0


if __name__ == "__main__":
    sys.exit(main())
