// A question to the HTTP port of a server, and its answer piece by piece.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/cli.h"
#include "cli/link.h"

/* Where HTTP is served, by --http, LEAT_HTTP, or the bootstrap's host. */
struct cli_web {
    struct cli *cli;
    const char *host;
    const char *port;
    const char *login; /* the value of the field Authorization; NULL: none */
    bool is_secure;
    /* the answer under way */
    struct cli_link link;
    int64_t deadline_ms;
    int status;
    bool has_chunks;
    struct slice error; /* why an answer in chunks has ended early; null: it has not */
    uint64_t left;      /* of the body, without chunks */
};

enum cli_exit cli_web_find(struct cli *cli, struct cli_web *out);
/* Connects and sends the body, a JSON text; returns when the answer begins, with its status. */
enum cli_exit cli_web_post(struct cli_web *web, const char *path, struct slice body);
/* Adds the next piece of the answer; *out_is_over: there was none. */
enum cli_exit cli_web_read(struct cli_web *web, struct text *out, bool *out_is_over);
void cli_web_close(struct cli_web *web);
/* The member of that name of an answer's object, which may lie in another one; null: there is none.
 */
struct slice cli_web_text(struct cli *cli, struct slice json_text, const char *name);
