// Fuzzes the parser of data.key.
// SPDX-License-Identifier: Apache-2.0
#include "store/crypt/crypt_key_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct store_crypt_key_file file, again;
    uint8_t key[STORE_CRYPT_KEY_SIZE], bytes[STORE_CRYPT_KEY_FILE_SIZE];
    CHECK(store_crypt_key_file_master(slice_make(data, size)).size <= size);
    if (!store_crypt_key_file_parse(slice_make(data, size), &file))
        return 0;
    CHECK(!store_crypt_key_file_unwrap(&file, SLICE_LITERAL("not the key of any seed"), key));
    store_crypt_key_file_put(&file, bytes);
    CHECK(store_crypt_key_file_parse(slice_make(bytes, sizeof(bytes)), &again));
    CHECK(again.phase == file.phase && !again.has_damaged_copy);
    return 0;
}
