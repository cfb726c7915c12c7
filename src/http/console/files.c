// Serves the console's static files, with compression, caching and security headers.
// SPDX-License-Identifier: Apache-2.0
#include "http/console/state.h"

/* Scripts and styles load only from this server, and other sites cannot frame the page. */
#define POLICY                                                                                     \
    "Content-Security-Policy: default-src 'self'; img-src 'self' data:; base-uri 'none'; "         \
    "form-action 'none'; frame-ancestors 'none'\r\n"                                               \
    "X-Content-Type-Options: nosniff\r\n"                                                          \
    "Referrer-Policy: no-referrer\r\n"

static void serve(void *arg, struct slice query, struct admin_call *call)
{
    const struct console_file *file = arg;
    const struct console_asset *asset = file->asset;
    struct slice path = admin_request(call)->path;
    if (strcmp(asset->path, "/") == 0 && path.data[path.size - 1] != '/') {
        /* The page loads its scripts by relative URL, so it needs the trailing slash. */
        const struct admin_http_head moved = {.status = 308, .fields = file->moved.data};
        admin_answer_with(call, &moved, SLICE_NULL);
        return;
    }
    struct slice known = admin_http_field(admin_request(call), "if-none-match");
    bool is_known = slice_equal_text(known, asset->tag);
    const struct admin_http_head head = {
        .status = is_known ? 304 : 200,
        .content_type = asset->content_type,
        .fields = file->fields.data,
    };
    size_t size = is_known ? 0 : (size_t)(asset->end - asset->data);
    admin_answer_with(call, &head, slice_make(asset->data, size));
}

enum err console_files_open(struct console_file *file, const struct console_asset *asset,
                            struct slice base_path, struct admin_page *out)
{
    file->asset = asset;
    text_init(&file->fields);
    text_add_format(&file->fields, "ETag: %s\r\n" POLICY, asset->tag);
    text_add_text(&file->fields, asset->is_gzipped
                                     ? "Content-Encoding: gzip\r\n"
                                       "Cache-Control: max-age=31536000, immutable\r\n"
                                     : "Cache-Control: no-cache\r\n");
    text_init(&file->moved);
    text_add_text(&file->moved, "Location: ");
    text_add(&file->moved, base_path);
    text_add_text(&file->moved, "/\r\n");
    *out = (struct admin_page){.path = asset->path,
                               .content_type = asset->content_type,
                               .fn = serve,
                               .arg = file,
                               .rules = ADMIN_OPEN};
    return file->fields.failed || file->moved.failed ? ERR_NO_MEMORY : ERR_OK;
}

void console_files_close(struct console_file *file)
{
    text_deinit(&file->fields);
    text_deinit(&file->moved);
}
