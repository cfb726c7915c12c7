"""A reference model of a stream and its consumers, used by jetstream_model.py."""
# SPDX-License-Identifier: Apache-2.0
#
# The rules are those of nats-server 2.15. None marks a value that the model does not predict.
import typing

from lib.nats import matches

ERRORS = {"last_id": 10070, "last_seq": 10071, "stream": 10060, "size": 10054, "rollup": 10111,
          "full": 10077}


def is_subset(inner, outer):
    """Returns whether outer matches every subject that inner matches."""
    return matches(outer, inner) and (not inner.endswith(">") or outer.endswith(">"))


class Message(typing.NamedTuple):
    subject: str
    headers: tuple  # (name, value) pairs
    data: str

    def header(self, name):
        return dict(self.headers).get(name)

    @property
    def headers_size(self):
        return self.headers and 12 + sum(len(name) + len(value) + 4 for name, value in self.headers)

    def size(self, storage):
        """Returns the number of bytes that count towards max_bytes."""
        size = len(self.subject) + (self.headers_size or 0) + len(self.data)
        return size + (16 if storage == "memory" else 34 if self.headers else 30)


class Stream:
    def __init__(self, config):
        self.config = config
        self.messages = {}  # sequence: Message, in order
        self.last = config.get("first_seq", 1) - 1
        self.ids = {}
        self.unsure = set()  # ids of removed messages, which a restart may lose
        self.last_id = ""
        self.consumers = {}
        self.is_unlike_original = False  # True once nats-server would ack or count too many

    def limit(self, name):
        return max(self.config.get(name, 0), 0)

    @property
    def first(self):
        return min(self.messages, default=self.last + 1)

    @property
    def size(self):
        storage = self.config.get("storage")
        return sum(message.size(storage) for message in self.messages.values())

    def matching(self, filter_=">"):
        return [seq for seq, message in self.messages.items() if matches(filter_, message.subject)]

    def info(self):
        subjects = [message.subject for message in self.messages.values()]
        gaps = sorted(set(range(self.first, self.last + 1)) - self.messages.keys())
        return {"messages": len(self.messages), "bytes": self.size, "last_seq": self.last,
                "first_seq": self.first if self.last else None,
                "num_subjects": len(set(subjects)),
                "num_deleted": len(gaps) if self.last else None,
                "deleted": gaps if self.last else None,
                "subjects": {name: subjects.count(name) for name in subjects},
                "consumer_count": len(self.consumers)}

    # --- publishes ---

    def publish(self, message, is_repeat):
        """Returns the PubAck. is_repeat: the server's verdict, for ids that it may have lost."""
        id_ = message.header("Nats-Msg-Id")
        size_max = self.limit("max_msg_size")
        if size_max and (message.headers_size or 0) + len(message.data) > size_max:
            return {"error": ERRORS["size"]}
        fault = self.fault_of_headers(message)
        if fault:
            return {"error": ERRORS[fault]}
        if id_ in self.ids and (id_ not in self.unsure or is_repeat):
            return {"seq": self.ids[id_], "duplicate": True}
        fault = self.fault_of_message(message)
        if fault:
            return {"error": ERRORS[fault]}
        self.last += 1
        self.is_unlike_original |= any(consumer.next > self.last
                                       for consumer in self.consumers.values())
        self.last_id = id_ or ""
        if id_:
            self.ids[id_] = self.last
            self.unsure.discard(id_)
        rollup = message.header("Nats-Rollup")
        if self.is_wanted(message):
            self.messages[self.last] = message
            self.apply_subject_limit(message.subject)
            self.apply_limits()
        if rollup:
            filter_ = message.subject if rollup == "sub" else ">"
            self.purge([seq for seq in self.matching(filter_) if seq != self.last])
        return {"seq": self.last}

    def fault_of_headers(self, message):
        wanted = message.header("Nats-Expected-Stream")
        if wanted is not None and wanted != self.config["name"]:
            return "stream"
        wanted = message.header("Nats-Expected-Last-Subject-Sequence")
        if wanted is not None and int(wanted) != max(self.matching(message.subject), default=0):
            return "last_seq"
        wanted = message.header("Nats-Expected-Last-Sequence")
        return "last_seq" if wanted is not None and int(wanted) != self.last else None

    def fault_of_message(self, message):
        wanted = message.header("Nats-Expected-Last-Msg-Id")
        if wanted and wanted != self.last_id:
            return "last_id"
        if message.header("Nats-Rollup") and not self.config.get("allow_rollup_hdrs"):
            return "rollup"
        return "full" if self.is_wanted(message) and self.is_full(message) else None

    def is_wanted(self, message):
        return self.config.get("retention") != "interest" or any(
            consumer.is_for(message) for consumer in self.consumers.values())

    def is_full(self, message):
        """Returns whether discard=new rejects the message. Evicting the oldest message of a full
        subject frees space."""
        if self.config.get("discard") != "new":
            return False
        storage, same = self.config.get("storage"), self.matching(message.subject)
        goes = None
        if 0 < self.limit("max_msgs_per_subject") <= len(same):
            goes = self.messages[same[0]]
            if self.config.get("discard_new_per_subject") and not message.header("Nats-Rollup"):
                return True
        if 0 < self.limit("max_msgs") <= len(self.messages) and not goes:
            return True
        size = message.size(storage)
        return 0 < self.limit("max_bytes") < self.size + size and (
            not goes or goes.size(storage) < size)

    # --- removals ---

    def apply_subject_limit(self, subject):
        count = self.limit("max_msgs_per_subject")
        if count:
            self.remove(self.matching(subject)[:-count])

    def apply_limits(self):
        if self.config.get("discard") == "new":
            return
        while (0 < self.limit("max_msgs") < len(self.messages) or
               0 < self.limit("max_bytes") < self.size):
            self.remove([self.first])

    def update(self, config):
        self.config = config
        self.apply_limits()
        for subject in {message.subject for message in self.messages.values()}:
            self.apply_subject_limit(subject)

    def remove(self, seqs):
        for seq in seqs:
            del self.messages[seq]
            for consumer in self.consumers.values():
                consumer.removed(seq)

    def purge(self, seqs, filter_=">"):
        for seq in seqs:
            del self.messages[seq]
        for consumer in self.consumers.values():
            consumer.purged(seqs)
            if filter_ != ">" and all(is_subset(own, filter_) for own in consumer.filters):
                consumer.skip_to(min(self.matching(filter_), default=self.last + 1))
        # nats-server may not advance its first sequence, and it miscounts for filtered consumers.
        self.is_unlike_original |= not self.messages or any(
            consumer.filters != [">"] for consumer in self.consumers.values())

    def to_purge(self, body):
        """Returns the sequences that a purge removes."""
        found = self.matching(body.get("filter", ">"))
        if "seq" in body:
            return [seq for seq in found if seq < body["seq"]]
        return found[:-body["keep"]] if body.get("keep") else found

    def release(self, seqs):
        """Applies the retention policy to messages that a consumer has finished with."""
        if self.config.get("retention", "limits") == "limits":
            return
        for seq in seqs:
            if seq in self.messages and not any(
                    consumer.needs(seq) for consumer in self.consumers.values()):
                self.remove([seq])

    def release_all(self):
        """Applies interest retention to all messages after the consumers have changed."""
        if self.config.get("retention") == "interest":
            self.release(list(self.messages))

    def restarted(self):
        self.unsure = {id_ for id_, seq in self.ids.items() if seq not in self.messages}
        message = self.messages.get(self.last)
        self.last_id = (message.header("Nats-Msg-Id") or "") if message else None
        for consumer in self.consumers.values():
            consumer.restarted()


class Delivery(typing.NamedTuple):
    """The fields of an ack subject."""

    seq: int
    count: int
    consumer_seq: int
    pending: int


class Consumer:
    def __init__(self, stream, config):
        self.stream = stream
        self.configure(config)
        self.ack = config["ack_policy"]
        self.heads = []  # initial sequences for deliver policy last_per_subject
        self.heads_until = 0
        self.next = self.start()
        self.pending = {}  # sequence: its first delivery, with the latest delivery count
        self.again = []  # sequences awaiting redelivery
        self.spent = set()  # sequences that reached max_deliver
        self.delivered = 0
        self.delivered_seq = self.next - 1
        self.floor = (0, self.next - 1)
        self.refusable = 1  # the first delivery for which -NAK is accepted

    def configure(self, config):
        self.has_other_filter = hasattr(self, "config")
        if self.has_other_filter and config.get("deliver_policy") == "last_per_subject":
            self.stream.is_unlike_original = True
        self.config = config
        self.filters = config.get("filter_subjects") or [config.get("filter_subject", ">")]

    def start(self):
        stream, policy = self.stream, self.config.get("deliver_policy", "all")
        wanted = [seq for seq, message in stream.messages.items() if self.is_for(message)]
        is_filtered = "filter_subject" in self.config or "filter_subjects" in self.config
        if policy == "new":
            return stream.last + 1
        if policy == "last":
            return max(max(wanted, default=0) if is_filtered else stream.last, stream.first)
        if policy == "by_start_sequence":
            return max(self.config["opt_start_seq"], stream.first)
        if policy == "last_per_subject" and stream.limit("max_msgs_per_subject") != 1:
            last = {stream.messages[seq].subject: seq for seq in wanted}
            self.heads = sorted(last.values())
            self.heads_until = stream.last if last else 0
            return self.heads[0] if last else max(stream.last, stream.first)
        return stream.first

    def is_for(self, message):
        return any(matches(filter_, message.subject) for filter_ in self.filters)

    def wanted(self):
        """Returns the matching sequences that were never delivered."""
        begin = max(self.next, self.heads_until + 1)
        return [seq for seq in self.heads if seq in self.stream.messages] + [
            seq for seq, message in self.stream.messages.items()
            if seq >= begin and self.is_for(message)]

    def needs(self, seq):
        return self.is_for(self.stream.messages[seq]) and (
            seq in self.pending or seq in self.spent or seq in self.wanted())

    def has_room(self):
        return self.ack == "none" or len(self.pending) < self.config.get("max_ack_pending", 1000)

    def info(self):
        floor = self.floor or (None, None)
        count = self.config.get("max_deliver", -1)
        again = [seq for seq, delivery in self.pending.items() if delivery.count > 1]
        return {"delivered": {"consumer_seq": self.delivered, "stream_seq": self.delivered_seq},
                "ack_floor": {"consumer_seq": floor[0], "stream_seq": floor[1]},
                "num_ack_pending": len(self.pending),
                "num_redelivered": 0 if count == 1 else len(again) + len(self.spent),
                "num_pending": len(self.wanted())}

    # --- deliveries ---

    def is_last(self, seq):
        """Returns whether the message has reached max_deliver."""
        return 0 < self.config.get("max_deliver", -1) <= self.pending[seq].count

    def deliver(self):
        """Returns the next delivery, or None if none is possible now."""
        while self.again:
            seq = self.again.pop(0)
            if self.is_last(seq):
                self.spend(seq)
                continue
            return self.send(seq)
        wanted = self.wanted()
        if not self.has_room():
            return None
        if not wanted:  # skipped messages stay skipped even if the filter changes later
            self.next = max(self.next, self.stream.last + 1)
            return None
        return self.send(wanted[0])

    def send(self, seq):
        self.delivered += 1
        known = self.pending.get(seq)
        if not known:
            self.next = seq + 1
            self.heads = [head for head in self.heads if head != seq]
            self.delivered_seq = seq
        count = known.count + 1 if known else 1
        delivery = Delivery(seq, count, self.delivered, len(self.wanted()))
        if self.ack == "none":
            self.floor = (self.delivered, seq)
            self.stream.release([seq])
        else:
            self.pending[seq] = known._replace(count=count) if known else delivery
        return delivery

    def spend(self, seq):
        del self.pending[seq]
        self.spent.add(seq)
        self.floor = None

    # --- acknowledgements ---

    def acknowledge(self, delivery):
        done = [delivery.seq]
        if self.ack == "all":
            if self.floor and delivery.seq <= self.floor[1]:
                return
            is_exact = delivery.seq in self.pending
            reached = self.pending.get(delivery.seq, delivery).consumer_seq
            done = [seq for seq in (*self.pending, *self.spent) if seq <= delivery.seq]
            for seq in done:
                self.forget(seq)
            reached = (min(reached, self.pending[min(self.pending)].consumer_seq - 1)
                       if self.pending else self.delivered)
            # nats-server ignores an old delivery. Before 2.15.3, its floor is that of the delivery.
            if delivery.consumer_seq < self.refusable or reached != delivery.consumer_seq:
                self.stream.is_unlike_original = True
            self.refusable = max(self.refusable, reached + 1)
            self.floor = (self.refusable - 1, delivery.seq) if is_exact else None
        elif delivery.seq in self.pending:
            self.settle(delivery.seq)
        self.spent -= set(done)
        self.stream.release(done)

    def may_refuse(self, delivery):
        return delivery.seq in self.pending and delivery.consumer_seq >= self.refusable

    def refuse(self, delivery):
        if self.may_refuse(delivery) and delivery.seq not in self.again:
            self.again.append(delivery.seq)

    def forget(self, seq):
        self.pending.pop(seq, None)
        self.again = [other for other in self.again if other != seq]

    def settle(self, seq):
        was_first = seq == min(self.pending)
        self.forget(seq)
        if not self.pending:
            self.floor = (self.delivered, self.delivered_seq) if self.delivered_seq else None
            self.refusable = self.delivered + 1
        elif was_first:
            first = self.pending[min(self.pending)]
            self.floor = (first.consumer_seq - 1, first.seq - 1) if self.floor else None
            self.refusable = first.consumer_seq

    # --- stream events ---

    def removed(self, seq):
        self.note_removal([seq])
        if seq in self.pending:
            self.settle(seq)
            self.floor = self.floor if self.ack == "explicit" else None
        self.spent.discard(seq)

    def note_removal(self, seqs):
        """With ack policy all, nats-server treats a removed message as an ack of all earlier ones.
        With deliver policy last_per_subject, its counts are wrong after a removal."""
        is_of_last = self.config.get("deliver_policy") == "last_per_subject"
        if seqs and (is_of_last or (self.ack == "all" and min(self.pending, default=seqs[-1]) <
                                    seqs[-1])):
            self.stream.is_unlike_original = True

    def purged(self, seqs):
        """A purge also moves the consumer's positions, by rules that clients cannot rely on."""
        self.note_removal(seqs)
        if self.pending.keys() & set(seqs):  # nats-server drops only messages matching the filter
            self.stream.is_unlike_original |= self.has_other_filter
        for seq in seqs:
            self.forget(seq)
        self.spent -= set(seqs)
        self.floor = self.delivered_seq = None

    def skip_to(self, seq):
        if min((*self.pending, *self.spent), default=seq) >= seq:
            self.next = max(self.next, seq)

    def restarted(self):
        """Recomputes the last message of each subject. A message that has since been superseded is
        no longer in the initial set."""
        self.again.sort()
        if self.heads_until:
            last = {message.subject: seq for seq, message in self.stream.messages.items()
                    if self.is_for(message)}
            self.heads = sorted(seq for seq in last.values()
                                if self.next <= seq <= self.heads_until)
