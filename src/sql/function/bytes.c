// Digests and base64.
// SPDX-License-Identifier: Apache-2.0
#include <openssl/err.h>
#include <openssl/evp.h>

#include "lib/base/base64.h"
#include "lib/base/hex.h"
#include "sql/function/call.h"

/* OpenSSL knows each digest by the name of its function. */
void function_bytes_digest(struct function_call *call)
{
    struct slice bytes = function_call_text(call, 0);
    uint8_t digest[EVP_MAX_MD_SIZE], text[2 * EVP_MAX_MD_SIZE];
    size_t size = 0;
    if (!function_call_spend(call, bytes.size))
        return;
    if (!EVP_Q_digest(NULL, call->function->name, NULL, bytes.data, bytes.size, digest, &size)) {
        ERR_clear_error();
        function_call_fail(call, "OpenSSL could not compute the digest");
        return;
    }
    size = hex_write(slice_make(digest, size), HEX_LOWER, text);
    function_call_give_text(call, slice_make(text, size));
}

void function_bytes_to_base64(struct function_call *call)
{
    struct slice bytes = function_call_text(call, 0);
    uint8_t *text = call->has_failed ? NULL : sqlite3_malloc64(base64_size(bytes.size) + 1);
    if (text)
        sqlite3_result_text64(call->context, (char *)text, base64_write(bytes, BASE64_PADDED, text),
                              sqlite3_free, SQLITE_UTF8);
    else
        function_call_fail_memory(call);
}

void function_bytes_from_base64(struct function_call *call)
{
    struct slice text = function_call_text(call, 0);
    uint8_t *bytes = call->has_failed ? NULL : sqlite3_malloc64(text.size / 4 * 3 + 2);
    size_t size = 0;
    if (!bytes) {
        function_call_fail_memory(call);
    } else if (base64_read(text, BASE64_PADDED, bytes, &size) ||
               base64_read(text, BASE64_BARE, bytes, &size)) {
        sqlite3_result_blob64(call->context, bytes, size, sqlite3_free);
    } else {
        sqlite3_free(bytes);
        function_call_reject(call, 0, "base64");
    }
}
