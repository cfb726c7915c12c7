// Implements the part of the NATS protocol that the JetStream load generator needs.
// SPDX-License-Identifier: Apache-2.0
#include "bench/jetpeer.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "bench/stats.h"

#define IN_SIZE   (4u << 20)
#define OUT_SIZE  (8u << 20)
#define WAIT_MS   30000
#define WORDS_MAX 6
#define CONNECT_LINE                                                                               \
    "CONNECT {\"verbose\":false,\"pedantic\":false,\"protocol\":1,\"headers\":true,"               \
    "\"no_responders\":true,\"echo\":true}\r\n"

void jetpeer_open(struct jetpeer *peer, uint16_t port, const char *inbox)
{
    char line[512];
    *peer = (struct jetpeer){.in = malloc(IN_SIZE), .out = malloc(OUT_SIZE)};
    if (!peer->in || !peer->out)
        stats_die("memory");
    if (!link_open(&peer->link, port, false))
        stats_die("connect");
    int size = snprintf(line, sizeof(line), CONNECT_LINE "SUB _INBOX.%s 1\r\n", inbox);
    if (!link_send(&peer->link, line, (size_t)size))
        stats_die("send");
}

bool jetpeer_read(struct jetpeer *peer)
{
    if (peer->in_start > 0) {
        memmove(peer->in, peer->in + peer->in_start, peer->in_end - peer->in_start);
        peer->in_end -= peer->in_start;
        peer->in_start = 0;
    }
    ssize_t n = recv(peer->link.fd, peer->in + peer->in_end, IN_SIZE - peer->in_end, MSG_DONTWAIT);
    if (n < 0 && errno == EAGAIN)
        return false;
    if (n <= 0)
        stats_die_of("the server closed a connection");
    peer->in_end += (size_t)n;
    return true;
}

static size_t number_of(struct slice text)
{
    size_t number = 0;
    for (size_t i = 0; i < text.size; i++)
        number = number * 10 + (text.data[i] - '0');
    return number;
}

/* Splits a line into words and returns their count. */
static size_t split(struct slice line, struct slice words[WORDS_MAX])
{
    size_t count = 0;
    const uint8_t *at = line.data;
    const uint8_t *end = at + line.size;
    while (at < end && count < WORDS_MAX) {
        const uint8_t *space = memchr(at, ' ', (size_t)(end - at));
        space = space ? space : end;
        words[count++] = slice_make(at, (size_t)(space - at));
        at = space + 1;
    }
    return count;
}

/* Handles a protocol line other than a message. */
static void take_line(struct jetpeer *peer, struct slice line)
{
    if (line.data[0] == '-')
        stats_die_of("the server says %.*s", (int)line.size, (const char *)line.data);
    if (line.size == 4 && memcmp(line.data, "PING", 4) == 0 &&
        !link_send(&peer->link, "PONG\r\n", 6))
        stats_die("send");
}

bool jetpeer_next(struct jetpeer *peer, struct jetpeer_message *out)
{
    for (;;) {
        const uint8_t *start = peer->in + peer->in_start;
        size_t left = peer->in_end - peer->in_start;
        const uint8_t *end = left > 0 ? memchr(start, '\n', left) : NULL;
        if (!end)
            return false;
        struct slice line = slice_make(start, (size_t)(end - start) - 1);
        size_t line_size = line.size + 2;
        bool has_header = line.data[0] == 'H';
        if (!has_header && line.data[0] != 'M') {
            take_line(peer, line);
            peer->in_start += line_size;
            continue;
        }
        struct slice words[WORDS_MAX];
        size_t count = split(line, words);
        if (count < 4)
            stats_die_of("the server says %.*s", (int)line.size, (const char *)line.data);
        size_t size = number_of(words[count - 1]);
        size_t header_size = has_header ? number_of(words[count - 2]) : 0;
        if (left < line_size + size + 2)
            return false;
        *out = (struct jetpeer_message){
            .subject = words[1],
            .reply = count > (has_header ? 5 : 4) ? words[3] : SLICE_NULL,
            .header = slice_make(start + line_size, header_size),
            .payload = slice_make(start + line_size + header_size, size - header_size),
        };
        peer->in_start += line_size + size + 2;
        return true;
    }
}

static void put(struct jetpeer *peer, struct slice bytes)
{
    memcpy(peer->out + peer->out_size, bytes.data, bytes.size);
    peer->out_size += bytes.size;
}

/* Appends a space and the number. */
static void put_size(struct jetpeer *peer, size_t number)
{
    char digits[24];
    size_t at = sizeof(digits);
    do {
        digits[--at] = (char)('0' + number % 10);
    } while ((number /= 10) > 0);
    digits[--at] = ' ';
    put(peer, slice_make(digits + at, sizeof(digits) - at));
}

void jetpeer_put_message(struct jetpeer *peer, const struct jetpeer_message *message)
{
    bool has_header = message->header.size > 0;
    size_t size = message->header.size + message->payload.size;
    if (OUT_SIZE - peer->out_size < message->subject.size + message->reply.size + size + 64)
        jetpeer_flush(peer);
    put(peer, has_header ? SLICE_LITERAL("HPUB ") : SLICE_LITERAL("PUB "));
    put(peer, message->subject);
    if (message->reply.data) {
        put(peer, SLICE_LITERAL(" "));
        put(peer, message->reply);
    }
    if (has_header)
        put_size(peer, message->header.size);
    put_size(peer, size);
    put(peer, SLICE_LITERAL("\r\n"));
    if (has_header)
        put(peer, message->header);
    if (message->payload.size > 0)
        put(peer, message->payload);
    put(peer, SLICE_LITERAL("\r\n"));
}

void jetpeer_put(struct jetpeer *peer, struct slice subject, struct slice reply,
                 struct slice payload)
{
    struct jetpeer_message message = {.subject = subject, .reply = reply, .payload = payload};
    jetpeer_put_message(peer, &message);
}

void jetpeer_flush(struct jetpeer *peer)
{
    if (peer->out_size > 0 && !link_send(&peer->link, peer->out, peer->out_size))
        stats_die("send");
    peer->out_size = 0;
}

void jetpeer_wait(const struct jetpeer *peers, size_t count)
{
    struct pollfd fds[64];
    if (count > COUNT_OF(fds))
        stats_die_of("at most %zu connections", COUNT_OF(fds));
    for (size_t i = 0; i < count; i++)
        fds[i] = (struct pollfd){peers[i].link.fd, POLLIN, 0};
    if (poll(fds, count, WAIT_MS) == 0)
        stats_die_of("no data received for %d ms", WAIT_MS);
}

void jetpeer_ask(struct jetpeer *peer, const char *subject, const char *body)
{
    jetpeer_put(peer, slice_text(subject), SLICE_LITERAL("_INBOX.call.1"), slice_text(body));
    jetpeer_flush(peer);
}

void jetpeer_answers(struct jetpeer *peer, size_t count)
{
    struct jetpeer_message answer;
    for (; count > 0; count--) {
        while (!jetpeer_next(peer, &answer))
            if (!jetpeer_read(peer))
                jetpeer_wait(peer, 1);
        struct slice body = answer.payload;
        if (body.size == 0 || memmem(body.data, body.size, "\"error\":", 8))
            stats_die_of("answer: %.*s", (int)body.size, (const char *)body.data);
    }
}
