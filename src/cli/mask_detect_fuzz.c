// Searches arbitrary text for personal data.
// SPDX-License-Identifier: Apache-2.0
#include "cli/mask_detect.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = slice_make(data, size);
    unsigned kinds = cli_mask_detect(text, SLICE_NULL);
    CHECK(!(kinds & CLI_MASK_DETECT_EMAIL) || memchr(data, '@', size) ||
          memmem(data, size, "%40", 3));
    CHECK((cli_mask_detect(text, SLICE_LITERAL("phone")) & kinds) == kinds);
    return 0;
}
