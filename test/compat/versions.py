"""Executes the steps of docs/versions.md from a release to this version, and back."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_PREVIOUS names the leatd of release 0.3 or 0.4, and LEAT_PREVIOUS_JARS the jars of its
# controller. The commands and the names of the settings come from the page.
import fnmatch
import json
import os
import re
import shutil
import subprocess

import founded
import manual
import procedures
import upgraded

from lib import bucket
from lib import case
from lib import leatd
from lib import tiered

PAGE = "versions.md"
SERVER, CLUSTER = "Upgrade or downgrade a server", "Upgrade or downgrade a cluster"
TO_04, TO_03 = "Downgrade to 0.4", "Downgrade to 0.3"
COMMAND = re.compile(r"(apt|cat|curl|dpkg-deb|leat|rm|systemctl|target/\S+) ")
COUNT = "SELECT shop, count(*) AS n FROM sales GROUP BY shop"
NEWER = ("CREATE SOURCE keyed (id INTEGER, PRIMARY KEY (id)) WITH (key_format = 'binary')",
         f"CREATE MATERIALIZED VIEW exact WITH (dialect = 'postgres') AS {COUNT}",
         f"CREATE MATERIALIZED VIEW later AS {COUNT}")


def commands(text):
    return [span for span in re.findall(r"`([^`]+)`", text) if COMMAND.match(span)]


def steps(heading):
    """Returns the commands of each numbered step."""
    return [commands(text) for text in re.split(r"(?m)^\d\. ", manual.section(PAGE, heading))[1:]]


def row(heading, beginning):
    return re.search(rf"(?m)^\| {re.escape(beginning)}.*", manual.section(PAGE, heading))[0]


def previous():
    return os.path.abspath(os.environ["LEAT_PREVIOUS"])


def current():
    return os.path.abspath(leatd.BINARY)


class Machine(manual.Machine):
    """Begins with the release. A package contains a link to its leatd, and apt selects that."""

    def __init__(self, name, peers):
        super().__init__(name, peers)
        self.program = previous()

    def controller_variables(self):
        is_released = self.program == previous()
        return {"LEAT_KAFKA_JARS": os.environ["LEAT_PREVIOUS_JARS"]} if is_released else {}

    def download(self, program):
        tree = self.folder / "package"
        for folder in tree, self.folder / "target", self.folder / "backup/before":
            shutil.rmtree(folder, ignore_errors=True)
        for folder in "DEBIAN", "usr/bin":
            (tree / folder).mkdir(mode=0o755, parents=True)
        (tree / "DEBIAN/control").write_text("Package: leat\nVersion: 1\nArchitecture: all\n")
        (tree / "usr/bin/leatd").symlink_to(program)
        subprocess.run(["dpkg-deb", "--build", tree, self.folder / "leat_1.deb"],
                       capture_output=True, check=True)

    def attempt(self, line, **variables):
        return super().attempt(line, LEAT_HTTP=f"127.0.0.1:{self.http_port}", **variables)

    def run(self, *lines, **variables):
        out = None
        for line in lines:
            if line.startswith("apt install --allow-downgrades ./leat_*.deb"):
                self.program = os.readlink(self.folder / "package/usr/bin/leatd")
                self.systemctl("restart", "leat")
            else:
                out = super().run(line, **variables)
        return out

    def edit(self, pattern, replacement):
        self.config, count = re.subn(pattern, replacement, self.config, count=1)
        assert count, f"the configuration lacks {pattern}"
        (self.folder / "leat.conf").write_text(self.config, encoding="utf-8")

    def rows(self, line):
        return [json.loads(each) for each in self.run(line).splitlines()]

    def runs(self, program):
        return os.path.samefile(f"/proc/{self.process.pid}/exe", program)


class Single(Machine):

    def __init__(self):
        super().__init__("n1", [self] * 3)
        self.install("")
        self.edit(r"cluster \{[^}]*\}", "")

    def systemctl(self, verb, *_):
        assert verb == "restart", verb
        self.restart()


class Case(procedures.ProcedureCase):
    """The first node has a view, which must count every sale under each version."""

    def create_view(self):
        self.node, self.sales = self.nodes[0], 0
        self.node.run("leat topic create sales keyed --partitions 1 -c retention.ms=-1")
        self.until(lambda: self.node.attempt("leat sql 'SELECT 1 FROM sales, keyed'").code == 0,
                   "the node does not learn of the topics")
        self.define(f"CREATE MATERIALIZED VIEW first AS {COUNT}")
        self.sell("first")

    def define(self, *statements):
        self.node.run(*(f'leat sql "{each}"' for each in statements))

    def sell(self, *views):
        self.node.run("""leat produce sales '{"shop": "a"}' --timeout 60s""")
        self.sales += 1
        for view in views:
            line = f"leat sql 'SELECT n FROM {view}' --format csv"
            self.until(lambda line=line: self.node.attempt(line).out == f"n\n{self.sales}\n",
                       lambda: self.node.attempt("leat sql 'SELECT * FROM sys.queries'"))

    def add_remedies(self):
        """Adds each Kafka setting that the checks of the upgrade recommend."""
        settings = re.findall(r"`kafka \{ (.*?) \}`", manual.section(PAGE, "Upgrade from 0.4"))
        for node in self.nodes:
            node.edit(r"kafka \{", "\n".join(("kafka {", *settings, "")))

    def check_configuration(self, node, program):
        """Removes the lines that the target version refuses, and returns their settings."""
        unpack, check = steps(SERVER)[2]
        node.download(program)
        node.run(unpack)
        removed = []
        while (done := node.attempt(check)).code != 0:
            place = re.search(r"leat\.conf:(\d+):\d+: ", done.err)
            self.assertTrue(place, done)
            line = node.config.splitlines()[int(place[1]) - 1]
            node.edit(re.escape(line + "\n"), "")
            removed.append(line.partition(":")[0])
        return removed

    def drop_newer_definitions(self):
        (listing,) = commands(row(TO_03 if upgraded.is_before_04() else TO_04, "sources or"))
        found = self.node.rows(listing)
        self.assertCountEqual([each["name"] for each in found], ["keyed", "exact", "later"])
        for each in found:
            kind = each["kind"].replace("view", "materialized view")
            self.define(f"DROP {kind} {each['name']}")


class ServerTest(Case):

    def setUp(self):
        self.nodes = [Single()]
        self.addCleanup(self.close, self.nodes[0])
        self.nodes[0].start()
        self.create_view()

    def change_to(self, program, do_checks):
        """Returns the settings that the version has refused."""
        backup, _, _, install, doctor = steps(SERVER)
        self.node.run(*backup)
        do_checks()
        refused = self.check_configuration(self.node, program)
        self.node.run(*install)
        self.assertTrue(self.node.runs(program))
        self.assertIn("No problems found", self.node.run(*doctor))
        return refused

    def settings(self, show="leat config show KIND NAME --all"):
        return {(owner, each["setting"]): each["value"]
                for owner in ("topic sales", "group readers", "broker 1")
                for each in self.node.rows(show.replace("KIND NAME", owner) + " --format jsonl")}

    def is_listed(self, key):
        return any(fnmatch.fnmatch(key, pattern)
                   for pattern in re.findall(r"`([^` ]+)`", row(TO_04, "stored settings")))

    def store_settings(self, known):
        """Stores the default of each setting that is newer than the release and can be changed."""
        stored = [key for (owner, key), value in self.settings().items()
                  if (owner, key) not in known
                  and (self.is_listed(key) or not upgraded.is_before_04())
                  and self.node.attempt(f"leat config set {owner} '{key}={value}'").code == 0]
        self.assertLessEqual({"max.decompressed.message.bytes", "streams.num.warmup.replicas",
                              "errors.deadletterqueue.group.enable"}, set(stored))

    def prepare_downgrade(self):
        show, unset = commands(row(TO_04, "stored settings"))
        for owner, key in self.settings(show):
            if self.is_listed(key):
                self.node.run(unset.replace("KIND NAME KEY", f"{owner} {key}"))
        self.drop_newer_definitions()

    def test_to_this_version_and_back_and_again(self):
        known = self.settings()
        self.assertEqual(self.change_to(current(), self.add_remedies), [])
        self.store_settings(known)
        self.define(*NEWER)
        self.sell("first", "exact", "later")

        self.assertEqual(self.change_to(previous(), self.prepare_downgrade), ["leat.nats.replies"])
        self.define(NEWER[-1])
        self.sell("first", "later")

        self.assertEqual(self.change_to(current(), lambda: None), [])
        self.sell("first", "later")

    def test_back_without_the_tiered_topics(self):
        def give_up():
            delete, restart = commands(row(TO_04, "tiered topics"))
            self.node.run(delete.replace("TOPIC", log.name))
            self.node.edit(r"bucket \{[^}]*\}", "")
            self.node.run(restart, restart)
            self.assertEqual(self.node.run(show_format), "3\n")
        store = self.enterContext(bucket.Bucket())
        self.change_to(current(), lambda: self.node.edit(r"\Z", "\n" + store.config(trash=None)))
        log = tiered.Log("old", self.node.port)
        with log.client() as client:
            self.assertEqual(client.create_topic(log.name, 1, tiered.SETTINGS)[0], 0)
        log.fill(2)
        log.wait_tiered()
        show_format = commands(manual.section(PAGE, TO_04))[0]
        self.assertEqual(self.node.run(show_format), "7\n")
        self.sell("first")
        self.change_to(previous(), give_up)
        self.sell("first")


class ClusterTest(Case):
    """procedures.py takes and restores the backup of the first step."""

    def found_with(self, program):
        self.all = self.nodes = []
        for name in "n1", "n2", "n3":
            self.nodes.append(Machine(name, self.nodes))
            self.addCleanup(self.close, self.nodes[-1])
        for node in self.nodes:
            node.program = program
            node.install(procedures.KAFKA)
            node.run("systemctl start leat")
        self.wait_whole()
        self.cluster = self.nodes[0].confirmed()
        self.nodes[0].run(f"leat topic create {founded.TOPIC}")
        self.until(lambda: founded.attempt(self.nodes[0], lambda client: client.must(
            "STREAM.CREATE.EVENTS", founded.STREAM | {"subjects": ["events.>"]})))

    def wait_for(self, node, line, words):
        case.eventually(lambda: words in node.attempt(line).out, self.timeout_s, 1,
                        lambda: node.attempt(line))

    def change_to(self, program, refused, reformatted=()):
        _, _, (is_safe,), install, (doctor,), _ = steps(CLUSTER)
        for node in self.nodes:
            self.assertEqual(self.check_configuration(node, program), refused)
        for node in self.nodes:
            self.wait_for(node, is_safe, "safe")
            if node in reformatted:
                node.run(*commands(row(TO_04, "a node that has become a voter")))
            node.run(*install)
            self.assertTrue(node.runs(program))
            self.wait_for(node, doctor, "all 3 controllers are current")
            self.acknowledges()
        self.wait_whole()

    def test_to_this_version_and_back_under_load(self):
        self.found_with(previous())
        self.create_view()
        self.load_start()
        self.add_remedies()
        self.change_to(current(), [])
        self.until(lambda: self.node.attempt(f'leat sql "{NEWER[0]}"').code == 0,
                   "the cluster does not accept the options of this version")
        self.define(*NEWER[1:])
        self.sell("first", "exact", "later")

        self.drop_newer_definitions()
        self.change_to(previous(), ["leat.nats.replies"], reformatted=self.nodes[-1:])
        self.define(NEWER[-1])
        self.sell("first", "later")
        self.load_stop()
        self.judge()

    def test_a_cluster_that_this_version_has_founded_returns_under_load(self):
        self.found_with(current())
        self.load_start()
        self.change_to(previous(), [], reformatted=self.nodes)
        self.load_stop()
        self.judge()
