// Encodes and decodes data.key, and wraps the data key with the master key.
// SPDX-License-Identifier: Apache-2.0
//
// The file holds one record twice, at offsets 0 and 4096. Numbers are little-endian.
//
//    0   8  "leatkey1"
//    8   1  enum store_crypt_phase
//    9   1  0: AES-256-GCM, 1: ChaCha20-Poly1305
//   10   2  zeros
//   12   4  the number of log directories when a conversion began
//   16   8  the fingerprint of the master key
//   24  12  a random nonce
//   36  32  the encrypted data key
//   68  16  the tag, which also covers bytes 0 to 23
//   84   4  CRC-32C of bytes 0 to 83, which tells damage from a wrong key
//
// The wrapping key and the fingerprint are derived from the master key with HKDF-SHA-256.
#include "store/crypt/crypt_key_file.h"

#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <stdio.h>

#include "lib/base/crc32c.h"
#include "lib/base/endian.h"
#include "lib/base/text.h"
#include "lib/base/text_utf8.h"

#define MAGIC "leatkey1"

enum { AT_PHASE = 8, AT_WRAP = 9, AT_LOGS = 12, AT_FINGERPRINT = 16, AT_NONCE = 24, AT_KEY = 36 };
enum { AT_TAG = 68, AT_CRC = 84, AT_COPY = 4096, FINGERPRINT_SIZE = 8 };
_Static_assert(AT_TAG == AT_KEY + STORE_CRYPT_KEY_SIZE, "the layout of data.key");
_Static_assert(AT_CRC + 4 == STORE_CRYPT_KEY_FILE_RECORD_SIZE, "the layout of data.key");

static bool derive(struct slice master, const char *purpose, uint8_t *out, size_t size)
{
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    bool ok =
        context && EVP_PKEY_derive_init(context) > 0 &&
        EVP_PKEY_CTX_set_hkdf_md(context, EVP_sha256()) > 0 &&
        EVP_PKEY_CTX_set1_hkdf_key(context, master.data, (int)master.size) > 0 &&
        EVP_PKEY_CTX_add1_hkdf_info(context, (const uint8_t *)purpose, (int)strlen(purpose)) > 0 &&
        EVP_PKEY_derive(context, out, &size) > 0;
    EVP_PKEY_CTX_free(context);
    return ok;
}

static struct store_crypt_fingerprint fingerprint_format(const uint8_t bytes[FINGERPRINT_SIZE])
{
    struct store_crypt_fingerprint fingerprint;
    (void)snprintf(fingerprint.text, sizeof(fingerprint.text), "%016llx",
                   (unsigned long long)be64_get(bytes));
    return fingerprint;
}

struct store_crypt_fingerprint store_crypt_key_file_fingerprint(struct slice key)
{
    uint8_t bytes[FINGERPRINT_SIZE];
    return derive(key, "leat fingerprint", bytes, sizeof(bytes))
               ? fingerprint_format(bytes)
               : (struct store_crypt_fingerprint){""};
}

struct slice store_crypt_key_file_master(struct slice contents)
{
    if (!text_is_utf8(contents))
        return contents;
    contents = text_utf8_skip_mark(contents);
    while (contents.size > 0 && memchr(" \t\r\n", contents.data[contents.size - 1], 4))
        contents.size--;
    return contents;
}

static bool record_is_valid(struct slice bytes, size_t offset)
{
    if (bytes.size < offset + STORE_CRYPT_KEY_FILE_RECORD_SIZE)
        return false;
    const uint8_t *record = bytes.data + offset;
    return memcmp(record, MAGIC, AT_PHASE) == 0 &&
           le32_get(record + AT_CRC) == crc32c(0, record, AT_CRC) &&
           record[AT_PHASE] >= STORE_CRYPT_ENCRYPTED &&
           record[AT_PHASE] <= STORE_CRYPT_DECRYPT_RENAME &&
           record[AT_WRAP] <= STORE_CRYPT_WRAP_CHACHA;
}

bool store_crypt_key_file_parse(struct slice bytes, struct store_crypt_key_file *out)
{
    bool has_first = record_is_valid(bytes, 0), has_second = record_is_valid(bytes, AT_COPY);
    if (!has_first && !has_second)
        return false;
    const uint8_t *record = bytes.data + (has_first ? 0 : AT_COPY);
    *out = (struct store_crypt_key_file){
        .phase = record[AT_PHASE],
        .wrap = record[AT_WRAP],
        .log_count = le32_get(record + AT_LOGS),
        .fingerprint = fingerprint_format(record + AT_FINGERPRINT),
        .has_damaged_copy = !has_first || !has_second,
    };
    memcpy(out->record, record, sizeof(out->record));
    return true;
}

/* Encrypts or decrypts the key in the record, and sets or verifies its tag. */
static bool record_run(uint8_t *record, struct slice master, bool is_encrypting)
{
    uint8_t key[STORE_CRYPT_KEY_SIZE], none[1];
    const EVP_CIPHER *cipher =
        record[AT_WRAP] == STORE_CRYPT_WRAP_AES ? EVP_aes_256_gcm() : EVP_chacha20_poly1305();
    const int tag_size = AT_CRC - AT_TAG;
    int size;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool ok = context && derive(master, "leat wrapping key", key, sizeof(key)) &&
              EVP_CipherInit_ex2(context, cipher, key, record + AT_NONCE, is_encrypting, NULL) &&
              EVP_CipherUpdate(context, NULL, &size, record, AT_NONCE) &&
              EVP_CipherUpdate(context, record + AT_KEY, &size, record + AT_KEY, AT_TAG - AT_KEY);
    if (ok && !is_encrypting)
        ok = EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, tag_size, record + AT_TAG) > 0;
    ok = ok && EVP_CipherFinal_ex(context, none, &size) > 0;
    if (ok && is_encrypting)
        ok = EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, tag_size, record + AT_TAG) > 0;
    EVP_CIPHER_CTX_free(context);
    OPENSSL_cleanse(key, sizeof(key));
    return ok;
}

bool store_crypt_key_file_unwrap(const struct store_crypt_key_file *file, struct slice master,
                                 uint8_t out_key[STORE_CRYPT_KEY_SIZE])
{
    uint8_t record[STORE_CRYPT_KEY_FILE_RECORD_SIZE];
    memcpy(record, file->record, sizeof(record));
    bool ok = master.size > 0 && record_run(record, master, false);
    if (ok)
        memcpy(out_key, record + AT_KEY, STORE_CRYPT_KEY_SIZE);
    OPENSSL_cleanse(record, sizeof(record));
    return ok;
}

bool store_crypt_key_file_wrap(struct store_crypt_key_file *file, struct os *os,
                               struct slice master, const uint8_t key[STORE_CRYPT_KEY_SIZE])
{
    uint8_t record[STORE_CRYPT_KEY_FILE_RECORD_SIZE] = MAGIC;
    record[AT_PHASE] = (uint8_t)file->phase;
    record[AT_WRAP] = (uint8_t)file->wrap;
    le32_put(record + AT_LOGS, file->log_count);
    os->ops->random(os, record + AT_NONCE, AT_KEY - AT_NONCE);
    memcpy(record + AT_KEY, key, STORE_CRYPT_KEY_SIZE);
    bool ok = derive(master, "leat fingerprint", record + AT_FINGERPRINT, FINGERPRINT_SIZE) &&
              record_run(record, master, true);
    le32_put(record + AT_CRC, crc32c(0, record, AT_CRC));
    ok = ok && store_crypt_key_file_parse(slice_make(record, sizeof(record)), file);
    file->has_damaged_copy = false;
    OPENSSL_cleanse(record, sizeof(record));
    return ok;
}

void store_crypt_key_file_put(const struct store_crypt_key_file *file,
                              uint8_t out[STORE_CRYPT_KEY_FILE_SIZE])
{
    memset(out, 0, STORE_CRYPT_KEY_FILE_SIZE);
    memcpy(out, file->record, sizeof(file->record));
    memcpy(out + AT_COPY, file->record, sizeof(file->record));
}
