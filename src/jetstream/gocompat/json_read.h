// Table-driven reading and writing of JSON objects, compatible with Go's encoding/json.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

/* The C type of a member; "more" is the variable at the field's offset `more`. JSON null leaves a
 * member unchanged, but empties a list or unsets a time. */
enum jetstream_json_kind {
    JETSTREAM_JSON_TEXT,   /* struct slice */
    JETSTREAM_JSON_BOOL,   /* bool */
    JETSTREAM_JSON_INT,    /* int64_t */
    JETSTREAM_JSON_INT32,  /* int64_t limited to 32 bits */
    JETSTREAM_JSON_UINT,   /* uint64_t */
    JETSTREAM_JSON_TIME,   /* int64_t, ns since the Unix epoch; more: bool, whether it is set */
    JETSTREAM_JSON_CHOICE, /* an enum */
    JETSTREAM_JSON_TEXTS,  /* struct slice *; more: size_t count */
    JETSTREAM_JSON_INTS,   /* int64_t *; more: size_t count */
    JETSTREAM_JSON_PAIRS,  /* struct jetstream_pair *, sorted by name; more: size_t count */
    JETSTREAM_JSON_OBJECT, /* bool, true if not empty; its members go into the same struct */
    JETSTREAM_JSON_LIST,   /* an array of structs; more: size_t count */
    JETSTREAM_JSON_ONE,    /* a list of at most one struct, written as a plain object */
    JETSTREAM_JSON_ANY,    /* bool, false for null, false, 0, "", [] and {}; not parsed further */
};

struct jetstream_pair {
    struct slice name;
    struct slice value;
};

/* One enum value with its JSON spelling, including quotes. The table ends with a NULL `raw` whose
 * value is an enum jetstream_json_refusal. */
struct jetstream_json_choice {
    const char *raw;
    int value;
};
enum jetstream_json_refusal {
    JETSTREAM_JSON_REFUSAL_QUOTED,      /* can not unmarshal "\"x\"" */
    JETSTREAM_JSON_REFUSAL_COMPRESSION, /* unknown compression algorithm */
    JETSTREAM_JSON_REFUSAL_ACTION,      /* unknown consumer action: "x" */
    JETSTREAM_JSON_REFUSAL_PRIORITY,    /* unknown priority policy: "x" */
};

struct jetstream_json_object;

struct jetstream_json_field {
    const char *name;
    enum jetstream_json_kind kind;
    bool omits_zero; /* omitted when 0, null, false or empty */
    const char *go_type;
    size_t offset;
    size_t more;
    const struct jetstream_json_choice *choices;
    const struct jetstream_json_object *object;
};

enum jetstream_json_mode {
    JETSTREAM_JSON_STRICT,  /* rejects unknown members; accepts zero or several values */
    JETSTREAM_JSON_LENIENT, /* exactly one value; ignores unknown members */
};

struct jetstream_json_object {
    enum jetstream_json_mode mode; /* used for the outermost object only */
    const char *go_name;
    /* name of the embedded Go struct that has all but the last `own` members, or NULL */
    const char *embedded;
    size_t own;
    const struct jetstream_json_field *fields;
    size_t count;
    size_t size; /* struct size, for list elements */
};

/* Parses JSON into *out; strings point into `json` or the arena. On ERR_INVALID, `diag` has Go's
 * error message and *out may be partly modified. Can also fail with ERR_NO_MEMORY. */
enum err jetstream_json_read(struct slice json, const struct jetstream_json_object *object,
                             struct arena *arena, void *out, struct diag *diag);
/* Returns the JSON of an object-valued member, or a null slice if there is none. */
struct slice jetstream_json_member(struct slice object, const char *name);
/* Returns the value of a numeric member, or 0 if there is none. */
uint64_t jetstream_json_number(struct slice object, const char *name);
/* Appends the object with its members in table order. */
void jetstream_json_write(const struct jetstream_json_object *object, const void *from,
                          struct text *out);
/* Returns true if both structs have the same JSON. */
bool jetstream_json_equal(const struct jetstream_json_object *object, const void *a, const void *b);
