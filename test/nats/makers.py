"""JetStream background work whose creator loses subject permissions or can no longer log in."""
# SPDX-License-Identifier: Apache-2.0
import json
import signal
import time
import unittest

from lib import case
from lib import jetstream
from lib import leatd
from lib import nkey
from lib import web
from lib.nats_cases.callout import CONFIG as CALLOUT
from lib.nats_cases.callout import Service
from lib.nats_cases.callout import admit
from lib.nats_cases.operators import ACCOUNT
from lib.nats_cases.operators import OPERATOR
from lib.nats_cases.operators import USER
from lib.nats_cases.operators import account
from lib.nats_cases.operators import configuration
from lib.nats_cases.operators import user

TIMEOUT_S = 60 * case.SLOWER
USERS = """jetstream: enabled
authorization {{ users: [ {{ user: admin, password: a }}, {alice} ] }}"""
ALICE = "{{ user: alice, password: b {} }}"
NO_SCHEDULES = ', permissions { publish: { deny: "timed.plan" } }'
UNLIMITED = {"limits": {"subs": -1, "payload": -1, "conn": -1, "mem_storage": -1,
                        "disk_storage": -1, "streams": -1, "consumer": -1}}
NO_REQUESTS = ', permissions { publish: { deny: "$JS.API.>" } }'


class Token(jetstream.Client):
    """A client that authenticates with a user JWT."""

    def __init__(self, port, token, key):
        super().__init__(port, connect=False)
        self.connect(jwt=token, sig=key.sign(self.info["nonce"]))


class MakersTest(unittest.TestCase):
    def start(self, config, **options):
        self.port = leatd.free_port()
        server = leatd.Server(listens=False, config=self.complete(config), **options)
        self.addCleanup(server.close)
        return server.start()

    def complete(self, config):
        return f'listen: "127.0.0.1:{self.port}"\nkafka {{ listen: none }}\n{config}'

    def reload(self, server, config):
        """Changes the configuration and waits until the server has reloaded it."""
        server.config = self.complete(config)
        server.command()
        server.lines.clear()
        server.process.send_signal(signal.SIGHUP)
        case.eventually(lambda: any("configuration reloaded" in line for line in server.lines),
                        TIMEOUT_S, what=server.tail)

    def client(self, name, password):
        client = jetstream.Client(self.port, user=name, **{"pass": password})
        self.addCleanup(client.close)
        return client

    def make_work(self, maker):
        """Creates stream "timed" with schedules and a push consumer, and stream "copy" that sources
        it and republishes. Nothing subscribes to them yet."""
        maker.must("STREAM.CREATE.timed", {
            "name": "timed", "subjects": ["timed.>"], "allow_msg_schedules": True})
        maker.must("STREAM.CREATE.copy", {"name": "copy", "sources": [{"name": "timed"}],
                                          "republish": {"src": ">", "dest": "again.>"}})
        maker.must("CONSUMER.CREATE.timed.push", {"stream_name": "timed", "config": {
            "durable_name": "push", "deliver_subject": "deliver", "ack_policy": "none",
            "filter_subject": "timed.news"}})

    def listen(self, client):
        self.sids = {client.subscribe("deliver"): "push", client.subscribe("again.>"): "republish"}
        client.flush()

    def works(self, client, expected):
        """Asserts that a new message is pushed, copied and republished, or that none of this
        happens if `expected` is false."""
        if not expected:  # a newer token reaches the other nodes a moment after its login
            case.eventually(lambda: "push_bound" not in client.must("CONSUMER.INFO.timed.push"),
                            TIMEOUT_S)
        leatd.settle()
        before = client.must("STREAM.INFO.copy")["state"]["last_seq"]
        client.request("timed.news", b"x")
        if expected:
            got = {self.sids[client.read().sid] for _ in range(2)}
            self.assertEqual(got, {"push", "republish"})
            return
        self.assertTrue(case.eventually(
            lambda: "may not read" in str(client.must("STREAM.INFO.copy")["sources"]), TIMEOUT_S))
        self.assertEqual(client.must("STREAM.INFO.copy")["state"]["last_seq"], before)
        self.assertNotIn("push_bound", client.must("CONSUMER.INFO.timed.push"))
        self.assertEqual(client.settle(), [])

    def catch_up(self, client, count):
        """Expects the held-back messages after the permission is restored."""
        got = [self.sids[client.read().sid] for _ in range(2 * count)]
        self.assertEqual(sorted(got), ["push"] * count + ["republish"] * count)

    def test_users_of_the_configuration(self):
        server = self.start(USERS.format(alice=ALICE.format("")))
        self.make_work(self.client("alice", "b"))
        admin = self.client("admin", "a")
        self.listen(admin)
        self.works(admin, True)
        self.reload(server, USERS.format(alice=ALICE.format(NO_REQUESTS)))
        self.works(admin, False)
        another = ALICE.format("").replace("password: b", "password: c")
        self.reload(server, USERS.format(alice=another))
        self.catch_up(admin, 1)  # a new password does not change the user's identity
        self.reload(server, USERS.format(alice=""))
        self.works(admin, False)
        server.restart()
        admin = self.client("admin", "a")
        self.listen(admin)
        self.works(admin, False)
        self.reload(server, USERS.format(alice=ALICE.format("")))
        self.catch_up(admin, 2)

    def test_makers_without_a_name_of_their_own(self):
        """Any client that can connect can be a creator."""
        for config, login in (
                ("accounts { SYS { users: [ { user: a, password: b } ] } }, system_account: SYS",
                 {}),
                ("no_auth_user: u, authorization { users: [ { user: u, password: p } ] }", {}),
                ("authorization { token: t }", {"auth_token": "t"})):
            with self.subTest(config):
                self.start("jetstream: enabled\n" + config)
                client = jetstream.Client(self.port, **login)
                self.addCleanup(client.close)
                self.make_work(client)
                self.listen(client)
                self.works(client, True)

    def test_schedules(self):
        server = self.start(USERS.format(alice=ALICE.format("")))
        admin, alice = self.client("admin", "a"), self.client("alice", "b")
        self.make_work(admin)
        alice.request("timed.plan", b"tick", [("Nats-Schedule", "@every 1s"),
                                              ("Nats-Schedule-Target", "timed.tick")])

        def ticks():
            state = admin.must("STREAM.INFO.timed", {"subjects_filter": "timed.tick"})["state"]
            return state.get("subjects", {}).get("timed.tick", 0)
        self.assertTrue(case.eventually(ticks, TIMEOUT_S))
        self.reload(server, USERS.format(alice=ALICE.format(NO_SCHEDULES)))
        case.eventually(
            lambda: any("schedule publishes nothing" in line and "maker=alice" in line
                        for line in server.lines), TIMEOUT_S, what=server.tail)
        count = ticks()
        self.assertIsNone(case.within(lambda: ticks() > count, 1.5), "it goes on")
        self.reload(server, USERS.format(alice=ALICE.format("")))
        self.assertTrue(case.eventually(lambda: ticks() > count, TIMEOUT_S))

    def test_tokens_that_arrive_together_are_all_stored(self):
        server = self.start("jetstream: enabled\n"
                            + configuration(ACCOUNT=account(ACCOUNT, **UNLIMITED)))
        keys = [nkey.Key("U", 10 + i) for i in range(20)]
        makers = [Token(self.port, user(key), key) for key in keys]
        makers[0].must("STREAM.CREATE.s", {"name": "s"})
        sids = [maker.subscribe(f"done.{i}") for i, maker in enumerate(makers)]
        for i, maker in enumerate(makers):
            self.addCleanup(maker.close)
            body = {"stream_name": "s", "config": {"durable_name": f"c{i}",
                                                   "deliver_subject": f"to.{i}"}}
            maker.send(maker.encode(f"$JS.API.CONSUMER.CREATE.s.c{i}", json.dumps(body),
                                    reply=f"done.{i}"))
        for maker, sid in zip(makers, sids):
            self.assertNotIn("error", maker.next(sid).json())
        for name in "tuvw":  # The tokens need two commits of the catalogue, and a stream needs one.
            makers[0].must(f"STREAM.CREATE.{name}", {"name": name})
        server.restart()
        reader = Token(self.port, user(USER), USER)
        self.addCleanup(reader.close)
        sids = [reader.subscribe(f"to.{i}") for i in range(len(keys))]
        reader.request("s", b"x")
        self.assertEqual([reader.next(each).data for each in sids], [b"x"] * len(keys))

    def test_tokens(self):
        """The user's newest JWT applies, together with the account JWT's claims about the user."""
        admin_key, now = nkey.Key("U", 9), int(time.time())

        def config(**claims):
            return "jetstream: enabled\n" + configuration(
                ACCOUNT=account(ACCOUNT, **{**UNLIMITED, **claims}))

        server = self.start(config())
        maker = Token(self.port, user(USER, iat=now - 100), USER)
        self.make_work(maker)
        maker.close()

        def admin():
            client = Token(self.port, user(admin_key), admin_key)
            self.addCleanup(client.close)
            self.listen(client)
            return client
        reader = admin()
        self.works(reader, True)
        denied = {"pub": {"deny": ["$JS.API.>"]}}
        with Token(self.port, user(USER, iat=now - 50, claims=denied), USER) as client:
            client.flush()
        self.works(reader, False)
        with Token(self.port, user(USER, iat=now - 100), USER) as client:
            client.flush()  # the older JWT does not restore permissions
        self.works(reader, False)
        server.restart()
        reader = admin()
        self.works(reader, False)
        with Token(self.port, user(USER, iat=now - 40), USER) as client:
            client.flush()
        self.catch_up(reader, 3)
        self.reload(server, config(revocations={USER.public: now - 30}))
        self.works(reader, False)
        with Token(self.port, user(USER, iat=now - 20, exp=int(time.time()) + 3), USER) as client:
            client.flush()
        self.catch_up(reader, 1)
        self.assertTrue(case.eventually(lambda: time.time() > now + 4, TIMEOUT_S))
        self.assertTrue(case.eventually(lambda: self.has_stopped(reader), TIMEOUT_S))

    def test_a_pull_consumer_stores_no_token(self):
        server = self.start(
            "jetstream: enabled\n" + configuration(ACCOUNT=account(ACCOUNT, **UNLIMITED)))
        with Token(self.port, user(USER), USER) as maker:
            maker.must("STREAM.CREATE.s", {"name": "s"})
        tokens = []
        for number, config in enumerate(({}, {"Deliver_Subject": "deliver"})):
            key = nkey.Key("U", 20 + number)
            tokens.append(user(key))
            with Token(self.port, tokens[-1], key) as maker:
                maker.must(f"CONSUMER.CREATE.s.c{number}", {
                    "stream_name": "s", "config": {"durable_name": f"c{number}", **config}})

        def is_stored(token):
            return any(token.split(".")[1].encode() in path.read_bytes()
                       for path in (server.data / "catalogue").iterdir())
        case.eventually(lambda: is_stored(tokens[1]), TIMEOUT_S)
        self.assertFalse(is_stored(tokens[0]))

    def test_tokens_leave_memory_for_others(self):
        server = self.start("jetstream: enabled, max_control_line: 65536\n"
                            + configuration(ACCOUNT=account(ACCOUNT, **UNLIMITED)), memory="32mib")
        with Token(self.port, user(USER, iat=int(time.time()) - 100), USER) as maker:
            self.make_work(maker)
        for number in range(400):  # two copies of each token would exceed the memory
            key = nkey.Key("U", 0, number.to_bytes(32, "big"))
            with Token(self.port, user(key, claims={"tags": ["x" * 40_000]}), key) as maker:
                maker.must("CONSUMER.CREATE.timed.brief", {
                    "stream_name": "timed", "config": {"deliver_subject": "brief"}})
                maker.must("CONSUMER.DELETE.timed.brief")
        case.eventually(lambda: "need a larger 'memory'" in server.tail(), TIMEOUT_S)
        server.restart()
        reader = self.enterContext(Token(self.port, user(key), key))
        reader.must("STREAM.CREATE.more", {"name": "more"})
        self.listen(reader)
        self.works(reader, True)
        # The full table still takes the newer token of a known creator.
        with Token(self.port, user(USER, iat=int(time.time()),
                                   claims={"pub": {"deny": ["$JS.API.>"]}}), USER) as maker:
            maker.flush()
        self.works(reader, False)

    def test_an_account_on_a_web_server(self):
        """After a restart the server fetches the account for background work, without a login."""
        site = web.Site()
        self.addCleanup(site.close)
        path = f"/accounts/{ACCOUNT.public}"
        site.pages["/accounts/"] = b""
        site.pages[path] = account(ACCOUNT, **UNLIMITED).encode()
        server = self.start(f"""jetstream: enabled
            operator: {OPERATOR.token(OPERATOR, "operator", {})}
            resolver: URL({site.url("/accounts/")})""")
        with Token(self.port, user(USER), USER) as maker:
            maker.must("STREAM.CREATE.timed", {"name": "timed", "subjects": ["timed.>"],
                                               "allow_msg_schedules": True})
            maker.request("timed.plan", b"tick", [("Nats-Schedule", "@every 1s"),
                                                  ("Nats-Schedule-Target", "timed.tick")])
        self.assertEqual(server.stop(), 0)
        count = site.asked.count(path)
        server.start()
        self.assertTrue(case.eventually(lambda: site.asked.count(path) > count, TIMEOUT_S))
        with Token(self.port, user(USER), USER) as maker:
            self.assertTrue(case.eventually(lambda: maker.must(
                "STREAM.INFO.timed")["state"]["messages"] > 2, TIMEOUT_S))

    def has_stopped(self, client):
        """Returns whether the push consumer has stopped delivering."""
        client.request("timed.news", b"x")
        while client.settle():
            pass
        return "push_bound" not in client.must("CONSUMER.INFO.timed.push")

    def test_callouts(self):
        """The callout's latest response applies until it expires, even after a restart."""
        words = {}  # extra claims for the creator's callout response
        config = (CALLOUT % (30, "")).replace("max_payload: 100", "max_payload: 1mb")
        server = self.start("jetstream: enabled\n"
                            + config.replace("SHOP {", "SHOP { jetstream: enabled,"))

        def decide(request):
            is_maker = request["connect_opts"]["user"] == "zoe"
            return admit(request, **(words if is_maker else {}))

        def listen():
            service = Service(self.client("service", "s"), decide)
            reader = self.client("ann", "a")
            self.listen(reader)
            return service, reader
        service, reader = listen()
        maker = self.client("zoe", "z")
        self.make_work(maker)
        maker.close()
        self.works(reader, True)
        words["claims"] = {"pub": {"deny": ["$JS.API.>"]}}
        self.client("zoe", "z").flush()
        self.works(reader, False)
        service.close()
        server.restart()
        service, reader = listen()
        self.works(reader, False)
        words.clear()
        self.client("zoe", "z").flush()
        self.catch_up(reader, 2)
        service.close()


if __name__ == "__main__":
    unittest.main()
