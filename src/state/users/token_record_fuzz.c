// Fuzz target: a decoded token record is unchanged after being encoded and decoded again.
// SPDX-License-Identifier: Apache-2.0
#include "state/users/token_state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct users_token token, again;
    struct slice name;
    struct text text;
    size_t count = 0;
    if (users_token_record_decode(slice_make(data, size), &token))
        return 0;
    text_init(&text);
    users_token_record_encode(&token, &text);
    CHECK(users_token_record_decode(text_slice(&text), &again) == ERR_OK);
    CHECK(slice_equal(token.id, again.id) && slice_equal(token.renewers, again.renewers) &&
          token.expires_ms == again.expires_ms);
    while (users_token_renewer(&again.renewers, &name))
        count++;
    CHECK(count == token.renewer_count);
    text_deinit(&text);
    return 0;
}
