// The one error enum of the server, made from err.def.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>

#include "lib/base/check.h"

/* The compiler reports a call that ignores a result of this type, unless it is cast to void. */
enum [[nodiscard]] err {
#define ERR(name, text) ERR_##name,
#include "lib/base/err.def"
#undef ERR
    ERR_COUNT
};

/* Static name such as "DISK_FULL". */
const char *err_name(enum err err);
/* Static phrase for people. */
const char *err_text(enum err err);
/* The err for a positive errno value; ERR_IO if there is no better match. */
enum err err_from_errno(int errno_value);
/* Whether the error is temporary: memory, space or descriptors are short; nothing is damaged, and
 * the same call may succeed later. */
bool err_is_passing(enum err err);

/* An error message for people; set only where the callee's comment says so. */
struct diag {
    char text[512];
};
/* Formats the message; cuts longer text with "...". diag may be NULL. */
void diag_set(struct diag *diag, const char *format, ...) PRINTF_LIKE(2, 3);
