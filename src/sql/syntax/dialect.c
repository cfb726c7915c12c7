// Names the dialects, and records the dialect of a request in the definition that it creates.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/token.h"

const char *syntax_dialect_name(enum syntax_dialect dialect)
{
    return dialect == SYNTAX_POSTGRES ? "postgres" : "sqlite";
}

bool syntax_dialect_parse(struct slice name, enum syntax_dialect *out)
{
    for (enum syntax_dialect dialect = SYNTAX_SQLITE; dialect <= SYNTAX_POSTGRES; dialect++)
        if (syntax_token_alike(name, slice_text(syntax_dialect_name(dialect)))) {
            *out = dialect;
            return true;
        }
    return false;
}

static bool has_expressions(const struct syntax_statement *statement)
{
    bool has = statement->select.data != NULL;
    for (size_t i = 0; i < statement->column_count; i++)
        has |= statement->columns[i].computed.data != NULL;
    return has;
}

/* A stored text without the option always means sqlite, whatever the server's default is. */
enum err syntax_dialect_apply(struct arena *arena, enum syntax_dialect dialect,
                              struct syntax_statement *statement, struct syntax_error *error)
{
    if (dialect == SYNTAX_SQLITE || statement->options.has_dialect || !has_expressions(statement))
        return ERR_OK;
    struct slice old = statement->text;
    size_t at = statement->options_offset;
    struct text text = {0};
    CHECK(at <= old.size);
    text_add(&text, slice_make(old.data, at));
    text_add_format(&text, statement->has_options ? "dialect = '%s', " : " WITH (dialect = '%s')",
                    syntax_dialect_name(dialect));
    text_add(&text, slice_make(old.data + at, old.size - at));
    enum err err = text.failed ? syntax_token_no_memory(&(struct syntax_tokens){.error = error})
                               : syntax_parse(arena, text_slice(&text), statement, error);
    text_deinit(&text);
    return err;
}
