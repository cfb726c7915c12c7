// Reads and applies sasl.kerberos.principal.to.local.rules.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/kerberos_rules.h"

#include <ctype.h>

#include "lib/base/regex.h"
#include "lib/security/letter_case.h"

#define PARTS_MAX 3 /* realm, first component, second component */
#define SHOWN     ((size_t)200)

struct rule {
    bool is_default;
    size_t part_count; /* components that a principal must have, excluding the realm */
    struct slice format;
    struct slice match; /* null matches any name */
    struct slice from;  /* null if there is no substitution */
    struct slice to;
    bool repeats;
    char to_case; /* 'L', 'U' or 0 */
};

/* --- reading ---------------------------------------------------------------------------------- */

static bool takes(struct slice *rest, const char *word)
{
    size_t size = strlen(word);
    if (rest->size < size || memcmp(rest->data, word, size) != 0)
        return false;
    *rest = slice_make(rest->data + size, rest->size - size);
    return true;
}

/* Splits off the text before `byte` and consumes both. Returns false if `byte` is absent. */
static bool take_until(struct slice *rest, char byte, struct slice *out)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, byte, rest->size) : NULL;
    if (!end)
        return false;
    *out = slice_make(rest->data, (size_t)(end - rest->data));
    *rest = slice_make(end + 1, rest->size - out->size - 1);
    return true;
}

static bool take_rule(struct slice rest, struct rule *out)
{
    struct slice count;
    *out = (struct rule){.is_default = takes(&rest, "DEFAULT")};
    if (!out->is_default) {
        if (!takes(&rest, "RULE:[") || !take_until(&rest, ':', &count) || count.size != 1 ||
            count.data[0] < '1' || count.data[0] >= '0' + PARTS_MAX ||
            !take_until(&rest, ']', &out->format) ||
            (takes(&rest, "(") && !take_until(&rest, ')', &out->match)) ||
            (takes(&rest, "s/") &&
             (!take_until(&rest, '/', &out->from) || !take_until(&rest, '/', &out->to))))
            return false;
        out->part_count = (size_t)(count.data[0] - '0');
        out->repeats = out->from.data && takes(&rest, "g");
    }
    (void)takes(&rest, "/");
    out->to_case = (char)(takes(&rest, "L") ? 'L' : takes(&rest, "U") ? 'U' : 0);
    return rest.size == 0;
}

/* Consumes the next rule of the list and trims it. Returns false at the end. */
static bool next_rule(struct slice *list, struct slice *out)
{
    while (list->size > 0) {
        if (!take_until(list, ',', out)) {
            *out = *list;
            *list = SLICE_NULL;
        }
        while (out->size > 0 && isspace(out->data[0]))
            *out = slice_make(out->data + 1, out->size - 1);
        while (out->size > 0 && isspace(out->data[out->size - 1]))
            out->size--;
        if (out->size > 0)
            return true;
    }
    return false;
}

/* --- patterns --------------------------------------------------------------------------------- */

/* Returns whether the pattern depends on the text before the match, through ^, \A, \b or \B. A
 * substitution with such a pattern is applied only once. */
static bool looks_back(struct slice pattern)
{
    bool is_in_class = false;
    for (size_t i = 0; i < pattern.size; i++) {
        char byte = (char)pattern.data[i];
        if (byte == '\\' && i + 1 < pattern.size) {
            byte = (char)pattern.data[++i];
            if (!is_in_class && (byte == 'b' || byte == 'B' || byte == 'A'))
                return true;
        } else if (byte == '[') {
            is_in_class = true;
            i += i + 1 < pattern.size && pattern.data[i + 1] == '^';
        } else if (byte == ']') {
            is_in_class = false;
        } else if (byte == '^' && !is_in_class) {
            return true;
        }
    }
    return false;
}

/* With is_search, matches anywhere; the first and last group capture the surrounding text. */
static enum err compile(struct slice pattern, bool is_search, struct regex **out, struct diag *diag)
{
    struct diag why = {""};
    struct text text;
    text_init(&text);
    text_add_text(&text, is_search ? "(.*?)(?:" : "");
    text_add(&text, pattern);
    text_add_text(&text, is_search ? ")(.*)" : "");
    enum err err =
        text.failed ? ERR_NO_MEMORY : regex_new_with_groups(text_slice(&text), out, &why);
    text_deinit(&text);
    if (err == ERR_INVALID)
        diag_set(diag, "invalid pattern '%.*s': %s", (int)MIN(pattern.size, SHOWN),
                 (const char *)pattern.data, why.text);
    return err;
}

static enum err check_rule(const struct rule *rule, struct diag *diag)
{
    struct regex *match = NULL, *from = NULL;
    struct slice format = rule->format, text;
    bool is_once = rule->from.size > 0 && rule->from.data[0] == '^' &&
                   !memchr(rule->from.data, '|', rule->from.size);
    if (rule->repeats && !is_once && looks_back(rule->from)) {
        diag_set(diag, "with the g flag, a pattern may look back only with a leading ^");
        return ERR_INVALID;
    }
    while (take_until(&format, '$', &text))
        if (format.size == 0 || format.data[0] < '0' ||
            format.data[0] > '0' + (int)rule->part_count) {
            diag_set(diag, "in a format, $0 is the realm, and $1 to $%zu are the parts of the name",
                     rule->part_count);
            return ERR_INVALID;
        }
    enum err err = rule->match.data ? compile(rule->match, false, &match, diag) : ERR_OK;
    if (!err && rule->from.data)
        err = compile(rule->from, true, &from, diag);
    regex_delete(match);
    regex_delete(from);
    return err;
}

enum err security_kerberos_rules_check(struct slice rules, struct diag *diag)
{
    struct slice text;
    struct rule rule;
    enum err err = ERR_OK;
    while (!err && next_rule(&rules, &text)) {
        if (take_rule(text, &rule)) {
            err = check_rule(&rule, diag);
            continue;
        }
        diag_set(diag, "a rule is DEFAULT or RULE:[1:$1@$0](pattern)s/pattern/text/g/L, not '%.*s'",
                 (int)MIN(text.size, SHOWN), (const char *)text.data);
        err = ERR_INVALID;
    }
    return err;
}

/* --- applying --------------------------------------------------------------------------------- */

/* $1 is the first captured group, and \$ is a literal dollar sign. */
static void add_replacement(const struct rule *rule, const struct slice groups[REGEX_GROUPS_MAX],
                            int group_count, struct text *out)
{
    for (size_t i = 0; i < rule->to.size; i++) {
        uint8_t byte = rule->to.data[i], next = i + 1 < rule->to.size ? rule->to.data[i + 1] : 0;
        if (byte == '$' && next >= '1' && next - '0' <= group_count) {
            text_add(out, groups[next - '0' + 1]);
            i++;
            continue;
        }
        if (byte == '\\' && next)
            byte = rule->to.data[++i];
        text_add(out, slice_make(&byte, 1));
    }
}

static enum err substitute(const struct rule *rule, struct slice text, struct text *out)
{
    struct slice groups[REGEX_GROUPS_MAX];
    struct regex *from = NULL;
    struct diag diag;
    bool repeats = rule->repeats && !looks_back(rule->from);
    enum err err = compile(rule->from, true, &from, &diag);
    while (!err && regex_groups(from, text, groups)) {
        int group_count = (int)regex_group_count(from) - 2;
        struct slice before = groups[1], after = groups[group_count + 2];
        text_add(out, before);
        add_replacement(rule, groups, group_count, out);
        bool is_empty = before.size + after.size == text.size;
        text = after;
        if (!repeats || (is_empty && text.size == 0))
            break;
        if (is_empty) {
            text_add(out, slice_make(text.data, 1));
            text = slice_make(text.data + 1, text.size - 1);
        }
    }
    text_add(out, text);
    regex_delete(from);
    return err;
}

static enum err make_base(const struct rule *rule, const struct slice parts[PARTS_MAX],
                          struct text *out)
{
    struct slice rest = rule->format, text;
    while (take_until(&rest, '$', &text)) {
        text_add(out, text);
        text_add(out, parts[rest.data[0] - '0']);
        rest = slice_make(rest.data + 1, rest.size - 1);
    }
    text_add(out, rest);
    return out->failed ? ERR_NO_MEMORY : ERR_OK;
}

/* Returns ERR_NOT_FOUND if the rule does not match the name. */
static enum err apply_rule(const struct rule *rule, const struct slice parts[PARTS_MAX],
                           struct slice realm, struct text *out)
{
    struct regex *match = NULL;
    struct diag diag;
    struct text base;
    size_t part_count = parts[2].data ? 2 : 1;
    if (rule->is_default) {
        text_add(out, parts[1]);
        return slice_equal(parts[0], realm) ? ERR_OK : ERR_NOT_FOUND;
    }
    if (rule->part_count != part_count)
        return ERR_NOT_FOUND;
    text_init(&base);
    enum err err = make_base(rule, parts, &base);
    if (!err && rule->match.data)
        err = compile(rule->match, false, &match, &diag);
    if (!err && match && !regex_matches(match, text_slice(&base)))
        err = ERR_NOT_FOUND;
    if (!err && rule->from.data)
        err = substitute(rule, text_slice(&base), out);
    else
        text_add(out, text_slice(&base));
    regex_delete(match);
    text_deinit(&base);
    return err;
}

/* Splits "first@REALM" or "first/second@REALM". Rejects names that contain escapes. */
static bool split(struct slice principal, struct slice parts[PARTS_MAX])
{
    struct slice name, rest = principal;
    if (memchr(principal.data, '\\', principal.size) || !take_until(&rest, '@', &name) ||
        memchr(rest.data, '@', rest.size) || memchr(rest.data, '/', rest.size))
        return false;
    parts[0] = rest;
    parts[2] = SLICE_NULL;
    if (!take_until(&name, '/', &parts[1]))
        parts[1] = name;
    else if (memchr(name.data, '/', name.size))
        return false;
    else
        parts[2] = name;
    return true;
}

static enum err refuse(struct slice principal, const char *why, struct diag *diag)
{
    diag_set(diag, "%.*s %s", (int)MIN(principal.size, SHOWN), (const char *)principal.data, why);
    return ERR_NOT_FOUND;
}

enum err security_kerberos_rules_apply(struct slice rules, struct slice realm,
                                       struct slice principal, struct text *out, struct diag *diag)
{
    struct slice parts[PARTS_MAX], text;
    struct rule rule = {.is_default = true};
    struct text name;
    enum err err = ERR_NOT_FOUND;
    if (principal.size == 0 || !split(principal, parts))
        return refuse(principal, "is not of the form name@REALM or name/host@REALM", diag);
    if (rules.size == 0)
        rules = SLICE_LITERAL("DEFAULT");
    text_init(&name);
    while (err == ERR_NOT_FOUND && next_rule(&rules, &text)) {
        text_clear(&name);
        err = take_rule(text, &rule) ? apply_rule(&rule, parts, realm, &name) : ERR_INVALID;
    }
    if (!err && rule.to_case)
        security_letter_case_change(&name, 0, rule.to_case == 'U');
    if (err == ERR_NOT_FOUND)
        (void)refuse(principal, "matches no rule of sasl.kerberos.principal.to.local.rules", diag);
    else if (!err && name.size > 0 &&
             (memchr(name.data, '/', name.size) || memchr(name.data, '@', name.size)))
        err = refuse(principal, "is mapped to a name that contains / or @", diag);
    if (!err)
        text_add(out, text_slice(&name));
    if (!err && (name.failed || out->failed))
        err = ERR_NO_MEMORY;
    text_deinit(&name);
    return err;
}
