#!/usr/bin/env python3
"""Feeds tools/layout.py small bad examples and sees each of its rules fire, and only that one."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import subprocess
import tempfile
import unittest

import layout
from rules import layout_clocks
from rules import layout_modes

HEAD = "// A file of the example.\n// SPDX-License-Identifier: Apache-2.0\n"
ROOMS = "base:\nos: base\nstore: base os\nkafka: base\n"


def rules_of(files):
    """The names of the rules broken by a tree with one sound room plus files."""
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        sound = {
            "src/ROOMS": ROOMS,
            "src/base/README.md": "# base\n",
            "src/base/slice.h": HEAD + "#pragma once\nint slice_size(int value);\n",
            "src/base/slice.c": HEAD + '#include "base/slice.h"\n\n'
                                       "int slice_size(int value)\n{\n    return value;\n}\n",
        }
        for room in ("os", "store", "kafka"):
            sound[f"src/{room}/README.md"] = f"# {room}\n"
        for path, text in {**sound, **files}.items():
            if text is None:
                continue
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
        return sorted({finding.rule for finding in layout.check_all(root)})


def body(lines, signature="int store_log_go(int value)"):
    return HEAD + f"{signature};\n\n{signature}\n{{\n{lines}    return 0;\n}}\n"


class Rules(unittest.TestCase):
    def fires(self, rule, files):
        self.assertEqual(rules_of(files), [rule])

    def silent(self, files):
        self.assertEqual(rules_of(files), [])

    def test_a_sound_tree_has_no_findings(self):
        self.silent({})

    def test_walls(self):
        self.fires("wall", {"src/base/x.c": HEAD + '#include "store/log.h"\n'})
        self.fires("wall", {"src/kafka/x_test.c": HEAD + '#include "store/log.h"\n'})
        self.fires("wall", {"src/kafka/x.c": HEAD + '#include "os/fake.h"\n'})
        self.silent({"src/kafka/x_test.c": HEAD + '#include "os/fake.h"\n'})
        self.fires("include-up", {"src/store/x.c": HEAD + '#include "../base/slice.h"\n'})
        self.fires("include-path", {"src/store/x.c": HEAD + '#include "log.h"\n'})
        self.silent({"src/store/x.c": HEAD + '#include "os/os.h"\n#include "base/slice.h"\n'})
        self.fires("wall", {"src/store/x.c": HEAD + '#include "os/state.h"\n'})
        self.silent({"src/os/x.c": HEAD + '#include "os/state.h"\n'})

    def test_a_wall_may_have_a_door_for_one_header(self):
        rooms = {"src/ROOMS": "base:\nstore: base\nkafka: base store/log.h\n"}
        self.silent(rooms | {"src/kafka/x.c": HEAD + '#include "store/log.h"\n'})
        self.fires("wall", rooms | {"src/kafka/x.c": HEAD + '#include "store/store.h"\n'})
        self.fires("room-order", {"src/ROOMS": "base:\nkafka: base store\nstore: base\n"})

    def test_an_indented_line_continues_a_room(self):
        self.silent({"src/ROOMS": "base:\nstore: base\nkafka: base\n    store\n",
                     "src/kafka/x.c": HEAD + '#include "store/log.h"\n'})

    def test_the_face_of_a_room_may_lie_in_any_of_its_files(self):
        go = HEAD + "int kafka_go(void)\n{\n    return 0;\n}\n"
        self.fires("name", {"src/kafka/log.c": go})
        self.silent({"src/kafka/log.c": go,
                     "src/kafka/kafka.h": HEAD + "#pragma once\nint kafka_go(void);\n"})

    def test_an_invariant_is_asserted_or_names_its_test(self):
        def tree(lines="", row="", other=""):
            return {"test/layout/invariants.txt": "# Rooms.\nstore\n",
                    "src/store/README.md": f"# store\n## Invariants\n1. It holds.\n\n{row}\n",
                    "src/kafka/README.md": "# kafka\n## Invariants\n1. It holds too.\n",
                    "src/store/log.c": body(lines),
                    "src/store/log_test.c": body("    CHECK(value); /* invariant 1 */\n",
                                                 "static int holds(int value)"),
                    "src/kafka/log.c": body(other, "int kafka_log_go(int value)")}

        self.fires("invariant", tree())
        self.silent(tree("    CHECK(value); /* invariant 1 */\n"))
        self.silent(tree("    /* Invariants 2 and 1: a reason. */\n    DCHECK(value);\n"))
        self.fires("invariant", tree("    value++; /* invariant 1 */\n"))
        self.fires("invariant", tree("    CHECK(value); /* invariant 1 of kafka */\n"))
        self.fires("invariant", tree(other="    CHECK(value); /* invariant 1 */\n"))
        self.silent(tree(other="    CHECK(value); /* invariant 1 of store */\n"))
        self.silent(tree(row="| 1 | `holds` in `log_test.c` |"))
        self.silent(tree(row="| 1 | No test is known. |"))
        for cell in ("`gone` in `log_test.c`", "`gone_test.c`", "`holds`", "some test"):
            self.fires("invariant", tree(row=f"| 1 | {cell} |"))

    def test_documents(self):
        links = "".join(f"[room](src/{room}/README.md)\n" for room in ("base", "os", "store"))
        self.fires("document", {"ARCHITECTURE.md": links})
        links += "[room](src/kafka/README.md)\n"
        self.fires("document", {"ARCHITECTURE.md": links + "1. `store_log_go()` goes.\n"})
        self.fires("document", {"ARCHITECTURE.md": links + "See `store/log.c`.\n"})
        self.silent({"ARCHITECTURE.md": links + "`slice_size()` in `base/slice.c`, `fdatasync`.\n"})
        twice = {f"src/store/{name}.c": body("", "static int done(void)") for name in "xy"}
        self.fires("document", twice | {"ARCHITECTURE.md": links + "`done()`\n"})
        self.fires("document", twice | {"ARCHITECTURE.md": links + "`done()` in `base/slice.c`\n"})
        self.silent(twice | {"ARCHITECTURE.md": links + "`done()` in\n`store/x.c`\n"})

    def test_links(self):
        page = {"docs/a.md": "# A\n## Use `x`, now\n## A\n```sh\n# comment\n```\n"}
        for text in ("[a](docs/a.md)", "[a](docs/a.md#use-x-now)", "[a](docs/a.md#a-1)",
                     "[a](docs)", "# Top\n[a](#top)", "[a](https://example.org/b.md#c)",
                     "`[a](b.md)`", "```\n[a](b.md)\n```"):
            self.silent(page | {"README.md": text + "\n"})
        for text in ("[a](a.md)", "![a](docs/a.png)", "[`a`](docs/a.md#use)", "[a](#a)",
                     "[a](docs/a.md#comment)", "[a]: docs/b.md"):
            self.fires("link", page | {"README.md": text + "\n"})

    def test_a_release_has_at_most_800_words_in_the_changelog(self):
        release = "## 0.2.0\n### New\n" + "word " * 796 + "\n"
        self.silent({"CHANGELOG.md": "# Changelog\n" + release * 2, "README.md": release + "word"})
        self.fires("release-words", {"CHANGELOG.md": release + "word\n" + release})
        self.fires("release-words", {"CHANGELOG.md": release * 2 + "word\n"})
        steps = "### Upgrade from 0.1\nword\n#### SQL\nword\n"
        self.silent({"CHANGELOG.md": release + steps})
        self.fires("release-words", {"CHANGELOG.md": release + steps + "### Other\n"})

    def test_wording(self):
        for path, text in {
                "src/store/x.c": HEAD + "/* Who waits\n * cannot lose. */\n",
                "src/store/y.c": HEAD + '#define WHY "the topic is made"\n',
                "src/store/README.md": "The log is opened\nanew.\n",
                "tools/x.py": f'"""Reads what is under way."""\n# {layout.SPDX}\n'}.items():
            self.fires("wording", {path: text})
        self.silent({"src/store/x.c": HEAD + "// Decides\n// who may read.\nint nobody;\n"})
        self.fires("retired-name", {"src/store/x.c": HEAD + "struct store_inlet;\n"})
        self.fires("retired-name", {"src/store/haul.c": HEAD})

    def test_an_allowance_may_only_fall(self):
        allowance = {"test/layout/wording.txt": "src/store/x.c 1\n"}
        line = "// It is read anew.\n"
        self.silent(allowance | {"src/store/x.c": HEAD + line})
        self.fires("wording", allowance | {"src/store/x.c": HEAD + line * 2})
        self.fires("wording", allowance | {"src/store/x.c": HEAD})
        self.fires("wording", allowance)

    def test_the_questions_about_a_cluster_may_only_become_fewer(self):
        room = {"src/ROOMS": ROOMS + "state/x:\n", "src/state/x/README.md": "# x\n"}
        limit = {"test/layout/modes.txt": "src/state 1\n"}

        def asks(count, name="x.c"):
            return {f"src/state/x/{name}": body("    go(broker_cluster_is_on(core));\n" * count,
                                                "static int done(void)")}
        self.fires("modes", room | asks(1))
        self.silent(room | limit | asks(1) | asks(2, "x_test.c"))
        self.fires("modes", room | limit | asks(2))
        self.fires("modes", room | limit | asks(0))

    def test_the_spellings_of_a_question_about_a_cluster(self):
        for count, lines in {
                0: ("stream->replica->term = NULL;", "send(js->options.cluster, call);",
                    "shares->is_member = x;", "bool is_cluster;", "{.is_cluster = true}",
                    "CHECK(stream->replica &&\n js->node);", "if (ask->node)", "if (is_member)",
                    "if (stream->replica->slot)", "if (a && stream->replica == other)"),
                1: ("if (stream->replica)", "x = !get(core)->options.cluster;", "js->node ? a : b",
                    "a &&\n    stream->replica && b", "x = js->meta != NULL;", "f(a->is_member);",
                    "if (broker_topic_is_in_cluster(core, topic))"),
                2: ("if (js->node && js->role != JETSTREAM_ROLE_HOME)",)}.items():
            for line in lines:
                self.assertEqual(len(list(layout_modes.questions(line))), count, line)

    def test_a_name_may_have_another_meaning_in_one_wing(self):
        code = "if (fetch->replica)\n    x = import->is_shared;\nif (kafka->cluster)\n"
        for wing, lines in ("jetstream", [1, 2, 3]), ("kafka", [2, 3]), ("nats", [1, 3]):
            self.assertEqual(list(layout_modes.questions(code, f"src/{wing}")), lines)

    def test_seams(self):
        def page(cell, target="x.py#test_it"):
            return {"test/x.py": f'"""A test."""\n# {layout.SPDX}\ndef test_it():\n    pass\n',
                    "docs/a.md": "## Known limits\n",
                    "test/SEAMS.md": "| capability | restart | growth |\n|---|---|---|\n"
                                     f"| SQL | {cell} | limit: [b] |\n\n[a]: {target}\n"
                                     "[b]: ../docs/a.md#known-limits\n"}
        for cell in ("[a]", "[a]; limit: [b]", "n/a: it stores nothing"):
            self.silent(page(cell))
        for cell in ("", "n/a:", "[c]", "[b]", "limit: [a]"):
            self.fires("seams", page(cell))
        for target in ("x.py#test_other", "y.py#test_it"):
            self.fires("seams", page("[a]", target))

    def test_headers(self):
        self.fires("pragma-once", {"src/store/x.h": HEAD + "int store_x_get(void);\n"})
        self.fires("header-alone", {
            "src/store/x.h": HEAD + "#pragma once\nuint64_t store_x_get(void);\n"})

    def test_heads(self):
        self.fires("head", {"src/store/x.c": "// no sentence\n// " + layout.SPDX + "\n"})
        self.fires("spdx", {"src/store/x.c": "// A file.\n\n"})
        self.fires("head", {"tools/x.py": f"#!/usr/bin/env python3\nimport os\n# {layout.SPDX}\n"})
        self.fires("spdx", {"tools/x.sh": "#!/bin/sh\n# A script.\nset -e\n"})
        self.silent({"tools/x.sh": f"#!/bin/sh\n# A script.\n# {layout.SPDX}\nset -e\n"})

    def test_names(self):
        self.fires("name", {"src/kafka/log.c": HEAD + "int log_go(void)\n{\n    return 0;\n}\n"})
        self.silent({"src/store/log.c": HEAD + "int log_go(void)\n{\n    return 0;\n}\n"})
        self.fires("name", {"src/store/log.h": HEAD + "#pragma once\n"
                            "static inline int go(void)\n{\n    return 0;\n}\n"})
        self.silent({"src/store/log.c": HEAD + "static int go(void)\n{\n    return 0;\n}\n"})
        self.silent({"src/store/log.c": HEAD + "int store_log_go(void)\n{\n    return 0;\n}\n"})

    def test_handlers_have_the_names_of_their_apis(self):
        def room(file, *apis, handler="kafka_{}_handle"):
            names = {api: handler.format(api.lower()) for api in apis}
            rows = "".join(f"KAFKA_HANDLER({api}, {name}, false)\n" for api, name in names.items())
            bodies = "".join(f"\nvoid {name}(void)\n{{\n}}\n" for name in names.values())
            return {"src/kafka/apis.def": HEAD + rows, f"src/kafka/{file}": HEAD + bodies}
        self.silent(room("list_offsets.c", "LIST_OFFSETS"))
        self.fires("handler-name",
                   room("list_offsets.c", "LIST_OFFSETS", handler="kafka_list_offsets"))
        self.fires("handler-file", room("offsets.c", "LIST_OFFSETS"))
        self.silent(room("acls.c", "CREATE_ACLS", "DELETE_ACLS"))
        self.fires("handler-file", room("acls.c", "CREATE_ACLS", "DELETE_TOPICS"))
        self.fires("handler-file", room("acl.c", "CREATE_ACLS", "DELETE_ACLS"))

    def test_a_header_of_tests_is_a_test(self):
        text = (HEAD + "#pragma once\n#include <stdlib.h>\nstatic inline char *go(void)\n{\n"
                       "    return getenv(\"A\");\n}\n")
        user = HEAD + '#include "store/x_fixture.h"\n'
        self.silent({"src/store/x_fixture.h": text, "src/store/x_test.c": user})
        self.assertEqual(rules_of({"src/store/x_fixture.h": text, "src/store/x_test.c": user,
                                   "src/store/x.c": user}), ["name", "system-call"])

    def test_a_file_split_from_another_keeps_its_names(self):
        text = HEAD + "int store_log_go(void)\n{\n    return 0;\n}\n"
        self.fires("name", {"src/store/log_read.c": text})
        self.silent({"src/store/log_read.c": text, "src/store/log.h": HEAD + "#pragma once\n"})

    def test_function_limits(self):
        self.silent({"src/store/log.c": body("    value++;\n" * 66)})
        self.fires("function-lines", {"src/store/log.c": body("    value++;\n" * 67)})
        five = ", ".join(f"int v{index}" for index in range(5))
        self.silent({"src/store/log.c": body("", f"int store_log_go({five})")})
        self.fires("parameters", {"src/store/log.c": body("", f"int store_log_go({five}, int w)")})

    def test_nesting(self):
        def nested(depth):
            text = ""
            for level in range(depth):
                text += " " * 4 * (level + 1) + ("for (;;)\n" if level % 2 else "if (value)\n")
            return text + " " * 4 * (depth + 1) + "value++;\n"
        self.silent({"src/store/log.c": body(nested(4))})
        self.fires("nesting", {"src/store/log.c": body(nested(5))})
        braces = "".join(" " * 4 * (level + 1) + "while (value) {\n" for level in range(5))
        braces += " " * 24 + "value++;\n"
        braces += "".join(" " * 4 * (level + 1) + "}\n" for level in reversed(range(5)))
        self.fires("nesting", {"src/store/log.c": body(braces)})
        deep_values = ("    int x[1][1][1] = {\n        {\n            {\n" + " " * 32 +
                       "1,\n            },\n        },\n    };\n    value = x[0][0][0];\n")
        self.silent({"src/store/log.c": body(deep_values)})

    def test_file_limits(self):
        self.fires("file-lines", {"src/store/log.c": HEAD + "\n" * 719})
        self.silent({"src/store/log.c": HEAD + "\n" * 718})
        self.fires("columns", {"src/store/log.c": HEAD + "// " + "x" * 98 + "\n"})
        self.silent({"src/store/log.c": HEAD + "// " + "x" * 97 + "\n"})

    def test_calls(self):
        for name in ("strcpy", "sprintf", "strtok", "atoi", "rand", "time", "alloca", "sleep"):
            self.fires("banned-call", {"src/store/log.c": body(f"    {name}(value);\n")})
        for name in ("socket", "read", "open", "clock_gettime", "pthread_create", "fopen"):
            self.fires("system-call", {"src/store/log.c": body(f"    {name}(value);\n")})
        self.silent({"src/os/posix.c": body("    read(value);\n", "int os_posix_go(int value)")})
        self.silent({"src/store/log.c": body("    os->ops->read(value);\n    x.open(value);\n")})
        self.silent({"src/store/log.c": body('    // strcpy(a, b)\n    go("gets(x)");\n')})

    def test_words(self):
        self.fires("marker", {"src/store/log.c": HEAD + f"// {layout.MARKERS[0]}: later\n"})
        self.fires("marker", {"docs/x.md": f"{layout.MARKERS[1]}\n"})
        self.fires("typedef", {"src/store/log.c": HEAD + "typedef struct a b;\n"})
        self.silent({"src/store/log.c": HEAD + "typedef enum err (*store_log_fn)(void *arg);\n"})

    def test_rooms(self):
        self.fires("room-readme", {"src/store/x.c": HEAD, "src/store/README.md": None})
        self.fires("room-unknown", {"src/attic/x.c": HEAD, "src/attic/README.md": "# attic\n"})
        self.fires("room-depth", {"src/store/deep/deeper/notes.txt": ""})

    def test_nested_rooms_have_walls_of_their_own(self):
        rooms = {"src/ROOMS": "base:\nstore/index: base\nstore: store/index\nkafka: store\n",
                 "src/store/index/README.md": "# index\n"}
        index, state = (HEAD + f'#include "store/index/{name}.h"\n' for name in ("x", "state"))
        self.silent(rooms | {"src/store/x.c": index, "src/store/y.c": state})
        self.fires("wall", rooms | {"src/kafka/x.c": index})
        self.fires("wall", rooms | {"src/store/index/x.c": HEAD + '#include "store/log.h"\n'})
        self.fires("include-path", rooms | {"src/store/x.c": HEAD + '#include "index/x.h"\n'})

    def test_a_nested_room_has_the_prefix_of_its_family_or_its_own(self):
        rooms = {"src/ROOMS": "base:\nlib/json:\nkafka/auth:\nkafka:\n",
                 "src/lib/json/README.md": "# json\n", "src/kafka/auth/README.md": "# auth\n"}
        for path, good, bad in (("kafka/auth/x.c", "kafka_x", "auth_x"),
                                ("lib/json/x.c", "json_x", "lib_x")):
            self.silent(rooms | {f"src/{path}": body("", f"int {good}(void)")})
            self.fires("name", rooms | {f"src/{path}": body("", f"int {bad}(void)")})


class Clocks(unittest.TestCase):
    SCRIPT = f'''"""A test."""
# {layout.SPDX}
class Base:
    def wait(self):
        self.assertGreater(time.monotonic() - self.began, 1)
    def test_waits(self):
        self.wait()
    def test_counts(self):
        pass
class Derived(Base):
    pass
class Other:
    def test_waits(self):
        pass
'''

    def test_bounds_in_python(self):
        for expected, examples in {
                (True,): (
                    "self.assertLess(time.monotonic() - began, 1)",
                    "self.assertLess(case.time.monotonic(), deadline)",
                    "self.assertGreater(5, server.start_s)",
                    "assert all(0 < each.cpu_s() < 1 for each in servers)",
                    "self.assertAlmostEqual(created - time.time(), 0, delta=5)",
                    "took = time.time() - began; self.assertTrue(took <= 1)",
                    "all.append(time.perf_counter() - a); self.assertLess(max(all), 1)",
                    "self.assertGreater(count / (time.process_time() - a), 1000)",
                    "def cost(): return 1, time.thread_time()\n_, a = cost()\nassert a < 1",
                    "def check(a): assert a < 1\ndef test(): check(time.monotonic() - b)",
                    "def a(): self.b = time.monotonic() - c\ndef d(): assert self.b < 1"),
                (False,): ("self.assertGreater(time.monotonic() - began, 1)",
                           "self.assertLessEqual(expiry, time.time())"),
                (): ("measure.below(time.monotonic() - began, 1, 'seconds')",
                     "self.assertTrue(case.eventually(lambda: time.time() > due, 5))",
                     "if time.monotonic() > deadline: raise TimeoutError",
                     "now = int(time.time()); self.assertEqual(record.timestamp, now)",
                     "def cost(): return 1, time.thread_time()\na, _ = cost()\nassert a < 2",
                     "def a(): b = time.monotonic()\ndef c(): b = 1; assert b < 2")}.items():
            for text in examples:
                found = tuple(each.is_upper for each in layout_clocks.in_python(text))
                self.assertEqual(found, expected, text)

    def test_an_upper_bound_is_refused_in_every_script(self):
        script = self.SCRIPT.replace("assertGreater", "assertLess")
        self.assertEqual(rules_of({"test/kafka/x.py": script}), ["clock"])

    def test_a_lower_bound_is_refused_where_a_quick_suite_reaches_it(self):
        self.assertEqual(rules_of({"test/lib/x.py": self.SCRIPT}), ["clock"])
        for tier, arguments, rules in (
                ("ci", "", []), ("quick", "", ["clock"]), ("quick", "Other Base.test_counts", []),
                ("quick", "Other Derived", ["clock"]), ("quick", "Base.test_waits", ["clock"])):
            self.assertEqual(rules_of({
                "test/kafka/x.py": self.SCRIPT,
                "test/SUITES": f"x {tier} 1 1 - - kafka/x.py {arguments}\n"}), rules, arguments)

    def test_comparisons_in_c(self):
        def rules(*lines):
            header = HEAD + "#pragma once\n#define OS os_posix()\n"
            text = body("".join(f"    {line}\n" for line in lines), "static int go(void)")
            return rules_of({"src/store/x_fixture.h": header, "src/store/x_test.c": text.replace(
                HEAD, HEAD + '#include "store/x_fixture.h"\n')})
        took = "uint64_t took = core_now_ns(core) - from;", "assert_true(took < 5);"
        self.assertEqual(rules("clock_t start = clock();"), ["clock"])
        self.assertEqual(rules("assert_in_range(os->ops->wall_ms(os) - from, 0, 5);"), ["clock"])
        self.assertEqual(rules(*took), ["clock"])
        self.assertEqual(rules("os_fake_clock_start(&clock);", *took), [])
        self.assertEqual(rules("fake = os_fake_new(1);", *took), [])
        self.assertEqual(rules("while (core_now_ns(core) < until)", "    assert_true(go());"), [])


class Imports(unittest.TestCase):
    HEAD = f'"""A file of the example."""\n# {layout.SPDX}\n'
    SCRIPT = ("LIMIT = 1\nclass Case: pass\nclass OneTest(Case):\n    def test_one(self): pass\n"
              "class Again(OneTest): pass\n")

    def rules(self, path, text):
        return rules_of({name: self.HEAD + code for name, code in {
            "test/nats/one.py": self.SCRIPT, "test/lib/nats/one.py": "LIMIT = 1\n",
            "test/nats/select.py": "", "bench/own.py": "", "test/nats/own.py": "",
            path: text}.items()})

    def test_shared_code_comes_from_lib(self):
        for path in ("test/nats/x.py", "test/lib/x.py", "bench/x.py"):
            self.assertEqual(self.rules(path, "from lib.nats import one\none.LIMIT\n"), [], path)
            for text in ("import one\none.LIMIT\n", "from nats import one as two\ntwo.LIMIT\n",
                         "from one import LIMIT\n", "from nats.one import OneTest\n",
                         'importlib.import_module(' '"nats.one")\n'):
                self.assertEqual(self.rules(path, text), ["test-import"], (path, text))

    def test_only_a_script_may_subclass_the_tests_of_another(self):
        for path, code, rules in (
                ("test/sql/x.py", "class X(one.OneTest): pass", []),
                ("test/sql/x.py", "class X(one.Again): pass", []),
                ("test/sql/x.py", "class X(one.Case): pass", ["test-import"]),
                ("test/sql/x.py", "check = one.OneTest.test_one", ["test-import"]),
                ("test/lib/x.py", "class X(one.OneTest): pass", ["test-import"]),
                ("bench/x.py", "class X(one.OneTest): pass", ["test-import"])):
            self.assertEqual(self.rules(path, f"from nats import one\n{code}\n"), rules, code)

    def test_other_modules_may_have_the_name_of_a_script(self):
        self.assertEqual(self.rules("test/sql/x.py", "import select\nselect.poll()\n"), [])
        self.assertEqual(self.rules("bench/growth/x.py", "import own\nown.LIMIT\n"), [])


class Globals(unittest.TestCase):
    def names_of(self, source):
        with tempfile.TemporaryDirectory() as folder:
            room = pathlib.Path(folder, "src/store")
            room.mkdir(parents=True)
            (room / "x.c").write_text(source)
            subprocess.run(["gcc", "-fPIE", "-c", "x.c", "-o", "x.o"], cwd=room, check=True)
            subprocess.run(["ar", "rcs", "libleat_store.a", "x.o"], cwd=room, check=True)
            findings = layout.check_globals(pathlib.Path(folder))
            return [finding.text.split()[0] for finding in findings]

    def test_variables_are_found(self):
        self.assertEqual(self.names_of("int counter = 1; static int hidden; "
                                       "int go(void) { return hidden++; }"), ["hidden", "counter"])
        self.assertEqual(self.names_of("_Thread_local int each;"), ["each"])

    def test_constants_are_fine(self):
        self.assertEqual(self.names_of('const char *const names[] = {"a", "b"}; '
                                       "const int numbers[] = {1, 2};"), [])

    def test_instrumented_builds_are_left_out(self):
        with tempfile.TemporaryDirectory() as folder:
            cache = pathlib.Path(folder, "CMakeCache.txt")
            for text, plain in (("LEAT_SANITIZE:STRING=address\n", False),
                                ("LEAT_SANITIZE:STRING=\n", True),
                                ("LEAT_FUZZ:UNINITIALIZED=ON\n", False),
                                ("LEAT_COVERAGE:BOOL=ON\n", False),
                                ("LEAT_COVERAGE:BOOL=OFF\n", True)):
                cache.write_text(text)
                self.assertEqual(layout.is_plain(pathlib.Path(folder)), plain, text)


if __name__ == "__main__":
    unittest.main()
