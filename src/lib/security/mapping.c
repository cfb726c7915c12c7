// Reads and applies ssl.principal.mapping.rules.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/mapping.h"

#include <ctype.h>
#include <stdlib.h>

#include "lib/base/regex.h"
#include "lib/security/letter_case.h"

#define RULES_MAX 64
#define RULE      "RULE:"

struct rule {
    struct regex *pattern; /* NULL for DEFAULT */
    char *replacement;
    char to_case; /* 'L', 'U' or 0 */
};

struct security_mapping {
    struct rule rules[RULES_MAX];
    size_t count;
};

/* --- reading ---------------------------------------------------------------------------------- */

static struct slice skip(struct slice rest, size_t size)
{
    return slice_make(rest.data + size, rest.size - size);
}

static struct slice skip_blanks(struct slice rest)
{
    while (rest.size > 0 && isspace(rest.data[0]))
        rest = skip(rest, 1);
    return rest;
}

/* Splits off the text before an unescaped slash and consumes both. Returns false without one. */
static bool take_part(struct slice *rest, struct slice *out)
{
    for (size_t i = 0; i < rest->size; i++) {
        if (rest->data[i] == '\\') {
            i++;
        } else if (rest->data[i] == '/') {
            *out = slice_make(rest->data, i);
            *rest = skip(*rest, i + 1);
            return true;
        }
    }
    return false;
}

static bool takes_word(struct slice *rest, const char *word)
{
    size_t size = strlen(word);
    if (rest->size < size || memcmp(rest->data, word, size) != 0)
        return false;
    *rest = skip(*rest, size);
    return true;
}

static enum err take_rule(struct slice *rest, struct rule *out, struct diag *diag)
{
    struct slice pattern, replacement;
    struct diag why = {""};
    if (takes_word(rest, "DEFAULT"))
        return ERR_OK;
    if (!takes_word(rest, RULE) || !take_part(rest, &pattern) || !take_part(rest, &replacement)) {
        diag_set(diag,
                 "a rule is DEFAULT or RULE:pattern/replacement/, optionally followed by L or U");
        return ERR_INVALID;
    }
    if (rest->size > 0 && (rest->data[0] == 'L' || rest->data[0] == 'U')) {
        out->to_case = (char)rest->data[0];
        *rest = skip(*rest, 1);
    }
    enum err err = regex_new_with_groups(pattern, &out->pattern, &why);
    if (err == ERR_INVALID)
        diag_set(diag, "invalid pattern '%.*s': %s", (int)MIN(pattern.size, (size_t)200),
                 (const char *)pattern.data, why.text);
    if (!err)
        out->replacement = strndup((const char *)replacement.data, replacement.size);
    return err || out->replacement ? err : ERR_NO_MEMORY;
}

static enum err take_all(struct slice rest, struct security_mapping *mapping, struct diag *diag)
{
    rest = skip_blanks(rest);
    do {
        if (mapping->count == RULES_MAX) {
            diag_set(diag, "more than %d rules", RULES_MAX);
            return ERR_INVALID;
        }
        enum err err = take_rule(&rest, &mapping->rules[mapping->count++], diag);
        if (err)
            return err;
        rest = skip_blanks(rest);
        if (rest.size > 0 && !takes_word(&rest, ",")) {
            diag_set(diag, "expected a comma between rules, not '%.*s'",
                     (int)MIN(rest.size, (size_t)40), (const char *)rest.data);
            return ERR_INVALID;
        }
        rest = skip_blanks(rest);
    } while (rest.size > 0);
    return ERR_OK;
}

enum err security_mapping_new(struct slice rules, struct security_mapping **out, struct diag *diag)
{
    struct security_mapping *mapping = calloc(1, sizeof(*mapping));
    if (!mapping)
        return ERR_NO_MEMORY;
    enum err err = take_all(rules.size > 0 ? rules : SLICE_LITERAL("DEFAULT"), mapping, diag);
    if (err)
        security_mapping_free(mapping);
    else
        *out = mapping;
    return err;
}

void security_mapping_free(struct security_mapping *mapping)
{
    for (size_t i = 0; mapping && i < mapping->count; i++) {
        regex_delete(mapping->rules[i].pattern);
        free(mapping->rules[i].replacement);
    }
    free(mapping);
}

/* --- applying --------------------------------------------------------------------------------- */

/* $1 is the first captured group and \$ a dollar sign. A nonexistent group is copied literally. */
static void replace(const struct rule *rule, const struct slice groups[REGEX_GROUPS_MAX],
                    struct text *out)
{
    int group_count = (int)regex_group_count(rule->pattern);
    for (const char *at = rule->replacement; *at; at++) {
        if (*at == '\\' && at[1])
            at++;
        else if (*at == '$' && at[1] >= '0' && at[1] <= '9' && at[1] - '0' <= group_count) {
            text_add(out, groups[*++at - '0']);
            continue;
        }
        text_add(out, slice_make(at, 1));
    }
}

enum err security_mapping_apply(struct security_mapping *mapping, struct slice name,
                                struct text *out)
{
    struct slice groups[REGEX_GROUPS_MAX];
    for (size_t i = 0; i < mapping->count; i++) {
        const struct rule *rule = &mapping->rules[i];
        size_t begin = out->size;
        if (rule->pattern && !regex_groups(rule->pattern, name, groups))
            continue;
        if (rule->pattern)
            replace(rule, groups, out);
        else
            text_add(out, name);
        if (rule->to_case)
            security_letter_case_change(out, begin, rule->to_case == 'U');
        return out->failed ? ERR_NO_MEMORY : ERR_OK;
    }
    return ERR_NOT_FOUND;
}
