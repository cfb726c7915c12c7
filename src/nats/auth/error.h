// Errors sent to NATS clients, and reasons for closing connections.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/check.h"

enum nats_reason {
#define NATS_REASON(name, text) NATS_REASON_##name,
#include "nats/auth/reason.def"
#undef NATS_REASON
    NATS_REASON_COUNT
};

enum nats_error {
#define NATS_ERROR(name, reason, text) NATS_ERROR_##name,
#include "nats/auth/error.def"
#undef NATS_ERROR
    NATS_ERROR_COUNT
};

/* As shown by /connz. */
const char *nats_error_reason_text(enum nats_reason reason);
/* The text between the quotes of -ERR; NULL: nothing is sent. */
const char *nats_error_text(enum nats_error error);
/* The reason for which the error closes the connection; NATS_REASON_NONE: it stays open. */
enum nats_reason nats_error_reason(enum nats_error error);
