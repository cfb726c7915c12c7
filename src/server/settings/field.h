// Reads a block of the configuration file by a table that declares each of its keys once.
// SPDX-License-Identifier: Apache-2.0
//
// A table is a local array, so that its rows point at the variables that they set and the compiler
// checks their types:
//
//     const struct server_field fields[] = {
//         {{"user", "username"}, .text = &cluster->user},
//         {{"timeout"}, .number = &cluster->auth_timeout_ms, .range = &server_field_up_to_hour},
//         {{"routes"}, .read = read_routes, .target = cluster},
//         {.names = {NULL}},
//     };
//
// All functions return ERR_INVALID with the place and the reason in walk->diag, or ERR_NO_MEMORY.
// They allocate strings and arrays in the arena of settings->nats.
#pragma once

#include "server/settings/settings.h"

#define SERVER_FIELD_NAMES_MAX 6

/* How the message about a wrong value names its key. */
enum server_field_naming {
    SERVER_FIELD_BY_NAME,    /* 'max_ack_pending' must be a number */
    SERVER_FIELD_AS_WRITTEN, /* 'Max_Inflight' must be a number */
    SERVER_FIELD_UNNAMED,    /* a number is expected */
};

/* The position of a reader in the file. The outermost caller sets only settings and diag. */
struct server_field_walk {
    struct server_settings *settings;
    struct diag *diag;
    enum server_field_naming naming;
    const struct conf_pair *pair; /* that is being read */
    const char *name;             /* of its key, for messages */
    void *target;                 /* of its row, or the element of a list */
};

typedef enum err (*server_field_fn)(const struct server_field_walk *walk,
                                    const struct conf_value *value);

enum server_field_form {
    SERVER_FIELD_INTEGER,
    SERVER_FIELD_DIGITS, /* an integer that may be quoted */
    SERVER_FIELD_SIZE,   /* an integer, or a string such as "10G", whose unit is binary */
    SERVER_FIELD_TIME,   /* stored in milliseconds; a bare number counts seconds */
};

/* The values that a number may have. */
struct server_field_range {
    enum server_field_form form;
    int64_t min;
    int64_t max;
    const char *words;    /* continue "must be" */
    bool zero_is_default; /* 0 leaves the variable as it is */
};

extern const struct server_field_range server_field_up_to_hour;

/* One key. Exactly one member from flag to read is set. */
struct server_field {
    const char *names[SERVER_FIELD_NAMES_MAX]; /* the key and its aliases, in any case */
    bool *flag;
    struct slice *text;
    struct slice *optional_text;     /* null if the text is empty */
    const struct conf_value **later; /* for a value that needs other keys to be read first */
    unsigned *number;
    int64_t *number64;
    server_field_fn read;
    const struct server_field_range *range; /* of number and number64 */
    void *target;                           /* for read */
};

/* Selects the messages for a block that is not a map, and for an unknown key. */
enum server_field_style {
    SERVER_FIELD_FIELDS,   /* 'mqtt' must be a map; 'mqtt' has no field 'x' */
    SERVER_FIELD_SETTINGS, /* 'limits' must be a block; 'limits' has no setting 'x' */
    SERVER_FIELD_PROSE,    /* a user must be a map; 'x' in a user is not implemented in Leat */
};

/* Selects which keys are skipped if the file also uses them as variables. */
enum server_field_variables {
    SERVER_FIELD_SKIP_UNKNOWN, /* only unknown keys */
    SERVER_FIELD_SKIP_ALL,
    SERVER_FIELD_SKIP_NONE,
};

struct server_field_block {
    const char *name;
    const struct server_field *fields;
    enum server_field_style style;
    enum server_field_naming naming;
    enum server_field_variables variables;
    const char *const *hints; /* suggested for a misspelt key; NULL ends them; may be NULL */
    server_field_fn other;    /* reads or rejects the keys that the table lacks; may be NULL */
};

/* An array with an element for each item of a list. */
struct server_field_list {
    server_field_fn read; /* its target is the element, which is zeroed */
    size_t item_size;
    void *items;
    size_t count; /* of the items that were read without an error */
};

/* Reads the pairs of a map in their order, up to the first error. */
enum err server_field_read_block(const struct server_field_walk *walk,
                                 const struct server_field_block *block,
                                 const struct conf_value *value);
/* Reads one pair. Returns ERR_NOT_FOUND if the table lacks its key. */
enum err server_field_read_pair(const struct server_field_walk *walk,
                                const struct server_field *fields, const struct conf_pair *pair);
/* These take a value that is not a list for a list of one item. */
enum err server_field_read_list(const struct server_field_walk *walk,
                                const struct conf_value *value, struct server_field_list *list);
enum err server_field_read_each(const struct server_field_walk *walk,
                                const struct conf_value *value, server_field_fn read_item,
                                void *target);

/* The readers of the table's types, for a reader that does more with the value. */
enum err server_field_read_flag(const struct server_field_walk *walk,
                                const struct conf_value *value, bool *out);
enum err server_field_read_text(const struct server_field_walk *walk,
                                const struct conf_value *value, struct slice *out);
enum err server_field_read_optional_text(const struct server_field_walk *walk,
                                         const struct conf_value *value, struct slice *out);
enum err server_field_read_number(const struct server_field_walk *walk,
                                  const struct conf_value *value,
                                  const struct server_field_range *range, int64_t *out);
/* Accepts any value, and does nothing. */
enum err server_field_skip(const struct server_field_walk *walk, const struct conf_value *value);
/* Rejects a value. words continue "must be". */
enum err server_field_reject(const struct server_field_walk *walk, const struct conf_value *value,
                             const char *words);

static inline bool server_field_is_scalar(const struct conf_value *value)
{
    return value->type != CONF_MAP && value->type != CONF_ARRAY;
}

static inline bool server_field_is_false(const struct conf_value *value)
{
    return value->type == CONF_BOOL && !value->boolean;
}
