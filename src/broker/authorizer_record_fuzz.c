// Fuzzes ACL records: a decoded record encodes again to the same bytes.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer_state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct uuid id;
    struct security_acl acl;
    struct text again;
    if (broker_authorizer_record_decode(slice_make(data, size), &id, &acl) != ERR_OK)
        return 0;
    text_init(&again);
    broker_authorizer_record_encode(&id, &acl, &again);
    CHECK(again.failed || slice_equal(text_slice(&again), slice_make(data, size)));
    text_deinit(&again);
    return 0;
}
