// Opens the directory and the meta leader, and orders the changes that the meta leader makes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/meta/state.h"

/* Call it for the front, after its homes exist and before the reactor runs. After an error,
 * jetstream_meta_close() must still be called. */
enum err jetstream_meta_open(struct jetstream *js);
/* Starts nothing new and wakes all waits. Pending calls hold the drain of the front. */
void jetstream_meta_stop(struct jetstream_meta *meta);
/* Call after the reactor has stopped, and before the homes are closed. Accepts NULL. */
void jetstream_meta_close(struct jetstream_meta *meta);
/* Registers a responder whose question has the meta as its arg. */
void jetstream_meta_serve(struct jetstream_meta *meta, const char *name,
                          void (*serve)(struct jetstream_question *question));
/* The same for a responder that must run on the front. */
void jetstream_meta_serve_front(struct jetstream_meta *meta, const char *name,
                                void (*serve)(struct jetstream_question *question));

/* Whether this node is the meta leader and can decide. */
bool jetstream_meta_is_leader(const struct jetstream_meta *meta);
/* The directory calls these two when the term may have changed, and when a row's partition has. */
void jetstream_meta_follow_term(struct jetstream_meta *meta);
void jetstream_meta_row_changed(struct jetstream_meta *meta, struct jetstream_row *row);

/* Waits in row->waits for any change of the row, or in meta->gate for the gate. */
struct jetstream_meta_wait {
    /* The wait is no longer in its list. failure is NULL, or says why the creation or deletion of
     * the row's stream was given up. The callback must not change the directory. */
    void (*wake)(struct jetstream_meta_wait *wait, const char *failure);
    struct list node;
};
void jetstream_meta_wake(struct jetstream_row *row, const char *failure);
/* Wakes the first wait at the gate, unless the gate is closed. */
void jetstream_meta_pass_gate(struct jetstream_meta *meta);

/* The exclusive right to change one stream. A hold that closes the gate also keeps all other
 * requests from being checked until its entry is committed and they can see it. */
struct jetstream_hold {
    struct jetstream_meta *meta;
    struct jetstream_row *row; /* NULL if there is none, or once it has been removed */
    bool has_gate;
};
/* The caller fills in the hold. Its row must not be held, and with has_gate the gate must be open.
 */
void jetstream_meta_hold(struct jetstream_hold *hold);
void jetstream_meta_release(struct jetstream_hold *hold);

/* Commits the entry or, with is_removal, deletes its key. After an error, done is not called. */
enum err jetstream_meta_write(struct jetstream_meta *meta, const struct jetstream_entry *entry,
                              bool is_removal, struct broker_registry_call *call);
