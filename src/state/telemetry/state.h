// The subscriptions table and the clients that push metrics; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/table.h"
#include "state/telemetry/telemetry.h"

enum telemetry_setting { TELEMETRY_INTERVAL, TELEMETRY_METRICS, TELEMETRY_MATCH, TELEMETRY_COUNT };

/* An entry of the subscriptions table; its strings follow it. */
struct telemetry_entry {
    struct table_entry entry;
    struct telemetry_rule face;
    uint8_t bytes[];
};

/* --- telemetry.c --- */
extern const struct broker_table_kind telemetry_table;
/* Copies the strings. Returns NULL if out of memory. */
struct table_entry *telemetry_entry_new(struct core *core, const struct telemetry_rule *rule);

/* --- alter.c --- */
/* Creates the entry of a new subscription from the changes. ERR_INVALID with a message in the
 * call's diag, or ERR_NO_MEMORY. */
enum err telemetry_alter_build(struct core *core, struct broker_settings_alter *alter,
                               struct table_entry **out);

/* --- match.c --- */
/* Checks a pattern: characters, '.', \x, [a-z], each optionally followed by '*', '+' or '?', and
 * '|' between whole patterns. ERR_INVALID with a message, also for other regex syntax. */
enum err telemetry_match_check(struct slice match, struct diag *diag);

/* --- facts.c --- */
void telemetry_facts_encode(const struct telemetry_rule *rule, struct text *out);
/* The strings point into value; name is not set. */
enum err telemetry_facts_decode(struct slice value, struct telemetry_rule *out);
