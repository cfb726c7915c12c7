// Formats API errors and writes them as JSON.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/fault.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "jetstream/json.h"

struct error_row {
    unsigned status;
    unsigned number;
    const char *words;
};

static const struct error_row errors[JETSTREAM_ERROR_COUNT] = {
    [JETSTREAM_ERROR_NONE] = {500, 0, "no error"},
#define JETSTREAM_ERROR(name, status, number, words)                                               \
    [JETSTREAM_ERROR_##name] = {status, number, words},
#include "jetstream/error.def" // IWYU pragma: keep
#undef JETSTREAM_ERROR
};

void jetstream_fault_set(struct jetstream_fault *fault, enum jetstream_error error)
{
    fault->error = error;
    fault->words[0] = 0;
}

void jetstream_fault_format(struct jetstream_fault *fault, enum jetstream_error error,
                            const char *format, ...)
{
    const char *words = errors[error].words;
    const char *open = strchr(words, '{');
    const char *close = open ? strchr(open, '}') : NULL;
    char part[sizeof(fault->words)];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(part, sizeof(part), format, list);
    va_end(list);
    fault->error = error;
    int size = close ? snprintf(fault->words, sizeof(fault->words), "%.*s%s%s", (int)(open - words),
                                words, part, close + 1)
                     : snprintf(fault->words, sizeof(fault->words), "%s", part);
    CHECK(size >= 0); /* a long description is truncated */
}

const char *jetstream_fault_words(const struct jetstream_fault *fault)
{
    return fault->words[0] ? fault->words : errors[fault->error].words;
}

void jetstream_fault_write(const struct jetstream_fault *fault, struct text *out)
{
    const struct error_row *row = &errors[fault->error];
    const char *words = jetstream_fault_words(fault);
    text_add_format(out, "{\"code\":%u,\"err_code\":%u,\"description\":", row->status, row->number);
    jetstream_json_text(out, slice_make(words, strlen(words)));
    text_add_text(out, "}");
}

unsigned jetstream_fault_status(const struct jetstream_fault *fault)
{
    return errors[fault->error].status;
}
