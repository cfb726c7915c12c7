"""Adds the intruders' users, account and port to the configuration of a test's server."""
# SPDX-License-Identifier: Apache-2.0
#
# Existing lines keep their numbers, because tests expect them in the server's messages. Each
# function leaves its own result unchanged, because a file passes through it at every start.
import re

USER = PASSWORD = "mole"
OUTSIDE, MOVED = "OUTSIDE", "MOVED"  # the accounts that a test does not define itself
KEEPER = "keeper"  # the super user of MOVED, and its password
TOKEN = re.compile(r""""(?:\\.|[^"\\])*"|'[^']*'|#.*|[][{}]|[^][{}\s:=,"']+""")
# NATS clients without credentials keep the name that they have on a server without logins.
GUESTS = "authorization { users: [{ user: ANONYMOUS }] }\nno_auth_user: ANONYMOUS"
NO_GUESTS = "authorization { users: [] }"


def words_of(text):
    """Yields each token with the path of its block or list. A bracket belongs to what it opens or
    closes."""
    path, key = (), ""
    for token in TOKEN.finditer(text):
        if token[0] in "{[":
            path, key = (*path, key), ""
        if token[0][0] != "#":
            yield path, token
        if token[0] in "}]":
            path, key = path[:-1], ""
        elif token[0][0] not in "#{[":
            key = token[0].strip("\"'")


def blocks_of(text):
    """Returns the range between the brackets of each block and list, by its path."""
    found = {}
    for path, token in words_of(text):
        if token[0] in "{[":
            found[path] = slice(token.end(), token.end())
        elif token[0] in "}]" and path:
            found[path] = slice(found[path].start, token.start())
    return found


def top_words(text):
    return {token[0].strip("\"'") for path, token in words_of(text) if not path}


def user_of(account):
    return f"{USER}-{account}" if account else USER


def entry_of(account):
    return f'{{ user: "{user_of(account)}", password: {PASSWORD} }}'


def prepend(text, block, item):
    separator = "," if text[block].strip() else ""
    return text[:block.start] + item + separator + text[block.start:]


def with_account(text, name, body):
    blocks = blocks_of(text)
    if ("accounts", name) in blocks:
        return text
    if ("accounts",) in blocks:
        return prepend(text, blocks["accounts",], f"{name} {{ {body} }}")
    return f"{text}\naccounts {{ {name} {{ {body} }} }}\n"


def with_port(command, text, port):
    """Returns the command with a NATS port, or None if the server has one of its own."""
    values = [at + 1 for at, word in enumerate(command) if word == "--nats-listen"]
    if (command[values[-1]] != "none" if values
            else "nats-server" in command or top_words(text) & {"listen", "port"}):
        return None
    return [*(f"127.0.0.1:{port}" if at in values else word for at, word in enumerate(command)),
            *(() if values else ("--nats-listen", f"127.0.0.1:{port}"))]


def with_logins(text, is_added):
    """Gives a NATS port without logins a list of users. is_added: only the intruders use the port.
    Kafka clients need a login only if they did before."""
    has_logins = top_words(text) & {"authorization", "operator"} or user_lists(text)
    if (is_added or not has_logins) and "anonymous" not in text:
        text += "\nkafka { anonymous: true }\n"
    return text if has_logins else f"{text}\n{NO_GUESTS if is_added else GUESTS}\n"


def user_lists(text):
    """Returns the range of each account's list of users. The account None is $G."""
    blocks = blocks_of(text)
    found = {path[1]: block for path, block in blocks.items()
             if len(path) == 3 and path[::2] == ("accounts", "users")}
    if ("authorization", "users") in blocks:
        found[None] = blocks["authorization", "users"]
    return found


def with_users(text):
    """Adds the account OUTSIDE, and a user for the intruder of each account. A NATS port without a
    list of users stays as it is."""
    if not user_lists(text):
        return text
    if "authorization" not in top_words(text):
        text += f"\n{NO_GUESTS}\n"
    text = with_account(text, OUTSIDE, "users: []")
    for account, block in sorted(user_lists(text).items(), key=lambda each: -each[1].start):
        if entry_of(account) not in text:
            text = prepend(text, block, entry_of(account))
    return text


def cut(text, block):
    return text[:block.start] + "\n" * text[block].count("\n") + text[block.stop:], text[block]


def with_moved_users(text):
    """Moves the users of `authorization` and of `kafka { users }` to the account MOVED."""
    if MOVED in user_lists(text):
        return text
    text, entries = cut(text, user_lists(text)[None])
    pairs = [(KEEPER, KEEPER)]
    if block := blocks_of(text).get(("kafka", "users")):
        text, kafka = cut(text, block)
        words = TOKEN.findall(kafka)
        pairs += zip(words[::2], words[1::2])
    more = "".join(f"{{ user: {name}, password: {password} }}, " for name, password in pairs
                   if not re.search(rf"\buser\W+{name}\b", entries))
    text = re.sub(r"(super\.users\W+)", rf"\1User:{KEEPER};", text)
    return with_account(text, MOVED, f"jetstream: enabled, users: [{more}{entries}]")
