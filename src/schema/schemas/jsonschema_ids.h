// Resolves the $ref of JSON schemas as a URI reference against $id (RFC 3986, section 5).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "schema/schemas/json.h"

/* Limit on the total size of all resolved ids, each of which repeats its base URI. */
#define SCHEMAS_JSONSCHEMA_IDS_SIZE_MAX ((size_t)16 << 20)

/* A document, or a subschema with an id or an anchor. */
struct schemas_jsonschema_resource {
    struct slice uri;
    const struct json_node *json;
    struct json_node *document;
};

struct schemas_jsonschema_ids {
    struct arena *arena;
    struct map resources; /* by URI */
    struct map owners;    /* the enclosing resource, by the address of an object with $ref */
    struct text uri;      /* the result of the last resolution */
    struct slice base;    /* URI of the first document */
    size_t size;          /* total size of the resolved ids */
    size_t step_count;    /* bytes read by lookups, for the caller to limit */
};

void schemas_jsonschema_ids_init(struct schemas_jsonschema_ids *ids, struct arena *arena,
                                 uint64_t seed);
void schemas_jsonschema_ids_deinit(struct schemas_jsonschema_ids *ids);
/* Adds a document: first the schema itself with an empty name, then each import with the name of
 * its reference. After ERR_TOO_LARGE or ERR_NO_MEMORY, the ids added so far remain usable. */
enum err schemas_jsonschema_ids_add(struct schemas_jsonschema_ids *ids, struct json_node *document,
                                    struct slice name);
/* Returns the resource named by the object's $ref and the JSON pointer into it, or NULL. */
const struct schemas_jsonschema_resource *
schemas_jsonschema_ids_find(struct schemas_jsonschema_ids *ids, const struct json_node *object,
                            struct slice *out_pointer);
