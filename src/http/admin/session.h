// Login sessions: a browser sends its password once, and a token in later requests.
// SPDX-License-Identifier: Apache-2.0
//
// The token travels in the request header Leat-Session. A browser never adds that header by itself,
// so a page of another site cannot make use of a session.
#pragma once

#include "http/admin/admin.h"

#define ADMIN_SESSION_TOKEN_SIZE 43 /* 256 random bits in base64url */

/* For the login function: records a nonzero fingerprint of the stored secret against which the
 * call's credentials are checked. options.renew receives it. */
void admin_session_set_stamp(struct admin_call *call, uint64_t stamp);
/* Starts a session for the call's principal. Errors: ERR_ACCESS (the call sent no password or
 * token), ERR_LIMIT, ERR_NO_MEMORY. */
enum err admin_session_start(struct admin_call *call, uint8_t out_token[ADMIN_SESSION_TOKEN_SIZE]);
/* Call before records are sent in a long response. If the call's session or password is no longer
 * valid, it aborts the connection and returns false. */
bool admin_session_confirm(struct admin_call *call);
/* Ends the call's session, if it has one. Its other requests are aborted within a second. */
void admin_session_stop(struct admin_call *call);
