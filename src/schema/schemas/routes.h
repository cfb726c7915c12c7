// The REST API as a function without I/O: state and request in, response and new records out.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/state.h"
#include "state/audit/action.h"

/* A topic, or a prefix of topics, whose records a mask reads with their schemas. */
struct schemas_masked {
    struct slice topic;
    bool is_prefix;
};

struct schemas_request {
    struct slice method;
    struct slice path;  /* still percent-encoded */
    struct slice query; /* the part after '?' */
    struct slice body;
    const struct schemas_masked *masked; /* a change must not affect the schemas of these topics */
    size_t masked_count;
    bool may_alter_masks;
    bool refuses_imports; /* the client may neither enter the mode IMPORT nor register in it */
    const char *denied;   /* set if the authorization fails: "Write on the topic _schemas" */
};

/* The effect of a request on the subject in its path. */
enum schemas_change {
    SCHEMAS_CHANGE_NONE,
    SCHEMAS_CHANGE_REGISTER,
    SCHEMAS_CHANGE_DELETE,
    SCHEMAS_CHANGE_CONFIGURE,
    SCHEMAS_CHANGE_GLOBAL, /* it changes the whole registry or a context */
};

/* A record to append to the topic, in list order. */
struct schemas_record {
    struct slice key;
    struct slice value; /* null for a tombstone */
    struct schemas_record *next;
};

struct schemas_response {
    int status;
    struct text body;
    struct schemas_record *records; /* in the arena */
    struct arena arena;
};

void schemas_routes_response_init(struct schemas_response *response);
void schemas_routes_response_deinit(struct schemas_response *response);

/* Returns what the request changes, or an exemption. */
enum audit_action schemas_routes_action(const struct schemas_request *request);
/* Returns true if the request may write records and therefore needs write permission. */
bool schemas_routes_is_change(const struct schemas_request *request);
/* Classifies a request. For a change of one subject, *out_subject receives its qualified name, in
 * the arena. A change of an invalid subject counts as GLOBAL. */
enum schemas_change schemas_routes_change(const struct schemas_request *request,
                                          struct arena *arena, struct slice *out_subject);
/* Does not modify the state, except for cached digests. */
void schemas_routes_serve(struct schemas_state *state, const struct schemas_request *request,
                          struct schemas_response *response);
