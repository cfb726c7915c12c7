// JetStream API errors with nats-server's codes and descriptions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"

enum jetstream_error {
    JETSTREAM_ERROR_NONE,
#define JETSTREAM_ERROR(name, status, number, words) JETSTREAM_ERROR_##name,
#include "jetstream/error.def" // IWYU pragma: keep
#undef JETSTREAM_ERROR
    JETSTREAM_ERROR_COUNT,
};

/* The reason why a request is rejected. */
struct jetstream_fault {
    enum jetstream_error error;
    char words[256]; /* the full description; empty: the default from error.def */
};

/* Sets the error with its default description. */
void jetstream_fault_set(struct jetstream_fault *fault, enum jetstream_error error);
/* Sets the error. `format` replaces the placeholder in its description, such as {err}. */
void jetstream_fault_format(struct jetstream_fault *fault, enum jetstream_error error,
                            const char *format, ...) PRINTF_LIKE(3, 4);
/* Appends {"code":404,"err_code":10059,"description":"stream not found"}. */
void jetstream_fault_write(const struct jetstream_fault *fault, struct text *out);
/* Returns the description. */
const char *jetstream_fault_words(const struct jetstream_fault *fault);
/* Returns the HTTP-like status, such as 404. */
unsigned jetstream_fault_status(const struct jetstream_fault *fault);
