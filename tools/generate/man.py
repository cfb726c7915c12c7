#!/usr/bin/env python3
"""Prints the man pages leatd(8), leat(1) and leat.conf(5) from the programs' help and tables."""
# SPDX-License-Identifier: Apache-2.0
import json
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator


class Page:
    """One man page in roff."""

    def __init__(self, name: str, section: int, version: str, summary: str) -> None:
        title = f'.TH {name.upper()} {section} "" "Leat {version}" "Leat"'
        self.lines = [title, ".SH NAME", f"{escape(name)} \\- {escape(summary)}"]

    def section(self, title: str) -> None:
        self.lines += [f'.SH "{escape(title)}"']

    def part(self, title: str) -> None:
        self.lines += [f'.SS "{escape(title)}"']

    def begin_paragraph(self) -> None:
        if not self.lines[-1].startswith((".SH", ".SS")):
            self.lines += [".PP"]

    def text(self, *paragraphs: str) -> None:
        for paragraph in paragraphs:
            self.begin_paragraph()
            self.lines += [escape(" ".join(paragraph.split()))]

    def term(self, tag: str, text: str) -> None:
        self.lines += [".TP", f"\\fB{escape(tag)}\\fR", escape(" ".join(text.split()))]

    def literal(self, text: str) -> None:
        """Adds preformatted text."""
        self.begin_paragraph()
        self.lines += [".nf", *(escape(line) for line in text.rstrip().split("\n")), ".fi"]

    def __str__(self) -> str:
        return "\n".join(self.lines) + "\n"


def escape(text: str) -> str:
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq")
    return "\\&" + text if text.startswith(".") else text


def output(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


OPTION = re.compile(r" {2,8}((?:-[\w-]+, )*-[\w-]+(?: \[?[A-Z]+\]?(?:\[=[A-Z]+\])?(?= ))?) +(\S.*)")


def options_of(help_text: str) -> Iterator[tuple[str, str]]:
    """Yields the rows "  -x, --long VALUE  description" of a help text. Lines with a deeper indent
    continue a row."""
    found: list[list[str]] = []
    for line in help_text.splitlines():
        if match := OPTION.fullmatch(line):
            found.append([match[1], match[2]])
        elif line.lstrip().startswith("-"):
            raise ValueError(f"this line of the help is no option with its meaning: {line}")
        elif (match := re.fullmatch(r" {10,}(\S.*)", line)) and found:
            found[-1][1] += " " + match[1]
    yield from ((tag, text) for tag, text in found)


def words_behind_options(help_text: str) -> str:
    """Returns the last paragraph of a help text, which applies to all options."""
    return help_text.rstrip().rpartition("\n\n")[2]


# --- leatd(8) ---------------------------------------------------------------------------------


def page_leatd(version: str, program: str) -> Page:
    own = output(program, "--help")
    nats = output(program, "nats-server", "--help")
    page = Page("leatd", 8, version, "server for Kafka and NATS clients over one log")
    page.section("SYNOPSIS")
    page.literal("leatd [OPTIONS]\nleatd nats-server [OPTIONS]\n"
                 "leatd import DIR... [--data DIR]\nleatd controller [--data DIR]\n"
                 "nats-server [OPTIONS]")
    page.section("DESCRIPTION")
    page.text(
        "leatd serves Kafka clients as a Kafka broker and NATS clients as a NATS server. Both "
        "protocols share one log: a record written by a Kafka client is a message for NATS "
        "subscribers, and the reverse. An acknowledged record is on disk.",
        "leatd runs in the foreground and logs to stderr. One line on stderr names the listeners "
        "and the data folder as soon as clients can connect.")
    page.section("OPTIONS")
    for tag, text in options_of(own):
        page.term(tag, text)
    page.literal(words_behind_options(own))
    page.section("OPTIONS OF NATS-SERVER")
    page.text("Under the name nats-server, or with nats-server as its first argument, leatd takes "
              "the options and the configuration of the NATS server.")
    for tag, text in options_of(nats):
        page.term(tag, text)
    page.section("SIGNALS")
    page.term("SIGTERM, SIGINT", "Drain and stop: requests in flight are answered. A second signal "
              "stops at once; no acknowledged record is lost.")
    page.term("SIGHUP", "Reload the configuration. Settings that need a restart are logged.")
    page.term("SIGUSR1", "Reopen the log file.")
    page.term("SIGUSR2", "Lame duck mode: NATS clients are sent away, then the server stops.")
    page.section("EXIT STATUS")
    page.term("0", "Stopped after a drain.")
    page.term("1", "The start failed, or a second signal cut the drain short.")
    page.term("2", "The command line or the configuration is wrong.")
    files_section(page)
    page.section("SEE ALSO")
    page.text("leat(1), leat.conf(5)")
    return page


def files_section(page: Page) -> None:
    page.section("FILES")
    page.term("/etc/leat/leat.conf", "Configuration of the service leat.")
    page.term("/var/lib/leat", "Data folder of the service leat.")


# --- leat(1) ----------------------------------------------------------------------------------


def flag_tag(flag: dict[str, str | None]) -> str:
    return f"{flag['flag']} {flag['value']}" if flag["value"] else str(flag["flag"])


def page_leat(version: str, program: str) -> Page:
    commands = json.loads(output(program, "help", "--format", "json"))
    shared = [flag for flag in commands[0]["flags"]
              if all(flag in command["flags"] for command in commands)]
    page = Page("leat", 1, version, "command-line client for Leat and other Kafka servers")
    page.section("SYNOPSIS")
    page.literal("leat COMMAND [ARGUMENTS] [FLAGS]")
    page.section("DESCRIPTION")
    page.text("leat writes and reads records, and administers topics, groups, transactions and "
              "settings of a Kafka server. Data goes to stdout, everything else to stderr.")
    page.section("COMMANDS")
    for command in commands:
        page.part(f"{command['command']} {command['arguments']}".strip())
        page.text(command["summary"][:1].upper() + command["summary"][1:] + ".")
        if command["details"]:
            page.literal(command["details"])
        for flag in command["flags"]:
            if flag not in shared:
                page.term(flag_tag(flag), flag["text"])
    page.section("GLOBAL FLAGS")
    for flag in shared:
        page.term(flag_tag(flag), flag["text"])
    page.section("ENVIRONMENT")
    page.term("LEAT_BOOTSTRAP", "HOST:PORT of the bootstrap server; --bootstrap overrides it.")
    page.term("NO_COLOR", "Any value turns colour off.")
    page.section("EXIT STATUS")
    for code, text in (("0", "Success."), ("1", "Failure."), ("2", "Wrong usage."),
                       ("3", "Topic, group, partition or file not found."), ("4", "Denied."),
                       ("5", "Server unreachable, or timed out."), ("8", "Partial success.")):
        page.term(code, text)
    page.section("SEE ALSO")
    page.text("leatd(8)")
    return page


# --- leat.conf(5) -----------------------------------------------------------------------------

STRING = r'"(?:\\.|[^"\\])*"'


def settings_of(table: str) -> Iterator[tuple[str, str, str]]:
    """(name, default, documentation) of each SETTING(...) of src/broker/settings.def."""
    table = re.sub(r"^//.*$", "", table, flags=re.MULTILINE)
    count = 0
    row = rf'SETTING\(\s*\w+,\s*\w+,\s*({STRING}),\s*({STRING}|[^,]+),(.*?)((?:{STRING}\s*)+)\)\s*$'
    for match in re.finditer(row, table, flags=re.MULTILINE | re.DOTALL):
        words = "".join(part[1:-1] for part in re.findall(STRING, match[4]))
        count += 1
        yield match[1][1:-1], match[2].strip('"'), words.replace('\\"', '"')
    if count == 0 or count != len(re.findall(r"^SETTING\(", table, flags=re.MULTILINE)):
        raise ValueError("settings.def has rows in a form that this program does not read")


def default_words(value: str) -> str:
    named = {"INT64_MAX": "no limit", "INT32_MAX": "no limit", "1.7976931348623157e308": "no limit",
             "": "empty"}
    return named.get(value, value)


def page_conf(version: str, root: str) -> Page:
    page = Page("leat.conf", 5, version, "configuration of leatd")
    page.section("DESCRIPTION")
    page.text(
        "leat.conf is written in the language of nats-server.conf: key: value, key = value or key "
        "value. The characters # and // begin a comment. Sizes take units: kib is 1024, k is 1000. "
        "$NAME is a variable of the file or of the environment. include 'other.conf' reads another "
        "file.",
        "leatd --check FILE prints every setting with its origin. leatd refuses a key that it does "
        "not honour, and names the file and the line. SIGHUP reloads the file.",
        "The keys of nats-server.conf stand at the top level with the meaning that they have "
        "there: port, http_port, authorization, max_payload and others.")
    page.section("EXAMPLE")
    page.text("The installed file:")
    page.literal(pathlib.Path(root, "etc/leat.conf").read_text(encoding="utf-8"))
    page.section("KEYS OF THE KAFKA BLOCK")
    page.text("Kafka's own names with Kafka's own meaning; the default stands in brackets.")
    table = pathlib.Path(root, "src/broker/settings.def").read_text(encoding="utf-8")
    for name, value, words in settings_of(table):
        page.term(name, f"{words} [{default_words(value)}]")
    files_section(page)
    page.section("SEE ALSO")
    page.text("leatd(8)")
    return page


PAGES = {"leatd": page_leatd, "leat": page_leat, "leat.conf": page_conf}


def main() -> int:
    if len(sys.argv) != 4 or sys.argv[1] not in PAGES:
        print("usage: man.py leatd|leat VERSION PROGRAM, or man.py leat.conf VERSION ROOT",
              file=sys.stderr)
        return 2
    print(PAGES[sys.argv[1]](sys.argv[2], sys.argv[3]), end="")
    return 0


if __name__ == "__main__":
    sys.exit(main())
