// JetStream API errors with nats-server's codes and descriptions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/json/json.h"

enum jetstream_error {
    JETSTREAM_ERROR_NONE,
#define JETSTREAM_ERROR(name, status, number, description) JETSTREAM_ERROR_##name,
#include "jetstream/config/error.def" // IWYU pragma: keep
#undef JETSTREAM_ERROR
    JETSTREAM_ERROR_COUNT,
};

/* The reason why a request is rejected. */
struct jetstream_api_error {
    enum jetstream_error error;
    char description[256]; /* the full description; empty: the default from error.def */
};

/* Sets the error with its default description. */
void jetstream_api_error_set(struct jetstream_api_error *api_error, enum jetstream_error error);
/* Sets the error. `format` replaces the placeholder in its description, such as {err}. */
void jetstream_api_error_format(struct jetstream_api_error *api_error, enum jetstream_error error,
                                const char *format, ...) PRINTF_LIKE(3, 4);
/* Writes {"code":404,"err_code":10059,"description":"stream not found"}. */
void jetstream_api_error_write(struct json_writer *w, const char *key,
                               const struct jetstream_api_error *api_error);
/* Returns the description. */
const char *jetstream_api_error_description(const struct jetstream_api_error *api_error);
/* Returns the HTTP-like status, such as 404. */
unsigned jetstream_api_error_status(const struct jetstream_api_error *api_error);
