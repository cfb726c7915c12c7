"""A right gives only what it says: none is implied by a missing ACL, and READ destroys nothing."""
# SPDX-License-Identifier: Apache-2.0
import itertools
import json
import unittest

from lib import case
from lib import rights
from lib.nats_cases import bindings
from lib.nats_cases.bindings import ACCOUNTS
from lib.nats_cases.bindings import TIMEOUT_S
from lib.nats_cases.replies import heard
from lib.nats_cases.replies import listen

CONSUME, CHANGE = "needs READ on the group", "needs DELETE on the group"


class GrantsTest(bindings.Case):
    placement = "cores: 1"

    def stream(self, admin, **config):
        """Returns a stream with one message, whose name is not covered by the common grants."""
        name = f"q{next(case.names)}"
        self.assertTrue(self.may(admin, "CREATE", name, name, **config))
        self.assertNotIn("error", self.dial(admin).request(name, b"job").json())
        return name

    @staticmethod
    def consumer(client, stream, name, **config):
        """Returns the description of the error, which is empty on success."""
        return client.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": {
            "durable_name": name, "ack_policy": "explicit", **config}}
        ).get("error", {}).get("description", "")

    def count(self, admin, stream):
        return self.dial(admin).must(f"STREAM.INFO.{stream}")["state"]["messages"]

    def test_an_account_without_acls_is_closed(self):
        name = self.stream("boss")
        self.addCleanup(self.allow_own_names)
        self.ask("boss", "DeleteAcls", filters=[rights.any_acl(None)])
        for subject in f"$JS.API.STREAM.MSG.GET.{name}", f"$JS.API.STREAM.DELETE.{name}", name:
            client = self.dial("ana")
            client.publish(subject)
            self.assertIn(b"Permissions Violation", client.flush())
        self.assertEqual(self.count("boss", name), 1)

    def test_an_acknowledgement_that_removes_messages_needs_the_group(self):
        for retention in "workqueue", "interest":
            for admin, _, user in ACCOUNTS:
                name, owner = self.stream(admin, retention=retention), self.dial(admin)
                owner.must(f"STREAM.PURGE.{name}")
                self.assertEqual(self.consumer(owner, name, "c"), "")
                owner.request(name, b"job")
                self.leat(admin, "acl", "allow", user, "read", name)
                (job,), reader = owner.pull(name, "c", 1, TIMEOUT_S)[0], self.dial(user)
                self.assertIn(CONSUME, reader.pull(name, "c", 1)[1])
                self.assertIn(CONSUME, self.consumer(reader, name, "c"))
                refusal = self.consumer(reader, name, "own", deliver_policy="new")
                self.assertEqual(CONSUME in refusal, retention == "workqueue")
                for body in b"+ACK", b"+TERM":
                    reader.publish(job.reply, body)
                reader.must(f"CONSUMER.INFO.{name}.c")
                self.assertEqual(self.count(admin, name), 1)
                self.leat(admin, "acl", "allow", user, "read", f"group:{name}")
                self.assertEqual(self.consumer(reader, name, "c"), "")
                reader.request(job.reply, b"+ACK")
                case.eventually_equal(lambda a=admin, n=name: self.count(a, n), 0, TIMEOUT_S)

    def refusals(self, user):
        """Returns the operation, the group and the consumer of the user's refusals on groups."""
        if "__audit_log" not in self.leat("admin", "topic", "list", "--internal"):
            return set()
        lines = self.leat("admin", "consume", "__audit_log", "--exit", "--quiet").splitlines()
        return {(event["operation"], event["name"], event.get("consumer"))
                for event in map(json.loads, lines)
                if (event["event"], event.get("resource"), event.get("principal"))
                == ("refusal", "group", f"User:{user}")}

    def test_a_reader_takes_nothing_from_the_consumer_of_another_user(self):
        for admin, _, user in ACCOUNTS:
            name, owner = self.stream(admin), self.dial(admin)
            for consumer in "pulled", "acked", "changed":
                self.assertEqual(self.consumer(owner, name, consumer), "")
            self.leat(admin, "acl", "allow", user, "read", name)
            (job,), reader = owner.pull(name, "acked", 1, TIMEOUT_S)[0], self.dial(user)
            self.assertIn(CONSUME, reader.pull(name, "pulled", 1)[1])
            reader.publish(job.reply, b"+ACK")
            self.assertIn(CHANGE, str(reader.api(f"CONSUMER.DELETE.{name}.changed")))
            expected = {("read", name, "pulled"), ("read", name, "acked"),
                        ("delete", name, "changed")}
            case.eventually(lambda e=expected, u=user: e <= self.refusals(u), TIMEOUT_S)
            self.assertEqual(owner.must(f"CONSUMER.INFO.{name}.pulled")["num_pending"], 1)
            self.assertEqual(owner.must(f"CONSUMER.INFO.{name}.acked")["num_ack_pending"], 1)

            self.assertEqual(self.consumer(reader, name, "own"), "")
            (job,) = reader.pull(name, "own", 1, TIMEOUT_S)[0]
            self.assertEqual(reader.request(job.reply, b"+ACK").status, "")
            self.leat(admin, "acl", "allow", user, "read", f"group:{name}")
            self.assertEqual(len(reader.pull(name, "pulled", 1, TIMEOUT_S)[0]), 1)

    def member(self, user, subject, group):
        client = self.dial(user)
        client.sid = client.subscribe(subject, group)
        client.others = client.settle()
        return client

    def test_a_reader_takes_nothing_from_a_push_consumer(self):
        for (admin, _, user), group in itertools.product(ACCOUNTS, ("workers", "")):
            name, owner = self.stream(admin), self.dial(admin)
            self.leat(admin, "acl", "allow", user, "read", name)
            to, read = f"to.{name}", {"ack_policy": "none", "deliver_group": group}
            self.assertEqual(self.consumer(owner, name, "c", deliver_subject=to, **read), "")
            readers = [self.member(user, to, group)]
            case.eventually(lambda n=name, u=user, r=readers[0]: self.assertEqual(r.settle(), [])
                            or ("read", n, None) in self.refusals(u), TIMEOUT_S)
            worker = self.member(admin, to, group)
            self.assertEqual(worker.next(worker.sid).data, b"job")

            readers += [self.member(user, to, each) for each in [group] * 8 + ["other"]]
            self.settle()
            jobs = [b"%02d" % number for number in range(40)]
            for job in jobs:
                owner.request(name, job)
            self.assertEqual(sorted(worker.read().data for _ in jobs), jobs)
            self.assertEqual([heard(each, owner) for each in readers], [[]] * len(readers))
            self.assertEqual(heard(worker, owner), [])

            own = self.member(user, f"own.{name}", group)
            self.assertEqual(self.consumer(self.dial(user), name, "own",
                                           deliver_subject=f"own.{name}", **read), "")
            self.assertEqual(own.read().subject, name)
            self.leat(admin, "acl", "allow", user, "read", f"group:{name}")
            owner.request(name, b"last")
            self.assertEqual(readers[-1].read().data, b"last")

    def crowd(self, user, subject, group):
        """Returns subscribers on every core and node, in the group and outside it."""
        clients = [self.member(user, subject, each) for each in sorted({group, "", "other"}) * 3]
        self.settle()
        return clients

    def await_unbound(self, owner, stream):
        """Waits until the stream's consumers have found that no subscriber takes their messages."""
        case.eventually(lambda: not any(
            info.get("push_bound") for info in owner.must(f"CONSUMER.LIST.{stream}")["consumers"]),
            TIMEOUT_S)

    def test_a_subscriber_without_rights_is_no_interest(self):
        policies = {"none": {"ack_policy": "none"}, "once": {"max_deliver": 1},
                    "last": {"ack_policy": "none", "deliver_policy": "last_per_subject",
                             "filter_subject": ">"}}
        cases = []
        for (admin, _, user), group in itertools.product(ACCOUNTS, ("workers", "")):
            owner, to = self.dial(admin), f"away{next(case.names)}"
            kept, removed = self.stream(admin), self.stream(admin, retention="interest")
            self.leat(admin, "acl", "allow", user, "read", kept, removed)
            crowd = self.crowd(user, to, group)
            if group:
                self.member(admin, to, "")  # is permitted, but is not the consumer's reader
            for stream, name in *((kept, name) for name in policies), (removed, "none"):
                self.assertEqual(self.consumer(owner, stream, name, deliver_group=group,
                                               deliver_subject=to, **policies[name]), "")
            owner.request(removed, b"job")
            cases.append((owner, (kept, removed), (admin, to, group), crowd))
        # In the second round, the crowd hides that the first round's reader has left.
        for body in b"job", b"later":
            for owner, streams, _, _ in cases:
                for stream in streams:
                    self.await_unbound(owner, stream)
            readers = [self.member(*subscription) for _, _, subscription, _ in cases]
            for reader, (owner, streams, _, crowd) in zip(readers, cases, strict=True):
                self.assertEqual([reader.next(reader.sid).data for _ in range(4)], [body] * 4)
                reader.unsubscribe(reader.sid)
                self.assertFalse(any(each.settle() for each in (reader, *crowd)))
                for stream in streams:
                    owner.request(stream, b"later")

    def backlog(self, count):
        """Returns the owner, the name and a deliver subject of a stream, to which only users
        without rights subscribe."""
        admin, _, user = ACCOUNTS[0]
        name, owner = self.stream(admin), self.dial(admin)
        owner.burst([(name, b"", ())] * (count - 1))
        for consumer in "abc":
            self.crowd(user, f"to.{name}.{consumer}", "")
        return owner, name, f"to.{name}"

    def test_a_reader_that_arrives_among_refused_subscribers_misses_nothing(self):
        count = 5000  # needs several permits
        owner, name, to = self.backlog(count)
        for consumer in "abc":
            reader = self.dial("admin")
            self.assertEqual(self.consumer(owner, name, consumer, ack_policy="none",
                                           deliver_subject=f"{to}.{consumer}"), "")
            sid = reader.subscribe(f"{to}.{consumer}")
            for seq in range(1, count + 1):
                self.assertEqual(int(reader.next(sid).reply.split(".")[-4]), seq)

    def test_a_consumer_stops_when_its_reader_leaves_during_a_backlog(self):
        owner, name, to = self.backlog(10000)
        reader = self.member("admin", f"{to}.c", "")
        reader.send(f"UNSUB {reader.sid} 1\r\n".encode())
        reader.settle()
        self.assertEqual(self.consumer(owner, name, "c", ack_policy="none",
                                       deliver_subject=f"{to}.c"), "")
        reader.next(reader.sid)
        self.await_unbound(owner, name)
        self.assertGreater(owner.must(f"CONSUMER.INFO.{name}.c")["num_pending"], 0)

    def test_a_copy_does_not_empty_a_work_queue(self):
        for admin, _, user in ACCOUNTS:
            name, copy = self.stream(admin, retention="workqueue"), bindings.new_name()
            self.assertEqual(self.consumer(self.dial(admin), name, "c", ack_policy="flow_control",
                                           deliver_subject=f"to.{name}"), "")
            self.leat(admin, "acl", "allow", user, "read", name)
            self.assertTrue(self.may(user, "CREATE", copy, sources=[
                {"name": name, "consumer": {"name": "c", "deliver_subject": f"to.{name}"}}]))
            client = self.dial(user)
            case.eventually(lambda c=client, n=copy: "may not read" in str(
                c.must(f"STREAM.INFO.{n}")["sources"]), TIMEOUT_S)
            self.assertEqual(self.count(admin, name), 1)
            self.leat(admin, "acl", "allow", user, "read", f"group:{name}")
            case.eventually_equal(lambda a=admin, n=name: self.count(a, n), 0, TIMEOUT_S)

    def test_only_its_creator_changes_a_consumer(self):
        for admin, _, user in ACCOUNTS:
            name, reader = self.stream(admin), self.dial(user)
            self.assertEqual(self.consumer(self.dial(admin), name, "c"), "")
            self.leat(admin, "acl", "allow", user, "read", name, f"group:{name}")
            self.assertEqual(self.consumer(reader, name, "c"), "")  # no change of its creator
            self.assertIn(CHANGE, self.consumer(reader, name, "c", inactive_threshold=10**9))
            for verb, body in (("PAUSE", {}), ("RESET", None), ("UNPIN", {"group": "g"}),
                               ("DELETE", None)):
                self.assertIn(CHANGE, str(reader.api(f"CONSUMER.{verb}.{name}.c", body)))
            self.assertEqual(len(reader.pull(name, "c", 1, TIMEOUT_S)[0]), 1)
            self.assertEqual(self.consumer(reader, name, "own"), "")
            reader.must(f"CONSUMER.DELETE.{name}.own")
            reader.publish("help", reply=f"$JS.API.CONSUMER.DELETE.{name}.c")
            self.assertIn(b"Permissions Violation", reader.flush())
            self.leat(admin, "acl", "allow", user, "delete", f"group:{name}")
            reader.must(f"CONSUMER.DELETE.{name}.c")

    def test_a_republished_message_needs_read(self):
        for admin, _, user in ACCOUNTS:
            out = f"out{next(case.names)}"
            name = self.stream(admin, republish={"src": ">", "dest": f"{out}.>"})
            reader, owner = (listen(self.dial(each), f"{out}.>") for each in (user, admin))
            for may_read in False, True:
                heard(reader, owner)
                owner.request(name, b"new")
                self.assertEqual(owner.next(1).data, b"new")
                if may_read:
                    self.assertEqual(reader.next(1).data, b"new")
                else:
                    self.assertEqual(heard(reader, owner), [])
                self.leat(admin, "acl", "allow", user, "read", name)


class SpreadTest(GrantsTest):
    placement = "cores: 3\ncore_placement: spread"


if __name__ == "__main__":
    unittest.main()
