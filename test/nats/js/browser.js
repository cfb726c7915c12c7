// The WebSocket client that browsers use, enabled if LEAT_WEBSOCKET names a listener.
// SPDX-License-Identifier: Apache-2.0
import * as core from "@nats-io/transport-node";
import { WebSocket } from "ws";

const servers = process.env.LEAT_WEBSOCKET;
globalThis.WebSocket ??= WebSocket; // built into Node.js since version 22

/* Empty if there is no listener, so it can always be appended to a list of clients. */
export const browser = servers ? [{
    ...core,
    connect: (options) => core.wsconnect({ ...options, tls: undefined, servers }),
}] : [];
