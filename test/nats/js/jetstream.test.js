// Tests streams, consumers, key-value and object store with both NATS clients for Node.js.
// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import * as old from "nats";
import * as core from "@nats-io/transport-node";
import * as current from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { browser } from "./browser.js";

const servers = process.env.LEAT_NATS;
const caFile = process.env.LEAT_AUTHORITY;
const tls = caFile ? { caFile } : undefined;
const timeout = 60000;
const bytes = (text) => new TextEncoder().encode(text);
const text = (data) => new TextDecoder().decode(data);

const clients = {
    old: {
        core: old,
        jetstream: (nc) => nc.jetstream({ timeout }),
        manager: (nc) => nc.jetstreamManager({ timeout }),
        kv: (js, name, options) => js.views.kv(name, options),
        objects: (js, name, options) => js.views.os(name, options),
        async push(js, stream, durable) {
            return await js.subscribe(">", old.consumerOpts().bind(stream, durable).manualAck());
        },
    },
    new: {
        core,
        jetstream: (nc) => current.jetstream(nc, { timeout }),
        manager: (nc) => current.jetstreamManager(nc, { timeout }),
        kv: (js, name, options) => new Kvm(js).create(name, options),
        objects: (js, name, options) => new Objm(js).create(name, options),
        async push(js, stream, durable) {
            return await (await js.consumers.getPushConsumer(stream, durable)).consume();
        },
    },
};

if (browser.length > 0) clients.browser = { ...clients.new, core: browser[0] };

/* Returns the first count values of an iterator and closes it. */
async function take(iterator, count) {
    const got = [];
    for await (const value of iterator) if (got.push(value) === count) break;
    return got;
}

for (const [name, client] of Object.entries(clients)) {
    /* Each test gets its own connection and a stream `name` with the subjects name.> */
    const use = (title, run) => test(`${name} client: ${title}`, async () => {
        const nc = await client.core.connect({ servers, tls });
        try {
            const js = client.jetstream(nc);
            const manager = await client.manager(nc);
            const stream = `${name}-${title}`;
            await manager.streams.add({ name: stream, subjects: [`${stream}.>`] });
            await run({ js, manager, stream });
            await manager.streams.delete(stream);
        } finally {
            await nc.close();
        }
    });

    use("publish", async ({ js, manager, stream }) => {
        const first = await js.publish(`${stream}.a`, bytes("one"), { msgID: "1" });
        assert.deepEqual([first.stream, first.seq, first.duplicate], [stream, 1, false]);
        const again = await js.publish(`${stream}.a`, bytes("one"), { msgID: "1" });
        assert.deepEqual([again.seq, again.duplicate], [1, true]);
        await js.publish(`${stream}.a`, bytes("two"), { expect: { lastSequence: 1 } });
        for (const expect of [{ lastSequence: 1 }, { lastMsgID: "1" }, { streamName: "x" },
            { lastSubjectSequence: 1 }]) {
            await assert.rejects(js.publish(`${stream}.a`, bytes("x"), { expect }), /wrong|match/);
        }
        await assert.rejects(js.publish(`${name}.nobody`, bytes("x")), 
            /503|not enabled/);
        const many = Array.from({ length: 1000 }, (_, i) =>
            js.publish(`${stream}.${i % 7}`, bytes(String(i))));
        const acks = await Promise.all(many);
        assert.deepEqual(acks.map((ack) => ack.seq), acks.map((_, i) => i + 3));
        const { state } = await manager.streams.info(stream, { subjects_filter: ">" });
        assert.equal(state.messages, 1002);
        assert.equal(state.subjects[`${stream}.a`], 2);
        assert.equal(Object.keys(state.subjects).length, 8);
    });

    use("manage", async ({ js, manager, stream }) => {
        const config = { name: stream, subjects: [`${stream}.*`] };
        await assert.rejects(manager.streams.add(config), /different configuration/);
        const updated = await manager.streams.update(stream, { max_msgs: 4 });
        assert.equal(updated.config.max_msgs, 4);
        assert.equal(await manager.streams.find(`${stream}.x`), stream);
        assert.ok((await manager.streams.names().next()).includes(stream));
        for (let i = 0; i < 6; i++) await js.publish(`${stream}.${i % 2}`, bytes(String(i)));
        const got = await manager.streams.getMessage(stream, { seq: 4 });
        assert.deepEqual([got.subject, text(got.data)], [`${stream}.1`, "3"]);
        assert.equal((await manager.streams.getMessage(stream, {
            last_by_subj: `${stream}.0`,
        })).seq, 5);
        assert.ok(await manager.streams.deleteMessage(stream, 4));
        assert.deepEqual((await manager.streams.info(stream, { deleted_details: true }))
            .state.deleted, [4]);
        assert.equal((await manager.streams.purge(stream, { filter: `${stream}.0` })).purged, 2);
        assert.equal((await manager.streams.purge(stream)).purged, 1);
        assert.equal((await manager.streams.info(stream)).state.first_seq, 7);
        await assert.rejects(manager.streams.info("nope"), /stream not found/);
    });

    use("pull", async ({ js, manager, stream }) => {
        const total = 500;
        await manager.consumers.add(stream, { durable_name: "c", ack_policy: "explicit" });
        const consumer = await js.consumers.get(stream, "c");
        assert.equal(await consumer.next({ expires: 1000 }), null);
        const waits = consumer.next({ expires: 30000 });
        for (let i = 0; i < total; i++) js.publish(`${stream}.x`, bytes(String(i)));
        const first = await waits;
        assert.equal(first.seq, 1);
        assert.equal(await first.ackAck(), true);
        const lot = await take(await consumer.fetch({ max_messages: 5, expires: 30000 }), 5);
        lot[0].ack();
        lot[1].nak();
        lot[2].working();
        lot[3].term("broken");
        await lot[4].ackAck();
        const seen = new Map();
        const messages = await consumer.consume({ max_messages: 100 });
        for await (const message of messages) {
            seen.set(message.seq, message.info.redeliveryCount ?? message.info.deliveryCount);
            if (message.seq === 5 || message.seq === 2) assert.fail("it was acknowledged");
            await (message.seq % 100 ? message.ack() : message.ackAck());
            if (seen.size === total - 5) break; // all but 1, 2, 4, 5, 6
        }
        assert.equal(seen.get(3), 2);
        assert.equal(seen.get(7), 1);
        lot[2].ack();
        const info = await manager.consumers.info(stream, "c");
        assert.equal(info.num_pending, 0);
        assert.equal(info.delivered.stream_seq, total);
        assert.equal(await manager.consumers.delete(stream, "c"), true);
        await assert.rejects(manager.consumers.info(stream, "c"), /consumer not found/);
    });

    use("ordered", async ({ js, stream }) => {
        for (let i = 0; i < 300; i++) js.publish(`${stream}.${i % 3}`, bytes(String(i)));
        await js.publish(`${stream}.end`);
        const all = await js.consumers.get(stream);
        const got = await take(await all.consume(), 301);
        assert.deepEqual(got.map((message) => message.seq), got.map((_, i) => i + 1));
        const some = await js.consumers.get(stream, {
            [name === "old" ? "filterSubjects" : "filter_subjects"]: [`${stream}.1`],
        });
        assert.equal(text((await take(await some.fetch({ max_messages: 3 }), 3))[2].data), "7");
    });

    use("push", async ({ js, manager, stream }) => {
        await manager.consumers.add(stream, {
            durable_name: "p", ack_policy: "explicit", deliver_subject: `deliver.${stream}`,
            flow_control: true, idle_heartbeat: 5_000_000_000,
        });
        const messages = await client.push(js, stream, "p");
        const sent = Array.from({ length: 600 }, (_, i) =>
            js.publish(`${stream}.x`, bytes(String(i).padEnd(200))));
        let count = 0;
        for await (const message of messages) {
            assert.equal(message.seq, ++count);
            message.ack();
            if (count === 600) break;
        }
        await Promise.all(sent);
        assert.equal((await manager.consumers.info(stream, "p")).num_pending, 0);
    });

    use("key-value", async ({ js }) => {
        const bucket = await client.kv(js, `${name}-kv`, { history: 3, ttl: 3600_000 });
        assert.equal(await bucket.get("a"), null);
        assert.equal(await bucket.create("a", bytes("1")), 1);
        await assert.rejects(bucket.create("a", bytes("x")), /wrong last sequence/);
        assert.equal(await bucket.update("a", bytes("2"), 1), 2);
        await assert.rejects(bucket.update("a", bytes("x"), 1), /wrong last sequence/);
        for (let i = 3; i < 6; i++) await bucket.put("a", bytes(String(i)));
        await bucket.put("b.c", bytes("deep"));
        const entry = await bucket.get("a");
        assert.deepEqual([text(entry.value), entry.revision, entry.operation], ["5", 5, "PUT"]);
        assert.equal(text((await bucket.get("a", { revision: 3 })).value), "3");
        const past = await take(await bucket.history({ key: "a" }));
        assert.deepEqual(past.map((old) => old.revision), [3, 4, 5]);
        const watched = take(await bucket.watch(), 5);
        await bucket.delete("a");
        await bucket.put("new", bytes(""));
        await bucket.purge("b.c");
        assert.deepEqual((await watched).map(({ key, operation }) => `${key} ${operation}`),
            ["a PUT", "b.c PUT", "a DEL", "new PUT", "b.c PURGE"]);
        assert.deepEqual(await take(await bucket.keys()), ["new"]);
        assert.equal((await bucket.get("a")).operation, "DEL");
        assert.equal(await bucket.create("a", bytes("back")), 10);
        assert.equal((await take(await bucket.history({ key: "b.c" }))).length, 1);
        const status = await bucket.status();
        assert.deepEqual([status.history, status.ttl, status.values], [3, 3600_000, 5]);
        assert.equal(await bucket.destroy(), true);
    });

    use("objects", async ({ js }) => {
        const store = await client.objects(js, `${name}-obj`, { description: "all sorts" });
        assert.equal(await store.get("none"), null);
        const data = new Uint8Array(1_000_003).map((_, i) => i * 31 >> 3);
        const put = await store.putBlob({ name: "big one", description: "d" }, data);
        assert.deepEqual([put.size, put.chunks, put.deleted], [data.length, 8, false]);
        assert.match(put.digest, /^SHA-256=/);
        assert.deepEqual(await store.getBlob("big one"), data);
        await store.putBlob({ name: "small", options: { max_chunk_size: 2 } }, bytes("12345"));
        assert.equal((await store.info("small")).chunks, 3);
        await store.link("linked", await store.info("small"));
        assert.equal(text(await store.getBlob("linked")), "12345");
        await store.putBlob({ name: "small" }, bytes("again"));
        assert.equal(text(await store.getBlob("small")), "again");
        await store.update("small", { name: "smaller" });
        const changes = await store.watch({ includeHistory: true });
        await store.delete("big one");
        for await (const change of changes) if (change?.name === "big one" && change.deleted) break;
        assert.equal(await store.getBlob("big one"), null);
        const names = (await store.list()).map((info) => info.name).sort();
        assert.deepEqual(names, ["linked", "smaller"]);
        await store.seal();
        await assert.rejects(store.putBlob({ name: "late" }, bytes("x")), /sealed/);
        assert.equal(await store.destroy(), true);
    });
}
