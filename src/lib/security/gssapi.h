// Kerberos authentication (SASL GSSAPI, RFC 4752) using the system's library.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/err.h"

/* libgssapi_krb5 (Debian: libgssapi-krb5-2) is loaded only when a listener needs it, so the server
 * does not depend on it. */
struct security_gssapi;

struct security_gssapi_options {
    const char *keytab;    /* file path; read again for each login */
    const char *principal; /* this server's principal in keytab: "kafka/host@REALM" */
    struct slice rules;    /* see kerberos_rules.h; must outlive the handle */
};

/* Returns ERR_INVALID with a message in diag if the library or the key is missing. Reads files, so
 * do not call it while serving clients. */
enum err security_gssapi_open(const struct security_gssapi_options *options,
                              struct security_gssapi **out, struct diag *diag);
void security_gssapi_close(struct security_gssapi *gssapi); /* NULL is allowed */

enum security_gssapi_stage {
    SECURITY_GSSAPI_CONTEXT, /* the Kerberos libraries exchange context tokens */
    SECURITY_GSSAPI_EMPTY,   /* expecting the client's empty reply to the last token */
    SECURITY_GSSAPI_LAYER,   /* expecting the client to choose no security layer */
    SECURITY_GSSAPI_DONE,
};

/* The state of one login; zero-initialize it. */
struct security_gssapi_login {
    const struct security_gssapi *gssapi;
    enum security_gssapi_stage stage;
    void *context; /* context and client are handles of the library */
    void *client;
    struct slice name; /* the user name, once the login is done */
    struct diag why;   /* reason for a failure, for the log */
};

/* Processes the client's next message and produces the response; name and response are allocated in
 * arena. The library may read files, so call this on a worker thread. Returns ERR_ACCESS if
 * authentication fails, or ERR_NO_MEMORY. */
enum err security_gssapi_step(struct security_gssapi_login *login, struct slice message,
                              struct arena *arena, struct slice *out_reply);
void security_gssapi_end(struct security_gssapi_login *login);
