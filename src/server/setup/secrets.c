// Passes the controller's credentials from the server to `leatd controller`.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/secrets.h"

#include <errno.h>

#include "lib/os/pipe.h"
#include "server/setup/properties.h"

#define PIPE      "secrets"
#define REFERENCE "${env:LEAT_CONTROLLER_"

bool server_secrets_are_withheld(const struct server_settings *settings)
{
    return settings->encryption.key.kind != SERVER_KEY_NONE &&
           (settings->cluster.controller_tls || settings->cluster.controller_login);
}

static enum err variables_add(const struct server_secrets *secrets, struct text *out,
                              struct diag *diag)
{
    const struct server_files *files = secrets->files;
    const struct server_settings_cluster *cluster = &files->settings->cluster;
    struct text trusted = {0};
    enum err err = ERR_OK;
    if (cluster->controller_tls) {
        text_add_text(out, SERVER_SECRETS_KEYS "=");
        err = server_tls_export(cluster->controller_tls, files->os, out, &trusted, diag);
        text_add(out, slice_make("", 1));
    }
    if (cluster->controller_login) {
        text_add_text(out, SERVER_SECRETS_LOGIN "=");
        server_properties_login(files->settings, &secrets->secret, out);
        text_add(out, slice_make("", 1));
    }
    struct slice tokens = files->settings->token_secret;
    if (tokens.size > 0) /* Java decodes the environment according to the locale */
        text_add_format(out, "LC_ALL=C.UTF-8%c" SERVER_SECRETS_TOKENS "=%.*s%c", 0,
                        (int)tokens.size, (const char *)tokens.data, 0);
    text_deinit(&trusted);
    return out->failed ? ERR_NO_MEMORY : err;
}

static void offer_run(struct core_work *work)
{
    struct server_secrets *secrets = CONTAINER_OF(work, struct server_secrets, work);
    struct text path = {0}, variables = {0};
    text_add_format(&path, "%s/" SERVER_FILES_CONTROLLER "/" PIPE, secrets->files->data_dir);
    int fd = path.failed ? -ENOMEM : os_pipe_open(path.data);
    text_deinit(&path);
    if (fd < 0)
        return;
    enum err err = variables_add(secrets, &variables, &secrets->diag);
    os_pipe_send(fd, err ? SLICE_NULL : text_slice(&variables));
    if (variables.data)
        explicit_bzero(variables.data, variables.size);
    text_deinit(&variables);
}

static void offer_done(struct core *core, struct core_work *work)
{
    struct server_secrets *secrets = CONTAINER_OF(work, struct server_secrets, work);
    secrets->is_working = false;
    if (secrets->diag.text[0])
        log_error(core_logger(core), "setup", "the controller cannot start: %s",
                  secrets->diag.text);
}

void server_secrets_offer(struct server_secrets *secrets, struct core *core,
                          const struct server_node *node)
{
    if (secrets->is_working || !server_secrets_are_withheld(secrets->files->settings) ||
        server_node_lacks_secret(node))
        return;
    secrets->secret = node->secret;
    secrets->is_working = true;
    secrets->diag.text[0] = 0;
    secrets->work = (struct core_work){.run = offer_run, .done = offer_done};
    core_work_submit(core, CORE_LANE_BULK, &secrets->work);
}

int server_secrets_receive(const struct conf_source *source)
{
    struct arena arena;
    struct slice text = SLICE_NULL;
    struct diag ignored; /* Java reports a file that it cannot read */
    arena_init(&arena, 0);
    bool is_needed =
        source->read(source->arg, SERVER_FILES_PROPERTIES, &arena, &text, &ignored) == ERR_OK &&
        text.size > 0 && memmem(text.data, text.size, REFERENCE, strlen(REFERENCE));
    arena_deinit(&arena);
    return is_needed ? os_pipe_receive(PIPE) : 0;
}
