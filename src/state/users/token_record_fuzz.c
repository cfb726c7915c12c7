// Fuzz target: a decoded token record is unchanged after being encoded and decoded again.
// SPDX-License-Identifier: Apache-2.0
#include "state/users/token_state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct users_token token, again;
    struct slice name;
    struct codec_output out;
    size_t count = 0;
    if (users_token_record_decode(slice_make(data, size), &token))
        return 0;
    codec_output_init(&out, INT32_MAX);
    CHECK(users_token_record_encode(&token, &out) == ERR_OK);
    CHECK(users_token_record_decode(slice_make(out.data, out.size), &again) == ERR_OK);
    CHECK(slice_equal(token.id, again.id) && slice_equal(token.renewers, again.renewers) &&
          token.expires_ms == again.expires_ms);
    while (users_token_renewer(&again.renewers, &name))
        count++;
    CHECK(count == token.renewer_count);
    codec_output_deinit(&out);
    return 0;
}
