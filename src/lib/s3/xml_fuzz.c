// Reads any text as a listing. Unescaping must not make a key longer.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size), entry;
    struct text key = {0};
    int64_t time_ms;
    while ((entry = s3_xml_take(&rest, "Contents")).data) {
        text_clear(&key);
        if (s3_xml_unescape(&key, s3_xml_find(entry, "Key")))
            CHECK(key.size < entry.size || entry.size == 0);
        if (s3_xml_time(s3_xml_find(entry, "LastModified"), &time_ms))
            CHECK(time_ms % 1000 == 0);
    }
    text_deinit(&key);
    return 0;
}
