"""Damages one file of a stopped server at a time, then checks every capability's workload."""
# SPDX-License-Identifier: Apache-2.0
#
# LEAT_DAMAGES=0 tries every kind of damage on every file; by default the seed chooses a few.
import base64
import os
import random
import shutil
import unittest

from lib import case
from lib import leatd
from lib import seed
from lib.seams import capabilities
from lib.seams import contexts

DAMAGES = int(os.environ.get("LEAT_DAMAGES", "8"))


def flip(path, data, size):
    path.write_bytes(data[:size // 2] + bytes([data[size // 2] ^ 1]) + data[size // 2 + 1:])


def shorten(path, data, size):
    path.write_bytes(data[:size // 2])


def remove(path, data, size):
    path.unlink()


def failing(server):
    """The capabilities whose check fails. Waits for background work are cut short."""
    names = []
    for capability in capabilities.WITH_USERS:
        try:
            with server.site(patience_s=0.5 * case.SLOWER) as site:
                capability.check(site)
        except AssertionError:
            names.append(type(capability).__name__)
    return names


def files_of(folder):
    return {path.relative_to(folder) for path in folder.rglob("*") if path.is_file()}


def topics_of(server):
    """Returns {topic id as spelled in file names: topic name}."""
    with server.site() as site:
        states = site.sql("SELECT _value ->> '$.state.id', 'state-' || _key FROM LATEST(__queries)")
        return dict(states) | {
            base64.urlsafe_b64encode(topic["topic_id"]).rstrip(b"=").decode(): topic["name"]
            for topic in site.kafka.ask("Metadata", topics=None)["topics"]}


def label_of(name, topics):
    """Replaces the random topic ids in a path with topic names, so that a seed is reproducible."""
    label = str(name)
    for topic_id, topic in topics.items():
        label = label.replace(topic_id, topic)
    return label


class DamageTest(contexts.ContextCase):
    def attempt(self, server, sound, name, damage):
        shutil.rmtree(server.data)
        shutil.copytree(sound, server.data)
        data = (sound / name).read_bytes()
        damage(server.data / name, data, len(data.rstrip(b"\0")))
        server.lines.clear()
        try:
            server.start()
        except leatd.ServerError:
            self.assertIn(str(server.data), server.tail(), "the refusal names the place")
            self.assertEqual(files_of(sound) - files_of(server.data) - {name}, set())
            return
        failed = []

        def is_local_and_reported():
            failed[:] = failing(server)
            is_reported = any(" WARN " in line or " ERROR " in line for line in server.lines)
            return len(failed) <= (is_reported and name.parts[0] == "logs")
        case.eventually(is_local_and_reported, capabilities.TIMEOUT_S, what=failed)
        self.assertEqual(server.stop(), 0)
        # The group coordinator continues without damaged offsets (docs/troubleshooting.md).
        if failed and failed != ["Groups"]:
            (server.data / name).write_bytes(data)
            self.each(server.start(), "check")
            self.assertEqual(server.stop(), 0)

    def test_damage_is_reported_stays_local_and_deletes_nothing(self):
        """Only a damaged segment loses data, only for its own capability, and only until it is
        restored."""
        server = self.server().start()
        self.each(server, "write", of=capabilities.WITH_USERS)
        topics = topics_of(server)
        self.assertEqual(server.stop(), 0)
        sound = shutil.copytree(server.data, server.folder / "sound")
        names = sorted(files_of(sound), key=lambda name: label_of(name, topics))
        attempts = [(name, damage) for name in names
                    if (sound / name).read_bytes().rstrip(b"\0")
                    for damage in (flip, shorten, remove)]
        if DAMAGES:
            attempts = random.Random(seed.SEED).sample(attempts, DAMAGES)
        for name, damage in attempts:
            with self.subTest(label_of(name, topics), damage=damage.__name__, LEAT_SEED=seed.SEED):
                self.attempt(server, sound, name, damage)


class ContinuousQueriesTest(contexts.ContextCase):
    workload = capabilities.ContinuousQueries()

    def stopped(self):
        """Returns a stopped server, and {label: path} of its files."""
        server = self.server().start()
        self.each(server, "write", of=[self.workload])
        topics = topics_of(server)
        self.assertEqual(server.stop(), 0)
        return server, {label_of(name, topics): server.data / name
                        for name in files_of(server.data)}

    def test_a_damaged_key_in_a_state_file(self):
        server, paths = self.stopped()
        path = paths["continuous/state-qcounts-0.db"]
        self.assertIn(b"more", path.read_bytes())
        path.write_bytes(path.read_bytes().replace(b"more", b"mord"))
        self.each(server.start(), "use", "check", of=[self.workload])

    def test_a_lost_pause_or_drop_does_not_restart_a_query(self):
        server, paths = self.stopped()
        path = paths[f"logs/__queries-0/{0:020}.log"]
        data = path.read_bytes()
        path.write_bytes(data[:data.index(b'"paused"')])
        states = "SELECT name, state FROM sys.queries ORDER BY name"
        with server.start().site() as site:
            self.assertEqual(site.sql(states), [["copying", "paused"], ["counts", "paused"]])
            site.sql("ALTER MATERIALIZED VIEW counts RESUME")
        with server.restart().site() as site:
            self.workload.use(site)
            site.until(lambda: site.sql(states), [["copying", "paused"], ["counts", "running"]])


if __name__ == "__main__":
    unittest.main()
