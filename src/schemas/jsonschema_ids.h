// Resolves the $ref of JSON schemas as a URI reference against $id (RFC 3986, section 5).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/map.h"
#include "schemas/json.h"

/* Limit on the bytes of all resolved ids together; a long base URI is repeated in each. */
#define SCHEMAS_JSONSCHEMA_IDS_SIZE_MAX ((size_t)16 << 20)

/* A document, or a part of one with an id or an anchor. */
struct schemas_jsonschema_resource {
    struct slice uri;
    const struct schemas_json *json;
    struct schemas_json *document;
};

struct schemas_jsonschema_ids {
    struct arena *arena;
    struct map resources; /* by URI */
    struct map owners;    /* the enclosing resource, by the address of an object with $ref */
    struct text uri;      /* the last result of a resolution */
    struct slice base;    /* of the first document */
    size_t size;          /* of the resolved ids */
    size_t step_count;    /* bytes that the searches have read, for the caller to bound */
};

void schemas_jsonschema_ids_init(struct schemas_jsonschema_ids *ids, struct arena *arena,
                                 uint64_t seed);
void schemas_jsonschema_ids_deinit(struct schemas_jsonschema_ids *ids);
/* The schema itself comes first, with an empty name; then its imports with the names of their
 * references. ERR_TOO_LARGE, ERR_NO_MEMORY: the ids that were added before remain usable. */
NODISCARD enum err schemas_jsonschema_ids_add(struct schemas_jsonschema_ids *ids,
                                              struct schemas_json *document, struct slice name);
/* The resource that the $ref of the object names, and the JSON pointer into it. NULL: none. */
const struct schemas_jsonschema_resource *
schemas_jsonschema_ids_find(struct schemas_jsonschema_ids *ids, const struct schemas_json *object,
                            struct slice *out_pointer);
