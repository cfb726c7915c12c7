// Reads the SASL mechanism, and the user name and password for logins to other nodes.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_login.h"

#include <stdio.h>
#include <strings.h>

#include "server/settings/settings_jaas.h"
#include "server/settings/settings_security.h"

static const char example[] =
    "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"leat\" "
    "password=\"...\";";

static struct slice option_of(const struct security_jaas *jaas, const char *key)
{
    struct slice found = SLICE_NULL;
    for (size_t i = 0; i < jaas->option_count; i++)
        if (slice_equal_text(jaas->options[i].key, key))
            found = jaas->options[i].value;
    return found;
}

/* Returns NULL for an unsupported mechanism. */
static const char *mechanism_find(struct slice name)
{
    static const char *const known[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"};
    for (size_t i = 0; i < COUNT_OF(known); i++)
        if (conf_key_equal(name, known[i]))
            return known[i];
    return NULL;
}

/* Without sasl.jaas.config, the credentials are in the JAAS file or in Bitnami's variables. */
static enum err read_elsewhere(struct server_settings *settings, const char *listener,
                               bool is_controller, struct cluster_login *login, struct diag *diag)
{
    const char *class_end =
        strcmp(login->mechanism, "PLAIN") == 0 ? ".PlainLoginModule" : ".ScramLoginModule";
    const struct conf_pair *name = server_settings_security_get(
        settings, listener, is_controller ? "controller.user" : "inter.broker.user");
    const struct conf_pair *password = server_settings_security_get(
        settings, listener, is_controller ? "controller.password" : "inter.broker.password");
    struct server_jaas_entry entry;
    enum err err = server_settings_jaas_find(settings, listener, class_end, &entry, diag);
    if (err)
        return err;
    login->name = option_of(&entry.module, "username");
    login->password = option_of(&entry.module, "password");
    if (!entry.module.class_name.data && password) {
        login->name =
            name ? name->value.text : slice_text(is_controller ? "controller_user" : "user");
        login->password = password->value.text;
    }
    if (login->name.size == 0 || login->password.size == 0)
        return conf_complain(diag, &settings->cluster.place,
                             "logging in to other nodes needs sasl.jaas.config=%s%s", example,
                             server_settings_jaas_why(settings));
    return ERR_OK;
}

enum err server_settings_login(struct server_settings *settings, const char *listener,
                               const char *mechanism, const struct cluster_login **out,
                               struct diag *diag)
{
    const struct conf_pair *pair = server_settings_security_get(settings, listener, mechanism);
    struct cluster_login *login = arena_alloc(&settings->arena, sizeof(*login));
    struct security_jaas jaas;
    char name[96];
    server_settings_security_use(settings, listener, true);
    if (!login)
        return ERR_NO_MEMORY;
    login->mechanism = pair ? mechanism_find(pair->value.text) : NULL;
    if (!login->mechanism)
        return conf_complain(
            diag, &settings->cluster.place,
            "logging in to other nodes needs PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512: set %s",
            mechanism);
    (void)snprintf(name, sizeof(name), "%s.sasl.jaas.config", login->mechanism);
    pair = server_settings_security_get(settings, listener, name);
    if (!pair)
        pair = server_settings_security_get(settings, listener, "sasl.jaas.config");
    if (!pair) {
        enum err err = read_elsewhere(settings, listener, strstr(mechanism, "controller") != NULL,
                                      login, diag);
        if (!err)
            *out = login;
        return err;
    }
    enum err err = security_jaas_parse(pair->value.text, &settings->arena, &jaas, diag);
    if (err == ERR_NO_MEMORY)
        return err;
    if (!err) {
        login->name = option_of(&jaas, "username");
        login->password = option_of(&jaas, "password");
    }
    if (err || login->name.size == 0 || login->password.size == 0)
        return conf_complain(diag, &pair->value.place,
                             "logging in to other nodes needs a name and a password, as in %s",
                             example);
    *out = login;
    return ERR_OK;
}
