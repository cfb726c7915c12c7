"""Executes the Dockerfile in a clean Debian root, and runs the images. It needs root."""
# SPDX-License-Identifier: Apache-2.0
#
# Each stage is an overlay on its base, and each RUN a shell in a chroot. An instruction that
# this file does not know fails the test.
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

from lib import bucket
from lib.deploy import declared
from lib.deploy import features
from lib.deploy import hosts
from lib.deploy.hosts import ROOT
from lib.deploy.hosts import run
from lib.package import bases

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# A build uses this machine's resolver and its CA certificates, which a mirror may need.
SHELL = """
cd "$1"
mount -t proc proc proc
mount --rbind /dev dev
mount --bind /etc/resolv.conf etc/resolv.conf
mount --bind /etc/hosts etc/hosts
mount -t tmpfs tmpfs mnt
cp /etc/ssl/certs/ca-certificates.crt mnt
[ ! -e /etc/ssl/certs/java/cacerts ] || cp /etc/ssl/certs/java/cacerts mnt
exec chroot . sh -c 'cd "$0" && exec sh -c "$1"' "$2" "$3"
"""
TRUST = {"NODE_EXTRA_CA_CERTS": "/mnt/ca-certificates.crt", "PIP_CERT": "/mnt/ca-certificates.crt",
         "MAVEN_OPTS": "-Djavax.net.ssl.trustStore=/mnt/cacerts"}


def stages_of(text):
    """Returns each stage's base and instructions by its name."""
    stages = {}
    for line in re.sub(r"(?m)^#.*\n", "", text).replace("\\\n", "").splitlines():
        word, _, rest = line.partition(" ")
        if word == "FROM":
            base, name = rest.split(" AS ")
            stages[name] = (base, steps := [])
        elif line:
            steps.append((word, rest))
    return stages


def copy_context(target):
    """Copies the tracked files that .dockerignore admits."""
    rules = [line for line in (ROOT / ".dockerignore").read_text().splitlines() if line[0] != "#"]
    assert rules[0] == "*", rules
    admitted = [rule[1:] for rule in rules if rule[0] == "!"]
    for name in run("git", "-C", ROOT, "ls-files", "--", *admitted).splitlines():
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(ROOT / name, target / name)  # without the mode, as from Windows


class Builder:

    def __init__(self, folder):
        self.folder, self.context = folder, folder / "context"
        self.stages = stages_of((ROOT / "Dockerfile").read_text())
        self.built = {bases.DEBIAN: ([folder / "debian"], {"WORKDIR": "/"})}
        copy_context(self.context)
        bases.make_debian(folder / "debian")
        for image, add_tools in bases.TOOLS.items():
            add_tools(layer := folder / image.replace(":", "-"))
            self.built[image] = ([layer, folder / "debian"], {"WORKDIR": "/"})

    def root(self, name):
        return self.folder / name / "root"

    def build(self, name):
        """Returns the layers and the settings of a stage, which stays mounted at root(name)."""
        if name not in self.built:
            base, steps = self.stages[name]
            layers, settings = self.build(base)
            upper, work, settings = self.folder / name / "upper", self.folder / name / "work", {
                **settings}
            for each in (upper, work, self.root(name)):
                each.mkdir(parents=True)
            run("mount", "-t", "overlay", "-o", f"lowerdir={':'.join(map(str, layers))},"
                f"upperdir={upper},workdir={work}", "overlay", self.root(name))
            for word, rest in steps:
                print(time.strftime("%T"), f"{name}: {word} {rest[:60]}", flush=True)
                self.step(self.root(name), settings, word, rest)
            self.built[name] = ([upper, *layers], settings)
        return self.built[name]

    def step(self, root, settings, word, rest):
        if word == "RUN":
            run("unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", SHELL, "-",
                root, settings["WORKDIR"], rest, env={"PATH": PATH, "HOME": "/root", **TRUST},
                stdin=subprocess.DEVNULL)
        elif word == "COPY":
            self.copy(root / settings["WORKDIR"][1:], root, rest.split())
        else:
            assert word in ("WORKDIR", "LABEL", "VOLUME", "EXPOSE", "ENTRYPOINT", "USER"), word
            settings[word] = rest
            (root / settings["WORKDIR"][1:]).mkdir(exist_ok=True)

    def copy(self, directory, root, words):
        origin = self.context
        if words[0].startswith("--from="):
            self.build(stage := words.pop(0).removeprefix("--from="))
            origin = self.root(stage)
        *sources, name = words
        target = root / name[1:] if name[0] == "/" else directory / name
        target.mkdir(parents=True, exist_ok=True)
        for source in (origin / each.lstrip("/") for each in sources):
            assert source.is_dir() or name.endswith("/"), words
            run("cp", "-a", f"{source}/." if source.is_dir() else source, target)


class DockerfileTest(features.Case):
    """Runs images that main() has built before the network was left."""

    def start(self, stage, containers):
        """Each container gets an overlay of its own on the image."""
        layers, settings = json.loads(os.environ["LEAT_IMAGES"])[stage]
        for container in containers:
            folder = pathlib.Path(tempfile.mkdtemp(dir=pathlib.Path(layers[-1]).parent))
            for name in ("upper", "work", "root"):
                (folder / name).mkdir()
            root = folder / "root"
            run("mount", "-t", "overlay", "-o", f"lowerdir={':'.join(layers)},upperdir={folder}"
                f"/upper,workdir={folder}/work", "overlay", root)
            for name in ("proc", "dev", "etc/hosts"):
                run("mount", "--rbind", f"/{name}", root / name)
            for name, text in container.files.items():
                (root / name[1:]).write_text(text)
            container.prefix = ["chroot", f"--userspec={settings['USER']}", str(root), "env", "-C",
                                settings["WORKDIR"], f"PATH={PATH}"]
            container.command = [*json.loads(settings["ENTRYPOINT"]), *container.command]
        self.hosts = hosts.start(self, containers, {})

    def inside(self, *command):
        return run(*self.hosts[0].enter, *self.hosts[0].container.prefix, *command)

    def test_compose_file(self):
        (container,) = declared.compose((ROOT / "compose.yaml").read_text())
        container.files["/etc/leat/compose.conf"] += (
            f'bucket {{ url: "s3://{bucket.NAME}", endpoint: "{self.start_bucket()}", '
            f"path_style: true, access_key_id: {bucket.ACCESS_KEY}, "
            f"secret_access_key: {bucket.SECRET_KEY} }}\n")
        self.start("single", [container])
        self.check_features([features.local(0)])
        self.check_bucket(features.local(0))
        self.assertIn("CERTIFICATE", self.inside("cat", "/etc/ssl/certs/ca-certificates.crt"))
        self.assertIn("ok", self.inside("wget", "-qO-", "http://127.0.0.1:8222/healthz"))
        self.inside("leat", "produce", "greetings", "hello")
        self.assertEqual(self.inside("leat", "consume", "greetings", "-e", "-q"), "hello\n")

    def test_like_the_images_of_kafka_and_nats(self):
        self.start("single", [hosts.Container([name], command, {}) for name, command in (
            ("apache", []), ("confluent", ["bash", "/etc/confluent/docker/launch"]),
            ("nats", ["--jetstream"]))])
        for host, line in zip(self.hosts, ("RECOVERY to RUNNING", "RECOVERY to RUNNING",
                                           "Server is ready"), strict=True):
            self.until(lambda host=host, line=line: line in host.log())

    def test_three_nodes(self):
        self.start("cluster", declared.compose((ROOT / "etc/compose-cluster.yaml").read_text()))
        self.check_features([features.local(index) for index in range(3)])


def main():
    """./dev deploy-test gives this process a mount namespace and an empty directory."""
    if "LEAT_IMAGES" not in os.environ:
        builder = Builder(pathlib.Path(os.environ["LEAT_IMAGE_FOLDER"]))
        chosen = [word for word in sys.argv if ".test_" in word]
        needs_java = not chosen or any(word.endswith("three_nodes") for word in chosen)
        stages = ("single", "cluster") if needs_java else ("single",)
        os.environ["LEAT_IMAGES"] = json.dumps(
            {stage: builder.build(stage) for stage in stages}, default=str)
    hosts.main()


if __name__ == "__main__":
    main()
