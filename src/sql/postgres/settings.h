// The settings of a session, which SET changes and SHOW reads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/function/time.h"
#include "sql/postgres/command.h"

#define POSTGRES_SETTINGS_VALUE_SIZE 64 /* with the NUL */
#define POSTGRES_SETTINGS_VERSION    "15.0"

/* The settings that can have more than one value come first. */
enum postgres_setting {
    POSTGRES_APPLICATION_NAME,
    POSTGRES_TIME_ZONE,
    POSTGRES_STATEMENT_TIMEOUT,
    POSTGRES_READ_ONLY,
    POSTGRES_DEFAULT_READ_ONLY,
    POSTGRES_MIN_MESSAGES,
    POSTGRES_CLIENT_ENCODING,
    POSTGRES_DATE_STYLE,
    POSTGRES_FLOAT_DIGITS,
    POSTGRES_SEARCH_PATH,
    POSTGRES_LOCK_TIMEOUT,
    POSTGRES_DIALECT,
    POSTGRES_SETTINGS_COUNT
};

struct postgres_settings {
    char values[POSTGRES_SETTINGS_COUNT][POSTGRES_SETTINGS_VALUE_SIZE];
};

/* Where time zones are found; see function_time_zone_find(). */
struct postgres_zones {
    struct os *os;
    struct map cache;
};

void postgres_settings_init(struct postgres_settings *settings, enum syntax_dialect dialect);
enum syntax_dialect postgres_settings_dialect(const struct postgres_settings *settings);
/* Finds a setting in any case. Its index may be POSTGRES_SETTINGS_COUNT or above. */
NODISCARD bool postgres_settings_find(struct slice name, size_t *out, struct postgres_error *error);
/* Returns NULL past the last setting. */
const char *postgres_settings_name(size_t index);
const char *postgres_settings_get(const struct postgres_settings *settings, size_t index);
/* Validates a value and stores it. */
NODISCARD bool postgres_settings_set(struct postgres_settings *settings, size_t index,
                                     struct slice value, struct postgres_zones *zones,
                                     struct postgres_error *error);
/* Appends a ParameterStatus for each reported setting that differs from before, which may be NULL.
 */
void postgres_settings_report(const struct postgres_settings *settings,
                              const struct postgres_settings *before, struct text *out);

/* Finds the zone of a value of TimeZone, and writes the name that queries have for it. */
NODISCARD bool postgres_settings_zone(struct postgres_zones *zones, const char *value,
                                      struct function_time_zone *out,
                                      char out_name[POSTGRES_SETTINGS_VALUE_SIZE]);
/* Returns 0 if statements have no time limit. */
int64_t postgres_settings_timeout_ms(const struct postgres_settings *settings);
