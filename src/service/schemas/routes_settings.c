// Compatibility levels and modes, set globally, for a context or for a subject.
// SPDX-License-Identifier: Apache-2.0
#include "service/schemas/call.h"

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
    struct schemas_json *json = NULL;
    text_add_text(call->out, "{");
    schemas_json_write_member(call->out, level_name,
                              slice_text(schemas_rules_level_name(config->level)));
    if (config->json.data && schemas_json_parse(config->json, call->arena, &json) != ERR_OK)
        json = NULL;
    for (const struct schemas_json *member = json ? json->first : NULL; member;
         member = member->next) {
        if (slice_equal_text(member->key, "subject") ||
            slice_equal_text(member->key, "compatibilityLevel"))
            continue;
        text_add_text(call->out, ",");
        schemas_json_write_text(call->out, member->key);
        text_add_text(call->out, ":");
        schemas_json_write(call->out, member, SCHEMAS_JSON_AS_DECIMAL);
    }
    text_add_text(call->out, "}");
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
static void others_write(struct text *out, const struct schemas_json *before)
{
    for (const struct schemas_json *one = before ? before->first : NULL; one; one = one->next) {
        if (is_listed(one->key))
            continue;
        text_add_text(out, out->data[out->size - 1] == '{' ? "" : ",");
        schemas_json_write_text(out, one->key);
        text_add_text(out, ":");
        schemas_json_write(out, one, SCHEMAS_JSON_AS_DECIMAL);
    }
}

/* Returns the setting from the request body, or else from the existing record. */
static const struct schemas_json *setting_find(const struct schemas_json *body,
                                               const struct schemas_json *before, const char *name)
{
    const char *asked = strcmp(name, "compatibilityLevel") == 0 ? "compatibility" : name;
    const struct schemas_json *value = schemas_json_get(body, asked);
    if (!value)
        value = schemas_json_get(before, name);
    return value && value->kind != SCHEMAS_JSON_NULL ? value : NULL;
}

/* Rejects settings that would have no effect. */
static bool body_is_valid(struct schemas_call *call, const struct schemas_json *body)
{
    static const char *const refused[] = {"alias",           "validateFields",
                                          "defaultMetadata", "overrideMetadata",
                                          "defaultRuleSet",  "overrideRuleSet"};
    const struct schemas_json *level = schemas_json_get(body, "compatibility");
    struct slice policy = schemas_json_get_text(body, "compatibilityPolicy");
    enum schemas_level ignored;
    for (size_t i = 0; i < COUNT_OF(refused); i++) {
        const struct schemas_json *value = schemas_json_get(body, refused[i]);
        if (!value || value->kind == SCHEMAS_JSON_NULL || value->kind == SCHEMAS_JSON_FALSE)
            continue;
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_LEVEL, "% is not supported",
                          slice_text(refused[i]));
        return false;
    }
    if (level && level->kind != SCHEMAS_JSON_NULL &&
        (level->kind != SCHEMAS_JSON_STRING || !schemas_rules_level_read(level->text, &ignored))) {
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
    const struct schemas_json *body = schemas_call_body(call);
    if (!body || !body_is_valid(call, body) || !holder_read(call, &name) || !may_change(call, name))
        return;
    const struct schemas_subject *holder = holder_find(call, name);
    struct schemas_json *before = NULL;
    struct text value;
    if (holder && holder->config.json.data &&
        schemas_json_parse(holder->config.json, call->arena, &before) != ERR_OK)
        before = NULL;
    text_init(&value);
    text_add_text(&value, "{");
    if (name.size > 0)
        schemas_json_write_member(&value, "subject", name);
    for (size_t i = 0; i < COUNT_OF(SETTINGS); i++) {
        const struct schemas_json *setting = setting_find(body, before, SETTINGS[i]);
        enum schemas_level level;
        if (!setting)
            continue;
        schemas_json_write_key(&value, SETTINGS[i]);
        if (schemas_rules_level_read(slice_or_empty(setting->text), &level))
            text_add_format(&value, "\"%s\"", schemas_rules_level_name(level));
        else
            schemas_json_write(&value, setting, SCHEMAS_JSON_AS_DECIMAL);
    }
    others_write(&value, before);
    text_add_text(&value, "}");
    call->out->failed |= value.failed;
    schemas_call_write_key(call, "CONFIG", name, text_slice(&value));
    text_deinit(&value);
    schemas_json_write(call->out, body, SCHEMAS_JSON_AS_DECIMAL);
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
    text_add_format(call->out, "{\"mode\":\"%s\"}", schemas_state_mode_name(mode));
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

/* Returns true if the subject (any subject for "") has versions. */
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

void schemas_routes_mode_put(struct schemas_call *call)
{
    struct slice name;
    enum schemas_mode mode;
    struct text value;
    const struct schemas_json *body = schemas_call_body(call);
    if (!body || !holder_read(call, &name))
        return;
    struct slice wanted = slice_or_empty(schemas_json_get_text(body, "mode"));
    if (!schemas_state_mode_read(wanted, &mode)) {
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_MODE,
                          "Invalid mode '%'. Valid values are READWRITE, READONLY, "
                          "READONLY_OVERRIDE and IMPORT",
                          wanted);
        return;
    }
    bool is_forced = schemas_call_flag(call, "force");
    if (mode == SCHEMAS_MODE_IMPORT && !is_forced && has_versions(call, name, false)) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED,
                          "Cannot import since found existing subjects", SLICE_NULL);
        return;
    }
    text_init(&value);
    text_add_text(&value, "{");
    if (name.size > 0)
        schemas_json_write_member(&value, "subject", name);
    text_add_text(&value, "}");
    if (mode == SCHEMAS_MODE_IMPORT && name.size > 0 && has_versions(call, name, true))
        schemas_call_write_key(call, "CLEAR_SUBJECT", name, text_slice(&value));
    value.size--;
    schemas_json_write_member(&value, "mode", slice_text(schemas_state_mode_name(mode)));
    text_add_text(&value, "}");
    call->out->failed |= value.failed;
    schemas_call_write_key(call, "MODE", name, text_slice(&value));
    text_deinit(&value);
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
