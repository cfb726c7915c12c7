// What the records of _schemas say: subjects, versions, ids, levels and modes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/map.h"
#include "schemas/json.h"
#include "schemas/parsed.h"
#include "schemas/rules.h"

#define SCHEMAS_DIGEST_SIZE 16

/* One schema of a context under its id; all versions with this text share it. */
struct schemas_schema {
    size_t use_count;
    struct schemas_context *context;
    int32_t id;
    enum schemas_type type;
    struct slice text;
    struct slice references; /* JSON arrays and objects as in records; null: none */
    struct slice metadata;
    struct slice rules;
    uint8_t guid[SCHEMAS_DIGEST_SIZE]; /* of all that */
    /* Digests of the forms in which schemas are compared; made when first asked for. */
    uint8_t equal[SCHEMAS_DIGEST_SIZE];
    uint8_t normalized[SCHEMAS_DIGEST_SIZE];
    bool has_digests;
    uint8_t bytes[];
};

/* Each has its own ids. */
struct schemas_context {
    struct slice name; /* "." or ".name" */
    struct map ids;    /* struct schemas_schema by id */
    struct map guids;  /* the same by guid; the lowest id */
    int32_t id_max;    /* the highest one that was read, or that a lost record may have had */
    uint8_t bytes[];
};

struct schemas_version {
    int32_t number;
    bool is_deleted; /* softly */
    int64_t timestamp_ms;
    struct schemas_schema *schema;
    uint8_t *key; /* its record's key, where others have written it in another way */
    size_t key_size;
};

enum schemas_mode {
    SCHEMAS_MODE_UNSET,
    SCHEMAS_MODE_READWRITE,
    SCHEMAS_MODE_READONLY,
    SCHEMAS_MODE_READONLY_OVERRIDE,
    SCHEMAS_MODE_IMPORT,
};

/* Settings of a subject, of a context (":.name:") or of all (""). */
struct schemas_config {
    bool has_level;
    enum schemas_level level;
    bool has_policy;
    bool allows_properties;
    bool has_normalize;
    bool normalize;
    struct slice json; /* an object with the members of the record, without the subject; owned */
};

struct schemas_subject {
    struct slice name; /* with the context, unless that is the default */
    struct schemas_context *context;
    struct schemas_version *versions; /* by number */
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
    size_t size;         /* of its memory, about */
    uint64_t seed;
    int32_t lost_count; /* records that could not be read */
};

void schemas_state_init(struct schemas_state *state, uint64_t seed);
void schemas_state_deinit(struct schemas_state *state);

/* Takes one record. ERR_NO_MEMORY; ERR_INVALID: no record of a registry, or one that contradicts
 * what is there; it changes nothing. value null: a tombstone. */
NODISCARD enum err schemas_state_apply(struct schemas_state *state, struct slice key,
                                       struct slice value, int64_t timestamp_ms);

/* The next count records cannot be read. Each may have registered a schema in any subject, so as
 * many ids and versions are left out. */
void schemas_state_lose(struct schemas_state *state, int64_t count);
/* The highest version that the subject has or may have had; 0: none. subject NULL: a new one. */
int32_t schemas_state_version_max(const struct schemas_state *state,
                                  const struct schemas_subject *subject);

/* ":.ctx:subject" has the context ".ctx", others ".". */
struct slice schemas_state_context_name(struct slice subject);
/* NULL: nothing is known of it. */
struct schemas_context *schemas_state_context(const struct schemas_state *state, struct slice name);
struct schemas_subject *schemas_state_subject(const struct schemas_state *state, struct slice name);
struct schemas_version *schemas_state_version(const struct schemas_subject *subject,
                                              int32_t number);
/* The newest one that is not deleted; NULL: none. */
struct schemas_version *schemas_state_latest(const struct schemas_subject *subject);
/* In force for the subject: its own, its context's, or the one for all. */
enum schemas_mode schemas_state_mode(const struct schemas_state *state, struct slice subject);
struct schemas_config schemas_state_config(const struct schemas_state *state, struct slice subject);

/* MD5 of the text, references, metadata and rules: Confluent's GUID. */
struct schemas_content {
    enum schemas_type type;
    struct slice text;
    struct slice references;
    struct slice metadata;
    struct slice rules;
};
void schemas_state_digest(const struct schemas_content *content, uint8_t out[SCHEMAS_DIGEST_SIZE]);

const char *schemas_state_mode_name(enum schemas_mode mode);
NODISCARD bool schemas_state_mode_read(struct slice name, enum schemas_mode *out);
