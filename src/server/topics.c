// Has the broker make the topics of the configuration, and says what came of it.
// SPDX-License-Identifier: Apache-2.0
#include "server/topics.h"

#include <stdlib.h>

#include "server/settings/settings_topics.h"
#include "server/state.h"

static void topics_begin(struct server_topics *topics, struct core *core);

static void settings_free(struct server_settings *settings)
{
    if (settings)
        server_settings_deinit(settings);
    free(settings);
}

static void topics_are_over(void *arg)
{
    struct server_topics *topics = arg;
    server_cluster_topics_free(topics->shared);
    topics->shared = NULL;
    topics->is_busy = false;
    settings_free(topics->again);
    topics->again = topics->next;
    topics->next = NULL;
    if (topics->again)
        topics_begin(topics, topics->apply.core);
}

/* Clients do not wait for this part, because the cluster needs the node's listeners to form. */
static void shared_begin(struct server_topics *topics)
{
    struct server *server = CONTAINER_OF(topics, struct server, topics);
    if (!topics->apply.is_partial || topics->next)
        return;
    topics->shared = server_cluster_topics_new(
        &(struct server_cluster_topics_options){.core = topics->apply.core,
                                                .cluster = server->cluster,
                                                .settings = topics->settings,
                                                .is_stopping = &server->draining,
                                                .done = topics_are_over,
                                                .arg = topics});
    if (!topics->shared)
        log_error(server->options.logger, "server",
                  "cannot apply the topics of the configuration to the cluster: %s",
                  err_text(ERR_NO_MEMORY));
}

static void topics_applied(struct broker_plan_apply *apply)
{
    struct server_topics *topics = CONTAINER_OF(apply, struct server_topics, apply);
    struct logger *logger = core_logger(apply->core);
    if (apply->created_count + apply->changed_count > 0)
        log_info(logger, "server", "topics of the configuration applied created=%zu changed=%zu",
                 apply->created_count, apply->changed_count);
    if (apply->err) {
        if (!apply->diag.text[0])
            diag_set(&apply->diag, "%s", err_text(apply->err));
        server_settings_topics_complain(topics->settings, &apply->fault, &apply->diag);
    }
    if (!topics->again)
        topics->done(topics->arg, apply->err ? apply->diag.text : NULL);
    else if (apply->err)
        log_error(logger, "server", "cannot apply all topics of the configuration: %s",
                  apply->diag.text);
    if (!apply->err)
        shared_begin(topics);
    if (!topics->shared)
        topics_are_over(topics);
}

static void topics_run(struct core *core, struct core_task *task)
{
    struct server_topics *topics = CONTAINER_OF(task, struct server_topics, task);
    topics->apply.plan = &topics->settings->plan;
    topics->apply.done = topics_applied;
    broker_plan_apply(core, &topics->apply);
}

/* In a turn of its own, whoever asks. */
static void topics_begin(struct server_topics *topics, struct core *core)
{
    if (topics->again)
        topics->settings = topics->again;
    topics->is_busy = true;
    core_task_init(&topics->task, topics_run);
    core_task_post(core, &topics->task);
}

void server_topics_start(struct server_topics *topics, struct core *core)
{
    topics_begin(topics, core);
}

void server_topics_reload(struct server_topics *topics, struct core *core,
                          struct server_settings *take_settings)
{
    if (topics->is_busy) {
        settings_free(topics->next);
        topics->next = take_settings;
        if (topics->shared)
            server_cluster_topics_cancel(topics->shared);
        return;
    }
    topics->again = take_settings;
    topics_begin(topics, core);
}

void server_topics_close(struct server_topics *topics)
{
    if (topics->is_busy)
        broker_plan_forget(&topics->apply);
    server_cluster_topics_free(topics->shared);
    settings_free(topics->again);
    settings_free(topics->next);
}
