// Fuzzes the JAAS parser; the parsed strings must not be larger than the input.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/jaas.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct security_jaas jaas;
    struct arena arena;
    struct diag diag = {""};
    arena_init(&arena, 0);
    enum err err = security_jaas_parse(slice_make(data, size), &arena, &jaas, &diag);
    CHECK(err == ERR_OK || (err == ERR_INVALID && diag.text[0]));
    for (size_t i = 0; !err && i < jaas.option_count; i++)
        CHECK(jaas.options[i].key.size + jaas.options[i].value.size < size);
    struct security_jaas_file file;
    diag.text[0] = 0;
    err = security_jaas_parse_file(slice_make(data, size), &arena, &file, &diag);
    CHECK(err == ERR_OK || (err == ERR_INVALID && diag.text[0]));
    for (size_t i = 0; !err && i < file.module_count; i++)
        CHECK(file.modules[i].section.size + file.modules[i].class_name.size < size);
    arena_deinit(&arena);
    return 0;
}
