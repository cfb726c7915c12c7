// Fuzzes the Kerberos name rules: the first line is the rules and the rest is a principal.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/kerberos_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *line = size > 0 ? memchr(data, '\n', size) : NULL;
    size_t split = line ? (size_t)(line - data) : size;
    size_t rest = line ? split + 1 : size;
    struct slice rules = slice_make(data, split);
    struct diag diag = {""};
    enum err err = security_kerberos_rules_check(rules, &diag);
    CHECK(err != ERR_INVALID || diag.text[0]);
    if (err)
        return 0;
    struct text name;
    text_init(&name);
    err = security_kerberos_rules_apply(rules, SLICE_LITERAL("R"),
                                        slice_make(data + rest, MIN(size - rest, (size_t)200)),
                                        &name, &diag);
    CHECK(err == ERR_OK || err == ERR_NOT_FOUND);
    CHECK(err != ERR_OK || name.size == 0 || !memchr(name.data, '@', name.size));
    text_deinit(&name);
    return 0;
}
