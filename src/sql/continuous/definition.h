// The stored forms of a query: its definition, and the progress of each of its tasks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/continuous.h"
#include "sql/operator/library.h"

/* The first byte of a key of __queries. */
#define CONTINUOUS_KEY_SOURCE   's'
#define CONTINUOUS_KEY_QUERY    'q'
#define CONTINUOUS_KEY_PLAIN    'v'
#define CONTINUOUS_KEY_FUNCTION 'f'

static inline bool continuous_definition_is_kind(uint8_t kind)
{
    return kind == CONTINUOUS_KEY_SOURCE || kind == CONTINUOUS_KEY_QUERY ||
           kind == CONTINUOUS_KEY_PLAIN || kind == CONTINUOUS_KEY_FUNCTION;
}

/* Each phase is stored before its work begins, so that the work continues after a crash. */
enum continuous_phase {
    CONTINUOUS_READY,
    CONTINUOUS_CREATING,  /* its topics are being created */
    CONTINUOUS_REPAIRING, /* a dead-letter topic is being created for an existing query */
    CONTINUOUS_DROPPING,
};

struct continuous_topic {
    struct slice stored; /* the broker's name for it; null if there is no such topic */
    const char *name;    /* the name within the account */
    struct uuid id;      /* zero for the target of a sink */
    /* For an input: the first offset to read in each partition. Other partitions are read from
     * their beginning. */
    int64_t *starts;
    size_t start_count;
    uint64_t mask; /* for an input: the id of the creator's mask when the query was created, or 0 */
    bool is_followed; /* for an input: its fields come from its schemas; see follow.c */
};

struct continuous_definition {
    struct arena arena;
    struct syntax_statement statement;
    struct continuous_creator creator;
    int64_t created_ms;
    enum continuous_phase phase;
    bool is_unreadable; /* see continuous_definition_salvage() */
    /* The rest is for materialized views and sinks. */
    bool is_paused;
    int64_t serial;    /* greater than that of every earlier query; 0 if an old release stored it */
    int64_t refreshed; /* the serial number of the last REFRESH, or 0 */
    bool has_old_defaults; /* version 0.3 has created the query; see continuous_step_on_idle() */
    int64_t skip_count;    /* how often a user has agreed to skip input that is lost */
    /* The number of rebuilds. For the plan before each, the bits from 32 on have
     * operator_revise_time_id(), and the lower ones mark the tables without is_stored. */
    size_t generation;
    int64_t *generations;
    int64_t revision;  /* counts the replacements after which the rows must be computed again */
    struct slice plan; /* for operator_plan_load() */
    enum plan_meaning meaning; /* of the plan, if has_meaning */
    bool has_meaning;
    struct operator_library library; /* that has computed the state; zero if none is recorded */
    int32_t partition_count;         /* of a view's topic */
    struct continuous_topic target;
    struct continuous_topic dead;
    struct continuous_topic state;
    struct continuous_topic by_key; /* only if the query has two stages */
    /* Only of a sink into PostgreSQL. It is not stored, because its name follows from the state's.
     */
    struct continuous_topic history;
    struct continuous_topic *inputs; /* in the order of operator_summary.inputs */
    size_t input_count;
    /* The stored names of inputs that rebuilds have removed. Their dead letters remain. */
    struct slice *former;
    size_t former_count;
    bool has_unknown_former;
    struct schemas_source schema; /* of the output; its text is null for JSON */
    int32_t schema_id;
};

void continuous_definition_encode(const struct continuous_definition *definition, struct text *out);
/* The result has copies of all its data. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
enum err continuous_definition_decode(struct slice value, struct continuous_definition **out);
/* Makes a substitute for a record that cannot be decoded, probably because a later release wrote
 * it. It has the name, and the creator and the topics if they are readable. It must neither
 * run nor be stored. Errors: ERR_CORRUPT if the key names no definition, ERR_NO_MEMORY. */
enum err continuous_definition_salvage(struct slice key, struct slice value,
                                       struct continuous_definition **out);
/* Checks the state of a query with operator_library_check(). Errors: ERR_NO_MEMORY. */
enum err continuous_definition_check_library(const struct continuous_definition *definition,
                                             const struct operator_plan *plan,
                                             const struct continuous_options *options,
                                             enum operator_library_verdict *out, struct diag *diag);
/* Returns true if an input has is_followed. */
bool continuous_definition_follows(const struct continuous_definition *definition);
void continuous_definition_free(struct continuous_definition *definition); /* accepts NULL */
/* Sets the names of a topic to copies in the arena. Returns false if out of memory. */
NODISCARD bool continuous_definition_name(struct continuous_topic *topic, struct slice stored,
                                          struct arena *arena);

struct continuous_counts {
    int64_t records_in;
    int64_t records_out;
    int64_t dead_letters;
    int64_t skipped;
    int64_t rounded; /* see operator_result.rounded_count */
};

/* The record that a task stores with each step, besides the state of its operator. */
struct continuous_progress {
    struct continuous_counts counts;
    int64_t skip_count;    /* the agreements to skip that it has used */
    int64_t frontier;      /* see frontier.c */
    int64_t batch_id;      /* of the last batch for PostgreSQL, or 0; see database.h */
    bool is_clocked;       /* version 0.4, whose default of on_idle is 'wait', has taken no step */
    struct slice revision; /* see revision.c; it is borrowed, and is not decoded */
    /* The topics to which the positions belong: the inputs, and then the by-key topic. */
    struct uuid topic_ids[OPERATOR_INPUTS_MAX + 1];
    int64_t synced_ms[OPERATOR_INPUTS_MAX + 1]; /* see reread.c; 0 for other inputs */
};

void continuous_definition_encode_progress(const struct continuous_progress *progress,
                                           size_t input_count, struct text *out);
/* Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
enum err continuous_definition_decode_progress(struct slice value, size_t input_count,
                                               struct continuous_progress *out);
