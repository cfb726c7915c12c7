// A client of the schema registry's REST API, which encodes and decodes records.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/http.h"
#include "cli/term/template.h"
#include "lib/base/map.h"
#include "lib/json/json.h"
#include "schema/schemas/parsed.h"

struct cli_registry {
    struct cli_http http;
    bool allows_missing; /* a 404 yields CLI_NOT_FOUND without a message */
    struct map known;    /* schemas, by the path of their request */
    struct text path;
    struct text json[2];  /* the decoded value and key */
    int64_t failed_count; /* keys and values that name a schema, but could not be decoded */
};

/* Does not connect. _close() also accepts a zeroed registry. */
enum cli_exit cli_registry_open(struct cli *cli, struct cli_registry *out);
void cli_registry_close(struct cli_registry *registry);
/* Sends a request, such as "GET /subjects". The response is in the arena. */
enum cli_exit cli_registry_call(struct cli_registry *registry, const char *request,
                                struct slice body, struct json_node **out);
/* Percent-encodes a subject for a path or a query. */
const char *cli_registry_escape(struct cli *cli, struct slice text);
/* Returns "/subjects/SUBJECT", with "/versions/VERSION" if the name is SUBJECT:VERSION or if
 * `version` gives a default. */
const char *cli_registry_subject_path(struct cli *cli, const char *name, const char *version);
/* Fetches the schema that an id, a SUBJECT or a SUBJECT:VERSION names, with its "id". */
enum cli_exit cli_registry_fetch(struct cli_registry *registry, const char *name,
                                 struct json_node **out, int32_t *out_id);
/* Parses a fetched schema, and fetches its references. */
enum cli_exit cli_registry_parse(struct cli_registry *registry, const struct json_node *schema,
                                 struct schemas_parsed **out);
/* Replaces the key and the value with JSON if they name a schema, and removes a header that names
 * it. `headers` is the record's array. The JSON is valid until the next call. */
enum cli_exit cli_registry_decode(struct cli_registry *registry, struct cli_record *record,
                                  struct cli_record_header *headers);
