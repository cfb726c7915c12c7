// Signs requests. libcurl 7.88 can sign too, but not a key with '=' or an unsorted query.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/sign.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "lib/base/date.h"
#include "lib/base/hex.h"
#include "lib/base/percent.h"
#include "lib/http/head.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

void s3_sign_encode(struct text *out, struct slice text, bool keeps_slashes)
{
    percent_add(out, text, keeps_slashes ? PERCENT_UNRESERVED "/" : PERCENT_UNRESERVED);
}

static void add_names(struct text *out, struct slice headers)
{
    const char *separator = "";
    for (struct slice line, name; http_head_cut(&headers, "\n", &line); separator = ";")
        if (http_head_cut(&line, ":", &name))
            text_add_format(out, "%s%.*s", separator, (int)name.size, (const char *)name.data);
}

/* Derives the signing key from the parts of the scope, and signs the text with it. */
static bool compute(const struct s3_secret *secret, const char *scope, struct slice text,
                    uint8_t out[SHA256_DIGEST_LENGTH])
{
    uint8_t key[sizeof("AWS4") + sizeof(secret->key)];
    int size = snprintf((char *)key, sizeof(key), "AWS4%s", secret->key);
    bool is_done = true;
    for (const char *part = scope; is_done && *part; size = SHA256_DIGEST_LENGTH) {
        size_t part_size = strcspn(part, "/");
        is_done = HMAC(EVP_sha256(), key, size, (const uint8_t *)part, part_size, out, NULL);
        memcpy(key, out, SHA256_DIGEST_LENGTH);
        part += part_size + (part[part_size] == '/');
    }
    is_done = is_done && HMAC(EVP_sha256(), key, size, text.data, text.size, out, NULL);
    OPENSSL_cleanse(key, sizeof(key));
    return is_done;
}

void s3_sign(struct text *out, const struct s3_sign_request *request,
             const struct s3_secret *secret)
{
    const struct date date = date_of(request->time_ms);
    char stamp[DATE_TEXT_SIZE], scope[128];
    uint8_t digest[SHA256_DIGEST_LENGTH] = {0};
    struct text names = {0}, text = {0};
    CHECK(out->size == 0);
    (void)snprintf(stamp, sizeof(stamp), "%04d%02d%02dT%02d%02d%02dZ", (int)date.year, date.month,
                   date.day, date.hour, date.minute, date.second);
    (void)snprintf(scope, sizeof(scope), "%.8s/%s/s3/aws4_request", stamp, request->region);
    text_add_format(out, "%shost:%.*s\n%sx-amz-content-sha256:%s\nx-amz-date:%s\n",
                    request->before_host, (int)request->host.size, request->host.data,
                    request->after_host, request->payload_hash, stamp);
    if (secret->token[0])
        text_add_format(out, "x-amz-security-token:%s\n", secret->token);
    add_names(&names, text_slice(out));

    const struct slice parts[] = {slice_text(request->method), request->path, request->query,
                                  text_slice(out), text_slice(&names)};
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        text_add(&text, parts[i]);
        text_add_text(&text, "\n");
    }
    text_add_text(&text, request->payload_hash);
    out->failed |= text.failed || !SHA256((const uint8_t *)text.data, text.size, digest);

    text_clear(&text);
    text_add_format(&text, ALGORITHM "\n%s\n%s\n", stamp, scope);
    hex_add(&text, slice_make(digest, sizeof(digest)));
    out->failed |=
        names.failed || text.failed || !compute(secret, scope, text_slice(&text), digest);
    text_add_format(out, "authorization:" ALGORITHM " Credential=%s/%s,SignedHeaders=", secret->id,
                    scope);
    text_add(out, text_slice(&names));
    text_add_text(out, ",Signature=");
    hex_add(out, slice_make(digest, sizeof(digest)));
    text_add_text(out, "\n");
    text_deinit(&names);
    text_deinit(&text);
}
