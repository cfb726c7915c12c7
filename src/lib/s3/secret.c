// Parses credentials from files and from the responses of credential services.
// SPDX-License-Identifier: Apache-2.0
#include "lib/s3/secret.h"

#include "lib/base/slice_prefix.h"
#include "lib/base/text_utf8.h"
#include "lib/http/head.h"
#include "lib/json/json.h"
#include "lib/s3/xml.h"

struct slice s3_secret_trim(struct slice text)
{
    while (text.size > 0 && text.data[0] <= ' ')
        text = slice_make(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    return text;
}

bool s3_secret_is_visible(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return false;
    return true;
}

static bool copy(char *out, size_t capacity, struct slice text)
{
    if (text.size >= capacity || !s3_secret_is_visible(text))
        return false;
    if (text.size > 0)
        memcpy(out, text.data, text.size);
    out[text.size] = 0;
    return true;
}

bool s3_secret_set(struct s3_secret *out, struct slice id, struct slice key, struct slice token)
{
    out->expires_ms = INT64_MAX;
    return id.size > 0 && key.size > 0 && copy(out->id, sizeof(out->id), id) &&
           copy(out->key, sizeof(out->key), key) && copy(out->token, sizeof(out->token), token);
}

bool s3_secret_parse_file(struct s3_secret *out, struct slice text, const char *profile)
{
    struct slice id = SLICE_NULL, key = SLICE_NULL, token = SLICE_NULL, name;
    bool is_inside = false;
    size_t at = text.size - text_utf8_skip_mark(text).size;
    for (size_t end = at; at < text.size; at = ++end) {
        while (end < text.size && text.data[end] != '\n' && text.data[end] != '\r')
            end++;
        struct slice line = s3_secret_trim(slice_make(text.data + at, end - at));
        if (slice_has_prefix_text(line, "[") && http_head_cut(&line, "]", &name))
            is_inside =
                slice_equal_text(s3_secret_trim(slice_make(name.data + 1, name.size - 1)), profile);
        else if (is_inside && http_head_cut(&line, "=", &name)) {
            name = s3_secret_trim(name);
            if (http_head_equal(name, "aws_access_key_id"))
                id = s3_secret_trim(line);
            else if (http_head_equal(name, "aws_secret_access_key"))
                key = s3_secret_trim(line);
            else if (http_head_equal(name, "aws_session_token"))
                token = s3_secret_trim(line);
        }
    }
    return s3_secret_set(out, id, key, token);
}

bool s3_secret_parse_json(struct s3_secret *out, struct slice text)
{
    struct arena arena;
    struct json_node *root;
    arena_init(&arena, 0);
    bool is_valid =
        json_parse(text, JSON_TREE_UNIQUE, &arena, &root) == ERR_OK &&
        s3_secret_set(out, json_get_string(root, "AccessKeyId"),
                      json_get_string(root, "SecretAccessKey"), json_get_string(root, "Token")) &&
        (!json_get_string(root, "Expiration").data ||
         s3_xml_time(json_get_string(root, "Expiration"), &out->expires_ms));
    arena_deinit(&arena);
    return is_valid;
}

/* The values are in base64, which needs no escapes. */
bool s3_secret_parse_xml(struct s3_secret *out, struct slice text)
{
    text = s3_xml_find(text, "Credentials");
    return s3_secret_set(out, s3_xml_find(text, "AccessKeyId"),
                         s3_xml_find(text, "SecretAccessKey"), s3_xml_find(text, "SessionToken")) &&
           s3_xml_time(s3_xml_find(text, "Expiration"), &out->expires_ms);
}
