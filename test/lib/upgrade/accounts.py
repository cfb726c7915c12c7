"""The sample with an account that has no ACLs, and a probe of its rights."""
# SPDX-License-Identifier: Apache-2.0

SAMPLE = "6fe51a9c-secured-stopped"  # SHOP has the stream jobs, two topics and no ACL
SHOP = """SHOP { jetstream: enabled,
                 users: [{ user: ann, password: n }, { user: mia, password: m }] }"""


def is_open(client):
    client.publish("$JS.API.STREAM.MSG.GET.jobs")
    return b"Permissions Violation" not in client.flush()
