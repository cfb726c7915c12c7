"""The keys, JWTs and configuration of a server in operator mode."""
# SPDX-License-Identifier: Apache-2.0
from lib import nkey

OPERATOR, ACCOUNT, OTHER = nkey.Key("O", 1), nkey.Key("A", 2), nkey.Key("A", 3)
USER, SECOND = nkey.Key("U", 4), nkey.Key("U", 5)


def account(key, **claims):
    return OPERATOR.token(key, "account", {"limits": {"subs": -1, "payload": -1, "conn": -1},
                                           **claims})


def configuration(**accounts):
    tokens = {"ACCOUNT": account(ACCOUNT), "OTHER": account(OTHER), **accounts}
    return f"""operator: {OPERATOR.token(OPERATOR, "operator", {})}
resolver: MEMORY
resolver_preload {{
    {ACCOUNT.public}: {tokens["ACCOUNT"]}
    {OTHER.public}: {tokens["OTHER"]}
}}
"""


def user(key, **options):
    return ACCOUNT.token(key, "user", {"subs": -1, "payload": -1, **options.pop("claims", {})},
                         **options)
