// Parses Java's Properties syntax, as in Kafka's server.properties, into key-value strings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "lib/conf/conf.h"

/* Pairs from several sources; a later value replaces an earlier one with the same key. Everything
 * is allocated in the arena except the index, which deinit frees. */
struct conf_properties {
    struct arena *arena;
    struct map index; /* struct conf_pair by key */
    struct conf_pair *first;
    struct conf_pair *last;
    bool is_shared; /* other programs use the file too, so parsing looks for no typing mistakes */
};

void conf_properties_init(struct conf_properties *properties, struct arena *arena);
void conf_properties_deinit(struct conf_properties *properties);
/* Parses text and adds its pairs. Trailing blanks are trimmed from values, as in Kafka. Returns
 * ERR_INVALID (diag has file, line and message) for a malformed \uXXXX, or ERR_NO_MEMORY. */
enum err conf_properties_parse(struct conf_properties *properties, const struct conf_text *text,
                               struct diag *diag);
/* Describes a probable typing mistake in a value, or returns NULL. */
const char *conf_properties_check(struct slice value);
/* Adds or replaces a pair. key and value must be in the arena and NUL-terminated. May return
 * ERR_NO_MEMORY. */
enum err conf_properties_set(struct conf_properties *properties, struct slice key,
                             struct slice value, const struct conf_place *place);
/* Returns the value of a key, or a null slice. */
struct slice conf_properties_get(const struct conf_properties *properties, const char *key);
/* Returns all pairs as a map value, for code that reads nats-server.conf trees. */
struct conf_value conf_properties_map(const struct conf_properties *properties, const char *file);
/* Returns true if text is in Properties syntax rather than that of nats-server.conf. The text must
 * have no '{' except in "${". In addition, either its name ends in .properties, or it assigns a
 * Kafka key with '=' and has no key of nats-server. classify returns a value > 0 for a key of
 * Kafka, and < 0 for a key of nats-server. */
bool conf_properties_is(const struct conf_text *text, int (*classify)(struct slice key));
