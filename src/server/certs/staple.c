// Fetches OCSP responses for the server's certificates, at startup and before each one expires.
// SPDX-License-Identifier: Apache-2.0
#include "server/certs/staple.h"

#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/security/staple.h"
#include "server/certs/staple_file.h"

#define GOOD       "good"
#define REFUSED    400 /* the lowest HTTP status of an error */
#define FETCH_MS   10000
#define RETRY_MS   INT64_C(120000)   /* retry after a failure or an expired response */
#define SOON_MS    INT64_C(1000)     /* minimum time between requests */
#define DEFAULT_MS INT64_C(86400000) /* if the response has no nextUpdate */

static size_t listener_of(const struct server_staple *staple)
{
    return (size_t)(staple - staple->all->listeners);
}

static const struct server_tls *rules_of(const struct server_staple *staple)
{
    return &staple->all->secure->plan->tls[listener_of(staple)];
}

/* Returns true if the server may run only with a good status. */
static bool is_strict(const struct server_staple *staple)
{
    enum server_tls_staples mode = rules_of(staple)->staples;
    return mode == SERVER_TLS_STAPLES_ALWAYS || mode == SERVER_TLS_STAPLES_MUST;
}

static bool is_wanted(const struct server_staple *staple)
{
    enum server_tls_staples mode = rules_of(staple)->staples;
    struct security_tls *tls = staple->all->secure->listeners[listener_of(staple)].now;
    return mode == SERVER_TLS_STAPLES_ALWAYS ||
           (mode != SERVER_TLS_STAPLES_NEVER && security_staple_is_required(tls));
}

static void retry_in(struct server_staple *staple, int64_t ms)
{
    struct core *core = staple->all->core;
    core_timer_set(core, &staple->timer, core_now_ns(core) + (uint64_t)ms * NS_PER_MS);
}

static void end_request(struct server_staple *staple)
{
    security_tls_unref(staple->tls);
    staple->tls = NULL;
    text_deinit(&staple->content);
    text_deinit(&staple->url);
    text_init(&staple->url);
}

/* Ends the startup wait for this listener. With an error message, the server does not start. */
static void stop_waiting(struct server_staple *staple, const char *message)
{
    struct server_staples *all = staple->all;
    if (!staple->is_awaited)
        return;
    staple->is_awaited = false;
    all->awaited_count--;
    if (message || all->awaited_count == 0)
        all->done(all->arg, message);
}

/* --- responses -------------------------------------------------------------------------------- */

static void fetch(struct server_staple *staple);

/* Uses the response cached by the previous run, if it is still valid. */
static bool use_cached(struct server_staple *staple)
{
    struct server_staples *all = staple->all;
    struct security_ocsp_status found;
    struct diag why;
    uint8_t *memory = all->data_dir ? malloc(SECURITY_OCSP_SIZE_MAX) : NULL;
    struct slice response =
        memory ? server_staple_file_read(all->core, all->data_dir, listener_of(staple), memory)
               : SLICE_NULL;
    bool is_good = response.data &&
                   security_staple_read(staple->tls, response, &found, &why) == ERR_OK &&
                   strcmp(found.name, GOOD) == 0;
    if (is_good)
        server_tls_reload_staple(all->secure, listener_of(staple), response);
    free(memory);
    return is_good;
}

static void fail(struct server_staple *staple, const char *why)
{
    struct diag message;
    bool is_missing = staple->is_awaited && !use_cached(staple);
    diag_set(&message,
             "the status of the certificate of %s cannot be fetched (OCSP): %s url=%.100s",
             rules_of(staple)->name, why, staple->url.size > 0 ? staple->url.data : "none");
    end_request(staple);
    if (is_missing && is_strict(staple) && !rules_of(staple)->is_staple_optional) {
        stop_waiting(staple, message.text);
        return;
    }
    log_error(core_logger(staple->all->core), "server", "%s", message.text);
    staple->responder = 0;
    retry_in(staple, RETRY_MS);
    if (is_missing)
        stop_waiting(staple, NULL);
}

/* Tries the next responder, if there is one. */
static void fail_over(struct server_staple *staple, const char *why)
{
    if (staple->responder + 1 >= rules_of(staple)->responder_count) {
        fail(staple, why);
        return;
    }
    staple->responder++;
    end_request(staple);
    fetch(staple);
}

static void reject(struct server_staple *staple, const char *status)
{
    struct diag message;
    diag_set(&message, "the certificate of %s is %s (OCSP)", rules_of(staple)->name, status);
    bool is_fatal = is_strict(staple) &&
                    (!rules_of(staple)->is_staple_optional || strcmp(status, "revoked") == 0);
    if (staple->is_awaited && is_fatal)
        stop_waiting(staple, message.text);
    else if (is_fatal)
        staple->all->done(staple->all->arg, message.text);
    else
        log_error(core_logger(staple->all->core), "server", "%s", message.text);
    stop_waiting(staple, NULL);
}

static void fetched(void *arg, const struct http_result *result)
{
    struct server_staple *staple = arg;
    struct server_staples *all = staple->all;
    struct security_ocsp_status found;
    struct diag why = {""};
    staple->request = NULL;
    if (result->is_last) {
        end_request(staple);
        return;
    }
    staple->has_switched = !staple->has_switched && result->why && result->status >= REFUSED;
    if (staple->has_switched) {
        staple->uses_post = !staple->uses_post;
        end_request(staple);
        fetch(staple);
        return;
    }
    int64_t now_ms = core_wall_ms(all->core);
    enum err err = result->why ? ERR_IO : ERR_OK;
    if (!err)
        err = security_staple_read(staple->tls, slice_or_empty(result->body), &found, &why);
    if (err) {
        fail_over(staple, result->why ? result->why : why.text);
        return;
    }
    bool is_good = strcmp(found.name, GOOD) == 0;
    int64_t left_ms = found.next_ms > 0 ? (found.next_ms - now_ms) / 2 : DEFAULT_MS;
    log_info(core_logger(all->core), "server", "status of the certificate of %s: %s (OCSP)",
             rules_of(staple)->name, found.name);
    end_request(staple);
    staple->responder = 0;
    retry_in(staple, left_ms > 0 ? MAX(left_ms, SOON_MS) : RETRY_MS);
    server_tls_reload_staple(all->secure, listener_of(staple), result->body);
    if (all->data_dir)
        server_staple_file_write(all->core, all->data_dir, listener_of(staple), result->body);
    if (!is_good)
        reject(staple, found.name);
}

/* --- requests --------------------------------------------------------------------------------- */

static void fetch(struct server_staple *staple)
{
    const struct server_tls *rules = rules_of(staple);
    struct server_staples *all = staple->all;
    struct slice responder = SLICE_NULL;
    struct diag why = {""};
    if (staple->request)
        return;
    if (staple->responder < rules->responder_count)
        responder = slice_text(rules->responders[staple->responder]);
    staple->tls = security_tls_ref(all->secure->listeners[listener_of(staple)].now);
    enum err err = security_staple_url(staple->tls, responder, &staple->url,
                                       staple->uses_post ? &staple->content : NULL, &why);
    if (!err) {
        staple->request = http_get(
            all->core, &(struct http_options){
                           .url = staple->url.data,
                           .timeout_ms = FETCH_MS,
                           .size_max = SECURITY_OCSP_SIZE_MAX,
                           .content_type = staple->uses_post ? SECURITY_OCSP_CONTENT_TYPE : NULL,
                           .content = text_slice(&staple->content),
                           .done = fetched,
                           .arg = staple,
                       });
        err = staple->request ? ERR_OK : ERR_NO_MEMORY;
    }
    if (err)
        fail(staple, why.text[0] ? why.text : err_text(err));
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct server_staple *staple = CONTAINER_OF(timer, struct server_staple, timer);
    if (is_wanted(staple))
        fetch(staple);
    else
        server_tls_reload_staple(staple->all->secure, listener_of(staple), SLICE_NULL);
}

void server_staple_check(struct server_staples *staples, size_t listener)
{
    struct server_staple *staple = &staples->listeners[listener];
    if (!staples->is_started)
        return;
    if (!is_wanted(staple)) {
        core_timer_cancel(staples->core, &staple->timer);
        if (security_tls_has_staple(staples->secure->listeners[listener].now))
            retry_in(staple, 0); /* removes the staple, which the caller's reload must precede */
        stop_waiting(staple, NULL);
    } else if (!security_tls_has_staple(staples->secure->listeners[listener].now)) {
        fetch(staple);
    } else {
        if (!core_timer_is_set(&staple->timer))
            fetch(staple); /* the staple is from an earlier use of the certificate */
        stop_waiting(staple, NULL);
    }
}

/* --- lifecycle -------------------------------------------------------------------------------- */

bool server_staple_start(struct server_staples *staples)
{
    staples->is_started = true;
    for (size_t i = 0; i < SERVER_TLS_RELOAD_MAX; i++) {
        struct server_staple *staple = &staples->listeners[i];
        staple->all = staples;
        core_timer_init(&staple->timer, timer_run);
        text_init(&staple->url);
        if (i >= staples->secure->count || !is_wanted(staple))
            continue;
        staple->is_awaited = true; /* clients refuse Must-Staple certificates without a staple */
        staples->awaited_count++;
        core_timer_set(staples->core, &staple->timer, 0); /* in the first turn */
    }
    return staples->awaited_count > 0;
}

void server_staple_close(struct server_staples *staples)
{
    for (size_t i = 0; staples->is_started && i < SERVER_TLS_RELOAD_MAX; i++) {
        struct server_staple *staple = &staples->listeners[i];
        core_timer_cancel(staples->core, &staple->timer);
        if (staple->request)
            http_cancel(staple->request);
        staple->request = NULL;
        end_request(staple);
    }
    staples->is_started = false;
}
