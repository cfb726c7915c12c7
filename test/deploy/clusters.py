"""Every way to a cluster gives the same features. These tests need Java, helm and validators."""
# SPDX-License-Identifier: Apache-2.0
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

import yaml

from lib import bucket
from lib import leatd
from lib.deploy import declared
from lib.deploy import features
from lib.deploy import hosts
from lib.deploy.hosts import ROOT
from lib.deploy.hosts import run

# Three JVMs that start at once on a small machine can delay a heartbeat for seconds.
SESSION = "broker.session.timeout.ms: 9000"
JAVA = {name: value for name, value in os.environ.items()
        if name in ("LEAT_KAFKA_JARS", "JAVA_HOME")}
CREDENTIALS = {"AWS_ACCESS_KEY_ID": bucket.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": bucket.SECRET_KEY}


def values(*starts):
    """Merges the examples of the manual that begin with these comments."""
    merged = {}
    for start in ("# values.yaml", *starts):
        merged |= yaml.safe_load(declared.block("kubernetes.md", start))
    return merged


def release_of(change, **options):
    return declared.Release(declared.render(values() | change, **options), {})


class Case(features.Case):

    def folder(self):
        return pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def secrets(self):
        """Runs the manual's commands, and returns the secrets that its kubectl would create."""
        folder, secrets = self.folder(), {}
        script = "".join(declared.block("kubernetes.md", f"leat {kind} create")
                         for kind in ("cert", "key")).replace("kafka.example.org", "localhost")
        output = run("sh", "-ec", 'leat() { "$LEAT" "$@" >&2; }; kubectl() { echo "$@"; }\n'
                     + script, cwd=folder, env=os.environ | CREDENTIALS)
        for line in output.splitlines():
            secrets[re.search(r"secret generic (\S+)", line)[1]] = {
                key: (folder / value).read_text() if kind == "file" else value
                for kind, key, value in re.findall(r"--from-(file|literal)=(\S+?)=(\S+)", line)}
        self.authority = str(folder / "ca.crt")
        return secrets


class FilesTest(Case):

    def test_dockerfile(self):
        self.assertEqual(run("dockerfile-utils", "lint", ROOT / "Dockerfile"), "")
        script = "".join(f"{line[4:]}\n" for line in re.findall(
            r"(?m)^RUN (?:.*\\\n)*.*$", (ROOT / "Dockerfile").read_text()))
        run("shellcheck", "--shell=sh", "-", input=script)

    def test_dockerfile_installs_what_dev_installs(self):
        script = ('. tools/dev/packages.sh; need_command() { echo "$2"; }; '
                  'need_header() { echo "$2"; }; need_toolchains() { :; }; need_for_leat')
        stage = (ROOT / "Dockerfile").read_text().split(" AS build\n")[1].split("\nFROM ")[0]
        self.assertEqual(set(run("sh", "-c", script, cwd=ROOT).split()) - set(stage.split()), set())

    def test_compose_files(self):
        for name in ("compose.yaml", "etc/compose.yaml", "etc/compose-cluster.yaml"):
            model = yaml.safe_load(run("docker-compose", "--file", ROOT / name, "config"))
            self.assertEqual({each["build"]["context"] for each in model["services"].values()
                              if "build" in each}, {str(ROOT)})
        run("docker-compose", "--file", "-", "config",
            input=declared.block("containers.md", "x-kafka:"))

    def test_chart(self):
        folder = self.folder()
        for each in (values(), values("# Logins", "# TLS", "# Load balancers", "# Settings"),
                     values("# Node ports", "# Bucket", "# Zones") | {"serviceAccountName": "leat"},
                     values() | {"auth": {"enabled": False}, "disruptionBudget": False}):
            (folder / "values.yaml").write_text(yaml.safe_dump(each))
            run("helm", "lint", "--strict", declared.CHART, "--values", folder / "values.yaml")
            (folder / "all.yaml").write_text(declared.render(each))
            output = run("kubernetes-validate", "--strict", folder / "all.yaml")
            self.assertEqual(output.count("INFO"),
                             len(declared.Release(declared.render(each), {}).resources), output)

    def test_leatd_accepts_the_configurations_of_the_chart(self):
        secrets = self.secrets()
        for each in (values(), values() | {"auth": {"enabled": False}},
                     values("# Logins", "# TLS", "# Load balancers", "# Bucket", "# Settings")):
            pod = declared.Release(declared.render(each), secrets).containers()[-1]
            pod.command.append("--check")
            (host,) = hosts.start(self, [pod], JAVA)
            self.assertEqual(host.process.wait(), 0, host.log())
            self.assertNotRegex(host.log(), "without effect|unknown")

    def test_an_upgrade_turns_on_only_the_audit_log(self):
        def settings(change):
            pod = declared.Release(declared.render(values() | change), {}).containers()[-1]
            pod.command.append("--check")
            (host,) = hosts.start(self, [pod], JAVA)
            self.assertEqual(host.process.wait(), 0, host.log())
            return re.findall(r"leat\.audit\.log\W+true", host.log())
        self.assertNotIn("stored_users", declared.render(values()))
        self.assertIn("stored_users: true", declared.render(values("# Logins")))
        audit = "leat.audit.log=true"
        for change, wanted in (({}, [audit]), (values("# Logins"), [audit]),
                               ({"auditLog": None, "auth": {"schemaSubjects": False}}, [audit]),
                               ({"auditLog": False}, []),
                               ({"kafkaConfig": "leat.audit.log: true"}, [audit]),
                               ({"kafkaConfig": "leat.audit.log: false"}, [])):
            with self.subTest(change):
                self.assertEqual([re.sub(r"[^\w.]+", "=", each) for each in settings(change)],
                                 wanted)

    def test_chart_refuses_mistakes(self):
        for words, change in (
                ("image.repository must name", {"image": {"repository": ""}}),
                ("replicas", {"replicas": 2}),
                ("replicaCount", {"replicaCount": 3}),
                ("not in auth.users", {"auth": {"users": ["shop"]}}),
                ("need bucket.url", {"bucket": {"secretName": "leat-bucket"}}),
                ("needs credentials", {"bucket": {"url": "s3://shop"}}),
                ("cannot contain route", {"auth": {"users": ["admin", "route"]}}),
                ("memory", {"memory": "lots"}),
                ("exceed 65535", {"external": values("# Node ports")["external"] | {
                    "kafkaNodePort": 65534}}),
                ("one host for each", {"external": {"enabled": True, "hosts": ["a"]}}),
                ("needs auth.enabled", values("# Node ports") | {"auth": {"enabled": False}})):
            with self.subTest(words), self.assertRaisesRegex(AssertionError, words):
                declared.render(values() | change)

    def test_passwords_are_not_replaced_without_consent(self):
        default = "--set", "auth.newPasswords=false"
        with self.assertRaisesRegex(AssertionError, "would replace all passwords"):
            declared.render(values(), *default)
        own = values() | {"auth": {"existingSecret": "own"}}
        self.assertEqual(declared.render(own, *default), declared.render(own, *default))

    def test_only_a_change_of_the_settings_replaces_the_pods(self):
        def template(**change):
            return declared.Release(declared.render(values() | change), {}).set["spec"]["template"]
        self.assertEqual(template(), template(replicas=5))
        self.assertNotEqual(template(), template(kafkaConfig="num.partitions: 3"))
        self.assertEqual(template(), template(storage={"size": "100Gi"}))
        three, four, other = (template(replicas=len(names), external={
            "enabled": True, "hosts": list(names)}) for names in ("abc", "abcd", "abx"))
        self.assertEqual(three, four)
        self.assertNotEqual(three, other)

    def test_a_pod_keeps_its_logins_when_the_config_map_changes(self):
        """Runs one pod, in which the probes also tell a stopped process from a waiting one."""
        def release(*users):
            return declared.Release(declared.render(values() | {"auth": {
                "users": list(users), "existingSecret": "own"}}),
                {"own": {name: f'{name}: $a, "b"]' for name in (*users, "route")}})
        old = release("admin", "a.b-c")
        pod = old.containers()[0]
        pod.files = release("a.b-c", "new", "admin").files()
        self.hosts = (host,) = hosts.start(self, [pod], JAVA)

        def status(path, *options):
            return run("sh", "-c", 'curl -s -o /dev/null -w "%{http_code}" "$@"; true', "-",
                       *options, f"http://{host.address}:8222{path}")
        alive = old.container["livenessProbe"]["httpGet"]["path"]
        self.until(lambda: status(alive) == "200")
        for user in ("admin", "a.b-c"):
            for owner in ("admin", "a.b-c"):
                self.assertEqual(status("/api/v1/console", "--user", f'{user}:{owner}: $a, "b"]'),
                                 "200" if user == owner else "401")
        host.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, host.process.pid, os.WSTOPPED | os.WNOWAIT)
        self.assertEqual(status(alive, "--max-time", "1"), "000")

    def test_the_memory_request_follows_the_setting(self):
        for memory, resources, wanted in (
                ("512mib", {}, "927Mi"), ("4gib", {}, "5407Mi"), ("4GB", None, "5407Mi"),
                ("1G", {}, "1480Mi"), ("1073741824", {"limits": {"memory": "8Gi"}}, "1567Mi"),
                ("4gib", {"limits": {"memory": "4.5Gi"}}, "4.5Gi"),
                ("4gib", {"limits": {"memory": 5000000000}}, 5000000000),
                ("4gib", {"requests": {"memory": "2Gi"}}, "2Gi")):
            with self.subTest(memory=memory, resources=resources):
                container = release_of({"memory": memory, "resources": resources}).container
                self.assertEqual(container["resources"]["requests"]["memory"], wanted)

    def test_pods_are_spread(self):
        required = "requiredDuringSchedulingIgnoredDuringExecution"
        machine, zone = "kubernetes.io/hostname", "topology.kubernetes.io/zone"

        def apart(change, **options):
            rules = release_of(change, **options).pod["affinity"]["podAntiAffinity"]
            (preferred,) = rules["preferredDuringSchedulingIgnoredDuringExecution"]
            self.assertEqual(preferred["podAffinityTerm"]["topologyKey"], zone)
            return [rule["topologyKey"] for rule in rules.get(required, [])]
        self.assertEqual(apart({}), [machine])
        self.assertEqual(apart({"zones": None, "affinity": None}), [machine])  # --reuse-values
        self.assertEqual(apart({"spread": "ScheduleAnyway"}), [])
        self.assertEqual(apart({"affinity": {"podAntiAffinity": {required: [
            {"topologyKey": "room"}]}}}), [machine, "room"])

        # Without a Kubernetes to look the installed pods up in, a value stands for them.
        chart = shutil.copytree(declared.CHART, self.folder() / "leat")
        rules = chart / "templates/_scheduling.tpl"
        rules.write_text(rules.read_text().replace('lookup "v1" "Pod" $.Release.Namespace',
                                                   "get $.Values.global"))
        for machines, wanted in ("abc", [machine]), ("aba", []):
            pods = {f"leat-{index}": {"spec": {"nodeName": name}}
                    for index, name in enumerate(machines)}
            self.assertEqual(apart({"global": pods}, chart=chart), wanted)

    def test_an_update_needs_ready_pods(self):
        chart = shutil.copytree(declared.CHART, self.folder() / "leat")
        rules = chart / "templates/_scheduling.tpl"
        rules.write_text(rules.read_text().replace(
            'lookup "apps/v1" "StatefulSet" $.Release.Namespace', "get $.Values.global"))

        def render(status, **more):
            installed = {"leat": {"spec": {"replicas": 3}, "status": status}}
            return declared.render({**values("# Zones"), "global": installed, **more}, chart=chart)
        self.assertIn("kind: StatefulSet", render({"readyReplicas": 3}))
        self.assertIn("kind: StatefulSet", render({"readyReplicas": 2}, allowUnready=True))
        for status, count in ({"readyReplicas": 2}, 2), ({}, 0):
            with self.assertRaisesRegex(AssertionError, f"Only {count} of 3 pods are ready"):
                render(status)

    def test_zones_are_racks(self):
        release = release_of(values("# Zones"))
        self.assertEqual([(rule["topologyKey"], rule["whenUnsatisfiable"], rule["minDomains"])
                          for rule in release.pod["topologySpreadConstraints"][1:]],
                         [("topology.kubernetes.io/zone", "DoNotSchedule", 3)])
        pod = release.containers()[4]
        pod.command.append("--check")
        (host,) = hosts.start(self, [pod], JAVA)
        self.assertEqual(host.process.wait(), 0, host.log())
        self.assertRegex(host.log(), r"broker\.rack\W+zone-1")
        with self.assertRaisesRegex(AssertionError, "needs Kubernetes 1.35"):
            declared.render(values("# Zones"), "--kube-version", "1.34.0")

    def test_chart_has_the_version_of_leat(self):
        chart = yaml.safe_load((declared.CHART / "Chart.yaml").read_text())
        self.assertIn(f"project(leat VERSION {chart['appVersion']} ",
                      (ROOT / "CMakeLists.txt").read_text())


class ClusterTest(Case):

    def start(self, containers):
        for container in containers:
            container.files = {name: re.sub(r"(?m)^kafka \{", f"kafka {{ {SESSION}\n", text)
                               for name, text in container.files.items()}
        self.hosts = hosts.start(self, containers, JAVA)

    def check_through_loopback(self, kafka_port):
        """These nodes have their HTTP port on their own loopback address."""
        self.check_features([features.Node(
            kafka_port(index), f"{host.container.names[0]}:4222", "localhost:8222",
            "localhost:8222", host.enter) for index, host in enumerate(self.hosts)])

    def test_packages(self):
        text = declared.block("cluster.md", "server_name: n1")
        self.start([hosts.Container(
            [name], ["leatd", "--config", "/etc/leat/leat.conf"], {},
            {"/etc/leat/leat.conf": text.replace("server_name: n1", f"server_name: {name}")})
            for name in ("n1", "n2", "n3")])
        self.check_through_loopback(lambda index: f"n{index + 1}:9092")

    def test_dev_cluster(self):
        pathlib.Path("/etc/hosts").write_text("127.0.0.1 localhost\n")
        with subprocess.Popen([sys.executable, ROOT / "tools/dev/cluster.py", leatd.BINARY,
                               self.folder()], stdout=subprocess.PIPE, text=True) as process:
            try:
                self.assertIn("Three nodes are ready", process.stdout.readline())
                self.check_features([features.local(index) for index in range(3)])
            finally:
                process.terminate()
        self.assertEqual(process.returncode, 0)

    def test_compose(self):
        self.start(declared.compose((ROOT / "etc/compose-cluster.yaml").read_text()))
        self.check_features([features.local(index) for index in range(3)])

    def test_kraft_variables(self):
        containers = declared.compose(declared.block("containers.md", "x-kafka:"))
        for container in containers:
            container.environment["KAFKA_BROKER_SESSION_TIMEOUT_MS"] = SESSION.split()[-1]
        self.start(containers)
        self.check_through_loopback(lambda index: f"localhost:{9092 + index}")

    def start_chart(self):
        chosen = values("# Logins", "# TLS", "# Node ports", "# Bucket", "# Settings")
        chosen["external"]["hosts"] = ["localhost"]
        chosen["bucket"] |= {"url": f"s3://{bucket.NAME}/leat", "endpoint": self.start_bucket(),
                             "pathStyle": True}
        release = declared.Release(declared.render(chosen), self.secrets())
        self.login = ("admin", release.data["Secret", "leat"]["admin"])
        self.start(release.containers())
        return release, [features.Node(*(f"{host.container.names[0]}:{release.port(name)}"
                                         for name in ("kafka", "nats", "console", "registry")))
                         for host in self.hosts]

    def test_chart(self):
        """Uses logins, TLS, node ports and a bucket, and restarts the pods as an upgrade does."""
        release, nodes = self.start_chart()
        self.check_features(nodes)
        outside = features.Node("localhost:31093", "localhost:31223", "", "")
        self.assertEqual(self.request(outside, "kafka.orders", "outside")["offset"], 2)
        self.assertIn("localhost", self.leat(outside, "cluster", "status"))
        self.check_bucket(outside)
        self.assertNotIn(b"tiered-marker", b"".join(self.bucket.objects.values()))
        admin = self.login
        self.login = ("shop", release.data["Secret", "leat"]["shop"])
        with self.assertRaisesRegex(AssertionError, "not authorized|authorization failed"):
            self.leat(outside, "produce", "orders", "forged")
        self.login = None
        with self.assertRaisesRegex(AssertionError, "Authorization Violation"):
            self.request(outside, "kafka.orders", "forged")
        for host, node in reversed(list(zip(self.hosts, nodes, strict=True))):
            self.login = None
            host.process.terminate()
            self.assertEqual(host.process.wait(release.pod["terminationGracePeriodSeconds"]), 0)
            host.start()
            for probe in ("startupProbe", "readinessProbe"):
                path = node.http + release.container[probe]["httpGet"]["path"]
                self.until(lambda node=node, path=path: self.http(node, path))
            self.login = admin
            self.assertTrue(self.is_in_sync(node))
            self.leat(outside, "produce", "orders", "later")
        self.assertEqual(self.leat(outside, "consume", "orders", "-e", "-q").split(),
                         ["kafka", "nats", "outside", "later", "later", "later"])

    def is_in_sync(self, node):
        return "short=0" in self.http(node, f"{node.http}/api/v1/sql", {
            "sql": "SELECT 'short=' || count(*) AS found FROM sys.partitions "
                   "WHERE json_array_length(isr) < 3 AND topic IN ('orders', 'EVENTS')"})


if __name__ == "__main__":
    hosts.main()
