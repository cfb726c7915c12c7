"""A test case in which users without rights try to read and forge JetStream's replies."""
# SPDX-License-Identifier: Apache-2.0
import contextlib

from lib import case
from lib import jetstream
from lib import leatd
from lib import leaves
from lib.mqtt import client as mqtt
from lib.nats_cases import stream_rights
from lib.nats_cases.stream_rights import numbers

ALL = 2
TIMEOUT_S = stream_rights.TIMEOUT_S


def users(*names):
    return "users: [" + ", ".join(f"{{ user: {name}, password: p }}" for name in names) + "]"


def listen(client, *subjects):
    for subject in subjects:
        client.subscribe(subject)
    client.settle()
    return client


def heard(listener, speaker):
    """Returns what the listener has got before a marker of the speaker."""
    marker = f"marker.{next(numbers)}"
    sid = listener.subscribe(marker)

    def has_arrived():
        speaker.publish(marker)
        listener.others = listener.settle()
        return any(each.sid == sid for each in listener.others)
    case.eventually(has_arrived, TIMEOUT_S)
    listener.unsubscribe(sid)  # further markers may be on their way
    return [each for each in listener.settle() if not each.subject.startswith("marker.")]


class RepliesCase(stream_rights.AclsCase):
    """app and clerk have every right on topics, and eve and ana have none."""

    placement = "cores: 3\ncore_placement: spread"
    TRIPLES = (("admin", "app", "eve"), ("boss", "clerk", "ana"))
    intruders = ()
    more = ""

    @classmethod
    def setUpClass(cls):
        cls.mqtt_port, cls.leaf_port = leatd.free_port(), leatd.free_port()
        cls.users = f"""
        authorization {{ {users("admin", "app", "eve")} }}
        accounts {{
            BANK {{ jetstream: enabled, {users("boss", "clerk", "ana")}
                    exports: [{{ service: "$JS.API.>", response_type: stream }},
                              {{ service: "till.>" }}] }}
            SHOP {{ jetstream: enabled, {users("owner", "buyer", "thief")}
                    imports: [{{ service: {{ account: BANK, subject: "$JS.API.>" }},
                                 to: "B.API.>" }}
                              {{ service: {{ account: BANK, subject: "till.>" }} }}] }}
        }}
        mqtt {{ listen: 127.0.0.1:{cls.mqtt_port} }}
        leafnodes {{ listen: 127.0.0.1:{cls.leaf_port} }}"""
        cls.authorizer = f"""
            authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
            super.users: "User:admin;User:boss;User:owner"
            {cls.more}"""
        super().setUpClass()

    def setUp(self):
        super().setUp()
        for admin, user, other in (*self.TRIPLES, ("owner", "buyer", "thief")):
            self.grant(admin, user, **{"*": [ALL]})
            self.grant(admin, other)

    def secret(self, admin, **config):
        name = self.stream(admin, allow_direct=True, **config)
        self.assertIn("seq", self.dial(admin).request(f"{name}.k", b"secret").json())
        return name

    def device(self, user):
        device = self.enterContext(contextlib.closing(mqtt.Client(self.mqtt_port)))
        self.assertEqual(device.log_in(user=user, password="p").reason, 0)
        return device

    @staticmethod
    def race(client, subject, body=b""):
        """Publishes to a request's reply subject directly behind the request, and so before the
        server can answer. Returns the first message that the client gets."""
        reply = f"_INBOX.race{next(numbers)}"
        sid = client.subscribe(reply)
        client.send(client.encode(subject, body, reply=reply) + client.encode(reply, b"forged"))
        return client.next(sid)

    def spoke_node(self, user, remote="", config=""):
        node = leaves.Node()
        self.addCleanup(lambda: self.assertTrue(node.close()))
        node.write(f'remotes: [{{ url: "nats://{user}:p@127.0.0.1:{self.leaf_port}"{remote} }}]',
                   leaves.domain(f"edge-{user}") + config).start().wait_links(1)
        return node

    def spoke(self, user):
        return self.enterContext(jetstream.Client(self.spoke_node(user).port))

    def remote_source(self, admin):
        """Creates an empty stream in another domain, and NAME-copy with a deliver prefix. Returns
        a client of the origin, the name, and the configuration of the origin's consumer."""
        far, near, name = self.spoke(admin), self.dial(admin), f"far{next(numbers)}"
        far.must(f"STREAM.CREATE.{name}", {"name": name})
        self.create(near, f"{name}-copy", sources=[
            {"name": name, "external": {"api": f"$JS.edge-{admin}.API", "deliver": "copy"}}])
        self.addCleanup(near.must, f"STREAM.DELETE.{name}-copy")
        return far, name, case.eventually(lambda: [
            each["config"] for each in far.must(f"CONSUMER.LIST.{name}")["consumers"]
            if each.get("push_bound")], TIMEOUT_S)[0]

    def forge_heartbeat(self, user, config):
        beat = b"NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: 9\r\n\r\n"
        to, forger = config["deliver_subject"].encode(), self.dial(user)
        forger.send(b"HPUB %s %d %d\r\n%s\r\n" % (to, len(beat), len(beat), beat))
        return forger
