// Parses and names the parts of an ACL.
// SPDX-License-Identifier: Apache-2.0
#include "cli/acl_syntax.h"

#include <ctype.h>

#include "lib/base/slice_prefix.h"
#include "lib/base/text.h"
#include "lib/security/acl_explain.h"

#define ANY           "any"
#define NAME_SIZE_MAX 100 /* longest input quoted in an error message */

const char *cli_acl_syntax_kind(enum security_acl_resource resource)
{
    const char *name = security_acl_resource_name(resource);
    return name ? name : "?";
}

const char *cli_acl_syntax_operation(enum security_acl_operation operation)
{
    const char *name = security_acl_operation_name(operation);
    return name ? name : "?";
}

/* Compares text with word, ignoring case, hyphens and underscores. */
static bool is_word(struct slice text, const char *word)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '-' || text.data[i] == '_')
            continue;
        word += *word == '-';
        if (tolower(text.data[i]) != *word++ || !word[-1])
            return false;
    }
    return text.size > 0 && !*word;
}

static uint32_t find_operation(struct slice text)
{
    if (is_word(text, ANY))
        return UINT32_MAX;
    for (unsigned i = SECURITY_ACL_ALL; i < SECURITY_ACL_OPERATION_END; i++)
        if (is_word(text, cli_acl_syntax_operation((enum security_acl_operation)i)))
            return 1U << i;
    return 0;
}

enum err cli_acl_syntax_operations(struct slice text, uint32_t *out, struct diag *diag)
{
    size_t begin = 0;
    *out = 0;
    for (size_t i = 0; i <= text.size; i++) {
        if (i < text.size && text.data[i] != ',')
            continue;
        struct slice word = slice_make(text.data + begin, i - begin);
        uint32_t found = find_operation(word);
        if (!found) {
            diag_set(diag, "unknown operation '%.*s'", (int)MIN(word.size, NAME_SIZE_MAX),
                     (const char *)word.data);
            return ERR_INVALID;
        }
        *out |= found;
        begin = i + 1;
    }
    return ERR_OK;
}

enum err cli_acl_syntax_resource(struct slice text, bool is_prefix, struct security_acl *out,
                                 struct diag *diag)
{
    const uint8_t *colon = text.size > 0 ? memchr(text.data, ':', text.size) : NULL;
    size_t size = colon ? (size_t)(colon - text.data) : 0;
    if (slice_has_prefix_text(text, SECURITY_ACL_SCHEMAS ":") ||
        slice_has_prefix_text(text, SECURITY_ACL_SUBJECTS))
        colon = NULL; /* the topic resource of a schema subject or a NATS subject */
    out->resource = SECURITY_ACL_TOPIC;
    out->pattern = is_prefix ? SECURITY_ACL_PREFIXED : SECURITY_ACL_LITERAL;
    out->name = colon ? slice_make(colon + 1, text.size - size - 1) : text;
    if (colon) {
        unsigned kind = SECURITY_ACL_TOPIC;
        while (kind < SECURITY_ACL_RESOURCE_END &&
               !is_word(slice_make(text.data, size),
                        cli_acl_syntax_kind((enum security_acl_resource)kind)))
            kind++;
        if (kind == SECURITY_ACL_RESOURCE_END) {
            diag_set(diag, "unknown resource type '%.*s'", (int)MIN(size, NAME_SIZE_MAX),
                     (const char *)text.data);
            return ERR_INVALID;
        }
        out->resource = (enum security_acl_resource)kind;
    }
    if (out->resource == SECURITY_ACL_CLUSTER && out->name.size == 0)
        out->name = SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME);
    if (out->resource == SECURITY_ACL_TOPIC && out->name.size > 1 &&
        memchr(out->name.data, '*', out->name.size)) {
        diag_set(diag, "a topic name cannot contain *; use --prefix to match names by prefix");
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err cli_acl_syntax_check(enum security_acl_resource resource,
                              enum security_acl_operation operation, struct diag *diag)
{
    uint32_t known = security_acl_operations(resource) | 1U << SECURITY_ACL_ALL;
    if (known >> operation & 1)
        return ERR_OK;
    struct text words;
    text_init(&words);
    for (unsigned i = SECURITY_ACL_ALL; i < SECURITY_ACL_OPERATION_END; i++)
        if (known >> i & 1)
            text_add_format(&words, "%s%s", words.size > 0 ? ", " : "",
                            cli_acl_syntax_operation((enum security_acl_operation)i));
    diag_set(diag, "a %s has no operation %s, only %.*s", cli_acl_syntax_kind(resource),
             cli_acl_syntax_operation(operation), (int)words.size,
             words.size > 0 ? (char *)words.data : "");
    text_deinit(&words);
    return ERR_INVALID;
}
