// Lists, shows and changes profiles. Secrets are never printed.
// SPDX-License-Identifier: Apache-2.0
#include "cli/profile.h"

#include <limits.h>
#include <stdlib.h>

#include "cli/client/client.h"
#include "cli/client/profiles.h"
#include "cli/term/doc.h"
#include "cli/user.h"

#define HIDDEN          "(hidden)"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* --- showing ---------------------------------------------------------------------------------- */

static struct slice shown(struct cli *cli, const struct json_node *setting)
{
    const char *text = cli_string(cli, setting->text);
    const char *at = strrchr(text, '@');
    const char *scheme = strstr(text, "://");
    if (cli_profiles_is_secret(setting->key))
        return SLICE_LITERAL(HIDDEN);
    if (!at || (!cli_profiles_is_address(setting->key) && !scheme))
        return setting->text;
    int size = scheme && scheme < at ? (int)(scheme + 3 - text) : 0;
    return slice_text(cli_words(cli, "%.*s" HIDDEN "%s", size, text, at));
}

enum cli_exit cli_profile_list(struct cli *cli)
{
    struct cli_profiles profiles;
    enum cli_exit result = cli_profiles_load(cli, false, &profiles);
    if (result)
        return result;
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "There are no profiles; leat profile create NAME -b HOST:PORT creates one.";
    for (const struct json_node *one = profiles.list->first; one; one = one->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "profile", one->key);
        cli_doc_add(cli, row, "current", CLI_DOC_BOOL,
                    slice_equal_text(one->key, cli_profiles_selected(cli, &profiles)));
        cli_doc_add_text(cli, row, "bootstrap", shown(cli, json_get(one, "bootstrap")));
        cli_doc_add_text(cli, row, "user", json_get_string(one, "sasl.username"));
    }
    return cli_doc_print(cli, list);
}

enum cli_exit cli_profile_show(struct cli *cli)
{
    struct cli_profiles profiles;
    struct json_node *profile;
    enum cli_exit result = cli_profiles_load(cli, false, &profiles);
    if (result)
        return result;
    const char *name =
        cli->argument_count > 0 ? cli->arguments[0] : cli_profiles_selected(cli, &profiles);
    if (!*name)
        return cli_fail(cli, CLI_NOT_FOUND, "leat profile use NAME selects one",
                        "no profile is selected");
    result = cli_profiles_find(cli, &profiles, name, &profile);
    if (result)
        return result;
    struct cli_doc *list = cli_doc_list(cli);
    for (const struct json_node *setting = profile->first; setting; setting = setting->next) {
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "setting", setting->key);
        cli_doc_add_text(cli, row, "value", shown(cli, setting));
    }
    return cli_doc_print(cli, list);
}

/* --- changing --------------------------------------------------------------------------------- */

/* Replaces or adds the member with the key of `member`; removes it if `member` is null in kind. */
static struct json_node *member_put(struct cli *cli, struct json_node *object,
                                    struct json_node member)
{
    struct json_node **place = &object->first;
    while (*place && !slice_equal((*place)->key, member.key))
        place = &(*place)->next;
    member.next = *place ? (*place)->next : NULL;
    *place = member.kind == JSON_NULL
                 ? member.next
                 : memcpy(cli_alloc(cli, 1, sizeof(member)), &member, sizeof(member));
    return *place;
}

/* Lets librdkafka reject an unknown setting or an invalid value. */
static enum cli_exit property_check(struct cli *cli, const char *key, const char *value)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    enum cli_exit result = cli_client_set(cli, &conf, key, value);
    if (conf)
        rd_kafka_conf_destroy(conf);
    return result;
}

static enum cli_exit setting_put(struct cli *cli, struct json_node *profile, const char *text)
{
    const char *value = strchr(text, '=');
    if (!value || value == text) /* the text may be a password */
        return cli_fail(cli, CLI_USAGE, "for example bootstrap=HOST:PORT or sasl.password=-",
                        "a setting does not have the form KEY=VALUE");
    const char *key = cli_string(cli, slice_make(text, (size_t)(value++ - text)));
    enum cli_exit result = CLI_OK;
    if (strcmp(key, "bootstrap.servers") == 0 || strcmp(key, "metadata.broker.list") == 0)
        key = "bootstrap";
    if (strcmp(value, "-") == 0) {
        char *secret = cli_alloc(cli, CLI_USER_PASSWORD_SIZE_MAX, 1);
        result = cli_user_read_password(cli, secret);
        value = secret;
    }
    /* A profile is used from any directory. */
    const char *path =
        strstr(key, ".location") ? realpath(value, cli_alloc(cli, PATH_MAX, 1)) : NULL;
    if (!result && !text_is_utf8(slice_text(path ? path : value)))
        result = cli_fail(cli, CLI_USAGE, NULL, "the value of %s is not UTF-8", key);
    if (!result && *value && !cli_profiles_is_address(slice_text(key)))
        result = property_check(cli, key, value);
    (void)member_put(cli, profile,
                     (struct json_node){.kind = *value ? JSON_STRING : JSON_NULL,
                                        .key = slice_text(key),
                                        .text = slice_text(path ? path : value)});
    return result;
}

/* Applies the address flags, -X and the arguments after the name, and saves the file. */
static enum cli_exit settings_save(struct cli *cli, const struct cli_profiles *profiles,
                                   struct json_node *profile)
{
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; !result && i < cli->flags.count; i++) {
        const char *name = cli_flags_row(cli->flags.given[i].flag)->name;
        const char *value = cli->flags.given[i].value;
        if (cli->flags.given[i].flag == CLI_FLAG_PROPERTY)
            result = setting_put(cli, profile, value);
        else if (cli_profiles_is_address(slice_text(name)))
            result = setting_put(cli, profile, cli_words(cli, "%s=%s", name, value));
    }
    for (size_t i = 1; !result && i < cli->argument_count; i++)
        result = setting_put(cli, profile, cli->arguments[i]);
    if (!result && !json_get(profile, "bootstrap"))
        result = cli_fail(cli, CLI_USAGE, "add -b HOST:PORT", "a profile needs a bootstrap server");
    return result ? result : cli_profiles_save(cli, profiles);
}

enum cli_exit cli_profile_create(struct cli *cli)
{
    struct cli_profiles profiles;
    const char *name = cli->arguments[0];
    if (!*name || name[strspn(name, NAME_CHARACTERS)] || strcmp(name, "none") == 0)
        return cli_fail(cli, CLI_USAGE, "use letters, digits, '.', '_' and '-', but not 'none'",
                        "the name of the profile is not valid");
    enum cli_exit result = cli_profiles_load(cli, true, &profiles);
    if (result)
        return result;
    if (json_get(profiles.list, name))
        return cli_fail(cli, CLI_FAILED, "leat profile set changes a profile",
                        "profile %s already exists", name);
    struct json_node profile = {.kind = JSON_OBJECT, .key = slice_text(name)};
    result = settings_save(cli, &profiles, member_put(cli, profiles.list, profile));
    if (!result)
        cli_note(cli, "Created profile %s. Select it with leat profile use %s.", name, name);
    return result;
}

enum cli_exit cli_profile_set(struct cli *cli)
{
    struct cli_profiles profiles;
    struct json_node *profile;
    enum cli_exit result = cli_profiles_load(cli, true, &profiles);
    if (!result)
        result = cli_profiles_find(cli, &profiles, cli->arguments[0], &profile);
    if (!result)
        result = settings_save(cli, &profiles, profile);
    if (!result)
        cli_note(cli, "Changed profile %s.", cli->arguments[0]);
    return result;
}

enum cli_exit cli_profile_use(struct cli *cli)
{
    struct cli_profiles profiles;
    struct json_node *profile = NULL;
    const char *name = cli->arguments[0];
    enum cli_exit result = cli_profiles_load(cli, true, &profiles);
    if (!result && strcmp(name, "none") != 0)
        result = cli_profiles_find(cli, &profiles, name, &profile);
    profiles.current = profile ? name : "";
    if (!result)
        result = cli_profiles_save(cli, &profiles);
    if (!result && profile)
        cli_note(cli, "Selected profile %s.", name);
    else if (!result)
        cli_note(cli, "No profile is selected.");
    return result;
}

enum cli_exit cli_profile_delete(struct cli *cli)
{
    struct cli_profiles profiles;
    struct json_node *profile;
    const char *name = cli->arguments[0];
    enum cli_exit result = cli_profiles_load(cli, true, &profiles);
    if (!result)
        result = cli_profiles_find(cli, &profiles, name, &profile);
    if (result || !cli_proceed(cli, cli_words(cli, "delete profile %s", name), &result))
        return result;
    (void)member_put(cli, profiles.list,
                     (struct json_node){.kind = JSON_NULL, .key = profile->key});
    if (strcmp(profiles.current, name) == 0)
        profiles.current = "";
    result = cli_profiles_save(cli, &profiles);
    if (!result)
        cli_note(cli, "Deleted profile %s.", name);
    return result;
}
