// The definition of a mask: its topics, its users and its rules, read from JSON.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

/* Kafka's controllers accept no longer value for a setting. */
#define MASK_DEFINITION_SIZE_MAX 32767

/* The rules are tested on at most this many records of each partition. */
#define MASK_DEFINITION_RECORDS_MAX 100000

enum mask_method { MASK_KEEP, MASK_NULL, MASK_CONST, MASK_LAST, MASK_HASH };

struct mask_rules;

/* Immutable once parsed, so that any thread may read it. */
struct mask_definition {
    struct slice topic; /* the name within the account, or the start of such names */
    bool is_prefix;
    const struct slice *users; /* without "User:"; no duplicates */
    size_t user_count;
    enum mask_method key_method; /* MASK_KEEP if keys stay as they are */
    bool needs_hash_key;
    bool stops; /* an unparsable record fails the read instead of being omitted */
    /* Each rule as the user wrote it, such as "card=last:4". */
    const struct slice *rule_texts;
    size_t rule_count;
    const struct mask_rules *rules; /* compiled for rewrite.h */
};

/* Parses and validates a definition. The result and its strings are allocated in the arena. Errors:
 * ERR_INVALID with a message in diag, also for an unknown member; ERR_NO_MEMORY.
 * Every release has stored the member "others". A definition without it was written as a Kafka
 * setting, and hides all that it does not name, including the key. */
enum err mask_definition_parse(struct slice json, struct arena *arena, struct mask_definition *out,
                               struct diag *diag);
/* The same for a mask that is being created. The caller chooses the rule for its key. */
enum err mask_definition_parse_new(struct slice json, struct arena *arena,
                                   struct mask_definition *out, struct diag *diag);
/* Adds the constant to rule_texts, and does not compile it. Errors: ERR_NO_MEMORY. */
enum err mask_definition_add_rule(struct mask_definition *definition, const char *rule,
                                  struct arena *arena);
/* Appends the definition as a JSON object, which mask_definition_parse() accepts. The caller may
 * pass a copy of a parsed definition with other users. */
void mask_definition_write(const struct mask_definition *definition, struct text *out);
