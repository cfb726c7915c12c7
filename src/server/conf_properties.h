// Parses Java's Properties syntax, as in Kafka's server.properties, into key-value strings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/map.h"
#include "server/conf.h"

/* Pairs from several sources; a later value replaces an earlier one with the same key. Everything
 * is allocated in the arena except the index, which deinit frees. */
struct server_conf_properties {
    struct arena *arena;
    struct map index; /* struct server_conf_pair by key */
    struct server_conf_pair *first;
    struct server_conf_pair *last;
};

void server_conf_properties_init(struct server_conf_properties *properties, struct arena *arena);
void server_conf_properties_deinit(struct server_conf_properties *properties);
/* Parses text and adds its pairs. Trailing blanks are trimmed from values, as in Kafka. Returns
 * ERR_INVALID (diag has file, line and message) for a malformed \uXXXX, or ERR_NO_MEMORY. */
NODISCARD enum err server_conf_properties_parse(struct server_conf_properties *properties,
                                                const struct server_conf_text *text,
                                                struct diag *diag);
/* Adds or replaces a pair. key and value must be in the arena and NUL-terminated. May return
 * ERR_NO_MEMORY. */
NODISCARD enum err server_conf_properties_set(struct server_conf_properties *properties,
                                              struct slice key, struct slice value,
                                              const struct server_conf_place *place);
/* Returns the value of a key, or a null slice. */
struct slice server_conf_properties_get(const struct server_conf_properties *properties,
                                        const char *key);
/* Returns all pairs as a map value, for code that reads nats-server.conf trees. */
struct server_conf_value server_conf_properties_map(const struct server_conf_properties *properties,
                                                    const char *file);
/* Returns true if text is in Properties syntax rather than that of nats-server.conf. It must have
 * no '{', and either its name ends in .properties, or the callback classifies a key followed by '='
 * as Kafka's (> 0) and no key as nats-server's (< 0). */
bool server_conf_properties_is(const struct server_conf_text *text,
                               int (*classify)(struct slice key));
