// Fuzzes ssl.principal.mapping.rules: the first line is the rules and the rest is a name.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/mapping.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = size > 0 ? memchr(data, '\n', size) : NULL;
    size_t split = line ? (size_t)(line - data) : size;
    size_t rest = line ? split + 1 : size;
    struct security_mapping *mapping;
    struct diag diag = {""};
    enum err err = security_mapping_new(slice_make(data, split), &mapping, &diag);
    CHECK(err != ERR_INVALID || diag.text[0]);
    if (err)
        return 0;
    struct text name;
    text_init(&name);
    err = security_mapping_apply(mapping, slice_make(data + rest, MIN(size - rest, (size_t)200)),
                                 &name);
    CHECK(err == ERR_OK || err == ERR_NOT_FOUND);
    text_deinit(&name);
    security_mapping_free(mapping);
    return 0;
}
