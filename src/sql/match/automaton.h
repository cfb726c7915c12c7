// Advances all alternatives of one attempt to match a pattern, in the order of their preference.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "sql/match/pattern.h"

#define MATCH_ALTERNATIVES_MAX 1000
#define MATCH_NO_LINK          (-1)

/* An alternative that waits for a row. Its link is the index of its step at the previous row. */
struct match_thread {
    uint16_t at; /* a MATCH_ROW in the program */
    uint16_t link;
};

struct match_step {
    uint16_t link; /* to the step at the previous row */
    uint16_t variable;
};

/* The caller sets the first two members, and zeroes the rest. */
struct match_automaton {
    const struct match_pattern *pattern;
    size_t register_size; /* in bytes, a multiple of 8; registers are zero at first */
    struct text threads;
    struct text registers; /* for each link */
    /* The results of the last call. */
    struct text steps;
    int accepted;   /* the link of a complete match, or MATCH_NO_LINK */
    uint64_t tried; /* a bit for each of the first 64 MATCH_ROW at which a thread has waited */
    /* Private */
    struct text old_threads, old_registers, stack;
    struct match_visit *visits;
    size_t visit_count, visit_capacity;
    uint32_t generation;
};

struct match_row {
    /* Returns true if the row can take the variable. It then has updated the registers. */
    bool (*test)(void *arg, unsigned variable, void *registers);
    void *arg;
    uint64_t hopeless; /* bits as in tried; such threads are dropped without a test */
    bool is_last;      /* of its partition */
};

/* Errors of both: ERR_LIMIT if there are too many alternatives, and ERR_NO_MEMORY. */
enum err match_automaton_start(struct match_automaton *automaton, bool is_first_row);
enum err match_automaton_step(struct match_automaton *automaton, const struct match_row *row);
/* Restores the state between two rows. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
enum err match_automaton_load(struct match_automaton *automaton, struct slice threads,
                              struct slice registers);
void match_automaton_deinit(struct match_automaton *automaton);

static inline const struct match_thread *match_automaton_threads(const struct match_automaton *self)
{
    return (const struct match_thread *)self->threads.data;
}
