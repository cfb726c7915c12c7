// Tests each login type with both Node.js NATS clients; LEAT_LOGINS has servers and credentials.
// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import * as old from "nats";
import * as current from "@nats-io/transport-node";

const bytes = (text) => new TextEncoder().encode(text);

/* Builds client options from credentials that the test's server accepts or rejects. */
const options = {
    password: (client, [user, pass]) => ({ user, pass }),
    token: (client, token) => ({ token }),
    nkey: (client, seed) => ({ authenticator: client.nkeyAuthenticator(bytes(seed)) }),
    token_of_account: (client, text) => ({ authenticator: client.credsAuthenticator(bytes(text)) }),
    certificate: (client, [caFile, certFile, keyFile]) => ({ tls: { caFile, certFile, keyFile } }),
};

for (const { kind, servers, good, bad } of JSON.parse(process.env.LEAT_LOGINS))
    for (const [name, client] of [["nats", old], ["@nats-io/transport-node", current]])
        test(`${name}: ${kind}`, async () => {
            const dial = (words) => client.connect(
                { servers, reconnect: false, ...options[kind](client, words) });
            const nc = await dial(good);
            const sub = nc.subscribe("js.login", { max: 1 });
            nc.publish("js.login", bytes("x"));
            for await (const message of sub) assert.equal(message.subject, "js.login");
            await nc.close();
            await assert.rejects(dial(bad), /authorization|authentication|secure|closed|socket/i);
        });
