// Feeds arbitrary bytes through the encoding converter to the Properties parser.
// SPDX-License-Identifier: Apache-2.0
#include "lib/conf/conf_encoding.h"
#include "lib/conf/conf_properties.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err read_input(void *arg, const char *path, struct arena *arena, struct slice *out,
                           struct diag *diag)
{
    *out = arena_copy(arena, *(const struct slice *)arg);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static int judge(struct slice key)
{
    return key.size > 0 && key.data[0] == 'a' ? 1 : 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_make(data ? data : (const uint8_t *)"", size);
    struct conf_source source = {.read = read_input, .arg = &input};
    struct conf_text text = {.name = "f"};
    struct conf_properties properties;
    struct arena arena;
    struct diag diag = {""};
    arena_init(&arena, CONF_TREE_SIZE_MAX);
    conf_properties_init(&properties, &arena);
    enum err err = conf_encoding_read(&source, text.name, &arena, &text.bytes, &diag);
    if (!err) {
        (void)conf_properties_is(&text, judge);
        err = conf_properties_parse(&properties, &text, &diag);
    }
    CHECK(err != ERR_INVALID || diag.text[0]);
    struct conf_value map = conf_properties_map(&properties, text.name);
    for (const struct conf_pair *pair = map.pairs; pair; pair = pair->next) {
        CHECK(pair->key.data[pair->key.size] == 0 &&
              pair->value.text.data[pair->value.text.size] == 0);
        CHECK(conf_properties_get(&properties, (const char *)pair->key.data).data ==
              pair->value.text.data);
    }
    conf_properties_deinit(&properties);
    arena_deinit(&arena);
    return 0;
}
