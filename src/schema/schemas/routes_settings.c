// Compatibility levels and modes, set globally, for a context or for a subject.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/call.h"
#include "schema/schemas/masked.h"

/* Reads the subject from the path; "" means the global settings. Returns false after failing the
 * call. */
static bool holder_read(struct schemas_call *call, struct slice *out)
{
    *out = schemas_call_qualify(call, slice_text(""));
    if (call->args[0].data)
        *out = schemas_call_subject(call);
    return out->data != NULL;
}

static const struct schemas_subject *holder_find(struct schemas_call *call, struct slice name)
{
    return schemas_state_subject(call->state, name);
}

static bool may_change(struct schemas_call *call, struct slice name)
{
    enum schemas_mode mode = schemas_state_mode(call->state, name);
    if (mode != SCHEMAS_MODE_READONLY && mode != SCHEMAS_MODE_READONLY_OVERRIDE)
        return true;
    schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED, "Subject % is in read-only mode", name);
    return false;
}

/* --- levels ----------------------------------------------------------------------------------- */

/* Writes the members of a config record as the REST API shows them. */
static void config_write(struct schemas_call *call, const struct schemas_config *config,
                         const char *level_name)
{
    struct json_node *json = NULL;
    json_object(call->json, NULL);
    json_text(call->json, level_name, schemas_rules_level_name(config->level));
    if (config->json.data &&
        json_parse(config->json, JSON_TREE_UNIQUE, call->arena, &json) != ERR_OK)
        json = NULL;
    for (const struct json_node *member = json ? json->first : NULL; member;
         member = member->next) {
        if (slice_equal_text(member->key, "subject") ||
            slice_equal_text(member->key, "compatibilityLevel"))
            continue;
        schemas_json_write_member(call->json, member, SCHEMAS_JSON_AS_DECIMAL);
    }
    json_end(call->json);
}

void schemas_routes_config(struct schemas_call *call)
{
    struct slice name;
    if (!holder_read(call, &name))
        return;
    const struct schemas_subject *holder = holder_find(call, name);
    struct schemas_config config = schemas_state_config(call->state, name);
    if (name.size > 0 && !schemas_call_flag(call, "defaultToGlobal") &&
        (!holder || !holder->config.json.data)) {
        schemas_call_fail(call, SCHEMAS_CODE_NO_LEVEL,
                          "Subject '%' does not have subject-level compatibility configured", name);
        return;
    }
    config_write(call, &config, "compatibilityLevel");
}

/* The settings that a request may contain, in the order used in records. */
static const char *const SETTINGS[] = {"alias",
                                       "normalize",
                                       "validateFields",
                                       "compatibilityLevel",
                                       "compatibilityPolicy",
                                       "compatibilityGroup"};

static bool is_listed(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(SETTINGS); i++)
        if (slice_equal_text(name, SETTINGS[i]))
            return true;
    return slice_equal_text(name, "subject");
}

/* Preserves settings that another registry has written and this server does not know. */
static void others_write(struct json_writer *w, const struct json_node *before)
{
    for (const struct json_node *one = before ? before->first : NULL; one; one = one->next)
        if (!is_listed(one->key))
            schemas_json_write_member(w, one, SCHEMAS_JSON_AS_DECIMAL);
}

/* Returns the setting from the request body, or else from the existing record. */
static const struct json_node *setting_find(const struct json_node *body,
                                            const struct json_node *before, const char *name)
{
    const char *asked = strcmp(name, "compatibilityLevel") == 0 ? "compatibility" : name;
    const struct json_node *value = json_get(body, asked);
    if (!value)
        value = json_get(before, name);
    return value && value->kind != JSON_NULL ? value : NULL;
}

/* Rejects settings that would have no effect. */
static bool body_is_valid(struct schemas_call *call, const struct json_node *body)
{
    static const char *const refused[] = {"alias",           "validateFields",
                                          "defaultMetadata", "overrideMetadata",
                                          "defaultRuleSet",  "overrideRuleSet"};
    const struct json_node *level = json_get(body, "compatibility");
    struct slice policy = json_get_string(body, "compatibilityPolicy");
    enum schemas_level ignored;
    for (size_t i = 0; i < COUNT_OF(refused); i++) {
        const struct json_node *value = json_get(body, refused[i]);
        if (!value || value->kind == JSON_NULL || value->kind == JSON_FALSE)
            continue;
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_LEVEL, "% is not supported",
                          slice_text(refused[i]));
        return false;
    }
    if (level && level->kind != JSON_NULL &&
        (level->kind != JSON_STRING || !schemas_rules_level_read(level->text, &ignored))) {
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_LEVEL,
                          "Invalid compatibility level '%'. Valid values are NONE, BACKWARD, "
                          "FORWARD, FULL, and BACKWARD_TRANSITIVE, FORWARD_TRANSITIVE, "
                          "FULL_TRANSITIVE",
                          slice_or_empty(level->text));
        return false;
    }
    if (policy.data && !slice_equal_text(policy, "STRICT") &&
        !slice_equal_text(policy, "LENIENT")) {
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_LEVEL,
                          "Invalid compatibility policy '%'. Valid values are STRICT and LENIENT",
                          policy);
        return false;
    }
    return true;
}

void schemas_routes_config_put(struct schemas_call *call)
{
    struct slice name;
    const struct json_node *body = schemas_call_body(call);
    if (!body || !body_is_valid(call, body) || !holder_read(call, &name) || !may_change(call, name))
        return;
    const struct schemas_subject *holder = holder_find(call, name);
    struct json_node *before = NULL;
    struct text value;
    struct json_writer *w = JSON_WRITER(&value, JSON_JAVA);
    if (holder && holder->config.json.data &&
        json_parse(holder->config.json, JSON_TREE_UNIQUE, call->arena, &before) != ERR_OK)
        before = NULL;
    text_init(&value);
    json_object(w, NULL);
    json_string_nonempty(w, "subject", name);
    for (size_t i = 0; i < COUNT_OF(SETTINGS); i++) {
        const struct json_node *setting = setting_find(body, before, SETTINGS[i]);
        enum schemas_level level;
        if (!setting)
            continue;
        if (schemas_rules_level_read(slice_or_empty(setting->text), &level))
            json_text(w, SETTINGS[i], schemas_rules_level_name(level));
        else
            schemas_json_write(w, SETTINGS[i], setting, SCHEMAS_JSON_AS_DECIMAL);
    }
    others_write(w, before);
    json_end(w);
    call->out->failed |= value.failed;
    schemas_call_write_key(call, "CONFIG", name, text_slice(&value));
    text_deinit(&value);
    schemas_json_write(call->json, NULL, body, SCHEMAS_JSON_AS_DECIMAL);
}

void schemas_routes_config_delete(struct schemas_call *call)
{
    struct slice name;
    if (!holder_read(call, &name) || !may_change(call, name))
        return;
    const struct schemas_subject *holder = holder_find(call, name);
    struct schemas_config config = schemas_state_config(call->state, name);
    if (name.size > 0 && (!holder || !holder->config.json.data)) {
        schemas_call_fail(call, SCHEMAS_CODE_SUBJECT, "Subject '%' not found.", name);
        return;
    }
    config_write(call, &config, "compatibilityLevel");
    schemas_call_write_key(call, "CONFIG", name, SLICE_NULL);
}

/* --- modes ------------------------------------------------------------------------------------ */

static void mode_write(struct schemas_call *call, enum schemas_mode mode)
{
    json_object(call->json, NULL);
    json_text(call->json, "mode", schemas_state_mode_name(mode));
    json_end(call->json);
}

void schemas_routes_mode(struct schemas_call *call)
{
    struct slice name;
    if (!holder_read(call, &name))
        return;
    const struct schemas_subject *holder = holder_find(call, name);
    if (name.size > 0 && !schemas_call_flag(call, "defaultToGlobal") &&
        (!holder || !holder->mode)) {
        schemas_call_fail(call, SCHEMAS_CODE_NO_MODE,
                          "Subject '%' does not have subject-level mode configured", name);
        return;
    }
    mode_write(call, schemas_state_mode(call->state, name));
}

/* Returns true if the subject (any subject for "") has versions. Soft-deleted versions count only
 * if is_deleted is set. */
static bool has_versions(struct schemas_call *call, struct slice name, bool is_deleted)
{
    const struct schemas_subject *subject;
    size_t position = 0;
    while ((subject = map_next(&call->state->subjects, &position)) != NULL) {
        if (name.size > 0 && !slice_equal(subject->name, name))
            continue;
        if (is_deleted ? subject->count > 0 : schemas_state_latest(subject) != NULL)
            return true;
    }
    return false;
}

/* Queues a record whose value has the subject and, unless it is NULL, the mode. */
static void mode_record_write(struct schemas_call *call, const char *keytype, struct slice subject,
                              const char *mode)
{
    struct text value;
    struct json_writer *w = JSON_WRITER(&value, JSON_JAVA);
    text_init(&value);
    json_object(w, NULL);
    json_string_nonempty(w, "subject", subject);
    if (mode)
        json_text(w, "mode", mode);
    json_end(w);
    call->out->failed |= value.failed;
    schemas_call_write_key(call, keytype, subject, text_slice(&value));
    text_deinit(&value);
}

void schemas_routes_mode_put(struct schemas_call *call)
{
    struct slice name;
    enum schemas_mode mode;
    const struct json_node *body = schemas_call_body(call);
    if (!body || !holder_read(call, &name))
        return;
    struct slice wanted = slice_or_empty(json_get_string(body, "mode"));
    if (!schemas_state_mode_read(wanted, &mode)) {
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_MODE,
                          "Invalid mode '%'. Valid values are READWRITE, READONLY, "
                          "READONLY_OVERRIDE and IMPORT",
                          wanted);
        return;
    }
    if (!schemas_call_may_use(call, mode))
        return;
    bool is_forced = schemas_call_flag(call, "force");
    if (mode == SCHEMAS_MODE_IMPORT && !is_forced && has_versions(call, name, false)) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED,
                          "Cannot import since found existing subjects", SLICE_NULL);
        return;
    }
    if (mode == SCHEMAS_MODE_IMPORT && name.size > 0 && has_versions(call, name, true) &&
        !schemas_masked_needs_deleted(call, name))
        mode_record_write(call, "CLEAR_SUBJECT", name, NULL);
    mode_record_write(call, "MODE", name, schemas_state_mode_name(mode));
    mode_write(call, mode);
}

void schemas_routes_mode_delete(struct schemas_call *call)
{
    struct slice name;
    if (!holder_read(call, &name))
        return;
    const struct schemas_subject *holder = holder_find(call, name);
    if (name.size > 0 && (!holder || !holder->mode)) {
        schemas_call_fail(call, SCHEMAS_CODE_SUBJECT, "Subject '%' not found.", name);
        return;
    }
    mode_write(call, schemas_state_mode(call->state, name));
    schemas_call_write_key(call, "MODE", name, SLICE_NULL);
}
