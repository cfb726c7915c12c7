// Reads the super users and the default for resources that have no ACL.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_authorizer.h"

#include "lib/base/text.h"
#include "server/settings/settings_unsupported.h"

#define AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

static bool is_text(const struct conf_value *value)
{
    return value->type != CONF_MAP && value->type != CONF_ARRAY;
}

/* These predecessors of the standard authorizer decide by the same rules. */
static bool is_for_zookeeper(const struct conf_value *value)
{
    return is_text(value) &&
           (slice_equal_text(value->text, "kafka.security.authorizer.AclAuthorizer") ||
            slice_equal_text(value->text, "kafka.security.auth.SimpleAclAuthorizer"));
}

enum err server_settings_authorizer_apply(struct server_settings *settings,
                                          const struct conf_pair *pair, struct diag *diag)
{
    struct server_guard_words *input = &settings->guard_words;
    const struct conf_value *value = &pair->value;
    if (conf_key_equal(pair->key, "super.users")) {
        input->super_users = pair;
    } else if (conf_key_equal(pair->key, "allow.everyone.if.no.acl.found")) {
        input->allows_without = pair;
    } else if (conf_key_equal(pair->key, "authorizer.class.name")) {
        input->is_on = is_text(value) && slice_equal_text(value->text, AUTHORIZER);
        if (is_for_zookeeper(value)) {
            input->is_on = true;
            server_diagnostics_ignored_once(&settings->report, "the ACLs in ZooKeeper",
                                            "the authorizer uses the ACLs in Leat's data "
                                            "directory; create them with kafka-acls.sh or leat acl",
                                            &pair->place);
        }
        if (input->is_on)
            return ERR_OK;
        if (value->type == CONF_STRING && value->text.size == 0)
            return ERR_NOT_FOUND; /* kafka_unsupported.def reports it as ignored */
        return conf_complain(
            diag, &pair->place,
            "authorizer.class.name supports only " AUTHORIZER
            " and AclAuthorizer; without the setting, every client may do everything");
    } else {
        return ERR_NOT_FOUND;
    }
    return is_text(value) ? ERR_OK
                          : conf_complain(diag, &value->place, "%.*s must be a single value",
                                          (int)pair->key.size, (const char *)pair->key.data);
}

/* Parses "User:admin;User:CN=x,O=y". The separator is ';' because certificate names contain
 * commas. */
static enum err read_super_users(struct server_settings *settings, struct slice rest,
                                 struct broker_authorizer_options *authorizer, struct diag *diag)
{
    const struct conf_pair *pair = settings->guard_words.super_users;
    struct slice *users = arena_alloc_array(&settings->arena, rest.size / 2 + 1, sizeof(*users));
    if (!users)
        return ERR_NO_MEMORY;
    while (rest.size > 0) {
        const uint8_t *end = memchr(rest.data, ';', rest.size);
        struct slice user = slice_make(rest.data, end ? (size_t)(end - rest.data) : rest.size);
        size_t used = user.size + (end ? 1 : 0);
        rest = slice_make(rest.data + used, rest.size - used);
        while (user.size > 0 && user.data[0] == ' ')
            user = slice_make(user.data + 1, user.size - 1);
        while (user.size > 0 && user.data[user.size - 1] == ' ')
            user.size--;
        if (user.size == 0)
            continue;
        if (user.size <= 5 || memcmp(user.data, "User:", 5) != 0)
            return conf_complain(diag, &pair->value.place,
                                 "super.users must look like User:admin;User:bob, with "
                                 "semicolons between them, not '%.*s'",
                                 (int)MIN(user.size, (size_t)80), (const char *)user.data);
        users[authorizer->super_user_count++] = user;
    }
    authorizer->super_users = users;
    return ERR_OK;
}

static enum err read_authorizer(struct server_settings *settings, struct diag *diag)
{
    const struct server_guard_words *input = &settings->guard_words;
    struct broker_authorizer_options *authorizer =
        arena_alloc(&settings->arena, sizeof(*authorizer));
    if (!authorizer)
        return ERR_NO_MEMORY;
    *authorizer = (struct broker_authorizer_options){.super_users = NULL};
    if (input->allows_without &&
        !text_parse_bool(input->allows_without->value.text, &authorizer->allows_without))
        return conf_complain(diag, &input->allows_without->value.place,
                             "allow.everyone.if.no.acl.found must be true or false");
    settings->authorizer = authorizer;
    return input->super_users
               ? read_super_users(settings, input->super_users->value.text, authorizer, diag)
               : ERR_OK;
}

enum err server_settings_authorizer_finish(struct server_settings *settings, struct diag *diag)
{
    const struct conf_pair *const others[] = {settings->guard_words.super_users,
                                              settings->guard_words.allows_without};
    if (settings->guard_words.is_on)
        return server_diagnostics_absorb(&settings->report, read_authorizer(settings, diag), diag);
    enum err err = ERR_OK;
    for (size_t i = 0; i < COUNT_OF(others) && !err; i++)
        if (others[i])
            err =
                server_settings_unsupported_apply(server_settings_unsupported_kafka(others[i]->key),
                                                  others[i], "Kafka", &settings->report, diag);
    return err;
}
