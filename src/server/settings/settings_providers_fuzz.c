// Fuzzes references to configuration providers. The input is the settings and also every file.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_providers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err read_input(void *arg, const char *path, struct arena *arena, struct slice *out,
                           struct diag *diag)
{
    *out = *(const struct slice *)arg;
    return ERR_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const variables[] = {"A=b", "EMPTY=", NULL};
    struct conf_text text = {.name = "f", .bytes = slice_or_empty(slice_make(data, size))};
    struct conf_source source = {.read = read_input, .arg = &text.bytes, .variables = variables};
    struct conf_properties properties;
    struct arena arena;
    struct diag diag = {""};
    arena_init(&arena, (size_t)64 << 20);
    conf_properties_init(&properties, &arena);
    enum err err = conf_properties_parse(&properties, &text, &diag);
    err = err ? err : server_settings_providers_apply(&properties, &source, &diag);
    CHECK(err != ERR_INVALID || diag.text[0]);
    for (const struct conf_pair *pair = properties.first; pair && !err; pair = pair->next)
        CHECK(pair->value.text.data[pair->value.text.size] == 0);
    conf_properties_deinit(&properties);
    arena_deinit(&arena);
    return 0;
}
