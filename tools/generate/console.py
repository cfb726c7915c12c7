#!/usr/bin/env python3
"""Builds the web console and generates the C file that embeds it in leatd."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import gzip
import hashlib
import pathlib
import shutil
import subprocess
import sys

TYPES = {".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8",
         ".css": "text/css; charset=utf-8"}
HEAD = """// The files of the console, made by tools/generate/console.py.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/assets.h"

"""
BYTES = """__asm__(".pushsection .rodata\\n{name}: .incbin \\"{file}\\"\\n{name}_end:\\n"
        ".popsection");
extern const uint8_t {name}[], {name}_end[];
"""
ENTRY = '    {{"/{path}", "{type}", "\\"{tag}\\"", {name}, {name}_end, {is_packed}}},\n'


def build(npm: str, source: pathlib.Path, work: pathlib.Path) -> None:
    """Builds in `work`, which receives the npm packages and the output; `source` is not
    modified."""
    work.mkdir(parents=True, exist_ok=True)
    is_new = False
    for name in ("package.json", "package-lock.json"):
        text = (source / name).read_bytes()
        if not (work / name).exists() or (work / name).read_bytes() != text:
            is_new = True
            (work / name).write_bytes(text)
    if is_new or not (work / "node_modules/.package-lock.json").exists():
        run([npm, "ci", "--omit=dev", "--ignore-scripts", "--no-audit", "--no-fund"], work)
    run(["node", str(source / "build.mjs")], work)


def run(command: list[str], folder: pathlib.Path) -> None:
    subprocess.run(command, cwd=folder, check=True, text=True, stdin=subprocess.DEVNULL,
                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def embed(built: pathlib.Path) -> str:
    """Returns C source with a table of the files under `built` and their compressed bytes."""
    text, table = HEAD, ""
    for number, file in enumerate(sorted(path for path in built.rglob("*.*") if path.is_file())):
        if file.suffix not in TYPES:
            continue
        content = file.read_bytes()
        name = f"asset_{number}"
        path = file.relative_to(built).as_posix()
        source = file
        if path != "index.html":
            source = file.with_name(file.name + ".gz")
            source.write_bytes(gzip.compress(content, 9, mtime=0))
        text += BYTES.format(name=name, file=source)
        table += ENTRY.format(path="" if path == "index.html" else path, type=TYPES[file.suffix],
                              tag=hashlib.sha256(content).hexdigest()[:16], name=name,
                              is_packed="false" if path == "index.html" else "true")
    return text + table_of(table)


def table_of(entries: str) -> str:
    return ("\nconst struct console_asset console_assets[] = {\n" + entries +
            "    {0},\n};\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--npm", help="the program; without it, leatd gets no console")
    parser.add_argument("source", type=pathlib.Path, help="the folder web")
    parser.add_argument("work", type=pathlib.Path, help="where to build")
    parser.add_argument("result", type=pathlib.Path, help="the C file")
    options = parser.parse_args()
    text = HEAD + table_of("")
    try:
        if options.npm and shutil.which("node"):
            build(options.npm, options.source, options.work)
            text = embed(options.work / "build")
    except subprocess.CalledProcessError as error:
        print(f"leatd gets no console: '{' '.join(error.cmd)}' failed:\n{error.stdout}",
              file=sys.stderr)
    options.result.parent.mkdir(parents=True, exist_ok=True)
    options.result.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
