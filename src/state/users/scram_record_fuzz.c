// Fuzz target: a decoded SCRAM record is unchanged after being encoded and decoded again.
// SPDX-License-Identifier: Apache-2.0
#include "state/users/scram_state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct security_scram_keys keys;
    struct slice name;
    struct text text, again;
    if (users_scram_record_decode(slice_make(data, size), &name, &keys))
        return 0;
    text_init(&text);
    text_init(&again);
    users_scram_record_encode(name, &keys, &text);
    CHECK(users_scram_record_decode(text_slice(&text), &name, &keys) == ERR_OK);
    users_scram_record_encode(name, &keys, &again);
    CHECK(slice_equal(text_slice(&text), text_slice(&again)));
    text_deinit(&text);
    text_deinit(&again);
    return 0;
}
