// Starts and ends a login session: /api/v1/login with Basic authentication, /api/v1/logout.
// SPDX-License-Identifier: Apache-2.0
#include "http/admin/session.h"
#include "http/console/state.h"

void console_login(void *arg, struct slice query, struct admin_call *call)
{
    uint8_t token[ADMIN_SESSION_TOKEN_SIZE];
    enum err err = admin_session_start(call, token);
    if (err == ERR_ACCESS) {
        admin_refuse(call, 400, "A login requires a user name and a password.");
    } else if (err) {
        console_fail(call, err, err == ERR_LIMIT ? "There are too many login sessions." : "");
    } else {
        struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
        json_object(w, NULL);
        json_string(w, "session", slice_make(token, sizeof(token)));
        console_respond(call, w);
    }
}

void console_login_end(void *arg, struct slice query, struct admin_call *call)
{
    admin_session_stop(call);
    admin_answer(call, 200, SLICE_LITERAL("{}\n"));
}
