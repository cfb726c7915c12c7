// The state built from the records of _schemas: subjects, versions, ids, levels and modes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "schema/schemas/json.h"
#include "schema/schemas/parsed.h"
#include "schema/schemas/rules.h"

#define SCHEMAS_DIGEST_SIZE 16

/* A schema with its id in one context, shared by all versions that have this content. */
struct schemas_schema {
    size_t use_count;
    struct schemas_context *context;
    int32_t id;
    enum schemas_type type;
    struct slice text;
    struct slice references; /* JSON arrays and objects, as in records; null if absent */
    struct slice metadata;
    struct slice rules;
    uint8_t guid[SCHEMAS_DIGEST_SIZE]; /* digest of the fields above */
    /* Digests of the forms in which schemas are compared, computed on first use. */
    uint8_t equal[SCHEMAS_DIGEST_SIZE];
    uint8_t normalized[SCHEMAS_DIGEST_SIZE];
    bool has_digests;
    uint8_t bytes[];
};

/* Each context has its own ids. */
struct schemas_context {
    struct slice name; /* "." or ".name" */
    struct map ids;    /* struct schemas_schema by id */
    struct map guids;  /* the same by GUID; the lowest id wins */
    int32_t id_max;    /* the highest id that was read, or that a lost record may have had */
    uint8_t bytes[];
};

struct schemas_version {
    int32_t number;
    bool is_deleted; /* soft-deleted */
    int64_t timestamp_ms;
    struct schemas_schema *schema;
    uint8_t *key; /* the record's key, if another registry formatted it differently */
    size_t key_size;
};

enum schemas_mode {
    SCHEMAS_MODE_UNSET,
    SCHEMAS_MODE_READWRITE,
    SCHEMAS_MODE_READONLY,
    SCHEMAS_MODE_READONLY_OVERRIDE,
    SCHEMAS_MODE_IMPORT,
};

/* Settings of a subject, of a context (":.name:"), or the global ones (""). */
struct schemas_config {
    bool has_level;
    enum schemas_level level;
    bool has_policy;
    bool allows_properties;
    bool has_normalize;
    bool normalize;
    struct slice json; /* owned; the value of the CONFIG record, as a JSON object */
};

struct schemas_subject {
    struct slice name; /* prefixed with the context, unless that is the default */
    struct schemas_context *context;
    struct schemas_version *versions; /* sorted by number */
    size_t count;
    size_t capacity;
    int32_t lost_max; /* the highest version that a lost record may have had; 0: none */
    enum schemas_mode mode;
    struct schemas_config config;
    uint8_t bytes[];
};

struct schemas_state {
    struct map subjects; /* struct schemas_subject by name */
    struct map contexts; /* struct schemas_context by name */
    size_t size;         /* approximate memory use in bytes */
    uint64_t seed;
    int32_t lost_count; /* records that could not be read */
};

void schemas_state_init(struct schemas_state *state, uint64_t seed);
void schemas_state_deinit(struct schemas_state *state);

/* Applies one record; a null value is a tombstone. Returns ERR_INVALID, without changing anything,
 * if it is not a registry record or contradicts the state. Can fail with ERR_NO_MEMORY. */
enum err schemas_state_apply(struct schemas_state *state, struct slice key, struct slice value,
                             int64_t timestamp_ms);

/* Notes that the next `count` records are unreadable. Each of them may have registered a schema in
 * any subject, so `count` ids and version numbers are skipped everywhere. */
void schemas_state_lose(struct schemas_state *state, int64_t count);
/* Returns the highest version that the subject has or may have had, or 0. NULL is a new subject. */
int32_t schemas_state_version_max(const struct schemas_state *state,
                                  const struct schemas_subject *subject);

/* Returns ".ctx" for ":.ctx:subject", and "." for unqualified subjects. */
struct slice schemas_state_context_name(struct slice subject);
/* These lookups return NULL if nothing is found. */
struct schemas_context *schemas_state_context(const struct schemas_state *state, struct slice name);
struct schemas_subject *schemas_state_subject(const struct schemas_state *state, struct slice name);
struct schemas_version *schemas_state_version(const struct schemas_subject *subject,
                                              int32_t number);
/* Returns the newest version that is not deleted, or NULL. */
struct schemas_version *schemas_state_latest(const struct schemas_subject *subject);
/* Return the effective setting for a subject: its own, its context's, or the global one. */
enum schemas_mode schemas_state_mode(const struct schemas_state *state, struct slice subject);
struct schemas_config schemas_state_config(const struct schemas_state *state, struct slice subject);

/* The content of a schema. The MD5 of its text, references, metadata and rules is Confluent's
 * GUID. */
struct schemas_content {
    enum schemas_type type;
    struct slice text;
    struct slice references;
    struct slice metadata;
    struct slice rules;
};
/* Returns false, with zeros in out, if memory is short or OpenSSL has no MD5. */
NODISCARD bool schemas_state_digest(const struct schemas_content *content,
                                    uint8_t out[SCHEMAS_DIGEST_SIZE]);

const char *schemas_state_mode_name(enum schemas_mode mode);
NODISCARD bool schemas_state_mode_read(struct slice name, enum schemas_mode *out);
