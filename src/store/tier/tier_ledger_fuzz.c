// Merges arbitrary bytes with a valid checksum into a ledger, and encodes that again.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/crc32c.h"
#include "lib/base/endian.h"
#include "store/tier/tier_ledger.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tier_ledger first = {0}, second = {0};
    struct text bytes = {0};
    uint8_t crc[sizeof(uint32_t)];
    le32_put(crc, crc32c(0, data, size));
    text_add(&bytes, slice_make(data, size));
    text_add(&bytes, slice_make(crc, sizeof(crc)));
    if (tier_ledger_merge(&first, text_slice(&bytes)) == ERR_OK) {
        tier_ledger_encode(&first, &bytes);
        CHECK(tier_ledger_merge(&second, text_slice(&bytes)) == ERR_OK);
        CHECK(!tier_ledger_relate(&first, &second).is_ahead);
        CHECK(!tier_ledger_relate(&second, &first).is_ahead);
    }
    tier_ledger_deinit(&first);
    tier_ledger_deinit(&second);
    text_deinit(&bytes);
    return 0;
}
