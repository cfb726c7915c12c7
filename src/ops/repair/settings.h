// The settings of repair and balancing, whose names begin with leat.repair.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

enum repair_mode {
    REPAIR_MODE_DEFAULT, /* not set; it depends on who runs the controllers */
    REPAIR_MODE_OFF,
    REPAIR_MODE_ADVISE,
    REPAIR_MODE_REPAIR,
    REPAIR_MODE_BALANCE,
};

/* A number that is 0 is not set. */
struct repair_settings {
    enum repair_mode mode;
    int64_t dead_ms;     /* a node that is fenced for this long is dead */
    int64_t settle_ms;   /* balancing waits this long after a node has come */
    int64_t cooldown_ms; /* between two balancing actions on one partition */
    int64_t interval_ms; /* between two plans while nothing moves */
    int64_t rate;        /* bytes per second that a node copies */
    int64_t moves_max;   /* to or from one node at a time */
    int64_t disk_percent_max;
    int64_t imbalance_percent;
};

const char *repair_settings_mode_name(enum repair_mode mode);
/* Applies one setting. Errors: ERR_NOT_FOUND for another name, and ERR_INVALID with a message. */
enum err repair_settings_apply(struct repair_settings *settings, struct slice name,
                               struct slice value, struct diag *diag);
/* Returns the name of the number at index and sets *out_value, or returns NULL after the last. */
const char *repair_settings_number(struct repair_settings *settings, size_t index,
                                   int64_t *out_value);
/* Gives each setting that is not set its default. */
void repair_settings_complete(struct repair_settings *settings, bool runs_controllers);
