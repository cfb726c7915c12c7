// The methods const, last and hash, for scalars of any format.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/walk.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <openssl/evp.h>

#include "lib/base/hex.h"

#define HASH_SIZE 16 /* of the 32 bytes of HMAC-SHA-256 */

static bool constant_replace(struct slice constant, struct mask_scalar *scalar)
{
    scalar->text = constant;
    switch (scalar->kind) {
    case MASK_SCALAR_TEXT:
        return true;
    case MASK_SCALAR_REAL:
        return text_parse_double(constant, &scalar->real);
    case MASK_SCALAR_BOOLEAN:
        scalar->integer = slice_equal_text(constant, "true");
        return scalar->integer || slice_equal_text(constant, "false");
    default:
        return text_parse_i64(constant, &scalar->integer) &&
               (scalar->kind == MASK_SCALAR_INT64 || scalar->integer == (int32_t)scalar->integer);
    }
}

static bool last_replace(struct mask_walk *walk, size_t count, struct mask_scalar *scalar)
{
    struct slice text = scalar->text;
    size_t start = text.size;
    if (scalar->kind != MASK_SCALAR_TEXT || !text_is_utf8(text))
        return false;
    while (start > 0 && count > 0)
        count -= (text.data[--start] & 0xc0) != 0x80;
    text_add_text(&walk->result, "****");
    if (start > 0)
        text_add(&walk->result, slice_make(text.data + start, text.size - start));
    scalar->text = text_slice(&walk->result);
    return true;
}

static bool hash_replace(struct mask_walk *walk, struct mask_scalar *scalar)
{
    uint8_t digest[2 * HASH_SIZE];
    size_t size;
    if (scalar->kind == MASK_SCALAR_REAL || scalar->kind == MASK_SCALAR_BOOLEAN)
        return false;
    if (!EVP_MAC_init(walk->mac, NULL, 0, NULL) ||
        !EVP_MAC_update(walk->mac, scalar->text.data, scalar->text.size) ||
        !EVP_MAC_final(walk->mac, digest, &size, sizeof(digest))) {
        walk->out->failed = true;
        return false;
    }
    scalar->integer = (int64_t)(be64_get(digest) >> (scalar->kind == MASK_SCALAR_INT32 ? 33 : 1));
    hex_add(&walk->result, slice_make(digest, HASH_SIZE));
    scalar->text = text_slice(&walk->result);
    return true;
}

bool mask_walk_replace(struct mask_walk *walk, const struct mask_node *node,
                       struct mask_scalar *scalar)
{
    bool fits = false;
    text_clear(&walk->result);
    if (node->method == MASK_CONST)
        fits = constant_replace(node->constant, scalar);
    else if (node->method == MASK_LAST)
        fits = last_replace(walk, node->last_count, scalar);
    else if (node->method == MASK_HASH)
        fits = hash_replace(walk, scalar);
    walk->out->failed |= walk->result.failed || walk->input.failed;
    return fits && !walk->out->failed;
}

struct slice mask_walk_digits(struct mask_walk *walk, uint64_t bits, bool is_signed)
{
    bool is_negative = is_signed && bits >> 63;
    text_clear(&walk->input);
    text_add_format(&walk->input, "%s%" PRIu64, is_negative ? "-" : "", is_negative ? -bits : bits);
    return text_slice(&walk->input);
}

void mask_walk_real_add(struct mask_walk *walk, double real, size_t size)
{
    uint8_t bytes[8];
    uint64_t bits;
    uint32_t half_bits;
    float half = fabs(real) <= (double)FLT_MAX ? (float)real : 0;
    memcpy(&bits, &real, sizeof(bits));
    memcpy(&half_bits, &half, sizeof(half_bits));
    le64_put(bytes, size == sizeof(bytes) ? bits : half_bits);
    text_add(walk->out, slice_make(bytes, size));
}
