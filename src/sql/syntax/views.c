// Finds the tables of a SELECT with the parser, and writes each plain view in place of its name.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/views.h"

#include "sql/syntax/tree.h"

#define NAMES_MAX 1000 /* of the topics and views of one query */

/* A name, and the item of FROM that replaces it. */
struct syntax_views_entry {
    struct syntax_views_entry *next;
    struct slice name;
    struct slice item; /* null for a topic */
    bool is_open;      /* the item is being written */
};

struct syntax_views_use {
    struct syntax_views_use *next; /* precedes it in the text */
    struct slice name;
    size_t begin, end;               /* in the SELECT */
    size_t result_begin, result_end; /* in the expanded text */
};

/* The expansion of one SELECT. */
struct expansion {
    struct syntax_views *views;
    struct syntax_error *error;
    unsigned depth;
    struct syntax_tree tree;
    struct table {
        uint32_t end;
        struct slice name; /* null if no table begins at the token */
    } * tables;            /* one for each token, or NULL if there is no table */
    bool is_out_of_memory;
    struct syntax_views_use *uses;
};

static enum err expand(struct expansion *expansion, struct slice select,
                       enum syntax_dialect dialect, struct text *out);

static enum err no_memory(const struct expansion *expansion)
{
    return syntax_token_no_memory(&(struct syntax_tokens){.error = expansion->error});
}

static enum err refuse(const struct expansion *expansion, struct slice name, const char *why)
{
    diag_set(&expansion->error->diag, "The view %.*s %s.", (int)name.size, (const char *)name.data,
             why);
    return ERR_INVALID;
}

static void table_note(struct syntax_tree *tree, struct syntax_range range, struct slice name)
{
    struct expansion *expansion = CONTAINER_OF(tree, struct expansion, tree);
    if (!expansion->tables)
        expansion->tables =
            arena_alloc_array(tree->tokens.arena, tree->tokens.count, sizeof(struct table));
    if (expansion->tables)
        expansion->tables[range.begin] = (struct table){range.end, name};
    else
        expansion->is_out_of_memory = true;
}

static enum err item_write(const struct expansion *outer, struct syntax_views_entry *entry,
                           struct slice definition)
{
    struct syntax_views *views = outer->views;
    struct expansion inner = {.views = views, .error = outer->error, .depth = outer->depth + 1};
    struct syntax_statement view;
    struct text item = {0};
    enum err err = syntax_parse(views->arena, definition, &view, outer->error);
    if (err == ERR_INVALID || (!err && view.object != SYNTAX_PLAIN_VIEW))
        return refuse(outer, entry->name, "has a definition that this version cannot read");
    if (err)
        return err;
    if (slice_equal(view.name, views->defined))
        return refuse(outer, view.name, "would read itself");
    if (inner.depth > SYNTAX_VIEWS_DEPTH_MAX)
        return refuse(outer, view.name, "is nested in more than 64 other views");
    text_add_text(&item, SYNTAX_VIEWS_MARK "(");
    syntax_tree_print_quoted(&item, view.name, '"');
    text_add(&item, view.column_names);
    text_add_format(&item, ", %s, (", syntax_dialect_name(view.options.dialect));
    err = expand(&inner, view.select, view.options.dialect, &item);
    text_add_text(&item, "))");
    entry->item = err || item.failed ? SLICE_NULL : arena_copy(views->arena, text_slice(&item));
    text_deinit(&item);
    return err || entry->item.data ? err : no_memory(outer);
}

/* Sets out to the item that replaces the name, or to null for a topic. */
static enum err item_find(const struct expansion *expansion, struct slice name, struct slice *out)
{
    struct syntax_views *views = expansion->views;
    struct syntax_views_entry *entry = views->entries;
    struct slice definition = SLICE_NULL;
    while (entry && !slice_equal(entry->name, name))
        entry = entry->next;
    if (entry) {
        *out = entry->item;
        return entry->is_open ? refuse(expansion, name, "would read itself") : ERR_OK;
    }
    if (++views->entry_count > NAMES_MAX) {
        diag_set(&expansion->error->diag, "The query names more than %d tables.", NAMES_MAX);
        return ERR_INVALID;
    }
    entry = arena_alloc_array(views->arena, 1, sizeof(*entry));
    name = arena_copy(views->arena, name);
    if (!entry || !name.data)
        return no_memory(expansion);
    *entry = (struct syntax_views_entry){.next = views->entries, .name = name, .is_open = true};
    views->entries = entry;
    enum err err = views->find(views->arg, name, &definition, &expansion->error->diag);
    if (!err && definition.data)
        err = item_write(expansion, entry, definition);
    entry->is_open = false;
    *out = entry->item;
    return err;
}

static enum err items_insert(struct expansion *expansion, struct text *out)
{
    const struct syntax_tokens *tokens = &expansion->tree.tokens;
    const uint8_t *start = tokens->text.data;
    size_t copied = 0;
    for (uint32_t at = 0; expansion->tables && at < tokens->count; at++) {
        const struct table *table = &expansion->tables[at];
        struct slice item = SLICE_NULL;
        size_t begin = (size_t)(tokens->list[at].text.data - start);
        enum err err = table->name.data ? item_find(expansion, table->name, &item) : ERR_OK;
        if (!err && item.data && out->size + item.size > SYNTAX_SIZE_MAX)
            err = refuse(expansion, table->name, "makes the query longer than 1 MiB");
        if (err) {
            expansion->error->offset = begin;
            return err;
        }
        if (!item.data)
            continue;
        struct slice last = tokens->list[table->end - 1].text;
        struct syntax_views_use *use = arena_alloc(expansion->views->arena, sizeof(*use));
        struct slice name = arena_copy(expansion->views->arena, table->name);
        if (!use || !name.data)
            return no_memory(expansion);
        text_add(out, slice_make(start + copied, begin - copied));
        text_add_text(out, " "); /* a quoted name may directly follow a word */
        copied = (size_t)(last.data + last.size - start);
        *use = (struct syntax_views_use){expansion->uses, name,      begin,
                                         copied,          out->size, out->size + item.size};
        expansion->uses = use;
        text_add(out, item);
    }
    text_add(out, slice_make(start + copied, tokens->text.size - copied));
    return out->failed ? no_memory(expansion) : ERR_OK;
}

static enum err expand(struct expansion *expansion, struct slice select,
                       enum syntax_dialect dialect, struct text *out)
{
    struct arena scratch;
    struct syntax_error ignored;
    arena_init(&scratch, expansion->views->arena->size_max);
    expansion->tree =
        (struct syntax_tree){.tokens = {.text = select, .arena = &scratch, .error = &ignored},
                             .dialect = dialect,
                             .packs = true,
                             .on_topic = table_note};
    enum err err = syntax_tree_parse(&expansion->tree);
    if (err == ERR_INVALID) /* the binder reports it */
        expansion->tables = NULL;
    err = err == ERR_NO_MEMORY || expansion->is_out_of_memory ? no_memory(expansion)
                                                              : items_insert(expansion, out);
    arena_deinit(&scratch);
    return err;
}

enum err syntax_views_expand(struct syntax_views *views, struct slice select,
                             enum syntax_dialect dialect, struct syntax_error *error)
{
    struct expansion expansion = {.views = views, .error = error};
    struct text text = {0};
    enum err err = expand(&expansion, slice_or_empty(select), dialect, &text);
    views->uses = err ? NULL : expansion.uses;
    views->text = views->uses ? arena_copy(views->arena, text_slice(&text)) : select;
    text_deinit(&text);
    return views->uses && !views->text.data ? no_memory(&expansion) : err;
}

void syntax_views_locate(const struct syntax_views *views, size_t *offset, struct diag *diag)
{
    const struct syntax_views_use *use = views->uses;
    while (use && use->result_begin > *offset)
        use = use->next;
    if (!use || *offset == SIZE_MAX)
        return;
    if (*offset >= use->result_end) {
        *offset = *offset - use->result_end + use->end;
        return;
    }
    const struct diag inner = *diag;
    diag_set(diag, "%s This is in the view %s.", inner.text, (const char *)use->name.data);
    *offset = use->begin;
}
