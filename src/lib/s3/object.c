// Writes, reads and deletes single objects.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>

#include "lib/base/base64.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/text_reserve.h"
#include "lib/s3/request.h"

/* The size of a range may come from a damaged object, so only this much is allocated in advance. */
#define RESERVED_SIZE_MAX ((size_t)4 << 20)

/* Separates an error in reading the body from network errors, which are retried. */
struct upload {
    const struct s3_body *body;
    enum err err;
};

static enum err read_body(void *arg, uint64_t offset, void *data, size_t size)
{
    struct upload *upload = arg;
    const struct s3_body *body = upload->body;
    CHECK(offset + size <= body->size);
    if (body->read)
        upload->err = body->read(body->arg, offset, data, size);
    else
        memcpy(data, (const uint8_t *)body->data + offset, size);
    return upload->err ? ERR_IO : ERR_OK;
}

static enum err compute_md5(struct upload *upload, uint8_t out[S3_MD5_SIZE])
{
    uint8_t block[64 << 10];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_going = context && EVP_DigestInit_ex(context, EVP_md5(), NULL);
    for (uint64_t at = 0; is_going && at < upload->body->size; at += sizeof(block)) {
        size_t size = (size_t)MIN((uint64_t)sizeof(block), upload->body->size - at);
        is_going = !read_body(upload, at, block, size) && EVP_DigestUpdate(context, block, size);
    }
    is_going = is_going && EVP_DigestFinal_ex(context, out, NULL);
    EVP_MD_CTX_free(context);
    return is_going ? ERR_OK : ERR_NO_MEMORY;
}

enum err s3_put(struct s3_client *client, const char *key, const struct s3_body *body)
{
    struct upload upload = {.body = body};
    struct text response = {0};
    uint8_t md5[S3_MD5_SIZE], encoded[32] = {0};
    char header[64];
    enum err err = body->md5 ? ERR_OK : compute_md5(&upload, md5);
    if (!err) {
        base64_write(slice_make(body->md5 ? body->md5 : md5, S3_MD5_SIZE), BASE64_PADDED, encoded);
        (void)snprintf(header, sizeof(header), "content-md5:%s\n", (const char *)encoded);
        struct s3_request request = {
            .key = key,
            .before_host = header,
            .after_host = body->only_if_absent ? "if-none-match:*\n" : NULL,
            .count = &client->counts.puts,
            .exchange = {.method = "PUT",
                         .body_size = body->size,
                         .read = read_body,
                         .read_arg = &upload,
                         .response = &response},
        };
        err = s3_request_send(client, &request);
    }
    text_deinit(&response);
    err = upload.err ? upload.err : err;
    if (upload.err || err == ERR_NO_MEMORY)
        diag_set(&client->diag, "cannot read the data for %.300s: %s", key, err_text(err));
    return err;
}

enum err s3_get(struct s3_client *client, const char *key, size_t size_max, struct text *out)
{
    struct s3_request request = {
        .key = key,
        .count = &client->counts.gets,
        .exchange = {.method = "GET", .response_size_max = size_max, .response = out},
    };
    enum err err = s3_request_send(client, &request);
    if (!err && out->size > size_max) {
        err = ERR_TOO_LARGE;
        diag_set(&client->diag, "GET %.300s: %s", key, err_text(err));
    }
    return err;
}

enum err s3_get_range(struct s3_client *client, const char *key, uint64_t offset, size_t size,
                      struct text *out)
{
    char header[64], start[40];
    CHECK(size > 0 && offset + size > offset);
    (void)snprintf(header, sizeof(header), "range:bytes=%" PRIu64 "-%" PRIu64 "\n", offset,
                   offset + size - 1);
    (void)snprintf(start, sizeof(start), "bytes %" PRIu64 "-", offset);
    struct s3_request request = {
        .key = key,
        .after_host = header,
        .count = &client->counts.gets,
        .exchange = {.method = "GET", .response_size_max = size, .response = out},
    };
    text_reserve(out, MIN(size, RESERVED_SIZE_MAX));
    enum err err = s3_request_send(client, &request);
    if (err && err != ERR_TOO_LARGE)
        return err;
    bool is_placed = request.exchange.status == 206
                         ? slice_has_prefix_text(slice_text(request.exchange.content_range), start)
                         : offset == 0;
    if (err || !is_placed || out->size > size) {
        diag_set(&client->diag, "GET %.300s: the store has not returned the requested range", key);
        return ERR_INVALID;
    }
    if (out->size < size)
        diag_set(&client->diag, "GET %.300s: the object ends at byte %" PRIu64, key,
                 offset + out->size);
    return out->size < size ? ERR_TRUNCATED : ERR_OK;
}

enum err s3_delete(struct s3_client *client, const char *key)
{
    struct text response = {0};
    struct s3_request request = {.key = key,
                                 .count = &client->counts.deletes,
                                 .exchange = {.method = "DELETE", .response = &response}};
    enum err err = s3_request_send(client, &request);
    text_deinit(&response);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}
