// A minimal HTTP client: sends a request to the server and streams the response.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/cli.h"
#include "cli/link.h"

/* A client for the HTTP address from --http, LEAT_HTTP or the bootstrap host. */
struct cli_web {
    struct cli *cli;
    const char *host;
    const char *port;
    const char *login; /* value of the Authorization header, or NULL */
    bool is_secure;
    /* the current response */
    struct cli_link link;
    int64_t deadline_ms;
    int status;
    bool has_chunks;
    struct slice error; /* error from the trailer of a chunked response that ended early, or null */
    uint64_t left;      /* unread bytes of a body that is not chunked */
};

enum cli_exit cli_web_find(struct cli *cli, struct cli_web *out);
/* Connects and sends the JSON body. Returns after the response head, with the status set. */
enum cli_exit cli_web_post(struct cli_web *web, const char *path, struct slice body);
/* Appends the next part of the response body to out. Sets *out_is_over at the end of the body. */
enum cli_exit cli_web_read(struct cli_web *web, struct text *out, bool *out_is_over);
void cli_web_close(struct cli_web *web);
/* Returns the value of the first member with this name at any depth, or null if it is absent. */
struct slice cli_web_text(struct cli *cli, struct slice json_text, const char *name);
