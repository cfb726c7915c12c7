"""A client of the schema registry's REST API."""
# SPDX-License-Identifier: Apache-2.0
import base64
import json
import urllib.error
import urllib.request

from lib import case

DEADLINE_S = 30 * case.SLOWER


class Registry:
    """A client of the REST API."""

    def __init__(self, port, login=None):
        self.url = f"http://127.0.0.1:{port}"
        self.login = login

    def ask(self, method, path, body=None, **headers):
        """Sends a request and returns (status, parsed body)."""
        data = None if body is None else json.dumps(body).encode()
        headers = {"Content-Type": "application/vnd.schemaregistry.v1+json", **headers}
        if self.login:
            headers["Authorization"] = "Basic " + base64.b64encode(self.login.encode()).decode()
        request = urllib.request.Request(self.url + path, data, headers, method=method)
        try:
            with urllib.request.urlopen(request, timeout=DEADLINE_S) as answer:
                return answer.status, json.load(answer)
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.load(error)

    def register(self, subject, schema, **more):
        return self.ask("POST", f"/subjects/{subject}/versions", {"schema": schema, **more})
