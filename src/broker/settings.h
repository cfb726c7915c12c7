// The broker's settings: struct, defaults and descriptions come from a table (settings.def).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/topic_name.h"
#include "lib/base/err.h"
#include "lib/base/slice.h"

#define SETTING_TYPE_NAME __typeof__(char[BROKER_TOPIC_NAME_SIZE_MAX + 1])

/* settings.def: SETTING(kind, field, "kafka.name", default, min, max, dynamic, "documentation")
 * kind: BOOL bool, INT int32_t, LONG int64_t, DOUBLE double (max INT64_MAX: none), TEXT and LIST
 * const char * (owned by whoever filled it), NAME an array for a topic's name or its start. */
struct broker_settings {
#define SETTING_TYPE_BOOL                                         bool
#define SETTING_TYPE_INT                                          int32_t
#define SETTING_TYPE_LONG                                         int64_t
#define SETTING_TYPE_DOUBLE                                       double
#define SETTING_TYPE_TEXT                                         const char *
#define SETTING_TYPE_LIST                                         const char *
#define SETTING_TYPE_RESET                                        int64_t
#define SETTING(kind, field, name, value, min, max, dynamic, doc) SETTING_TYPE_##kind field;
#include "broker/settings.def" // IWYU pragma: keep
#undef SETTING
    bool has_tier; /* the server has a bucket, and is standalone or in a cluster that Leat runs */
};

void broker_settings_init(struct broker_settings *settings);
/* Checks that ranges cannot express, as Kafka does: unusable values and conflicting settings.
 * ERR_INVALID with a message that begins with the setting's name. */
enum err broker_settings_check(const struct broker_settings *settings, struct diag *diag);
/* The compaction settings for a server with memory_size bytes. */
struct store_compaction;
void broker_settings_compaction(const struct broker_settings *settings, size_t memory_size,
                                struct store_compaction *out);
