// Reloads the server's certificates; if a file is invalid, the previous certificate stays in use.
// SPDX-License-Identifier: Apache-2.0
#include "server/secure.h"

#include <stdlib.h>

#include "server/keystore.h"
#include "server/sasl.h"

#define LOOK_NS UINT64_C(5000000000) /* interval for polling the files */
#define DAY_MS  INT64_C(86400000)
#define SOON_MS (14 * DAY_MS) /* warn if a certificate expires within this time */

static void check_one(const struct server_tls *tls, struct os *os, struct text *out)
{
    struct security_tls *made = NULL;
    struct diag diag = {""};
    if (!tls)
        return;
    if (server_tls_open(tls, os, &made, &diag) != ERR_OK)
        text_add_format(out, "%s\n", diag.text);
    security_tls_unref(made);
}

void server_secure_check(const struct server_settings *settings, struct os *os, struct text *out)
{
    for (size_t i = 0; i < settings->kafka_listener_count; i++) {
        const struct server_kafka_listener *listener = &settings->kafka_listeners[i];
        check_one(listener->tls, os, out);
        check_one(listener->sasl ? listener->sasl->key_set_tls : NULL, os, out);
    }
    check_one(settings->tls, os, out);
    check_one(settings->websocket.tls, os, out);
}

static struct logger *logger_of(const struct server_secure *secure)
{
    return core_logger(secure->options.core);
}

static void warn_of_end(const struct server_secure *secure, size_t door)
{
    const struct security_tls *tls = secure->doors[door].now;
    int64_t left_ms = security_tls_ends_ms(tls) - core_wall_ms(secure->options.core);
    const char *name = secure->plan->tls[door].name;
    if (left_ms <= 0)
        log_warn(logger_of(secure), "server",
                 "the certificate of %s has expired: clients refuse it", name);
    else if (left_ms < SOON_MS)
        log_warn(logger_of(secure), "server", "the certificate of %s expires in %lld days", name,
                 (long long)(left_ms / DAY_MS));
}

/* --- startup ---------------------------------------------------------------------------------- */

static struct server_secure_plan *plan_new(void)
{
    struct server_secure_plan *plan = calloc(1, sizeof(*plan));
    if (plan)
        arena_init(&plan->arena, 0);
    return plan;
}

static void plan_free(struct server_secure_plan *plan)
{
    if (plan)
        arena_deinit(&plan->arena);
    free(plan);
}

static void look_run(struct core *core, struct core_timer *timer);

enum err server_secure_init(struct server_secure *secure,
                            const struct server_secure_options *options)
{
    *secure = (struct server_secure){.options = *options, .plan = plan_new()};
    core_timer_init(&secure->timer, look_run);
    server_peer_open(&secure->peers, core_reactor(options->core));
    return secure->plan ? ERR_OK : ERR_NO_MEMORY;
}

static enum err plan_door(const struct server_secure *secure, struct server_secure_plan *plan,
                          size_t door, const struct server_tls *from)
{
    enum err err = server_tls_copy(from, &plan->arena, &plan->from[door]);
    if (!err)
        err = server_keystore_adapt(secure->options.core, &plan->from[door], &plan->arena,
                                    &plan->tls[door]);
    struct slice staple = text_slice(&secure->doors[door].staple);
    if (err || staple.size == 0)
        return err;
    plan->tls[door].staple = arena_copy(&plan->arena, staple);
    return plan->tls[door].staple.data ? ERR_OK : ERR_NO_MEMORY;
}

enum err server_secure_add(struct server_secure *secure, const struct server_tls *tls,
                           struct security_tls **out, struct diag *diag)
{
    size_t door = secure->count;
    struct os *os = core_os(secure->options.core);
    struct server_tls *adapted = &secure->plan->tls[door];
    struct diag why = {""};
    CHECK(door < SERVER_SECURE_DOORS_MAX);
    enum err err = plan_door(secure, secure->plan, door, tls);
    if (err)
        return err;
    uint64_t stamp = server_tls_stamp(adapted, os);
    if (server_tls_open(adapted, os, out, &why) != ERR_OK) {
        err = server_tls_open(tls, os, out, diag);
        if (err)
            return err;
        log_error(logger_of(secure), "server", "%s; the configuration's certificate is in use",
                  why.text);
    }
    secure->doors[door] =
        (struct server_secure_door){.now = *out, .stamp = stamp, .stamp_seen = stamp};
    text_init(&secure->doors[door].staple);
    secure->count++;
    warn_of_end(secure, door);
    return ERR_OK;
}

void server_secure_watch(struct server_secure *secure)
{
    struct core *core = secure->options.core;
    if (secure->count > 0)
        core_timer_set(core, &secure->timer, core_now_ns(core) + LOOK_NS);
}

void server_secure_deinit(struct server_secure *secure)
{
    for (size_t i = 0; i < secure->count; i++) {
        security_tls_unref(secure->doors[i].now);
        text_deinit(&secure->doors[i].staple);
    }
    plan_free(secure->plan);
    plan_free(secure->next);
    server_peer_close(&secure->peers);
}

/* --- reload ----------------------------------------------------------------------------------- */

/* Runs on a worker thread. Files are replaced one at a time, so they are loaded only once they are
 * unchanged since the previous poll. */
static void work_run(struct core_work *work)
{
    struct server_secure *secure = CONTAINER_OF(work, struct server_secure, work);
    struct os *os = core_os(secure->options.core);
    for (size_t i = 0; i < secure->count; i++) {
        const struct server_secure_door *door = &secure->doors[i];
        const struct server_tls *tls = &secure->plan->tls[i];
        uint64_t stamp = server_tls_stamp(tls, os);
        secure->made[i].stamp = stamp;
        secure->made[i].tls = NULL;
        secure->made[i].why.text[0] = 0;
        if (secure->is_asked || (stamp != door->stamp && stamp == door->stamp_seen))
            (void)!server_tls_open(tls, os, &secure->made[i].tls, &secure->made[i].why);
    }
}

static void take_made(struct server_secure *secure, size_t i)
{
    struct server_secure_door *door = &secure->doors[i];
    struct security_tls *tls = secure->made[i].tls;
    bool has_failed = secure->made[i].why.text[0];
    door->stamp_seen = secure->made[i].stamp;
    if (tls || has_failed)
        door->stamp = secure->made[i].stamp;
    if (has_failed)
        log_error(logger_of(secure), "server", "%s; the previous certificate stays in use",
                  secure->made[i].why.text);
    if (!tls)
        return;
    security_tls_unref(door->now);
    door->now = tls;
    secure->options.put(secure->options.arg, i, tls);
    if (!secure->is_asked)
        log_info(logger_of(secure), "server", "the certificate of %s was reloaded",
                 secure->plan->tls[i].name);
    warn_of_end(secure, i);
}

static void work_begin(struct server_secure *secure, bool is_asked);

static void work_done(struct core *core, struct core_work *work)
{
    struct server_secure *secure = CONTAINER_OF(work, struct server_secure, work);
    secure->is_working = false;
    for (size_t i = 0; i < secure->count; i++)
        take_made(secure, i);
    if (secure->next)
        work_begin(secure, true);
    else
        server_secure_watch(secure);
}

static void work_begin(struct server_secure *secure, bool is_asked)
{
    if (secure->next) {
        plan_free(secure->plan);
        secure->plan = secure->next;
        secure->next = NULL;
    }
    secure->is_working = true;
    secure->is_asked = is_asked;
    secure->work = (struct core_work){.run = work_run, .done = work_done};
    core_work_submit(secure->options.core, CORE_LANE_BULK, &secure->work);
}

static void look_run(struct core *core, struct core_timer *timer)
{
    work_begin(CONTAINER_OF(timer, struct server_secure, timer), false);
}

static const struct server_tls *find(const struct server_settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->kafka_listener_count; i++) {
        const struct server_tls *tls = settings->kafka_listeners[i].tls;
        if (tls && strcmp(tls->name, name) == 0)
            return tls;
    }
    if (settings->tls && strcmp(settings->tls->name, name) == 0)
        return settings->tls;
    if (settings->websocket.tls && strcmp(settings->websocket.tls->name, name) == 0)
        return settings->websocket.tls;
    return settings->tls && strcmp(settings->http_tls.name, name) == 0 ? &settings->http_tls : NULL;
}

/* If settings is NULL, the current settings are kept. */
static void change(struct server_secure *secure, const struct server_settings *settings)
{
    struct server_secure_plan *plan = plan_new();
    const struct server_secure_plan *before = secure->next ? secure->next : secure->plan;
    enum err err = plan ? ERR_OK : ERR_NO_MEMORY;
    if (secure->count == 0) {
        plan_free(plan);
        return;
    }
    for (size_t i = 0; i < secure->count && !err; i++) {
        const struct server_tls *tls = settings ? find(settings, before->from[i].name) : NULL;
        err = plan_door(secure, plan, i, tls ? tls : &before->from[i]);
    }
    if (err) {
        log_error(logger_of(secure), "server", "certificates cannot be reloaded: %s",
                  err_text(err));
        plan_free(plan);
        return;
    }
    plan_free(secure->next);
    secure->next = plan;
    core_timer_cancel(secure->options.core, &secure->timer);
    if (!secure->is_working)
        work_begin(secure, true);
}

void server_secure_change(struct server_secure *secure, const struct server_settings *settings)
{
    change(secure, settings);
}

void server_secure_again(struct server_secure *secure)
{
    change(secure, NULL);
}

void server_secure_staple(struct server_secure *secure, size_t door, struct slice staple)
{
    text_clear(&secure->doors[door].staple);
    text_add(&secure->doors[door].staple, staple);
    change(secure, NULL);
}

enum err server_secure_copy(const struct server_secure *secure, const char *name,
                            struct arena *arena, struct server_tls *out)
{
    const struct server_secure_plan *plan = secure->next ? secure->next : secure->plan;
    for (size_t i = 0; i < secure->count; i++)
        if (strcmp(plan->from[i].name, name) == 0)
            return server_tls_copy(&plan->from[i], arena, out);
    return ERR_NOT_FOUND;
}

struct security_tls *server_secure_now(const struct server_secure *secure, const char *name)
{
    for (size_t i = 0; i < secure->count; i++)
        if (strcmp(secure->plan->from[i].name, name) == 0)
            return security_tls_ref(secure->doors[i].now);
    return NULL;
}
