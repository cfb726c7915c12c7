// One blocking HTTP exchange, through a table of functions that simulations replace.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/text.h"

/* Fills data with the bytes at the offset. Any other result than ERR_OK ends the request. */
typedef enum err (*transport_read_fn)(void *arg, uint64_t offset, void *data, size_t size);

struct transport_exchange {
    const char *method;
    const char *url;
    const char *headers; /* lines of the form "name:value\n" */
    uint64_t body_size;
    transport_read_fn read; /* NULL without a body */
    void *read_arg;
    const char *ca_file;      /* NULL: the system's CA certificates */
    uint32_t timeout_ms;      /* without progress */
    uint32_t duration_ms_max; /* of the whole exchange; 0: none */
    size_t response_size_max;
    bool discards_excess; /* a longer response is cut, and is no error */

    /* The results */
    int status;
    struct text *response; /* appended to */
    bool was_resent;       /* the server may have received the body twice */
    char content_range[80];
    int64_t retry_after_ms; /* the delay that the header Retry-After asks for, or 0 */
    int64_t date_ms;        /* of the header Date; 0 without one */
};

/* The first member of an implementation's state for one client. */
struct transport_session {
    const struct transport_session_ops *ops;
};

struct transport_session_ops {
    /* Returns ERR_OK for a complete response with any status. Errors, described in diag: OFFLINE,
     * TIMEOUT, CANCELLED, TOO_LARGE, NO_MEMORY, ACCESS (a certificate), and those of read. */
    enum err (*perform)(struct transport_session *session, struct transport_exchange *exchange,
                        struct diag *diag);
    /* Waits before a retry. Returns false if the session is cancelled. */
    bool (*pause)(struct transport_session *session, uint32_t duration_ms);
    /* Ends the current and all later calls. Any thread may call it. */
    void (*cancel)(struct transport_session *session);
    void (*close)(struct transport_session *session);
};

struct transport {
    /* Returns NULL if there is no memory. Any thread may call it. */
    struct transport_session *(*open)(struct transport *transport);
};

struct os;

/* Loads libcurl. user is such as "a bucket". Returns ERR_UNSUPPORTED with a message if it is not
 * installed. */
enum err transport_load(struct os *os, const char *user, struct transport **out, struct diag *diag);
/* Call after all its sessions have closed. NULL is allowed. */
void transport_unload(struct transport *transport);
