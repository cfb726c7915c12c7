"""Changes and lists the masks of two accounts, for the samples of the registry."""
# SPDX-License-Identifier: Apache-2.0
import json

from lib import browser
from lib import case
from lib.upgrade import secured

ADMINS = ("admin", "ann")  # of the default account and of another one


def until(check):
    return case.eventually(check, secured.TIMEOUT_S, 0.05)


def post(server, admin, path, **body):
    """Returns the response, or None while the server is not ready."""
    client = browser.Client(server.http_port, admin, secured.PASSWORDS[admin])
    status, text = client.post(path, json.dumps(body))
    assert status in (200, 503), (path, status, text)
    return json.loads(text) if status == 200 else None


def create(server, admin, name, rule):
    until(lambda: post(server, admin, "masks/create", name=name, replace=True, unchecked=True,
                       definition={"topic": name, "rules": [rule], "others": "keep"}))


def rules(server, admin):
    return {each["name"]: each["definition"]["rules"]
            for each in until(lambda: post(server, admin, "masks"))["masks"]}


def populate(server, admins=ADMINS):
    for admin in admins:
        create(server, admin, "orders", "card=null")
        create(server, admin, "orders", f"card=const:{admin}")
        create(server, admin, "gone", "id=null")
        until(lambda admin=admin: post(server, admin, "masks/delete", name="gone"))


def see(server, admins=ADMINS):
    return {admin: rules(server, admin) for admin in admins}
