// A minimal HTTP client: sends a request to the server and streams the response.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/conn.h"
#include "cli/term/cli.h"
#include "lib/http/response.h"

/* A client for the HTTP address from --http, LEAT_HTTP, the profile or the bootstrap host. */
struct cli_http {
    struct cli *cli;
    const char *host;
    const char *port;
    const char *authorization; /* value of the Authorization header, or NULL */
    bool use_tls;
    struct slice others;      /* the addresses to try if this one accepts no connection */
    const char *port_default; /* NULL for bootstrap addresses, whose ports are not for HTTP */
    /* If set, it gets each report of the server's progress, and NULL before the response. */
    void (*on_progress)(struct cli_http *http, const char *report);
    /* the current response */
    struct cli_conn conn;
    int64_t deadline_ms;
    int status;
    struct slice error; /* error from the trailer of a chunked response that ended early, or null */
    struct slice note;  /* from the trailer of a whole response, or null */
    struct http_response response;
    size_t input_begin, input_end; /* the bytes that the parser has not consumed */
    uint8_t input[2 * HTTP_RESPONSE_HEAD_SIZE_MAX];
};

enum cli_exit cli_http_init(struct cli *cli, struct cli_http *out);
/* The same for the schema registry, whose default is the HTTP address. */
enum cli_exit cli_http_init_registry(struct cli *cli, struct cli_http *out);
/* Selects the first address of `others`, which must not be empty. */
enum cli_exit cli_http_next_address(struct cli_http *http);
/* Sends a request, such as "GET /subjects", and reads the whole response into the arena within the
 * timeout. Sets the status, and closes the connection. */
enum cli_exit cli_http_call(struct cli_http *http, const char *request, struct slice body,
                            struct slice *out);
/* Reports a response with status 401. */
enum cli_exit cli_http_fail_login(const struct cli_http *http);
/* Connects and sends the JSON body. Returns after the response head, with the status set. */
enum cli_exit cli_http_post(struct cli_http *http, const char *path, struct slice body);
/* Appends the next chunk of the response body to out. Sets *out_is_eof at the end of the body. */
enum cli_exit cli_http_read(struct cli_http *http, struct text *out, bool *out_is_eof);
void cli_http_close(struct cli_http *http);
/* Returns the value of the first member with this name at any depth, or null if it is absent. */
struct slice cli_http_json_member(struct cli *cli, struct slice body, const char *name);
