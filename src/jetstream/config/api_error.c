// Formats API errors and writes them as JSON.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/api_error.h"

#include <stdarg.h>
#include <stdio.h>

#include "lib/base/check.h"

struct error_row {
    unsigned status;
    unsigned number;
    const char *description;
};

static const struct error_row errors[JETSTREAM_ERROR_COUNT] = {
    [JETSTREAM_ERROR_NONE] = {500, 0, "no error"},
#define JETSTREAM_ERROR(name, status, number, description)                                         \
    [JETSTREAM_ERROR_##name] = {status, number, description},
#include "jetstream/config/error.def" // IWYU pragma: keep
#undef JETSTREAM_ERROR
};

void jetstream_api_error_set(struct jetstream_api_error *api_error, enum jetstream_error error)
{
    api_error->error = error;
    api_error->description[0] = 0;
}

void jetstream_api_error_format(struct jetstream_api_error *api_error, enum jetstream_error error,
                                const char *format, ...)
{
    const char *description = errors[error].description;
    const char *open = strchr(description, '{');
    const char *close = open ? strchr(open, '}') : NULL;
    char part[sizeof(api_error->description)];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(part, sizeof(part), format, list);
    va_end(list);
    api_error->error = error;
    int size = close ? snprintf(api_error->description, sizeof(api_error->description), "%.*s%s%s",
                                (int)(open - description), description, part, close + 1)
                     : snprintf(api_error->description, sizeof(api_error->description), "%s", part);
    CHECK(size >= 0); /* a long description is truncated */
}

const char *jetstream_api_error_description(const struct jetstream_api_error *api_error)
{
    return api_error->description[0] ? api_error->description
                                     : errors[api_error->error].description;
}

void jetstream_api_error_write(struct json_writer *w, const char *key,
                               const struct jetstream_api_error *api_error)
{
    json_object(w, key);
    json_uint(w, "code", errors[api_error->error].status);
    json_uint(w, "err_code", errors[api_error->error].number);
    json_text(w, "description", jetstream_api_error_description(api_error));
    json_end(w);
}

unsigned jetstream_api_error_status(const struct jetstream_api_error *api_error)
{
    return errors[api_error->error].status;
}
