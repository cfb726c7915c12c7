// The configuration language: nats-server.conf's, read into a tree of values with their places.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/err.h"
#include "lib/base/slice.h"
#include "lib/os/os.h"

enum conf_limit {
    CONF_FILE_SIZE_MAX = 16 << 20,
    CONF_TREE_SIZE_MAX = 1 << 30, /* whatever a file of that size has */
    CONF_DEPTH_MAX = 64,          /* maps and arrays inside each other */
    CONF_INCLUDE_DEPTH_MAX = 16,  /* files inside each other */
    CONF_FILES_MAX = 1000,
    CONF_VARIABLE_DEPTH_MAX = 16, /* environment values that name others */
};

enum conf_type {
    CONF_STRING,
    CONF_INTEGER,
    CONF_FLOAT,
    CONF_BOOL,
    CONF_TIME,
    CONF_ARRAY,
    CONF_MAP,
};

/* Lines and columns count from 1, columns in bytes. Line 0: file is the name of an option or of a
 * variable. */
struct conf_place {
    const char *file;
    uint32_t line;
    uint32_t column;
};

struct conf_pair;
struct conf_item;

struct conf_value {
    enum conf_type type;
    struct conf_place place;
    struct slice text; /* scalars: as written, escapes resolved, without quotes; ends with NUL */
    union {
        int64_t integer; /* units applied */
        double number;
        bool boolean;
        int64_t time_ms;         /* since 1970 */
        struct conf_pair *pairs; /* of a map, as written */
        struct conf_item *items; /* of an array */
    };
};

struct conf_pair {
    struct conf_pair *next;
    struct slice key; /* as written; ends with NUL */
    struct conf_place place;
    struct conf_value value;
    bool is_used; /* as a variable */
};

struct conf_item {
    struct conf_item *next;
    struct conf_value value;
};

/* Where files and environment variables come from. */
struct conf_source {
    /* The whole file in arena memory; words about a failure go to diag. At most
     * CONF_FILE_SIZE_MAX. */
    enum err (*read)(void *arg, const char *path, struct arena *arena, struct slice *out,
                     struct diag *diag);
    /* Calls each for every entry of a folder; NULL: there are no folders. The kernel's error. */
    enum err (*list)(void *arg, const char *path, os_list_fn each, void *each_arg);
    /* The value of a variable or NULL. */
    const char *(*env)(void *arg, const char *name);
    void *arg;
    const char *const *variables; /* all of them, "NAME=value", NULL at the end; NULL: none */
};

/* Reads path and what it includes. The tree lives in arena as long as that does, *out is a map.
 * ERR_INVALID for what breaks the language, with "file:line:column: words" in diag; the source's
 * error for an unreadable file; ERR_NO_MEMORY. */
enum err conf_parse_file(const char *path, const struct conf_source *source, struct arena *arena,
                         struct conf_value *out, struct diag *diag);
/* The same for bytes at hand. */
struct conf_text {
    const char *name; /* stands for the file in messages; includes are relative to it */
    struct slice bytes;
};
enum err conf_parse(const struct conf_text *text, const struct conf_source *source,
                    struct arena *arena, struct conf_value *out, struct diag *diag);

/* The last value written under key, without regard to case; NULL when there is none. */
const struct conf_value *conf_get(const struct conf_value *map, const char *key);
/* "a string", "an integer" ... for messages. */
const char *conf_type_name(enum conf_type type);
/* Fills diag with "file:line:column: " and the words; returns ERR_INVALID. */
enum err conf_complain(struct diag *diag, const struct conf_place *place, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Same bytes, ASCII case aside. */
bool conf_key_equal(struct slice key, const char *name);
