// Reads the permissions of a token and fills in the templates of scoped signing keys.
// SPDX-License-Identifier: Apache-2.0
#include <strings.h>

#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/base/text.h"
#include "lib/base/units.h"
#include "lib/security/jwt.h"

#define TEMPLATES_MAX    16 /* in one subject */
#define RESPONSES_MAX    1  /* default, as in nats-server */
#define RESPONSE_TTL_MS  120000
#define SUBJECT_SIZE_MAX 4096

struct expansion {
    const struct security_jwt_names *names;
    struct arena *arena;
    struct security_rule *rules;
    size_t capacity;
    size_t count;
    bool is_deny; /* a subject that cannot be expanded fails the login */
    bool allows_queue;
};

static const char no_memory[] = "out of memory";

static bool is_usable(struct slice value)
{
    for (size_t i = 0; i < value.size; i++)
        if (value.data[i] <= ' ' || strchr("*>{}", value.data[i]))
            return false;
    return value.size > 0;
}

/* Adds a rule of the form "subject" or "subject queue". */
static const char *add_rule(struct expansion *to, struct slice text)
{
    const uint8_t *space = text.size > 0 ? memchr(text.data, ' ', text.size) : NULL;
    struct security_rule rule = {.subject = text};
    if (space && to->allows_queue) {
        rule.subject.size = (size_t)(space - text.data);
        while (space < text.data + text.size && *space == ' ')
            space++;
        rule.queue = slice_make(space, (size_t)(text.data + text.size - space));
    }
    if (!subject_is_valid(rule.subject) || (rule.queue.data && !subject_is_valid(rule.queue)))
        return to->is_deny || !to->names ? "a permission is not a valid subject" : NULL;
    if (to->count == SECURITY_JWT_SUBJECTS_MAX)
        return "the templates produce too many subjects";
    if (to->count == to->capacity) {
        size_t capacity = MAX(to->capacity * 2, (size_t)8);
        struct security_rule *rules = arena_alloc_array(to->arena, capacity, sizeof(*rules));
        if (!rules)
            return no_memory;
        if (to->count > 0)
            memcpy(rules, to->rules, to->count * sizeof(*rules));
        to->rules = rules;
        to->capacity = capacity;
    }
    to->rules[to->count++] = rule;
    return NULL;
}

/* --- templates -------------------------------------------------------------------------------- */

static bool is_named(struct slice text, const char *name)
{
    return text.size == strlen(name) && slice_has_prefix_nocase(text, name);
}

/* Returns the template's value with this index, or a null slice if it has fewer values. */
static struct slice value_of(const struct security_jwt_names *names, struct slice template,
                             size_t number)
{
    const struct security_jwt *user = names->user;
    const struct security_jwt *account = names->account;
    struct slice only = SLICE_NULL;
    if (is_named(template, "name()"))
        only = user->name;
    else if (is_named(template, "subject()"))
        only = user->subject;
    else if (is_named(template, "account-name()"))
        only = account->name;
    else if (is_named(template, "account-subject()"))
        only = account->subject;
    if (only.data)
        return number == 0 ? only : SLICE_NULL;
    bool is_account = slice_has_prefix_nocase(template, "account-tag(");
    size_t start = is_account ? strlen("account-tag(") : strlen("tag(");
    if (!(is_account || slice_has_prefix_nocase(template, "tag(")) ||
        template.data[template.size - 1] != ')')
        return SLICE_NULL;
    struct slice tag = slice_make(template.data + start, template.size - start - 1);
    const struct json_node *tags = json_get(is_account ? account->nats : user->nats, "tags");
    for (const struct json_node *at = tags ? tags->first : NULL; at; at = at->next) {
        if (at->text.size <= tag.size || at->text.data[tag.size] != ':' ||
            strncasecmp((const char *)at->text.data, (const char *)tag.data, tag.size) != 0)
            continue;
        if (number-- == 0)
            return slice_make(at->text.data + tag.size + 1, at->text.size - tag.size - 1);
    }
    return SLICE_NULL;
}

/* Replaces each template in text with value. Returns a null slice if too long or out of memory. */
static struct slice replace(struct expansion *to, struct slice text, struct slice template,
                            struct slice value)
{
    struct text made;
    text_init(&made);
    while (text.size > 0) {
        const uint8_t *at = memmem(text.data, text.size, template.data, template.size);
        size_t size = at ? (size_t)(at - text.data) : text.size;
        text_add(&made, slice_make(text.data, size));
        if (at)
            text_add(&made, value);
        size += at ? template.size : 0;
        text = slice_make(text.data + size, text.size - size);
    }
    struct slice copy = made.failed || made.size > SUBJECT_SIZE_MAX
                            ? SLICE_NULL
                            : arena_copy(to->arena, text_slice(&made));
    text_deinit(&made);
    return copy;
}

static const char *expand(struct expansion *to, struct slice text, unsigned depth)
{
    const uint8_t *start = text.size > 0 ? memmem(text.data, text.size, "{{", 2) : NULL;
    if (!to->names || !start)
        return add_rule(to, text);
    size_t left = (size_t)(text.data + text.size - start);
    const uint8_t *end = memmem(start, left, "}}", 2);
    if (!end || depth == TEMPLATES_MAX)
        return "a template is not valid";
    struct slice whole = slice_make(start, (size_t)(end - start) + 2);
    struct slice name = slice_make(start + 2, whole.size - 4);
    while (name.size > 0 && name.data[name.size - 1] == ' ')
        name.size--;
    while (name.size > 0 && name.data[0] == ' ')
        name = slice_make(name.data + 1, name.size - 1);
    size_t number = 0;
    for (; name.size > 0; number++) {
        struct slice value = value_of(to->names, name, number);
        if (!value.data)
            break;
        if (!is_usable(value)) {
            if (to->is_deny)
                return "a template value is not valid in a subject";
            continue;
        }
        struct slice made = replace(to, text, whole, value);
        const char *why = made.data ? expand(to, made, depth + 1) : no_memory;
        if (why)
            return why;
    }
    bool is_tag =
        slice_has_prefix_nocase(name, "tag(") || slice_has_prefix_nocase(name, "account-tag(");
    return number == 0 && (to->is_deny || !is_tag) ? "a template has no value" : NULL;
}

/* --- permissions ------------------------------------------------------------------------------ */

static const char *read_rules(struct expansion *to, const struct json_node *list,
                              struct security_rules *out)
{
    to->rules = NULL;
    to->count = to->capacity = 0;
    for (const struct json_node *item = list ? list->first : NULL; item; item = item->next) {
        const char *why = expand(to, item->text, 0);
        if (why)
            return why;
    }
    /* An allow list whose templates have no value allows nothing. */
    *out = (struct security_rules){
        .items = to->rules, .count = to->count, .is_set = list && list->first};
    security_permissions_index(out, to->arena);
    return NULL;
}

static void read_responses(const struct json_node *claims, struct security_permissions *out)
{
    const struct json_node *responses = json_get(claims, "resp");
    if (!responses || responses->kind != JSON_OBJECT)
        return;
    int64_t count = json_get_int(responses, "max");
    int64_t ttl_ns = json_get_int(responses, "ttl");
    out->has_responses = true;
    out->responses_max = count ? count : RESPONSES_MAX;
    out->response_ttl_ms = ttl_ns ? ttl_ns / NS_PER_MS_SIGNED : RESPONSE_TTL_MS;
    out->publish_allow.is_set = true;
}

const char *security_jwt_permissions(const struct json_node *claims,
                                     const struct security_jwt_names *names, struct arena *arena,
                                     const struct security_permissions **out)
{
    const struct json_node *publish = json_get(claims, "pub");
    const struct json_node *subscribe = json_get(claims, "sub");
    struct security_permissions *made = arena_alloc_array(arena, 1, sizeof(*made));
    if (!made)
        return no_memory;
    const struct {
        const struct json_node *list;
        struct security_rules *to;
        bool is_deny;
        bool allows_queue;
    } parts[] = {
        {json_get(publish, "allow"), &made->publish_allow, false, false},
        {json_get(publish, "deny"), &made->publish_deny, true, false},
        {json_get(subscribe, "allow"), &made->subscribe_allow, false, true},
        {json_get(subscribe, "deny"), &made->subscribe_deny, true, true},
    };
    bool is_set = false;
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        struct expansion to = {.names = names,
                               .arena = arena,
                               .is_deny = parts[i].is_deny,
                               .allows_queue = parts[i].allows_queue};
        const char *why = read_rules(&to, parts[i].list, parts[i].to);
        if (why)
            return why;
        is_set |= parts[i].to->is_set;
    }
    read_responses(claims, made);
    *out = is_set || made->has_responses ? made : NULL;
    return NULL;
}
