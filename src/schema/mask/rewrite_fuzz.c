// Masks arbitrary payloads in the format that the first byte selects, and checks the result.
// SPDX-License-Identifier: Apache-2.0
#include <strings.h>

#include "schema/mask/rewrite_fixture.h"

#define RULES "\"rules\":[\"card=const:X\",\"items[].card=const:X\",\"by.*.card=const:X\"]"
#define AVRO                                                                                       \
    "{\"type\":\"record\",\"name\":\"O\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"},"         \
    "{\"name\":\"card\",\"type\":[\"string\",\"double\",\"O\",\"null\"]},"                         \
    "{\"name\":\"items\",\"type\":{\"type\":\"array\",\"items\":\"O\"}},"                          \
    "{\"name\":\"by\",\"type\":{\"type\":\"map\",\"values\":\"O\"}}]}"
#define PROTOBUF                                                                                   \
    "syntax=\"proto3\";message O{int64 id=1;optional string card=2;repeated O items=3;"            \
    "map<string,O> by=4;repeated sint32 n=5;O next=6;repeated double d=7;}"
#define JSON_SCHEMA                                                                                \
    "{\"properties\":{\"card\":{\"type\":[\"string\",\"null\"]},"                                  \
    "\"items\":{\"items\":{\"$ref\":\"#\"}},\"by\":{\"additionalProperties\":{\"$ref\":\"#\"}}}}"

enum place { ROOT, ITEMS, BY, INNER, CARD, KEPT, ENVELOPE };

static bool is_named(struct slice name, const char *word)
{
    return name.size == strlen(word) && strncasecmp((const char *)name.data, word, name.size) == 0;
}

static enum place place_of(enum place parent, struct slice name)
{
    if (parent == ITEMS || parent == BY)
        return INNER;
    if (is_named(name, "card"))
        return CARD;
    if (parent == ROOT && (slice_equal_text(name, "before") || slice_equal_text(name, "after") ||
                           slice_equal_text(name, "payload")))
        return ENVELOPE;
    if (parent == ROOT && is_named(name, "items"))
        return ITEMS;
    return parent == ROOT && is_named(name, "by") ? BY : KEPT;
}

/* Every card is gone, and everything else is unchanged unless it has an unexpected shape. */
static void compare(const struct json_node *clear, const struct json_node *masked, enum place place)
{
    if (place == KEPT) {
        CHECK(json_equal(clear, masked));
    } else if (place == ENVELOPE) {
        const struct json_node *card = json_get(masked, "card");
        CHECK(!card || card->kind == JSON_NULL || slice_equal_text(card->text, "X"));
    } else if (place == CARD) {
        CHECK(masked->kind == JSON_NULL || slice_equal_text(masked->text, "X"));
    } else if (clear->kind != (place == ITEMS ? JSON_ARRAY : JSON_OBJECT)) {
        CHECK(masked->count == 0 && (masked->kind == JSON_NULL || masked->text.size == 0));
    } else {
        CHECK(clear->kind == masked->kind && clear->count == masked->count);
        masked = masked->first;
        for (clear = clear->first; clear; clear = clear->next, masked = masked->next) {
            CHECK(slice_equal(clear->key, masked->key));
            compare(clear, masked, place_of(place, clear->key));
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const schemas[] = {[SCHEMAS_AVRO] = AVRO,
                                          [SCHEMAS_JSON] = JSON_SCHEMA,
                                          [SCHEMAS_PROTOBUF] = PROTOBUF,
                                          [SCHEMAS_TYPE_COUNT] = NULL};
    struct mask_fixture f;
    struct json_node *before;
    struct json_node *after;
    if (size < 2)
        return 0;
    mask_fixture_init(&f, RULES);
    f.type = (enum schemas_type)(data[0] % COUNT_OF(schemas));
    f.schema = schemas[f.type];
    struct slice payload = slice_make(data + 1, size - 1);
    struct slice masked = mask_fixture_payload(&f, payload);
    struct slice clear = masked.data ? mask_fixture_decode(&f, payload) : SLICE_NULL;
    bool is_comparable =
        clear.data && json_parse(clear, JSON_TREE_VERBATIM, &f.arena, &before) == ERR_OK;
    CHECK(is_comparable || !masked.data || f.type == SCHEMAS_AVRO || f.type == SCHEMAS_PROTOBUF);
    if (is_comparable) {
        masked = mask_fixture_decode(&f, masked);
        CHECK(masked.data && json_parse(masked, JSON_TREE_VERBATIM, &f.arena, &after) == ERR_OK);
        compare(before, after, ROOT);
    }
    mask_fixture_deinit(&f);
    return 0;
}
