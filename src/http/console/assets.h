// The static files of the web console, embedded by tools/generate/console.py.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct console_asset {
    const char *path;
    const char *content_type;
    const char *tag; /* ETag, including its quotes */
    const uint8_t *data;
    const uint8_t *end;
    bool is_gzipped; /* if set, the path also changes whenever the content does */
};

/* Terminated by an entry whose path is NULL. Empty if the build had no npm. */
extern const struct console_asset console_assets[];
