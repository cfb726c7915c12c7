// The state with which streams are found on their cores and moved between them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <limits.h>

#include "jetstream/lifecycle/transit.h"
#include "jetstream/spread/spread.h"

#define JETSTREAM_SPREAD_NOWHERE UINT_MAX

/* The part of an entry that belongs to one core. */
struct jetstream_spread_part {
    struct jetstream_spread_entry *entry;
    struct tree_node by_name, by_id;
    struct jetstream_spread_subjects *subjects; /* NULL while the part is in neither tree */
    struct core_message removal;
    bool is_serving;                 /* the stream is here, and takes messages */
    struct jetstream_stream *stream; /* cached; may be NULL */
    struct list parked;              /* the messages that have arrived while it is not serving */
    size_t parked_size;
    struct list active;  /* in jetstream_spread_core.active, while its messages are counted */
    unsigned idle_ticks; /* in a row, without a message */
    unsigned wish;       /* the core that the last tick would have chosen */
};

/* A stream, as all cores know it. */
struct jetstream_spread_entry {
    uint32_t *counts; /* messages by source core since the last tick; the serving core's */
    _Atomic unsigned refs;
    _Atomic unsigned home; /* where its messages go; it changes before the stream arrives */

    /* These never change. */
    struct jetstream_spread *spread;
    uint64_t id;
    struct uuid topic_id;
    struct jetstream_account *account; /* of core 0; other cores read only its name */
    uint32_t account_number;
    struct slice name;

    /* These belong to core 0. */
    struct list due; /* in jetstream_spread.due */
    unsigned core;   /* that has the stream, as of the last order */
    unsigned wish;   /* the core to which it should move, or JETSTREAM_SPREAD_NOWHERE */
    bool has_order;
    bool is_changed; /* its topic has changed while it was away */
    bool is_deleted;
    bool is_pinned; /* it belongs on core 0 for good */

    struct jetstream_spread_part parts[]; /* by core */
};

struct jetstream_spread_core {
    struct jetstream *js;
    struct bus_service receiver;
    struct tree by_name, by_id;
    struct jetstream_spread_part *last_named, *last_passed; /* the last results; may be NULL */
    struct list active;
    struct core_timer tick;
    size_t guest_count; /* core 0 writes it, and never during a visit */
};

struct jetstream_spread {
    /* These do not change while the reactor runs. */
    struct jetstream *js;
    unsigned core_count;

    /* These belong to core 0. */
    bool is_started;
    bool is_draining;
    bool is_drained; /* no message may be sent to another core any more */
    uint64_t last_id;
    uint64_t move_count;
    size_t away_count;  /* entries whose stream has left core 0 and is not back */
    size_t order_count; /* in progress */
    size_t dying_count; /* deleted entries whose stream may still be open */
    struct list due;    /* entries that may need an order */
    struct list later;  /* the same, after a pause */
    struct list visits; /* that have not started */
    size_t visit_count; /* in progress */
    bool has_visited;   /* so orders come next */
    struct core_task task;
    struct core_timer retry;
    void (*drained)(struct jetstream *js);

    struct jetstream_spread_core *cores[];
};

static inline struct jetstream_spread_core *jetstream_state_here(const struct jetstream *js)
{
    return js->spread->cores[core_id(js->core)];
}

/* --- table.c: core 0, unless noted --- */

/* jetstream_spread_ops.bind, on any core. */
enum err jetstream_table_bind(struct jetstream_stream *stream);
/* Removes the entry from the tables of all cores. */
void jetstream_table_remove_all(struct jetstream_spread_entry *entry);
/* The following run on any core. The two lookups return NULL if there is no such stream. */
struct jetstream_spread_part *jetstream_table_named(struct jetstream_spread_core *here,
                                                    uint32_t account, struct slice name);
struct jetstream_spread_part *jetstream_table_numbered(struct jetstream_spread_core *here,
                                                       uint64_t id);
/* Returns the entry's stream or placeholder on this core, or NULL. */
struct jetstream_stream *jetstream_table_stream(struct jetstream_spread_core *here,
                                                const struct jetstream_spread_entry *entry);
void jetstream_table_release(struct jetstream_spread_entry *entry);
void jetstream_table_init_core(struct jetstream_spread_core *here);
void jetstream_table_deinit_core(struct jetstream_spread_core *here);

/* The subscriptions of one stream on one core. */
struct jetstream_spread_subjects {
    struct core_message message;
    struct jetstream_spread_part *part;
    struct slice run_as; /* of the stream's creator */
    size_t count;
    struct jetstream_spread_subject {
        struct bus_service service;
        struct jetstream_spread_core *here;
        struct jetstream_spread_part *part;
        struct slice filter;
    } items[];
};

/* --- steer.c: any core --- */

bool jetstream_steer_may_receive(const struct bus_service *service,
                                 const struct bus_message *message);
bool jetstream_steer_publish(struct bus_service *service, struct bus_message *message);
bool jetstream_steer_api(struct bus_service *service, struct bus_message *message);
bool jetstream_steer_ack(struct bus_service *service, struct bus_message *message);
bool jetstream_steer_flow(struct bus_service *service, struct bus_message *message);
/* Receives the messages that other cores have passed on. */
bool jetstream_steer_passed(struct bus_service *service, struct bus_message *message);
/* Serves the messages in `earlier`, then the part's own, and then new ones. */
void jetstream_steer_serve(struct jetstream_spread_core *here, struct jetstream_spread_part *part,
                           struct list *earlier);

/* --- order.c: core 0. Each returns false if out of memory, or later calls
 * jetstream_spread_order_done(). --- */

/* With is_needed, the stream's clients wait longer for it to become quiet. */
NODISCARD bool jetstream_order_move(struct jetstream_spread_entry *entry, unsigned to,
                                    bool is_needed);
/* Gives the stream this version of its topic or, with NULL, closes it as deleted. */
NODISCARD bool jetstream_order_change(struct jetstream_spread_entry *entry,
                                      const struct broker_topic *topic);

/* --- traffic.c: the serving core --- */

/* Starts to count the part's messages, and to compare the cores from which they come. */
void jetstream_traffic_watch(struct jetstream_spread_core *here,
                             struct jetstream_spread_part *part);
void jetstream_traffic_tick(struct core *core, struct core_timer *timer);

/* --- spread.c: core 0 --- */

/* Decides later in the turn whether the entry needs an order. */
void jetstream_spread_review(struct jetstream_spread_entry *entry);
/* core now has the stream. ERR_BUSY is an error that may pass, and ERR_CLOSED ends a deletion. */
void jetstream_spread_order_done(struct jetstream_spread_entry *entry, unsigned core, enum err err);
