// Fuzz target for JSON: the reader and the tree agree, and a written tree parses to an equal tree.
// SPDX-License-Identifier: Apache-2.0
#include "lib/json/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void write_node(struct json_writer *w, const struct json_node *node)
{
    if (node->key.data)
        json_key_string(w, node->key);
    if (node->kind == JSON_STRING) {
        CHECK(text_is_utf8(node->text));
        json_string(w, NULL, node->text);
    } else if (node->kind == JSON_OBJECT || node->kind == JSON_ARRAY) {
        (node->kind == JSON_OBJECT ? json_object : json_array)(w, NULL);
        for (const struct json_node *child = node->first; child; child = child->next)
            write_node(w, child);
        json_end(w);
    } else {
        json_raw(w, NULL, node->text);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_make(data, size);
    struct json_reader reader;
    struct json_token token;
    struct json_node *root = NULL, *again = NULL;
    struct arena arena;
    struct text text;
    arena_init(&arena, 0);
    text_init(&text);
    json_reader_init(&reader, input);
    while (json_next(&reader, &token))
        CHECK(token.source.size > 0);
    CHECK(reader.position <= size);
    enum err err = json_parse(input, JSON_TREE_UNIQUE, &arena, &root);
    CHECK(err == (reader.error ? ERR_INVALID : ERR_OK));
    CHECK(err || json_sort(root, &arena));
    CHECK(json_parse(input, JSON_TREE_VERBATIM, &arena, &root) == err);
    for (enum json_style style = JSON_PLAIN; style <= JSON_PRETTY; style++) {
        text_clear(&text);
        json_quote(&text, input, style);
        CHECK(style == JSON_JAVA || text_is_utf8(text_slice(&text)));
        CHECK(json_parse(text_slice(&text), JSON_TREE_VERBATIM, &arena, &again) == ERR_OK);
        CHECK(!text_is_utf8(input) || slice_equal(again->text, input));
        if (err)
            continue;
        text_clear(&text);
        write_node(JSON_WRITER(&text, style), root);
        CHECK(json_parse(text_slice(&text), JSON_TREE_VERBATIM, &arena, &again) == ERR_OK);
        CHECK(json_equal(root, again));
    }
    (void)json_unescape_add(&text, input);
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
