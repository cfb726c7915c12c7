// Encodes WebSocket frame headers, and applies the mask eight bytes at a time.
// SPDX-License-Identifier: Apache-2.0
//
//  bit  7 6 5 4 3 2 1 0
//       F R R R opcode    F: final; R: reserved, the first bit marks a compressed message
//       M size            M: masked; size 126: a 2-byte size follows, 127: an 8-byte size
//       [size] [mask: 4]  payload
#include "lib/wire/websocket.h"

#include "lib/base/endian.h"

#define FINAL      0x80
#define COMPRESSED 0x40
#define RESERVED   0x30
#define MASKED     0x80
#define SIZE_2     126
#define SIZE_8     127

size_t wire_websocket_head_size(const uint8_t first[2])
{
    unsigned size = first[1] & 0x7f;
    return 2u + (size == SIZE_2 ? 2 : size == SIZE_8 ? 8 : 0) + (first[1] & MASKED ? 4 : 0);
}

void wire_websocket_head_read(const uint8_t *bytes, struct wire_websocket_head *out)
{
    const uint8_t *at = bytes + 2;
    *out = (struct wire_websocket_head){
        .opcode = bytes[0] & 0x0f,
        .is_final = bytes[0] & FINAL,
        .is_compressed = bytes[0] & COMPRESSED,
        .has_reserved = bytes[0] & RESERVED,
        .is_masked = bytes[1] & MASKED,
        .size = bytes[1] & 0x7f,
    };
    if (out->size == SIZE_2) {
        out->size = be16_get(at);
        at += 2;
    } else if (out->size == SIZE_8) {
        out->size = be64_get(at);
        at += 8;
    }
    if (out->is_masked)
        memcpy(out->mask, at, sizeof(out->mask));
}

size_t wire_websocket_head_write(const struct wire_websocket_head *head,
                                 uint8_t out[WIRE_WEBSOCKET_SERVER_HEAD_MAX])
{
    out[0] = (uint8_t)(head->opcode | (head->is_final ? FINAL : 0) |
                       (head->is_compressed ? COMPRESSED : 0));
    if (head->size < SIZE_2) {
        out[1] = (uint8_t)head->size;
        return 2;
    }
    if (head->size <= UINT16_MAX) {
        out[1] = SIZE_2;
        be16_put(out + 2, (uint16_t)head->size);
        return 4;
    }
    out[1] = SIZE_8;
    be64_put(out + 2, head->size);
    return 10;
}

size_t wire_websocket_head_add_mask(uint8_t head[WIRE_WEBSOCKET_HEAD_MAX], size_t size,
                                    const uint8_t mask[4])
{
    head[1] |= MASKED;
    memcpy(head + size, mask, 4);
    return size + 4;
}

void wire_websocket_mask(const uint8_t mask[4], uint64_t at, const uint8_t *in, uint8_t *out,
                         size_t size)
{
    uint8_t turned[8];
    uint64_t key;
    size_t i = 0;
    for (unsigned j = 0; j < sizeof(turned); j++)
        turned[j] = mask[(at + j) & 3];
    memcpy(&key, turned, sizeof(key));
    /* Read each block before writing it, because out may begin less than a block before in. */
    for (; i + 4 * sizeof(key) <= size; i += 4 * sizeof(key)) {
        uint64_t block[4];
        memcpy(block, in + i, sizeof(block));
        for (unsigned j = 0; j < COUNT_OF(block); j++)
            block[j] ^= key;
        memcpy(out + i, block, sizeof(block));
    }
    for (; i < size; i++)
        out[i] = in[i] ^ turned[i & 7];
}

bool wire_websocket_status_is_valid(unsigned status)
{
    bool is_defined =
        status >= 1000 && status <= 1014 && status != 1004 && status != 1005 && status != 1006;
    return is_defined || (status >= 3000 && status <= 4999);
}
