"""Reads the tables and constants of the C sources, and writes Markdown tables."""
# SPDX-License-Identifier: Apache-2.0
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[3]
STRING = r'"(?:\\.|[^"\\])*"'
ROW = re.compile(rf'^([A-Z_]+)\(((?:{STRING}|[^"()]|\(\w+\))*)\)', re.MULTILINE)
DEFINE = re.compile(rf"^#define (\w+)[\s\\]+((?:{STRING} *(?:\\\n\s*)?)+)", re.MULTILINE)


def source(path):
    return (ROOT / "src" / path).read_text(encoding="utf-8")


def value_of(argument):
    """Returns the content of adjacent strings, the text of other arguments, and None for NULL."""
    if '"' in argument:
        return "".join(part[1:-1] for part in re.findall(STRING, argument)).replace('\\"', '"')
    return None if argument.strip() == "NULL" else argument.strip()


def rows(path):
    """Returns the macro and the arguments of each row of a .def file."""
    text = source(path)
    for name, body in DEFINE.findall(text):
        text = re.sub(rf"(?<=[ ]){name}(?=\))", " ".join(re.findall(STRING, body)), text)
    found = [(macro, *map(value_of, re.findall(rf'(?:{STRING}|[^",])+', arguments)))
             for macro, arguments in ROW.findall(text)]
    if len(found) != len(re.findall(r"(?m)^[A-Z_]+\(", text)):
        raise AssertionError(f"{path} has a row with nested parentheses")
    return found


def constant(path, name):
    """Returns the value of a macro or an enumerator that is a product or a shift of numbers."""
    usual_sizes = re.sub(r'(?:\\\n\s*)?SHRINKABLE\("[^"]*",', "", source(path))
    match = re.search(rf"(?m)^(?:#define {name} |\s+{name} =)([^,/\n]+)", usual_sizes)
    if not match:
        raise AssertionError(f"src/{path} does not define {name}")
    text = re.sub(r"\(\w+_t\)|U?INT64_C|(?<=\d)(?i:ul*)\b|[() ]", "", match[1])
    product, _, shift = text.partition("<<")
    value = 1 << int(shift or 0)
    for factor in product.split("*"):
        value *= int(factor, 0)
    return value


def code(text):
    return f"`{text}`" if text else ""


def table(title, introduction, columns, lines):
    """Returns a section with one table."""
    cells = [columns, ["---"] * len(columns), *lines]
    body = "".join("| " + " | ".join(cell.replace("|", "\\|") for cell in line) + " |\n"
                   for line in cells)
    return "\n".join(filter(None, [f"\n## {title}\n", introduction and introduction + "\n", body]))


def sections(all_rows):
    """Groups rows by the SECTION row before them."""
    found = []
    for macro, *arguments in all_rows:
        if macro == "SECTION":
            found.append((arguments, []))
        else:
            found[-1][1].append((macro, *arguments))
    return found
