// Subjects bound to topics: the topic setting nats.subjects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/base/list.h"
#include "lib/base/subject_set.h"

#define BROKER_BINDING_NAME "nats.subjects"

enum broker_binding_limit {
    BROKER_BINDING_FILTERS_MAX = 256, /* of a topic */
    BROKER_BINDING_TOTAL_MAX = 16384, /* of all topics: a new filter is compared with all of them */
    BROKER_BINDING_FILTER_SIZE_MAX = 256, /* bytes of one filter */
};

/* The subjects of many topics, ordered so that a new filter is compared only with those that share
 * its first tokens. */
struct binding_claims {
    struct list list;
    struct subject_set filters;
};

/* Shared by versions of a topic's settings; immutable. */
struct broker_binding {
    _Atomic uint32_t refs;
    size_t count;          /* not 0 */
    struct slice *filters; /* valid, without blanks and commas */
    char *text;            /* as displayed: filters separated by commas */
};

struct broker_binding *broker_binding_ref(struct broker_binding *binding);
void broker_binding_unref(struct broker_binding *binding);

/* Subjects reserved for servers: no binding matches them, whatever its wildcards. */
bool broker_binding_is_reserved(struct slice subject);

/* Applies one change and replaces *binding (NULL: no filters). ERR_INVALID with a message. */
enum err broker_binding_change(struct broker_binding **binding,
                               const struct broker_setting_change *change, struct diag *diag);

/* Core 0. Checks the binding (may be NULL). ERR_INVALID with a message: it overlaps another topic's
 * binding or the view prefix. */
enum err broker_binding_check(struct core *core, const struct uuid *id,
                              const struct broker_binding *binding, struct diag *diag);
/* Core 0. Returns false if it is certain that no topic, other than the one with this id (may be
 * NULL), is bound to a subject that overlaps one of the filters. */
bool broker_binding_may_overlap(struct core *core, const struct uuid *id,
                                const struct slice *filters, size_t count);
/* Core 0. Whether a filter overlaps the view or the claim of a topic other than the one with this
 * id (may be NULL). This tells an overlap from the other reasons for ERR_INVALID. */
bool broker_binding_overlaps(struct core *core, const struct uuid *id, const struct slice *filters,
                             size_t count);
/* Core 0. Records the topic's claim on these subjects without a check; while a topic changes it may
 * hold two claims. ERR_NO_MEMORY. NULL is allowed. */
enum err broker_binding_claim(struct core *core, const struct uuid *id,
                              struct broker_binding *binding);
/* broker_binding_check(), then broker_binding_claim(). */
enum err broker_binding_take(struct core *core, const struct uuid *id,
                             struct broker_binding *binding, struct diag *diag);
/* Releases one claim. */
void broker_binding_release(struct core *core, const struct uuid *id,
                            const struct broker_binding *binding);
/* The same functions for any list of claims: a plan's or core 0's. */
void broker_binding_claims_init(struct binding_claims *claims);
enum err broker_binding_check_among(const struct binding_claims *claims, struct slice view_prefix,
                                    const struct uuid *id, const struct broker_binding *binding,
                                    struct diag *diag);
enum err broker_binding_claim_among(struct binding_claims *claims, const struct uuid *id,
                                    struct broker_binding *binding);
void broker_binding_free_claims(struct binding_claims *claims);
