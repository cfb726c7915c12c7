// Reads and writes the JSON definition of a mask.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/definition.h"

#include "lib/json/json.h"
#include "schema/mask/rules.h"

#define TOPIC_SIZE_MAX 249

static enum err refuse(struct diag *diag, const char *message)
{
    diag_set(diag, "%s", message);
    return ERR_INVALID;
}

static enum err members_check(const struct json_node *root, struct diag *diag)
{
    static const char *const names[] = {"topic",  "prefix",     "rules",
                                        "others", "unparsable", "users"};
    for (const struct json_node *member = root->first; member; member = member->next) {
        size_t i = 0;
        while (i < COUNT_OF(names) && !slice_equal_text(member->key, names[i]))
            i++;
        if (i < COUNT_OF(names) && json_get(root, names[i]) == member)
            continue;
        diag_set(diag, "the definition has %s member '%.*s'",
                 i < COUNT_OF(names) ? "a second" : "the unknown", (int)MIN(member->key.size, 200),
                 (const char *)member->key.data);
        return ERR_INVALID;
    }
    return ERR_OK;
}

static enum err topic_parse(const struct json_node *root, struct mask_definition *out,
                            struct diag *diag)
{
    out->is_prefix = json_get(root, "prefix") != NULL;
    if (out->is_prefix == (json_get(root, "topic") != NULL))
        return refuse(diag, "a mask needs either a topic or a prefix");
    out->topic = json_get_string(root, out->is_prefix ? "prefix" : "topic");
    if (out->topic.size == 0 || out->topic.size > TOPIC_SIZE_MAX)
        return refuse(diag, "the topic or prefix must be a string of 1 to 249 bytes");
    for (size_t i = 0; i < out->topic.size; i++)
        if (out->topic.data[i] <= ' ' || out->topic.data[i] == '*')
            return refuse(diag, "a topic or prefix cannot contain spaces, control characters or *");
    return ERR_OK;
}

/* Reads a member that is absent, `usual` or `other`. */
static enum err choice_parse(const struct json_node *member, const char *usual, const char *other,
                             bool *out_is_other, struct diag *diag)
{
    *out_is_other = json_is(member, JSON_STRING) && slice_equal_text(member->text, other);
    if (!member || *out_is_other || slice_equal_text(member->text, usual))
        return ERR_OK;
    diag_set(diag, "%.*s must be \"%s\" or \"%s\"", (int)member->key.size,
             (const char *)member->key.data, usual, other);
    return ERR_INVALID;
}

static enum err strings_parse(const struct json_node *member, struct arena *arena,
                              const struct slice **out, size_t *out_count, struct diag *diag)
{
    if (!member)
        return ERR_OK;
    struct slice *list = arena_alloc_array(arena, member->count, sizeof(*list));
    size_t count = 0;
    if (!list)
        return ERR_NO_MEMORY;
    for (const struct json_node *one = member->first; json_is(one, JSON_STRING); one = one->next)
        list[count++] = one->text;
    if (member->kind != JSON_ARRAY || count != member->count) {
        diag_set(diag, "%.*s must be an array of strings", (int)member->key.size,
                 (const char *)member->key.data);
        return ERR_INVALID;
    }
    *out = list;
    *out_count = count;
    return ERR_OK;
}

static enum err users_check(const struct mask_definition *definition, struct diag *diag)
{
    for (size_t i = 0; i < definition->user_count; i++) {
        struct slice user = definition->users[i];
        if (user.size == 0 || slice_equal_text(user, "*"))
            return refuse(diag, "a user of a mask must be a name; * is not allowed");
        for (size_t j = 0; j < i; j++)
            if (slice_equal(user, definition->users[j]))
                return refuse(diag, "the definition lists a user twice");
    }
    return ERR_OK;
}

enum err mask_definition_add_rule(struct mask_definition *definition, const char *rule,
                                  struct arena *arena)
{
    struct slice *texts = arena_alloc_array(arena, definition->rule_count + 1, sizeof(*texts));
    if (!texts)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < definition->rule_count; i++)
        texts[i] = definition->rule_texts[i];
    texts[definition->rule_count++] = slice_text(rule);
    definition->rule_texts = texts;
    return ERR_OK;
}

static enum err object_parse(const struct json_node *root, bool is_new, struct arena *arena,
                             struct mask_definition *out, struct diag *diag)
{
    struct mask_rules *rules = arena_alloc(arena, sizeof(*rules));
    bool hides_others = true;
    enum err err = rules ? members_check(root, diag) : ERR_NO_MEMORY;
    if (!err)
        err = topic_parse(root, out, diag);
    if (!err && json_get(root, "others"))
        err = choice_parse(json_get(root, "others"), "keep", "null", &hides_others, diag);
    if (!err)
        err = choice_parse(json_get(root, "unparsable"), "omit", "stop", &out->stops, diag);
    if (!err)
        err = strings_parse(json_get(root, "users"), arena, &out->users, &out->user_count, diag);
    if (!err)
        err = users_check(out, diag);
    if (!err)
        err =
            strings_parse(json_get(root, "rules"), arena, &out->rule_texts, &out->rule_count, diag);
    if (!err)
        err = mask_rules_compile(out, hides_others, arena, rules, diag);
    if (!err && !is_new && !json_get(root, "others") && !rules->key->rule) {
        err = mask_definition_add_rule(out, "key=null", arena);
        err = err ? err : mask_rules_compile(out, hides_others, arena, rules, diag);
    }
    if (err)
        return err;
    out->rules = rules;
    out->key_method = rules->key->method;
    out->needs_hash_key = rules->needs_hash_key;
    return ERR_OK;
}

static enum err text_read(struct slice json, bool is_new, struct arena *arena,
                          struct mask_definition *out, struct diag *diag)
{
    struct mask_definition definition = {0};
    struct json_node *root;
    if (json.size > MASK_DEFINITION_SIZE_MAX)
        return refuse(diag, "the definition of a mask has at most 32767 bytes");
    struct slice copy = arena_copy(arena, slice_or_empty(json));
    enum err err = copy.data ? json_parse(copy, JSON_TREE_VERBATIM, arena, &root) : ERR_NO_MEMORY;
    if (err == ERR_INVALID || (!err && root->kind != JSON_OBJECT))
        return refuse(diag, "the definition of a mask must be a JSON object");
    if (!err)
        err = object_parse(root, is_new, arena, &definition, diag);
    if (!err)
        *out = definition;
    return err;
}

enum err mask_definition_parse(struct slice json, struct arena *arena, struct mask_definition *out,
                               struct diag *diag)
{
    return text_read(json, false, arena, out, diag);
}

enum err mask_definition_parse_new(struct slice json, struct arena *arena,
                                   struct mask_definition *out, struct diag *diag)
{
    return text_read(json, true, arena, out, diag);
}

static void strings_write(struct json_writer *w, const char *key, const struct slice *list,
                          size_t count)
{
    json_array(w, key);
    for (size_t i = 0; i < count; i++)
        json_string(w, NULL, list[i]);
    json_end(w);
}

void mask_definition_write(const struct mask_definition *definition, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, definition->is_prefix ? "prefix" : "topic", definition->topic);
    strings_write(w, "rules", definition->rule_texts, definition->rule_count);
    json_text(w, "others", definition->rules->hides_others ? "null" : "keep");
    json_text(w, "unparsable", definition->stops ? "stop" : "omit");
    strings_write(w, "users", definition->users, definition->user_count);
    json_end(w);
}
