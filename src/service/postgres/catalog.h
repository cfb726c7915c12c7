// Translates PostgreSQL's catalog tables and functions into Leat's SQL.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "service/postgres/settings.h"

/* The results of functions such as current_user and current_setting(). */
struct postgres_catalog_session {
    struct slice user;
    struct slice database;
    uint32_t id;
    const struct postgres_settings *settings;
};

/* Appends the translated query. Offsets below *out_same_size are the same in both queries; it is
 * SIZE_MAX if all are. */
NODISCARD bool postgres_catalog_translate(const struct postgres_catalog_session *session,
                                          struct slice sql, struct text *out, size_t *out_same_size,
                                          struct postgres_error *error);
