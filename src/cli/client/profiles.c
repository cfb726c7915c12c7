// Reads and writes profiles.json, and keeps a profile's credentials from other servers.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/profiles.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/client/property.h"
#include "cli/term/file.h"
#include "store/disk/replace_file.h"

#define FILE_NAME "profiles.json"

static bool contains(struct slice key, const char *part)
{
    return memmem(key.data, key.size, part, strlen(part)) != NULL;
}

bool cli_profiles_is_address(struct slice key)
{
    return slice_equal_text(key, "bootstrap") || slice_equal_text(key, "http") ||
           slice_equal_text(key, "nats") || slice_equal_text(key, "registry");
}

bool cli_profiles_is_secret(struct slice key)
{
    return contains(key, "pass") || contains(key, "secret") || contains(key, "key.pem") ||
           contains(key, "oauthbearer.config") || contains(key, "jaas");
}

bool cli_profiles_is_credential(struct slice key)
{
    return cli_profiles_is_secret(key) || contains(key, "ssl.key") ||
           contains(key, "ssl.certificate.location") || contains(key, "ssl.certificate.pem") ||
           (contains(key, "sasl.") && !contains(key, "sasl.mechanism"));
}

/* --- the file --------------------------------------------------------------------------------- */

static const char *directory_of(struct cli *cli)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    if (config && config[0] == '/')
        return cli_words(cli, "%s/leat", config);
    return home && home[0] == '/' ? cli_words(cli, "%s/.config/leat", home) : NULL;
}

static enum cli_exit lock(struct cli *cli, const char *directory, int *out)
{
    if (!directory)
        return cli_fail(cli, CLI_FAILED, "set HOME or XDG_CONFIG_HOME",
                        "there is no directory for profiles");
    for (const char *at = directory; *at;) {
        at = strchrnul(at + 1, '/');
        (void)mkdir(cli_string(cli, slice_make(directory, (size_t)(at - directory))), 0700);
    }
    *out = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*out < 0 || flock(*out, LOCK_EX) != 0)
        return cli_fail(cli, CLI_FAILED, NULL, "cannot use %s: %s", directory, strerror(errno));
    return CLI_OK;
}

static bool is_valid(const struct json_node *list)
{
    bool is_good = json_is(list, JSON_OBJECT);
    for (const struct json_node *one = is_good ? list->first : NULL; one; one = one->next) {
        is_good &= json_get_string(one, "bootstrap").size > 0;
        for (const struct json_node *setting = one->first; setting; setting = setting->next)
            is_good &= setting->kind == JSON_STRING;
    }
    return is_good;
}

enum cli_exit cli_profiles_load(struct cli *cli, bool for_change, struct cli_profiles *out)
{
    const char *directory = directory_of(cli);
    struct slice text = SLICE_LITERAL("{\"profiles\":{}}");
    struct json_node *root;
    struct stat status;
    *out = (struct cli_profiles){.current = "", .lock = -1};
    out->path = directory ? cli_words(cli, "%s/" FILE_NAME, directory) : NULL;
    enum cli_exit result = for_change ? lock(cli, directory, &out->lock) : CLI_OK;
    /* Under sudo, HOME may be another user's directory, which cannot be searched. */
    if (!result && out->path && stat(out->path, &status) == 0) {
        if (status.st_mode & 077)
            return cli_fail(cli, CLI_FAILED, cli_words(cli, "run chmod 600 %s", out->path),
                            "%s may hold passwords, but other users have access to it", out->path);
        result = cli_file_load(cli, out->path, NULL, &text);
    } else if (!result && out->path && errno != ENOENT && errno != EACCES && errno != ENOTDIR) {
        result = cli_fail(cli, CLI_FAILED, NULL, "cannot read %s: %s", out->path, strerror(errno));
    }
    if (result)
        return result;
    if (json_parse(text, JSON_TREE_UNIQUE, &cli->arena, &root) ||
        !is_valid(json_get(root, "profiles")))
        return cli_fail(cli, CLI_FAILED,
                        "repair or remove it; each profile has strings, among them \"bootstrap\"",
                        "%s is not a valid file of profiles", out->path);
    out->current = cli_string(cli, json_get_string(root, "current"));
    out->list = (struct json_node *)json_get(root, "profiles");
    return CLI_OK;
}

static void render(const struct cli_profiles *profiles, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PRETTY);
    json_object(w, NULL);
    json_text(w, "current", profiles->current);
    json_object(w, "profiles");
    for (const struct json_node *one = profiles->list->first; one; one = one->next) {
        json_key_string(w, one->key);
        json_object(w, NULL);
        for (const struct json_node *setting = one->first; setting; setting = setting->next) {
            json_key_string(w, setting->key);
            json_string(w, NULL, setting->text);
        }
        json_end(w);
    }
    json_end(w);
    json_end(w);
    text_add_text(out, "\n");
}

enum cli_exit cli_profiles_save(struct cli *cli, const struct cli_profiles *profiles)
{
    struct text text = {0};
    render(profiles, &text);
    if (text.failed)
        cli_out_of_memory();
    enum err err = replace_file_private(
        os_posix(), profiles->path, cli_words(cli, "%s.new", profiles->path), text_slice(&text));
    enum cli_exit result =
        err ? cli_fail(cli, CLI_FAILED, NULL, "cannot write %s: %s", profiles->path, err_text(err))
            : CLI_OK;
    text_deinit(&text);
    return result;
}

enum cli_exit cli_profiles_find(struct cli *cli, const struct cli_profiles *profiles,
                                const char *name, struct json_node **out)
{
    *out = (struct json_node *)json_get(profiles->list, name);
    if (*out)
        return CLI_OK;
    (void)cli_fail(cli, CLI_NOT_FOUND, "leat profile list shows all profiles",
                   "profile '%s' does not exist", name);
    return CLI_NOT_FOUND;
}

/* --- precedence ------------------------------------------------------------------------------- */

const char *cli_profiles_selected(const struct cli *cli, const struct cli_profiles *profiles)
{
    const char *variable = getenv("LEAT_PROFILE");
    const char *name = cli_flags_text(&cli->flags, CLI_FLAG_PROFILE,
                                      variable && *variable ? variable : profiles->current);
    return strcmp(name, "none") == 0 ? "" : name;
}

static bool is_explicit(const struct cli *cli)
{
    return cli->profile && cli_flags_has(&cli->flags, CLI_FLAG_PROFILE);
}

const char *cli_profiles_address(struct cli *cli, enum cli_flag flag, const char *variable)
{
    const char *given =
        cli_flags_text(&cli->flags, flag, is_explicit(cli) ? NULL : getenv(variable));
    struct slice own = json_get_string(cli->profile, cli_flags_row(flag)->name);
    return given && *given ? given : own.size > 0 ? cli_string(cli, own) : NULL;
}

void cli_profiles_guard(struct cli *cli, enum cli_flag flag, const char *address)
{
    const char *key = cli_flags_row(flag)->name;
    bool has_credentials = false;
    if (!cli->profile || is_explicit(cli) || cli->withholds_credentials ||
        (address && slice_equal_text(json_get_string(cli->profile, key), address)))
        return;
    cli->withholds_credentials = true;
    for (const struct json_node *setting = cli->profile->first; setting; setting = setting->next)
        has_credentials |= cli_profiles_is_credential(setting->key);
    const char *name = cli_string(cli, cli->profile->key);
    if (has_credentials)
        cli_note(cli,
                 "Profile %s does not name this %s address, so its credentials are not sent.\n"
                 "To send them, add --profile %s, or run leat profile set %s %s=ADDRESS.",
                 name, key, name, name, key);
}

enum cli_exit cli_profiles_apply(struct cli *cli)
{
    struct cli_profiles profiles;
    struct json_node *profile = NULL;
    enum cli_exit result = cli_profiles_load(cli, false, &profiles);
    const char *name = result ? "" : cli_profiles_selected(cli, &profiles);
    if (*name)
        result = cli_profiles_find(cli, &profiles, name, &profile);
    if (!profile)
        return result;
    cli->profile = profile;
    cli->bootstrap = cli_profiles_address(cli, CLI_FLAG_BOOTSTRAP, "LEAT_BOOTSTRAP");
    if (is_explicit(cli)) {
        cli->properties = NULL;
        return CLI_OK;
    }
    /* librdkafka has two settings that also replace the address. */
    struct slice own = json_get_string(profile, "bootstrap");
    if (slice_equal_text(own, cli->bootstrap) &&
        slice_equal_text(own, cli_property_get(cli, "bootstrap.servers", cli->bootstrap)) &&
        slice_equal_text(own, cli_property_get(cli, "metadata.broker.list", cli->bootstrap)))
        return CLI_OK;
    cli->profile = NULL;
    if (cli->error_is_terminal)
        cli_note(cli, "Profile %s is not used, because it is for another server.", name);
    return CLI_OK;
}
