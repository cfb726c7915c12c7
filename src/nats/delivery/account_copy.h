// Copies of messages, for another account or with additions by the server.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

/* The fields in which a copy differs from the original message. */
struct nats_account_changes {
    struct slice subject; /* subject used for routing */
    struct slice reply;
    struct slice info;    /* new Nats-Request-Info header; null keeps the existing one */
    struct slice run_as;  /* value of WIRE_NATS_RUN_AS, which a schedule stores; or null */
    struct slice trailer; /* run-as identity or latency note, placed after the payload; or null */
    uint32_t account;
    bool keeps_trace; /* otherwise the message's trace ends here */
    bool omits_info;  /* the copy has no Nats-Request-Info */
};

/* Returns false if out of memory. The caller unrefs the copy's payload buffer. */
bool nats_account_copy(struct nats_core *home, const struct nats_message *of,
                       const struct nats_account_changes *changes, struct nats_message *out);
/* The same for a message with NATS_VIA_DESCRIBED. The copy is the request as subscribers see it. */
bool nats_account_copy_undescribed(struct nats_core *home, const struct nats_message *of,
                                   struct nats_message *out);
