// Types and functions shared by the plan_*.c files; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/owner.h"
#include "broker/plan.h"

/* A topic being created. */
struct broker_plan_making {
    struct broker_topic_create create;
    struct broker_plan_apply *apply;
    struct broker_plan_making *next; /* while free */
    size_t topic;                    /* index in the plan */
};

/* The planned settings over the topic's present ones (now NULL: a new topic). ERR_INVALID with a
 * message. */
enum err broker_plan_settings(const struct broker_plan_topic *topic, const struct broker_topic *now,
                              const struct settings_version *base, struct topic_settings **out,
                              struct diag *diag);
/* Core 0: checks the whole plan against the existing topics; errors of broker_plan_check(). */
enum err broker_plan_check_here(struct core *core, const struct broker_plan *plan,
                                struct broker_plan_fault *out_fault, struct diag *diag);
