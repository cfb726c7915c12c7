"""Checks that the server's code reads every setting it accepts, and does not just display it."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re
import sys

TABLES = {
    # macro name: (file, index of the argument that names the field)
    "SETTING": ("src/broker/settings.def", 1),
    "TOPIC_CONFIG": ("src/broker/topic_config.def", 1),
    "GROUP_LIMITED": ("src/broker/group_settings.def", 0),
    "GROUP_SAME": ("src/broker/group_settings.def", 1),
    "GROUP_OWN": ("src/broker/group_settings.def", 1),
}


def fields(root, macro):
    """Yields (field, is_fixed). A field with equal limits is fixed and need not be read."""
    path, place = TABLES[macro]
    text = (root / path).read_text()
    for found in re.finditer(r"^%s\((.*?)^(?=[A-Z/]|\Z)" % macro, text, re.M | re.S):
        bare = re.sub(r'"[^"]*"', '""', found[1])  # strings may contain commas
        arguments = [part.strip() for part in bare.split(",")]
        limits = arguments[-4:-2] if macro == "SETTING" else arguments[-3:-1]
        yield arguments[place], limits[0] == limits[1]


def unread(root):
    """Finds the fields that only the tables mention. Use as a synonym counts as a read."""
    code = "\n".join(path.read_text() for path in (root / "src").rglob("*.[ch]")
                     if not path.name.endswith(("_test.c", "_fuzz.c", "_fixture.h")))
    synonyms = "\n".join((root / path).read_text() for path in
                         ("src/broker/topic_config.def", "src/broker/group_settings.def"))
    for macro in TABLES:
        for field, is_fixed in fields(root, macro):
            is_synonym = macro == "SETTING" and re.search(r"[ ,(]%s," % field, synonyms)
            if not is_fixed and not is_synonym and not re.search(r"(\.|->)%s\b" % field, code):
                yield f"{TABLES[macro][0]}: no code reads {field}"


def main():
    root = pathlib.Path(sys.argv[1])
    counts = {macro: len(list(fields(root, macro))) for macro in TABLES}
    if min(counts.values()) < 2:
        sys.exit(f"a table could not be read: {counts}")
    sys.exit("\n".join(unread(root)) or None)


if __name__ == "__main__":
    main()
