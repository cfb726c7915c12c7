// The server's TLS contexts: created at startup, and reloaded when files or settings change.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"
#include "server/certs/ocsp_peer.h"
#include "server/settings/settings.h"

#define SERVER_TLS_RELOAD_MAX                                                                      \
    (SERVER_SETTINGS_LISTENERS_MAX +                                                               \
     11) /* one for each other listener; routes and gateways have 2 */

struct server_tls_reload_options {
    struct core *core; /* core 0 */
    /* Installs the context for the listener's new connections. Called on core 0. */
    void (*put)(void *arg, size_t listener, struct security_tls *tls);
    void (*settled)(void *arg); /* called when no load is in progress any more */
    void *arg;
};

/* The listeners' TLS configurations, passed to a worker thread and back. */
struct server_tls_reload_plan {
    struct arena arena;
    struct server_tls from[SERVER_TLS_RELOAD_MAX]; /* as configured */
    struct server_tls tls[SERVER_TLS_RELOAD_MAX];  /* with dynamic overrides */
};

struct server_tls_reload_listener {
    struct security_tls *now;
    uint64_t stamp;      /* fingerprint of the files it was loaded from */
    uint64_t stamp_seen; /* fingerprint at the last poll */
    struct text staple;  /* OCSP staple of its certificate: lib/security/staple.h */
    bool is_adopted;     /* now is newer than the result of the worker thread */
};

/* Core 0 only, except for plan and loaded, which the worker thread uses. */
struct server_tls_reload {
    struct server_tls_reload_options options;
    struct server_tls_reload_listener listeners[SERVER_TLS_RELOAD_MAX];
    size_t count;
    struct server_ocsp_peers peers;
    struct server_tls_reload_plan *plan;
    struct server_tls_reload_plan *next; /* pending plan, or NULL */
    struct core_timer timer;
    struct core_work work;
    size_t work_count; /* of the listeners that the worker thread loads */
    bool is_working;
    bool is_forced; /* reload all, even if no file has changed */
    struct {
        uint64_t stamp;
        struct security_tls *tls; /* NULL if not loaded */
        struct diag why;          /* error message, if loading failed */
    } loaded[SERVER_TLS_RELOAD_MAX];
};

/* Loads all certificates without starting a server. Appends a line to out for each failure. */
void server_tls_reload_check(const struct server_settings *settings, struct os *os,
                             struct text *out);

enum err server_tls_reload_init(struct server_tls_reload *secure,
                                const struct server_tls_reload_options *options);
/* Adds a listener; they are numbered from 0. *out is borrowed. Call before the reactor runs. */
enum err server_tls_reload_add(struct server_tls_reload *secure, const struct server_tls *tls,
                               struct security_tls **out, struct diag *diag);
/* The same while the reactor runs, with a context that is already loaded. If there is a listener of
 * that name, it gets the context. Adds a reference. Call server_tls_reload_change() afterwards. */
enum err server_tls_reload_adopt(struct server_tls_reload *secure, const struct server_tls *tls,
                                 struct security_tls *context, size_t *out_listener);
/* Starts polling the files for changes. */
void server_tls_reload_watch(struct server_tls_reload *secure);
/* Applies new settings and reloads all files. A listener missing from them keeps its old
 * settings. */
void server_tls_reload_change(struct server_tls_reload *secure,
                              const struct server_settings *settings);
/* Reloads with the current settings, reapplying the dynamic overrides. */
void server_tls_reload_force(struct server_tls_reload *secure);
/* Sets the OCSP staple for the listener's new connections. The staple is copied. */
void server_tls_reload_staple(struct server_tls_reload *secure, size_t listener,
                              struct slice staple);
/* Copies a listener's configured TLS settings. Returns ERR_NOT_FOUND for an unknown name. */
enum err server_tls_reload_copy(const struct server_tls_reload *secure, const char *name,
                                struct arena *arena, struct server_tls *out);
/* Returns a new reference to a listener's current context, or NULL for an unknown name. */
struct security_tls *server_tls_reload_current(const struct server_tls_reload *secure,
                                               const char *name);
/* Call after the reactor has stopped. Safe if it was never initialised. */
void server_tls_reload_deinit(struct server_tls_reload *secure);
