// The state of one request, and the helpers shared by the route handlers.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/names.h"
#include "schema/schemas/routes.h"

struct schemas_call {
    struct schemas_state *state;
    const struct schemas_request *request;
    struct schemas_response *response;
    struct arena *arena;      /* the response's arena */
    struct slice context;     /* from a /contexts/NAME prefix; null if absent */
    struct slice args[3];     /* the path segments that match '*' in the route */
    struct text *out;         /* the response body */
    struct json_writer *json; /* appends to `out` */
    bool has_descriptor;      /* the request has a Protobuf descriptor; respond in the same form */
};

/* Error codes of Confluent's registry; the first three digits are the HTTP status. */
enum schemas_code {
    SCHEMAS_CODE_BAD_REQUEST = 400,
    SCHEMAS_CODE_NOT_FOUND = 404,
    SCHEMAS_CODE_METHOD = 405,
    SCHEMAS_CODE_DENIED = 40301,
    SCHEMAS_CODE_SUBJECT = 40401,
    SCHEMAS_CODE_VERSION = 40402,
    SCHEMAS_CODE_SCHEMA = 40403,
    SCHEMAS_CODE_SUBJECT_DELETED = 40404,
    SCHEMAS_CODE_SUBJECT_NOT_DELETED = 40405,
    SCHEMAS_CODE_VERSION_DELETED = 40406,
    SCHEMAS_CODE_VERSION_NOT_DELETED = 40407,
    SCHEMAS_CODE_NO_LEVEL = 40408,
    SCHEMAS_CODE_NO_MODE = 40409,
    SCHEMAS_CODE_INCOMPATIBLE = 40901,
    SCHEMAS_CODE_INVALID_SCHEMA = 42201,
    SCHEMAS_CODE_INVALID_VERSION = 42202,
    SCHEMAS_CODE_INVALID_LEVEL = 42203,
    SCHEMAS_CODE_INVALID_MODE = 42204,
    SCHEMAS_CODE_NOT_PERMITTED = 42205,
    SCHEMAS_CODE_REFERENCED = 42206,
    SCHEMAS_CODE_INVALID_SUBJECT = 42208,
    SCHEMAS_CODE_CONTEXT_NOT_EMPTY = 42211,
    SCHEMAS_CODE_STORE = 50001,
    SCHEMAS_CODE_NO_MEMORY = 50301,
};

/* Replaces the response with an error and discards any records to write. '%' in the message is
 * replaced by the name. */
void schemas_call_fail(struct schemas_call *call, enum schemas_code code, const char *message,
                       struct slice name);
/* Returns the decoded value of a query parameter, or a null slice if it is absent. */
struct slice schemas_call_query(struct schemas_call *call, const char *name);
/* Like schemas_call_query(), for a repeated parameter. *query is the rest of the query string and
 * is advanced. */
struct slice schemas_call_query_next(struct schemas_call *call, struct slice *query,
                                     const char *name);
/* Decodes percent escapes. */
struct slice schemas_call_decode(struct schemas_call *call, struct slice text);
/* Returns true if the query parameter is "true", ignoring case. */
bool schemas_call_flag(struct schemas_call *call, const char *name);
/* Parses the body as a JSON object. Returns NULL after failing the call. */
const struct json_node *schemas_call_body(struct schemas_call *call);

/* Returns false after failing the call, if the mode is IMPORT and the client may not import. */
NODISCARD bool schemas_call_may_use(struct schemas_call *call, enum schemas_mode mode);

/* Qualifies a subject with the request's context, unless it names a context itself. */
struct slice schemas_call_qualify(struct schemas_call *call, struct slice subject);
/* Returns the subject named by the first argument, or a null slice after failing the call. */
struct slice schemas_call_subject(struct schemas_call *call);
/* Parses "latest", "-1" or a number; -1 means the latest. Returns false after failing the call. */
NODISCARD bool schemas_call_version(struct schemas_call *call, struct slice text, int32_t *out);

/* Queues a record for the topic. The key and value are copied. */
void schemas_call_write(struct schemas_call *call, const struct text *key, struct slice value);
/* Queues a record with a key such as {"keytype":"CONFIG","subject":"s","magic":0}. */
void schemas_call_write_key(struct schemas_call *call, const char *keytype, struct slice subject,
                            struct slice value);
/* Queues the record of a context. */
void schemas_call_write_context(struct schemas_call *call, struct slice context,
                                struct slice value);

struct schemas_entry { /* the contents of a version's record */
    struct slice subject;
    int32_t version;
    int32_t id;
    bool is_deleted;
    struct schemas_content content;
};
void schemas_call_write_version(struct schemas_call *call, const struct schemas_entry *entry);
/* Queues the tombstone of a version under its standard key. If another registry wrote the version
 * with a differently formatted key, also queues a tombstone under that key. */
void schemas_call_tombstone_version(struct schemas_call *call, struct slice subject,
                                    const struct schemas_version *version);

typedef void (*schemas_route_fn)(struct schemas_call *call);

/* --- routes_subjects.c --- */
void schemas_routes_subjects(struct schemas_call *call);
void schemas_routes_versions(struct schemas_call *call);
void schemas_routes_version(struct schemas_call *call);
void schemas_routes_version_with_metadata(struct schemas_call *call);
void schemas_routes_version_text(struct schemas_call *call);
void schemas_routes_version_referenced_by(struct schemas_call *call);
void schemas_routes_version_encode(struct schemas_call *call);
void schemas_routes_subject_delete(struct schemas_call *call);
void schemas_routes_version_delete(struct schemas_call *call);
/* Lists all subjects, sorted by name. Returns false after failing the call. */
NODISCARD bool schemas_routes_subjects_sort(struct schemas_call *call, struct schemas_names *out);
/* Returns NULL after failing the call. */
const struct schemas_subject *schemas_routes_subject_find(struct schemas_call *call,
                                                          bool with_deleted);

/* --- routes_ids.c --- */
void schemas_routes_id(struct schemas_call *call);
void schemas_routes_id_text(struct schemas_call *call);
void schemas_routes_id_subjects(struct schemas_call *call);
void schemas_routes_id_versions(struct schemas_call *call);
void schemas_routes_guid(struct schemas_call *call);
void schemas_routes_guid_ids(struct schemas_call *call);
void schemas_routes_types(struct schemas_call *call);
void schemas_routes_schemas(struct schemas_call *call);
void schemas_routes_contexts(struct schemas_call *call);
void schemas_routes_context_delete(struct schemas_call *call);
/* Writes the members guid, schemaType, references, metadata, ruleSet and schema. */
void schemas_routes_schema_write(struct schemas_call *call, const struct schemas_schema *schema);
/* Writes an object with those members, and with the subject, version, id, timestamp and deleted
 * flag. */
void schemas_routes_version_write(struct schemas_call *call, const struct schemas_subject *subject,
                                  const struct schemas_version *version);

/* --- routes_register.c --- */
void schemas_routes_register(struct schemas_call *call);
void schemas_routes_lookup(struct schemas_call *call);
void schemas_routes_check(struct schemas_call *call);
void schemas_routes_check_version(struct schemas_call *call);

/* --- routes_settings.c --- */
void schemas_routes_config(struct schemas_call *call);
void schemas_routes_config_put(struct schemas_call *call);
void schemas_routes_config_delete(struct schemas_call *call);
void schemas_routes_mode(struct schemas_call *call);
void schemas_routes_mode_put(struct schemas_call *call);
void schemas_routes_mode_delete(struct schemas_call *call);
