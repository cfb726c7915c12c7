// Lists the settings of a session, and accepts only the values that the server honours.
// SPDX-License-Identifier: Apache-2.0
#include "sql/postgres/settings.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "lib/wire/postgres.h"

#define BOOLEANS "on true yes 1 off false no 0"

static const struct {
    const char *name;
    const char *value; /* the default */
    const char *words; /* the values that it accepts, unless it has a check of its own */
    bool is_reported;  /* the client gets a ParameterStatus */
} table[] = {
    [POSTGRES_APPLICATION_NAME] = {"application_name", "", NULL, true},
    [POSTGRES_TIME_ZONE] = {"TimeZone", "UTC", NULL, true},
    [POSTGRES_STATEMENT_TIMEOUT] = {"statement_timeout", "0", NULL, false},
    [POSTGRES_READ_ONLY] = {"transaction_read_only", "off", BOOLEANS, false},
    [POSTGRES_DEFAULT_READ_ONLY] = {"default_transaction_read_only", "off", BOOLEANS, true},
    [POSTGRES_MIN_MESSAGES] = {"client_min_messages", "notice",
                               "debug5 debug4 debug3 debug2 debug1 log notice warning error",
                               false},
    [POSTGRES_CLIENT_ENCODING] = {"client_encoding", "UTF8", "UTF8 UTF-8 UNICODE SQL_ASCII", true},
    [POSTGRES_DATE_STYLE] = {"DateStyle", "ISO, MDY", NULL, true},
    /* Any positive value selects the shortest exact form. */
    [POSTGRES_FLOAT_DIGITS] = {"extra_float_digits", "1", "1 2 3", false},
    [POSTGRES_SEARCH_PATH] = {"search_path", "public", NULL, false},
    [POSTGRES_LOCK_TIMEOUT] = {"lock_timeout", "0", NULL, false}, /* no statement takes a lock */
    [POSTGRES_DIALECT] = {"dialect", "sqlite", "sqlite postgres", false},
    {"server_version", POSTGRES_SETTINGS_VERSION, NULL, true},
    {"server_version_num", "150000", NULL, false},
    {"server_encoding", "UTF8", NULL, true},
    {"integer_datetimes", "on", NULL, true},
    {"standard_conforming_strings", "on", NULL, true},
    {"IntervalStyle", "postgres", NULL, true},
    {"is_superuser", "off", NULL, true},
    {"in_hot_standby", "off", NULL, true},
    {"bytea_output", "hex", NULL, false},
    {"transaction_isolation", "read committed", NULL, false},
    {"default_transaction_isolation", "read committed", NULL, false},
    {"max_identifier_length", "249", NULL, false},
    {"max_index_keys", "32", NULL, false},
    {"default_table_access_method", "heap", NULL, false},
    {"jit", "off", NULL, false},
};

void postgres_settings_init(struct postgres_settings *settings, enum syntax_dialect dialect)
{
    for (size_t i = 0; i < POSTGRES_SETTINGS_COUNT; i++)
        (void)snprintf(settings->values[i], sizeof(settings->values[i]), "%s",
                       i == POSTGRES_DIALECT ? syntax_dialect_name(dialect) : table[i].value);
}

enum syntax_dialect postgres_settings_dialect(const struct postgres_settings *settings)
{
    enum syntax_dialect dialect;
    CHECK(syntax_dialect_parse(slice_text(settings->values[POSTGRES_DIALECT]), &dialect));
    return dialect;
}

bool postgres_settings_find(struct slice name, size_t *out, struct postgres_error *error)
{
    for (*out = 0; *out < COUNT_OF(table); ++*out)
        if (syntax_token_alike(name, slice_text(table[*out].name)))
            return true;
    return postgres_command_fail(error, "42704", "There is no setting %.*s. SHOW ALL lists them.",
                                 (int)MIN(name.size, (size_t)80), (const char *)name.data);
}

const char *postgres_settings_name(size_t index)
{
    return index < COUNT_OF(table) ? table[index].name : NULL;
}

const char *postgres_settings_get(const struct postgres_settings *settings, size_t index)
{
    return index < POSTGRES_SETTINGS_COUNT ? settings->values[index] : table[index].value;
}

void postgres_settings_report(const struct postgres_settings *settings,
                              const struct postgres_settings *before, struct text *out)
{
    for (size_t i = 0; i < COUNT_OF(table); i++) {
        const char *value = postgres_settings_get(settings, i);
        if (!table[i].is_reported ||
            (before && strcmp(value, postgres_settings_get(before, i)) == 0))
            continue;
        size_t at = wire_postgres_begin(out, 'S');
        wire_postgres_add_string(out, slice_text(table[i].name));
        wire_postgres_add_string(out, slice_text(value));
        wire_postgres_end(out, at);
    }
}

/* --- values ----------------------------------------------------------------------------------- */

static bool is_among(const char *value, const char *words)
{
    return syntax_token_is(&(struct syntax_token){.kind = SYNTAX_WORD, .text = slice_text(value)},
                           words);
}

/* As in PostgreSQL, a plain number is hours east of UTC, and any other offset is west of it, as in
 * POSIX. The JDBC driver sends "GMT-01:00" for a zone that is one hour ahead. */
static bool parse_offset(const char *value, int *out_s)
{
    const char *at = value;
    char *end;
    while (isalpha((unsigned char)*at))
        at++;
    int sign = at == value && !strchr(value, ':') ? 1 : -1;
    sign = *at == '-' ? -sign : sign;
    at += *at == '-' || *at == '+';
    if (!isdigit((unsigned char)*at))
        return false;
    long hours = strtol(at, &end, 10), minutes = 0;
    if (end[0] == ':' && isdigit((unsigned char)end[1]))
        minutes = strtol(end + 1, &end, 10);
    if (*end || hours > 15 || minutes > 59)
        return false;
    *out_s = sign * (int)(hours * 3600 + minutes * 60);
    return true;
}

bool postgres_settings_zone(struct postgres_zones *zones, const char *value,
                            struct function_time_zone *out,
                            char out_name[POSTGRES_SETTINGS_VALUE_SIZE])
{
    int offset_s;
    if (parse_offset(value, &offset_s))
        (void)snprintf(out_name, POSTGRES_SETTINGS_VALUE_SIZE, "%c%02d:%02d",
                       offset_s < 0 ? '-' : '+', abs(offset_s) / 3600, abs(offset_s) / 60 % 60);
    else
        (void)snprintf(out_name, POSTGRES_SETTINGS_VALUE_SIZE, "%s",
                       is_among(value, "UTC GMT Etc/UTC") ? "UTC" : value);
    return value[0] && function_time_zone_find(zones->os, &zones->cache, slice_text(out_name), out);
}

static bool parse_timeout(const char *value, int64_t *out_ms)
{
    size_t size = strlen(value);
    bool is_minutes = size > 3 && strcmp(value + size - 3, "min") == 0;
    return syntax_token_duration(slice_make(value, is_minutes ? size - 3 : size),
                                 slice_text(is_minutes ? "minutes" : "ms"), out_ms) &&
           *out_ms <= INT32_MAX;
}

int64_t postgres_settings_timeout_ms(const struct postgres_settings *settings)
{
    int64_t timeout_ms = 0;
    CHECK(parse_timeout(settings->values[POSTGRES_STATEMENT_TIMEOUT], &timeout_ms));
    return timeout_ms;
}

/* Returns the value to store, or NULL with what is expected. */
static const char *check(size_t index, const char *value, struct postgres_zones *zones,
                         const char **out_expected)
{
    struct function_time_zone zone;
    char name[POSTGRES_SETTINGS_VALUE_SIZE];
    int64_t timeout_ms;
    switch (index) {
    case POSTGRES_APPLICATION_NAME:
        return value;
    case POSTGRES_TIME_ZONE:
        *out_expected = "a time zone such as UTC or Europe/Berlin";
        return postgres_settings_zone(zones, value, &zone, name) ? value : NULL;
    case POSTGRES_STATEMENT_TIMEOUT:
    case POSTGRES_LOCK_TIMEOUT:
        *out_expected = "a duration such as 30s, of at most 24 days";
        return parse_timeout(value, &timeout_ms) ? value : NULL;
    case POSTGRES_DATE_STYLE:
        *out_expected = "ISO";
        return strncasecmp(value, "ISO", 3) == 0 ? table[index].value : NULL;
    case POSTGRES_SEARCH_PATH:
        *out_expected = "a list that contains public";
        return strstr(value, "public") ? value : NULL;
    default:
        break;
    }
    *out_expected = table[index].words ? table[index].words : table[index].value;
    if (!table[index].words)
        return strcasecmp(value, table[index].value) == 0 ? value : NULL;
    if (!is_among(value, table[index].words))
        return NULL;
    if (index == POSTGRES_CLIENT_ENCODING) /* SQL_ASCII means that nothing is converted */
        return is_among(value, "SQL_ASCII") ? "SQL_ASCII" : "UTF8";
    if (index == POSTGRES_READ_ONLY || index == POSTGRES_DEFAULT_READ_ONLY)
        return is_among(value, "on true yes 1") ? "on" : "off";
    return value;
}

bool postgres_settings_set(struct postgres_settings *settings, size_t index, struct slice value,
                           struct postgres_zones *zones, struct postgres_error *error)
{
    char given[POSTGRES_SETTINGS_VALUE_SIZE] = "";
    const char *expected = "";
    /* As in PostgreSQL, the name of an application is truncated and reduced to ASCII. */
    if (value.size >= sizeof(given) && index != POSTGRES_APPLICATION_NAME)
        return postgres_command_fail(error, "22023", "The value of %s is longer than %zu bytes.",
                                     table[index].name, sizeof(given) - 1);
    /* asyncpg puts the encoding in quotes. */
    if (index == POSTGRES_CLIENT_ENCODING && value.size > 2 && value.data[0] == '\'' &&
        value.data[value.size - 1] == '\'')
        value = slice_make(value.data + 1, value.size - 2);
    for (size_t i = 0; i < MIN(value.size, sizeof(given) - 1); i++)
        given[i] = (char)(value.data[i] >= ' ' && value.data[i] <= '~' ? value.data[i] : '?');
    const char *accepted = check(index, given, zones, &expected);
    if (!accepted)
        return postgres_command_fail(error, "22023", "%s cannot be \"%s\". It accepts: %s.",
                                     table[index].name, given, expected);
    if (index < POSTGRES_SETTINGS_COUNT)
        (void)snprintf(settings->values[index], sizeof(settings->values[index]), "%s", accepted);
    return true;
}
