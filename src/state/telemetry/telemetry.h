// Client metrics (KIP-714): subscriptions, and the latest metrics of each client.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/base/text.h"

extern const struct broker_module telemetry_module;

#define TELEMETRY_RULES_MAX      1000
#define TELEMETRY_NAME_SIZE_MAX  249
#define TELEMETRY_CLIENTS_MAX    256
#define TELEMETRY_LINES_SIZE_MAX ((size_t)32 << 10) /* per client */
#define TELEMETRY_INTERVAL_MS    300000             /* the default */
/* Limit on the steps (about 1 ns each) of matching one client with all rules. */
#define TELEMETRY_STEPS_MAX UINT64_C(5000000)

/* A subscription; the strings are as configured, or empty. */
struct telemetry_rule {
    struct slice name;
    int32_t interval_ms;
    struct slice metrics; /* comma-separated prefixes; "*": all */
    struct slice
        match;    /* comma-separated key=pattern, all of which must match; empty: every client */
    unsigned set; /* one bit for each enum telemetry_setting that is configured */
};

/* This core's subscriptions; start with 0. Valid for this turn. */
const struct telemetry_rule *telemetry_next(struct core *core, size_t *position);
/* NULL: no such subscription. */
const struct telemetry_rule *telemetry_find(struct core *core, struct slice name);
/* Describes a subscription; the defaults if it does not exist. */
void telemetry_each(struct core *core, struct slice name, config_entry_fn fn, void *arg);
/* Changes the subscription alter->name; one without settings is deleted. Done when durable and
 * visible on every core. ERR_INVALID with a message. */
void telemetry_alter(struct core *core, struct broker_settings_alter *alter);
/* Checks only the patterns that the changes set. ERR_INVALID with a message in the call's diag, or
 * ERR_NO_MEMORY. Any core. */
enum err telemetry_alter_check_patterns(struct broker_settings_alter *alter);

struct cluster_image;
/* Core 0. Replaces the subscriptions with those in a cluster's metadata. Returns false if out of
 * memory. */
bool telemetry_adopt(struct core *core, const struct cluster_image *image);

/* Attributes that select clients, in Kafka's order: client_instance_id, client_id,
 * client_software_name, client_software_version, client_source_address, client_source_port. */
enum { TELEMETRY_KEY_COUNT = 6 };
struct telemetry_client {
    struct slice keys[TELEMETRY_KEY_COUNT];
    uint64_t steps; /* steps left for matching; 0: nothing matches any more */
};
bool telemetry_matches(const struct telemetry_rule *rule, struct telemetry_client *client);

/* A client's push: lines are in Prometheus text format and replace the client's previous ones.
 * ERR_BUSY: too soon after the previous push. ERR_INVALID: the client has already sent its
 * terminating push. */
struct telemetry_push {
    struct broker_call call;
    struct uuid client;
    int32_t interval_ms;
    bool terminating;
    struct slice lines; /* at most TELEMETRY_LINES_SIZE_MAX bytes */
};
void telemetry_push(struct core *core, struct telemetry_push *push);
/* Adds the latest lines of every client, unordered (see exposition_sort). Core 0. */
void telemetry_report(struct core *core, struct text *out);
