// JSON (RFC 8259): a pull reader, a tree and a writer.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

/* Maximum nesting of the input. */
#define JSON_DEPTH_MAX 64
/* Maximum nesting of the output. Any input fits, together with the values that enclose it. */
#define JSON_WRITER_DEPTH_MAX 128

enum json_kind {
    JSON_OBJECT, /* as a token: followed by alternating keys and values, then JSON_END */
    JSON_ARRAY,  /* as a token: followed by values, then JSON_END */
    JSON_STRING,
    JSON_NUMBER,
    JSON_TRUE,
    JSON_FALSE,
    JSON_NULL,
    JSON_END,  /* tokens only: a closing bracket */
    JSON_DONE, /* tokens only: the end of the input, after its single value */
};

/* --- reader ----------------------------------------------------------------------------------- */

/* The slices point into the input. */
struct json_token {
    enum json_kind kind;
    bool is_key;         /* a string that names a member */
    bool escaped;        /* a string with escapes or invalid UTF-8; see json_unescape() */
    unsigned depth;      /* number of enclosing objects and arrays */
    struct slice raw;    /* a scalar as written, without quotes; null for other tokens */
    struct slice source; /* the token as written, with quotes; see json_skip() */
};

/* The reader allocates nothing. A copy of it can read ahead without affecting the original. */
struct json_reader {
    struct slice input;
    /* The offset after the last token. After an error, it is the offset of the invalid byte, or
     * input.size if the input is truncated. */
    size_t position;
    /* NULL, or the context of the syntax error as Go's encoding/json reports it, such as "after
     * object key" or "in literal true (expecting 'r')". */
    const char *error;
    unsigned depth;
    uint8_t state;
    uint64_t objects; /* bit n is set if the open value at depth n is an object */
};

void json_reader_init(struct json_reader *reader, struct slice input);
/* Reads the next token. After a syntax error, this call and all later ones return ERR_INVALID. */
enum err json_read(struct json_reader *reader, struct json_token *out);
/* Like json_read(), for loops: returns false at the end of the input and after an error. */
NODISCARD bool json_next(struct json_reader *reader, struct json_token *out);
/* Reads the rest of the object or array that the token opens, and extends token->source to the
 * closing bracket. Does nothing for other tokens. Returns ERR_INVALID after a syntax error. */
enum err json_skip(struct json_reader *reader, struct json_token *token);
/* Reads the next member of the open object and skips its value with json_skip(). Returns false
 * after the closing brace and after an error; reader->error distinguishes the two. */
NODISCARD bool json_next_member(struct json_reader *reader, struct json_token *out_key,
                                struct json_token *out_value);
/* Finds the first member of an object whose key is written exactly as `key`. The input after that
 * member is not validated. */
NODISCARD bool json_find(struct slice object, const char *key, struct json_token *out);
/* Whether the input is exactly one valid value. */
bool json_is_valid(struct slice input);
/* Whether the input is valid and is a single object or null, as Go requires for a struct. */
bool json_is_object(struct slice input);

/* Decodes a string token into the arena, or returns token->raw if it needs no decoding. Invalid
 * UTF-8 and unpaired surrogates become U+FFFD. Returns ERR_NO_MEMORY or ERR_TOO_LARGE. */
enum err json_unescape(const struct json_token *token, struct arena *arena, struct slice *out);
/* Appends the decoded content of a string that no reader has validated. Unpaired surrogates become
 * U+FFFD; unescaped bytes are copied unchanged. Returns false for an invalid escape. */
NODISCARD bool json_unescape_add(struct text *out, struct slice raw);

/* --- tree ------------------------------------------------------------------------------------- */

/* A value. Members keep their order, and numbers keep their digits. */
struct json_node {
    enum json_kind kind;
    uint32_t count;          /* of members or elements; 32 bits keep a node at 64 bytes */
    struct slice key;        /* decoded; null unless the value is a member */
    struct slice text;       /* a string, decoded, or a number as written */
    struct json_node *first; /* member or element */
    struct json_node *next;  /* sibling */
    void *user;              /* for the caller; initially NULL */
};

enum json_tree_mode {
    /* Only the last of several members with the same key is kept. */
    JSON_TREE_UNIQUE,
    /* All members are kept, and true, false and null also have their text. */
    JSON_TREE_VERBATIM,
};

/* Builds a tree in the arena; its slices may point into the input. Returns ERR_INVALID or
 * ERR_NO_MEMORY. */
enum err json_parse(struct slice input, enum json_tree_mode mode, struct arena *arena,
                    struct json_node **out);
/* Sorts the members of all objects in the tree by key. Returns false if the arena is full. */
NODISCARD bool json_sort(struct json_node *node, struct arena *arena);

/* The functions below accept NULL for a node. */

static inline bool json_is(const struct json_node *node, enum json_kind kind)
{
    return node && node->kind == kind;
}

/* Returns the first member with that key, or NULL if there is none or the node is not an object. */
const struct json_node *json_get(const struct json_node *object, const char *key);
/* Returns the text of a member, or a null slice if the member is missing or is not a string. */
struct slice json_get_string(const struct json_node *object, const char *key);
/* Returns a member as an integer, or 0 if the member is missing or json_to_int() fails. */
int64_t json_get_int(const struct json_node *object, const char *key);
/* Returns the first element of a member, or NULL if the member is missing or is not an array. */
const struct json_node *json_get_first(const struct json_node *object, const char *key);
/* Returns false unless the node is a number that has no fraction or exponent and fits. */
NODISCARD bool json_to_int(const struct json_node *node, int64_t *out);
/* Returns NAN unless the node is a number that text_parse_double() accepts. */
double json_to_double(const struct json_node *node);
/* Compares members in their order (see json_sort()) and numbers by value. */
bool json_equal(const struct json_node *a, const struct json_node *b);

/* --- writer ----------------------------------------------------------------------------------- */

/* All styles escape '"', '\' and control characters. */
enum json_style {
    JSON_PLAIN,  /* replaces invalid UTF-8 with U+FFFD */
    JSON_GO,     /* like JSON_PLAIN, and escapes <, >, &, U+2028 and U+2029 */
    JSON_JAVA,   /* copies invalid UTF-8 unchanged and writes escapes in upper case: \u001F */
    JSON_PRETTY, /* like JSON_PLAIN, with one member or element per line, indented by two spaces */
};

/* Appends to a buffer. Lack of memory and excessive nesting set out->failed. The writer derives
 * commas from the end of the text, so a caller may also append to the text directly, and a new
 * writer can continue an object that another writer has opened. */
struct json_writer {
    struct text *out;
    enum json_style style;
    unsigned depth;
    bool is_inline;                              /* inside json_array_inline() */
    uint64_t arrays[JSON_WRITER_DEPTH_MAX / 64]; /* bit n is set if depth n is an array */
};

/* A pointer to a new writer that is valid until the end of the enclosing block. */
#define JSON_WRITER(text, json_style) (&(struct json_writer){.out = (text), .style = (json_style)})

/* Each function below writes one member. The key is not escaped. It is NULL for an array element,
 * for the outermost value, and for the value that follows json_key() or json_key_string(). */

void json_object(struct json_writer *w, const char *key);
void json_array(struct json_writer *w, const char *key);
/* Opens an array of scalars that JSON_PRETTY keeps on one line. */
void json_array_inline(struct json_writer *w, const char *key);
/* Closes the innermost object or array. If this writer has none open, it closes an object. */
void json_end(struct json_writer *w);

/* A null slice and a NULL pointer are written as "". */
void json_string(struct json_writer *w, const char *key, struct slice value);
void json_text(struct json_writer *w, const char *key, const char *value);
void json_int(struct json_writer *w, const char *key, int64_t value);
void json_uint(struct json_writer *w, const char *key, uint64_t value);
void json_bool(struct json_writer *w, const char *key, bool value);
void json_null(struct json_writer *w, const char *key);
/* Writes the bytes as a string in padded base64. */
void json_base64(struct json_writer *w, const char *key, struct slice bytes);
/* Copies JSON unchanged: a value, or with a NULL key also a list of members or elements. Writes
 * nothing if the slice is empty. */
void json_raw(struct json_writer *w, const char *key, struct slice json);
/* Writes a formatted value, such as "%.1f" or "\"%us\"", without adding quotes or escapes. This is
 * a macro because text_add_format() has no va_list form; it evaluates `w` twice. */
#define JSON_FORMAT(w, key, ...) (json_key(w, key), text_add_format((w)->out, __VA_ARGS__))

/* These functions omit the member if the value is null, empty, zero or false, respectively. */
void json_string_nonnull(struct json_writer *w, const char *key, struct slice value);
void json_string_nonempty(struct json_writer *w, const char *key, struct slice value);
void json_int_nonzero(struct json_writer *w, const char *key, int64_t value);
void json_uint_nonzero(struct json_writer *w, const char *key, uint64_t value);
void json_flag(struct json_writer *w, const char *key, bool value);

/* Writes the comma and the key only. The caller then writes the value, or appends it to w->out. */
void json_key(struct json_writer *w, const char *key);
/* Like json_key(), for a key that comes from data and is therefore escaped. */
void json_key_string(struct json_writer *w, struct slice key);
/* Appends a quoted and escaped string to any text, without a comma. */
void json_quote(struct text *out, struct slice value, enum json_style style);
