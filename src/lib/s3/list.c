// Lists objects page by page, with ListObjectsV2.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/slice_prefix.h"
#include "lib/s3/request.h"
#include "lib/s3/sign.h"
#include "lib/s3/xml.h"

#define PAGE_SIZE_MAX ((size_t)8 << 20) /* 1,000 keys of 1,024 escaped bytes */

struct pages {
    struct s3_client *client;
    const struct s3_listing *listing;
    struct text query, page, key;
    struct text token; /* of the next page; empty for the first and after the last */
};

static enum err malformed(const struct pages *pages)
{
    diag_set(&pages->client->diag, "the listing of %.300s is incomplete or malformed",
             pages->listing->prefix);
    return ERR_OFFLINE;
}

static void add_key(struct pages *pages, const char *name, const char *key)
{
    text_add_text(&pages->query, name);
    s3_sign_encode(&pages->query, text_slice(&pages->client->prefix), false);
    s3_sign_encode(&pages->query, slice_text(key), false);
}

/* The signature needs the parameters in alphabetical order. */
static enum err fetch_page(struct pages *pages)
{
    const struct s3_listing *listing = pages->listing;
    text_clear(&pages->query);
    if (pages->token.size > 0) {
        text_add_text(&pages->query, "continuation-token=");
        s3_sign_encode(&pages->query, text_slice(&pages->token), false);
        text_add_text(&pages->query, "&");
    }
    text_add_text(&pages->query, listing->has_directories ? "delimiter=%2F&" : "");
    add_key(pages, "list-type=2&prefix=", listing->prefix);
    if (listing->after && pages->token.size == 0)
        add_key(pages, "&start-after=", listing->after);
    struct s3_request request = {
        .query = text_slice(&pages->query),
        .count = &pages->client->counts.lists,
        .exchange = {.method = "GET", .response_size_max = PAGE_SIZE_MAX, .response = &pages->page},
    };
    return pages->query.failed ? ERR_NO_MEMORY : s3_request_send(pages->client, &request);
}

static enum err pass_entries(struct pages *pages, bool is_directory)
{
    struct slice own = text_slice(&pages->client->prefix), rest = text_slice(&pages->page), element;
    enum err err = ERR_OK;
    while (!err &&
           (element = s3_xml_take(&rest, is_directory ? "CommonPrefixes" : "Contents")).data) {
        struct s3_entry entry = {.is_directory = is_directory};
        text_clear(&pages->key);
        if (!s3_xml_unescape(&pages->key, s3_xml_find(element, is_directory ? "Prefix" : "Key")) ||
            pages->key.failed || pages->key.size == 0 ||
            !slice_has_prefix(text_slice(&pages->key), own))
            return malformed(pages);
        entry.key = slice_make(pages->key.data + own.size, pages->key.size - own.size);
        if (!slice_has_prefix_text(entry.key, pages->listing->prefix) ||
            (!is_directory &&
             (!text_parse_u64(s3_xml_find(element, "Size"), &entry.size) ||
              !s3_xml_time(s3_xml_find(element, "LastModified"), &entry.modified_ms))))
            return malformed(pages);
        err = pages->listing->each(pages->listing->arg, &entry);
    }
    return err;
}

/* A truncated page, or a response that is not from a store, must not count as empty. */
static enum err take_token(struct pages *pages)
{
    static const char end[] = "</ListBucketResult>";
    struct slice page = text_slice(&pages->page);
    struct slice is_truncated = s3_xml_find(page, "IsTruncated");
    struct text token = {0};
    bool is_valid = page.size > 0 && memmem(page.data, page.size, end, strlen(end));
    if (!slice_equal_text(is_truncated, "false"))
        is_valid = is_valid && slice_equal_text(is_truncated, "true") &&
                   s3_xml_unescape(&token, s3_xml_find(page, "NextContinuationToken")) &&
                   !token.failed && token.size > 0 &&
                   !slice_equal(text_slice(&token), text_slice(&pages->token));
    text_deinit(&pages->token);
    pages->token = token;
    return is_valid ? ERR_OK : malformed(pages);
}

enum err s3_list(struct s3_client *client, const struct s3_listing *listing)
{
    struct pages pages = {.client = client, .listing = listing};
    enum err err;
    do {
        err = fetch_page(&pages);
        if (err == ERR_NOT_FOUND || err == ERR_TOO_LARGE)
            err = malformed(&pages);
        if (!err)
            err = take_token(&pages);
        if (!err)
            err = pass_entries(&pages, false);
        if (!err)
            err = pass_entries(&pages, true);
    } while (!err && pages.token.size > 0);
    text_deinit(&pages.query);
    text_deinit(&pages.page);
    text_deinit(&pages.key);
    text_deinit(&pages.token);
    return err;
}
