"""Configuration files as editors save them give the same settings, or an error with the cause."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
import tempfile
import unittest

from lib import leatd

PROPERTIES = """\
# A single node
process.roles=broker,controller
listeners=PLAINTEXT://:9092

# Where the data lies
log.dirs=/srv/Büro/kafka logs
num.partitions=3
auto.create.topics.enable=false
log.retention.hours=72
"""
LEAT = """\
# A small server
data: "/srv/Büro/kafka logs"

kafka {
    listen: "0.0.0.0:9092"
    num.partitions: 3
    auto.create.topics.enable: false
    log.retention.hours: 72
}
"""
NATS = """\
# Client port
port: 4223
server_name: "Büro"
max_payload: 2MB

ping_interval: "30s"
no_header_support: false
"""
KAFKA_VALUES = {"data": "/srv/Büro/kafka logs", "num.partitions": "3",
                "auto.create.topics.enable": "false", "log.retention.ms": "259200000",
                "listeners": "PLAINTEXT://0.0.0.0:9092"}
FILES = {
    "server.properties": (PROPERTIES, KAFKA_VALUES),
    "leat.conf": (LEAT, KAFKA_VALUES),
    "nats-server.conf": (NATS, {"listen": "127.0.0.1:4223", "max_payload": "2097152",
                                "ping_interval": "30000", "no_header_support": "false"}),
}
SAME = {
    "as it is": lambda text: text.encode(),
    "byte-order mark": lambda text: text.encode("utf-8-sig"),
    "any bytes in a comment": lambda text: b"# B\xfcro \xff\xfe\0\n" + text.encode(),
    "Windows line ends": lambda text: text.replace("\n", "\r\n").encode(),
    "old Mac line ends": lambda text: text.replace("\n", "\r").encode(),
    "no last line end": lambda text: text.rstrip("\n").encode(),
    "empty lines": lambda text: ("\n\n" + text.replace("\n", "\n  \n") + "\n\n").encode(),
    "tabs": lambda text: re.sub(r"(?m)^ *([a-z.]+ ?[:=]) ?", "\t\\1\t", text).encode(),
    "blanks at the ends": lambda text: text.replace("\n", " \t\n").encode(),
    "capitals": lambda text: text.replace("false", "FALSE").encode(),
}
CAUSES = {
    "an old code page": (lambda text: text.encode("cp1252"), "old code page"),
    "typographic quotes": (lambda text: re.sub(r"([:=] ?)\"?(/srv|Büro)([^\"\n]*)\"?",
                                               "\\1“\\2\\3”", text).encode(), "typographic quote"),
    "UTF-16": (lambda text: text.replace("\n", "\r\n").encode("utf-16"), "UTF-16"),
    "UTF-16 without a mark": (lambda text: text.encode("utf-16-le"), "UTF-16"),
    "UTF-16, big end first": (lambda text: text.encode("utf-16-be"), "UTF-16"),
}


class SavedTest(unittest.TestCase):

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def check(self, name, content):
        path = self.folder / name
        path.write_bytes(content)
        return leatd.run(["--check", name], cwd=self.folder)

    def test_the_same_settings(self):
        for name, (text, values) in FILES.items():
            for way, save in SAME.items():
                with self.subTest(name, way=way):
                    code, words = self.check(name, save(text))
                    self.assertEqual(code, 0, words)
                    rows = dict(re.findall(r"(?m)^([\w.]+) +(.+?)  +\S+$", words))
                    self.assertEqual({key: rows.get(key) for key in values}, values)

    def test_words_that_name_the_cause(self):
        for name, (text, _) in FILES.items():
            for way, (save, cause) in CAUSES.items():
                with self.subTest(name, way=way):
                    code, words = self.check(name, save(text))
                    self.assertEqual(code, 2, words)
                    self.assertIn(f"{name}:", words)
                    self.assertIn(cause, words)

    def test_a_hash_key_in_utf_16(self):
        with tempfile.NamedTemporaryFile() as key:
            pathlib.Path(key.name).write_text("k" * 32, encoding="utf-16")
            config = f'masking {{ hash_key_file: "{key.name}" }}'
            code, words = self.check("leat.conf", config.encode())
        self.assertEqual(code, 2, words)
        self.assertIn("UTF-16", words)

    def test_an_empty_file(self):
        for name in FILES:
            with self.subTest(name):
                code, words = self.check(name, b"\xef\xbb\xbf# nothing yet\r\n")
                self.assertEqual(code, 0, words)
                self.assertIn("all settings have their defaults", words.splitlines()[-1])


if __name__ == "__main__":
    unittest.main()
