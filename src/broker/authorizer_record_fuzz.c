// Fuzzes ACL records: a decoded record encodes again without growing.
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
    CHECK(again.failed || again.size <= size); /* the input may have overlong varints */
    text_deinit(&again);
    return 0;
}
