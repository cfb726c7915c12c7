// Log lines, pid file and ports file in nats-server's form, and the resolver's path for backups.
// SPDX-License-Identifier: Apache-2.0
#include "server/nats.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/data_resolver.h"
#include "lib/json/json.h"

size_t server_nats_line(unsigned pid, struct slice line, char *out)
{
    static const char *const levels[][2] = {
        {"TRACE", "TRC"}, {"DEBUG", "DBG"}, {"INFO", "INF"}, {"WARN", "WRN"}, {"ERROR", "ERR"},
    };
    /* 2026-01-02T03:04:05.678Z LEVEL room: words */
    const size_t time_size = 25;
    const char *text = (const char *)line.data;
    const char *colon =
        line.size > time_size ? memchr(text + time_size, ':', line.size - time_size) : NULL;
    for (size_t i = 0; colon && i < COUNT_OF(levels); i++) {
        if (strncmp(text + time_size, levels[i][0], strlen(levels[i][0])) != 0)
            continue;
        size_t rest = line.size - (size_t)(colon + 1 - text);
        int size =
            snprintf(out, line.size + SERVER_NATS_LINE_MORE, "[%u] %.4s/%.2s/%.2s %.12s000 [%s]",
                     pid, text, text + 5, text + 8, text + 11, levels[i][1]);
        memcpy(out + size, colon + 1, rest);
        return (size_t)size + rest;
    }
    memcpy(out, line.data, line.size);
    return line.size;
}

static void say(const struct server_options *options, const char *level, const char *words)
{
    int64_t now_ms = options->os->ops->wall_ms(options->os);
    time_t seconds = (time_t)(now_ms / 1000);
    struct tm date;
    struct text line;
    char when[32];
    gmtime_r(&seconds, &date);
    strftime(when, sizeof(when), "%Y/%m/%d %H:%M:%S", &date);
    text_init(&line);
    text_add_format(&line, "[%u] %s.%06u [%s] %s", options->pid, when,
                    (unsigned)(now_ms % 1000) * 1000, level, words);
    if (!line.failed)
        options->say(options->arg, line.data);
    text_deinit(&line);
}

static void say_address(const struct server_options *options, const char *what,
                        const struct listener *listener)
{
    struct sockaddr_storage bound;
    struct text words;
    text_init(&words);
    text_add_text(&words, what);
    listener_address(listener, &bound);
    server_address_add(&words, &bound);
    if (!words.failed)
        say(options, "INF", words.data);
    text_deinit(&words);
}

void server_nats_say(const struct server_options *options, const struct server_places *places)
{
    if (places->http)
        say_address(options,
                    options->settings->http_is_secure ? "Starting https monitor on "
                                                      : "Starting http monitor on ",
                    places->http);
    if (places->websocket)
        say_address(options,
                    options->settings->websocket.tls ? "Listening for websocket clients on wss://"
                                                     : "Listening for websocket clients on ws://",
                    places->websocket);
    if (places->mqtt)
        say_address(options,
                    options->settings->mqtt.tls ? "Listening for MQTT clients on tls://"
                                                : "Listening for MQTT clients on mqtt://",
                    places->mqtt);
    if (places->leaves)
        say_address(options, "Listening for leafnode connections on ", places->leaves);
    say_address(options, "Listening for client connections on ", places->nats);
    if (places->gateways)
        say_address(options, "Listening for gateways connections on ", places->gateways);
    if (places->routes)
        say_address(options, "Listening for route connections on ", places->routes);
    say(options, "INF", "Server is ready");
}

void server_nats_say_fatal(const struct server_options *options, const char *words)
{
    say(options, "FTL", words);
}

static void add_ports_path(const struct server_options *options, struct text *path)
{
    text_add_format(path, "%s/nats-server_%u.ports", options->settings->ports_file_dir,
                    options->pid);
}

static enum err write_file(const struct server_options *options, const char *path,
                           const struct text *content, struct diag *diag)
{
    struct os *os = options->os;
    struct iovec part = {content->data, content->size};
    int fd = os->ops->open(os, path, OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_TRUNCATE);
    ssize_t written = fd < 0 ? fd : os->ops->pwritev(os, fd, &part, 1, 0);
    if (fd >= 0)
        os->ops->close(os, fd);
    if (written == (ssize_t)content->size)
        return ERR_OK;
    enum err err = written < 0 ? err_from_errno((int)-written) : ERR_IO;
    diag_set(diag, "cannot write %s: %s", path, err_text(err));
    return err;
}

static void add_url(struct json_writer *w, const char *key, const char *scheme,
                    const struct listener *listener)
{
    struct sockaddr_storage bound;
    listener_address(listener, &bound);
    json_array(w, key);
    JSON_FORMAT(w, NULL, "\"%s://", scheme);
    server_address_add(w->out, &bound);
    text_add_text(w->out, "\"");
    json_end(w);
}

static enum err write_ports(const struct server_options *options,
                            const struct server_places *places, struct diag *diag)
{
    struct text path;
    struct text content;
    text_init(&path);
    text_init(&content);
    add_ports_path(options, &path);
    struct json_writer *w = JSON_WRITER(&content, JSON_PLAIN);
    json_object(w, NULL);
    add_url(w, "nats", "nats", places->nats);
    if (places->leaves)
        add_url(w, "leafnodes", "nats", places->leaves);
    if (places->routes)
        add_url(w, "cluster", "nats", places->routes);
    if (places->http)
        add_url(w, "monitoring", options->settings->http_is_secure ? "https" : "http",
                places->http);
    if (places->websocket)
        add_url(w, "websocket", options->settings->websocket.tls ? "wss" : "ws", places->websocket);
    json_end(w);
    enum err err = path.failed || content.failed ? ERR_NO_MEMORY
                                                 : write_file(options, path.data, &content, diag);
    text_deinit(&path);
    text_deinit(&content);
    return err;
}

enum err server_nats_write_pid(const struct server_options *options, const char *path,
                               struct text *current, struct diag *diag)
{
    struct text content = {0};
    if (!path || (current->size > 0 && strcmp(path, current->data) == 0))
        return ERR_OK;
    text_add_format(&content, "%u", options->pid);
    enum err err = content.failed ? ERR_NO_MEMORY : write_file(options, path, &content, diag);
    text_deinit(&content);
    if (err)
        return err;
    text_clear(current);
    text_add_text(current, path);
    return ERR_OK;
}

enum err server_nats_write_ports(const struct server_options *options,
                                 const struct server_places *places, struct diag *diag)
{
    return options->settings->ports_file_dir && places->nats ? write_ports(options, places, diag)
                                                             : ERR_OK;
}

void server_nats_write_resolver(const struct server_options *options,
                                const struct server_settings *settings)
{
    const char *dir = settings->nats->resolver.dir;
    struct text path = {0}, content = {0};
    struct diag why = {"the path is not known"};
    char *base = dir && dir[0] != '/' ? getcwd(NULL, 0) : NULL;
    text_add_format(&path, "%s/" DATA_RESOLVER_FILE, options->data_dir);
    if (dir)
        text_add_format(&content, "%s%s%s", base ? base : "", base ? "/" : "", dir);
    if (!dir && !path.failed)
        (void)options->os->ops->unlink(options->os, path.data);
    if (dir && (path.failed || content.failed || content.data[0] != '/' ||
                write_file(options, path.data, &content, &why) != ERR_OK))
        log_warn(options->logger, "server", "backups will lack the resolver's directory: %s",
                 why.text);
    free(base);
    text_deinit(&path);
    text_deinit(&content);
}

void server_nats_remove_files(const struct server_options *options, struct text *pid_file)
{
    struct os *os = options->os;
    struct text path;
    if (pid_file->size > 0)
        (void)os->ops->unlink(os, pid_file->data);
    text_deinit(pid_file);
    if (!options->settings->ports_file_dir)
        return;
    text_init(&path);
    add_ports_path(options, &path);
    if (!path.failed)
        (void)os->ops->unlink(os, path.data);
    text_deinit(&path);
}
