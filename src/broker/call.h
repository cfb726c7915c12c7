// The common head of all calls into the broker.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/list.h"
#include "lib/reactor/reactor.h"

struct broker_partition;

/* The first member of every call. The caller owns the memory until done. */
struct broker_call {
    /* Called once on the calling core, never synchronously. */
    void (*done)(struct broker_call *call);
    enum err err;     /* out */
    struct diag diag; /* out: an error message if err is ERR_INVALID */
    /* private to the broker */
    struct core_message message;
    struct core *origin;
    struct broker_partition *partition;
    void (*serve)(struct core *core, struct broker_call *call);
    void (*release)(struct core *core, struct broker_call *call); /* runs before done */
    struct list node;
};

/* --- For modules that serve calls --- */

typedef void (*broker_serve_fn)(struct core *core, struct broker_call *call);
/* Sends the call to the partition's home core and runs serve there. serve must complete the call
 * with broker_call_finish(), at once or later. */
void broker_call_to_partition(struct core *core, struct broker_partition *partition,
                              struct broker_call *call, broker_serve_fn serve);
/* Sends the call to core 0 and runs serve there. */
void broker_call_to_owner(struct core *core, struct broker_call *call, broker_serve_fn serve);
/* Call on the serving core: returns err to the calling core, which runs done; done never runs
 * inside this function. */
void broker_call_finish(struct core *core, struct broker_call *call, enum err err);
/* Completes a call that was never sent to another core; err may be ERR_OK. Call on the calling
 * core. */
void broker_call_fail(struct core *core, struct broker_call *call, enum err err);
