// Replaces the names of plain views in a SELECT by their queries, and copies functions into calls.
// SPDX-License-Identifier: Apache-2.0
//
// After CREATE VIEW big (n) WITH (dialect = 'postgres') AS SELECT id FROM orders, the query
// SELECT * FROM big becomes
//
//   SELECT * FROM leat_view("big"(n), postgres, (SELECT id FROM orders))
//
// Unlike a subquery, this item keeps its own dialect, and sees none of the names around it. The
// result is SQL text, so that a continuous query can store it. See function.h for expanded calls.
#pragma once

#include "sql/syntax/syntax.h"

#define SYNTAX_VIEWS_MARK      "leat_view"
#define SYNTAX_VIEWS_DEPTH_MAX 64 /* of views and functions that use others */

struct syntax_views {
    /* The caller sets these, and zeroes the rest. */
    struct arena *arena;
    /* Sets out to the CREATE statement of the plain view or the function, or to null. That text
     * must stay valid. It is called once for each name. An error, with its message in diag, ends
     * the expansion. */
    enum err (*find)(void *arg, enum syntax_object object, struct slice name, struct slice *out,
                     struct diag *diag);
    bool (*is_builtin)(struct slice name); /* find is not asked for such a function */
    void *arg;
    struct slice defined;                    /* the name of a view whose query this is, or null */
    const struct syntax_statement *function; /* takes the place of the stored one; may be NULL */
    /* The result */
    struct slice text;
    struct syntax_views_use *uses; /* NULL if the SELECT has neither a view nor a function */
    bool reads_view;
    /* Private */
    struct syntax_views_entry *entries;
    size_t entry_count;
};

/* A text that cannot be parsed stays as it is. Errors, all described in error: ERR_INVALID,
 * ERR_NO_MEMORY, and those of find. */
enum err syntax_views_expand(struct syntax_views *views, struct slice select,
                             enum syntax_dialect dialect, struct syntax_error *error);
/* Moves the offset of an error from views->text to the SELECT. If the error is inside a view or a
 * function, its message then names that. */
void syntax_views_locate(const struct syntax_views *views, size_t *offset, struct diag *diag);
