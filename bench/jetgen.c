// Single-threaded JetStream load generator for leatd and nats-server, using raw sockets.
// SPDX-License-Identifier: Apache-2.0
//
// Every mode uses a window: each response allows a new request, and requests that are ready
// together are sent in one write.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/jetpeer.h"
#include "bench/stats.h"

#define IN_FLIGHT_MAX 8192
#define WORKERS_MAX   32
#define CALLS         100 /* API requests in flight */
#define SIZE_MAX_OF   (1u << 20)
#define NS_PER_S      1000000000u
#define SLOT_DIGITS   4
#define HEADERS_MAX   16
#define HEADER_SIZE   2048 /* holds HEADERS_MAX headers, an id and an expected sequence */

#define OPTIONS(NUMBER, TEXT)                                                                      \
    TEXT(mode, "publish", "publish, pull, push, work, get, live or consumers")                     \
    NUMBER(port, 4222, "of the server on 127.0.0.1")                                               \
    NUMBER(pid, 0, "of the server, whose CPU time and memory are taken; 0: none")                  \
    TEXT(stream, "bench", "its name")                                                              \
    TEXT(subject, "bench", "messages lie on <subject>.<number>")                                   \
    TEXT(config, "", "more members of a stream's configuration, each behind a comma")              \
    NUMBER(create, 1, "0: the streams are there")                                                  \
    NUMBER(streams, 1, "that are published to in turn; more than 1: numbers follow the names")     \
    NUMBER(subjects, 1, "of a stream, which are used in turn, or by chance")                       \
    NUMBER(size, 128, "bytes of a payload")                                                        \
    NUMBER(headers, 0, "application headers of a published message")                               \
    NUMBER(ids, 0, "1: each published message has a unique Nats-Msg-Id")                           \
    TEXT(expect, "none", "the last sequence of the stream or subject; needs an empty stream")      \
    NUMBER(in_flight, 1, "publishes or requests that wait for their answers")                      \
    NUMBER(batch, 100, "pull, work: messages that a request asks for")                             \
    NUMBER(acks, 0, "pull: 1: every message is acknowledged")                                      \
    NUMBER(workers, 10, "work: connections that pull")                                             \
    TEXT(deliver, "all", "push: the consumer's deliver_policy")                                    \
    NUMBER(count, 0, "messages to publish, or in the stream; consumers to make")                   \
    NUMBER(seconds, 3, "to go on for; 0: publish only: until count")                               \
    NUMBER(json, 0, "1: print JSON")

struct options {
#define NUMBER(name, value, text) uint64_t name;
#define TEXT(name, value, text)   const char *name;
    OPTIONS(NUMBER, TEXT)
#undef NUMBER
#undef TEXT
};

struct gen {
    struct options options;
    struct jetpeer calls; /* connection for API requests */
    struct stats_run run;
    uint64_t end_ns;
    uint64_t consumers; /* number created so far */
    uint64_t published;
    const char *expect_header; /* null without --expect */
    uint64_t expect_distance;  /* from a sequence back to the one that its message expects */
    uint64_t random;
    uint64_t sent_ns[IN_FLIGHT_MAX];
    uint8_t payload[SIZE_MAX_OF];
};

// --- options -------------------------------------------------------------------------------------

static void option_set(struct options *options, const char *name, const char *value)
{
#define NUMBER(member, normal, text)                                                               \
    if (!strcmp(name, #member)) {                                                                  \
        options->member = strtoull(value, NULL, 10);                                               \
        return;                                                                                    \
    }
#define TEXT(member, normal, text)                                                                 \
    if (!strcmp(name, #member)) {                                                                  \
        options->member = value;                                                                   \
        return;                                                                                    \
    }
    OPTIONS(NUMBER, TEXT)
#undef NUMBER
#undef TEXT
    stats_die_of("--%s: no such option; see --help", name);
}

static _Noreturn void help(void)
{
#define NUMBER(member, normal, text) printf("  --%-14s %s (%d)\n", #member, text, normal);
#define TEXT(member, normal, text)   printf("  --%-14s %s (%s)\n", #member, text, normal);
    OPTIONS(NUMBER, TEXT)
#undef NUMBER
#undef TEXT
    exit(0);
}

static struct options options_of(int argc, char **argv)
{
#define NUMBER(member, normal, text) .member = normal,
#define TEXT(member, normal, text)   .member = normal,
    struct options options = {OPTIONS(NUMBER, TEXT)};
#undef NUMBER
#undef TEXT
    for (int at = 1; at < argc; at += 2) {
        char name[32];
        if (!strcmp(argv[at], "--help"))
            help();
        if (strncmp(argv[at], "--", 2) != 0 || at + 1 == argc)
            stats_die_of("'%s': no option, or no value; see --help", argv[at]);
        snprintf(name, sizeof(name), "%s", argv[at] + 2);
        for (char *c = name; *c; c++)
            *c = *c == '-' ? '_' : *c;
        option_set(&options, name, argv[at + 1]);
    }
    return options;
}

// --- streams and consumers -----------------------------------------------------------------------

static void streams_create(struct gen *gen)
{
    const struct options *options = &gen->options;
    char subject[256], body[2048], number[24] = "";
    for (uint64_t i = 0; i < options->streams && options->create; i++) {
        if (options->streams > 1)
            snprintf(number, sizeof(number), "%llu", (unsigned long long)i);
        snprintf(subject, sizeof(subject), "$JS.API.STREAM.CREATE.%s%s", options->stream, number);
        snprintf(body, sizeof(body), "{\"name\":\"%s%s\",\"subjects\":[\"%s%s.>\"]%s}",
                 options->stream, number, options->subject, number, options->config);
        jetpeer_ask(&gen->calls, subject, body);
        if (i % CALLS == CALLS - 1 || i == options->streams - 1)
            jetpeer_answers(&gen->calls, i % CALLS + 1);
    }
}

/* Requests a new consumer. config: JSON members, each preceded by a comma. out: its name. */
static void consumer_create(struct gen *gen, const char *config, char out[24])
{
    char subject[256], body[2048];
    const char *stream = gen->options.stream;
    snprintf(out, 24, "c%llu", (unsigned long long)gen->consumers++);
    snprintf(subject, sizeof(subject), "$JS.API.CONSUMER.CREATE.%s.%s", stream, out);
    snprintf(body, sizeof(body),
             "{\"stream_name\":\"%s\",\"action\":\"create\",\"config\":{\"name\":\"%s\"%s}}",
             stream, out, config);
    jetpeer_ask(&gen->calls, subject, body);
}

static void run_start(struct gen *gen)
{
    stats_run_start(&gen->run, (int)gen->options.pid);
    gen->end_ns = gen->run.started_ns + gen->options.seconds * NS_PER_S;
}

static void run_end(struct gen *gen)
{
    stats_run_end(&gen->run);
    gen->run.bytes = gen->run.records * gen->options.size;
    stats_run_print(&gen->run, gen->options.json);
}

// --- sequential and pipelined requests -----------------------------------------------------------

/* Appends the number to text with at least `digits` digits, and updates *size. */
static void add_number(char *text, size_t *size, uint64_t number, unsigned digits)
{
    char memory[24];
    size_t at = sizeof(memory);
    for (; number > 0 || digits > 0; number /= 10, digits -= digits > 0)
        memory[--at] = (char)('0' + number % 10);
    memcpy(text + *size, memory + at, sizeof(memory) - at);
    *size += sizeof(memory) - at;
}

static void add(char *text, size_t *size, const char *more)
{
    size_t length = strlen(more);
    memcpy(text + *size, more, length);
    *size += length;
}

static uint64_t random_next(struct gen *gen)
{
    gen->random = gen->random * 6364136223846793005u + 1442695040888963407u;
    return gen->random >> 33;
}

/* Writes the header block of the next publish and returns it; it is empty without headers. */
static struct slice header_next(const struct gen *gen, char text[HEADER_SIZE])
{
    const struct options *options = &gen->options;
    size_t size = 0;
    if (!options->headers && !options->ids && !gen->expect_header)
        return SLICE_NULL;
    add(text, &size, "NATS/1.0");
    for (uint64_t i = 0; i < options->headers; i++) {
        add(text, &size, "\r\nTrace-");
        add_number(text, &size, i, 1);
        add(text, &size, ": ");
        add_number(text, &size, gen->published, 16);
    }
    if (options->ids) { /* 22 characters, like a NUID; the time keeps runs apart */
        add(text, &size, "\r\nNats-Msg-Id: ");
        add_number(text, &size, gen->run.started_ns / 1000 % 1000000000000u, 12);
        add_number(text, &size, gen->published, 10);
    }
    if (gen->expect_header) {
        uint64_t sequence = gen->published / options->streams + 1;
        add(text, &size, gen->expect_header);
        add_number(text, &size, sequence - MIN(sequence, gen->expect_distance), 1);
    }
    add(text, &size, "\r\n\r\n");
    return slice_make(text, size);
}

/* Publishes or requests a message, with the slot's inbox as the reply subject. */
static void send_slot(struct gen *gen, struct jetpeer *peer, uint64_t slot, uint64_t now_ns)
{
    const struct options *options = &gen->options;
    bool is_get = options->mode[0] == 'g';
    uint64_t number = is_get ? random_next(gen) : gen->published;
    char subject[256], reply[64], header[HEADER_SIZE];
    size_t size = 0, reply_size = 0;
    if (is_get) {
        add(subject, &size, "$JS.API.DIRECT.GET.");
        add(subject, &size, options->stream);
        add(subject, &size, ".");
    }
    add(subject, &size, options->subject);
    if (options->streams > 1)
        add_number(subject, &size, number % options->streams, 1);
    add(subject, &size, ".");
    add_number(subject, &size, number / options->streams % options->subjects, 1);
    add(reply, &reply_size, "_INBOX.bench.");
    add_number(reply, &reply_size, slot, SLOT_DIGITS);
    struct jetpeer_message message = {
        .subject = slice_make(subject, size),
        .reply = slice_make(reply, reply_size),
        .header = is_get ? SLICE_NULL : header_next(gen, header),
        .payload = slice_make(gen->payload, is_get ? 0 : options->size),
    };
    jetpeer_put_message(peer, &message);
    gen->published++;
    gen->sent_ns[slot] = now_ns;
}

/* Returns the slot of a response, which must not be an error or report a duplicate. */
static uint64_t slot_of(const struct gen *gen, const struct jetpeer_message *answer)
{
    uint64_t slot = 0;
    const uint8_t *end = answer->subject.data + answer->subject.size;
    for (const uint8_t *at = end - SLOT_DIGITS; at < end; at++)
        slot = slot * 10 + (*at - '0');
    bool is_error = answer->payload.size == 0 || answer->payload.data[2] == 'e';
    if (gen->options.ids && !is_error)
        is_error = memmem(answer->payload.data, answer->payload.size, "\"duplicate\"", 11);
    if (is_error || slot >= gen->options.in_flight)
        stats_die_of("answer %.*s: %.*s%.*s", (int)answer->subject.size,
                     (const char *)answer->subject.data, (int)answer->header.size,
                     (const char *)answer->header.data, (int)answer->payload.size,
                     (const char *)answer->payload.data);
    return slot;
}

static bool may_send(const struct gen *gen, uint64_t now_ns)
{
    return gen->options.seconds ? now_ns < gen->end_ns : gen->published < gen->options.count;
}

/* Handles the received responses and sends the next requests. Returns the number of responses. */
static uint64_t window_turn(struct gen *gen, struct jetpeer *peer)
{
    struct jetpeer_message answer;
    uint64_t count = 0;
    if (!jetpeer_read(peer))
        return 0;
    uint64_t now_ns = stats_now_ns();
    while (jetpeer_next(peer, &answer)) {
        uint64_t slot = slot_of(gen, &answer);
        stats_times_add(&gen->run.times, now_ns - gen->sent_ns[slot]);
        count++;
        if (may_send(gen, now_ns))
            send_slot(gen, peer, slot, now_ns);
    }
    jetpeer_flush(peer);
    gen->run.requests += count;
    return count;
}

static void run_window(struct gen *gen)
{
    struct jetpeer peer;
    if (gen->options.mode[0] == 'p')
        streams_create(gen);
    jetpeer_open(&peer, (uint16_t)gen->options.port, "bench.*");
    run_start(gen);
    for (uint64_t slot = 0; slot < gen->options.in_flight; slot++)
        send_slot(gen, &peer, slot, gen->run.started_ns);
    jetpeer_flush(&peer);
    while (gen->run.requests < gen->published)
        if (window_turn(gen, &peer) == 0)
            jetpeer_wait(&peer, 1);
    gen->run.records = gen->run.requests;
    run_end(gen);
}

// --- pull consumers ------------------------------------------------------------------------------

struct worker {
    struct jetpeer *peer;
    struct slice inbox;
    char subject[256]; /* subject for pull requests */
    uint64_t left;     /* messages requested but not yet received */
    uint64_t asked_ns;
};

static void worker_set(struct gen *gen, struct worker *worker, const char *consumer)
{
    snprintf(worker->subject, sizeof(worker->subject), "$JS.API.CONSUMER.MSG.NEXT.%s.%s",
             gen->options.stream, consumer);
}

static void worker_ask(struct gen *gen, struct worker *worker, uint64_t now_ns)
{
    char body[64];
    int size = snprintf(body, sizeof(body), "{\"batch\":%llu,\"expires\":5000000000}",
                        (unsigned long long)gen->options.batch);
    jetpeer_put(worker->peer, slice_text(worker->subject), worker->inbox,
                slice_make(body, (size_t)size));
    worker->left += gen->options.batch;
    worker->asked_ns = now_ns;
}

/* Handles the received messages and returns their number. */
static uint64_t worker_turn(struct gen *gen, struct worker *worker, bool is_acked)
{
    struct jetpeer_message message;
    uint64_t count = 0;
    if (!jetpeer_read(worker->peer))
        return 0;
    while (jetpeer_next(worker->peer, &message)) {
        if (!message.reply.data) { /* a status message ends the pull request */
            if (message.header.size < 12 || memcmp(message.header.data + 9, "40", 2) != 0)
                stats_die_of("no message: %.*s", (int)message.header.size,
                             (const char *)message.header.data);
            worker->left = 0;
            continue;
        }
        if (is_acked)
            jetpeer_put(worker->peer, message.reply, SLICE_NULL, SLICE_LITERAL("+ACK"));
        count++;
        worker->left -= worker->left > 0;
    }
    gen->run.records += count;
    return count;
}

static void pull_consumer(struct gen *gen, bool is_acked, char name[24])
{
    char config[256];
    snprintf(name, 24, "c%llu", (unsigned long long)gen->consumers);
    snprintf(config, sizeof(config),
             ",\"durable_name\":\"%s\",\"ack_policy\":\"%s\",\"max_ack_pending\":5000", name,
             is_acked ? "explicit" : "none");
    consumer_create(gen, config, name);
    jetpeer_answers(&gen->calls, 1);
}

/* Reads the whole stream repeatedly, each time with a new pull consumer. */
static void pull_all(struct gen *gen, struct worker *worker)
{
    const struct options *options = &gen->options;
    uint64_t asked = 0, ahead = (options->in_flight - 1) * options->batch;
    char name[24];
    pull_consumer(gen, options->acks, name);
    worker_set(gen, worker, name);
    for (;;) {
        uint64_t now_ns = stats_now_ns();
        bool has_more = now_ns < gen->end_ns && asked + options->batch <= options->count;
        if (worker->left <= ahead && has_more) {
            worker_ask(gen, worker, now_ns);
            asked += options->batch;
            continue;
        }
        if (worker->left == 0)
            return;
        jetpeer_flush(worker->peer);
        if (worker_turn(gen, worker, options->acks) == 0)
            jetpeer_wait(worker->peer, 1);
        if (worker->left > 0)
            continue;
        stats_times_add(&gen->run.times, stats_now_ns() - worker->asked_ns);
        gen->run.requests++;
    }
}

static void run_pull(struct gen *gen)
{
    struct jetpeer peer;
    struct worker worker = {.peer = &peer, .inbox = SLICE_LITERAL("_INBOX.bench.1")};
    jetpeer_open(&peer, (uint16_t)gen->options.port, "bench.*");
    run_start(gen);
    while (stats_now_ns() < gen->end_ns)
        pull_all(gen, &worker);
    jetpeer_flush(&peer);
    run_end(gen);
}

/* One client publishes while workers pull the messages and acknowledge them. */
static void run_work(struct gen *gen)
{
    struct jetpeer peers[WORKERS_MAX + 1];
    struct worker workers[WORKERS_MAX];
    char inboxes[WORKERS_MAX][32];
    uint64_t count = gen->options.workers;
    char name[24];
    streams_create(gen);
    pull_consumer(gen, true, name);
    jetpeer_open(&peers[0], (uint16_t)gen->options.port, "bench.*");
    for (uint64_t i = 0; i < count; i++) {
        snprintf(inboxes[i], sizeof(inboxes[i]), "_INBOX.worker%u", (unsigned)i);
        jetpeer_open(&peers[i + 1], (uint16_t)gen->options.port, inboxes[i] + strlen("_INBOX."));
    }
    run_start(gen);
    for (uint64_t i = 0; i < count; i++) {
        workers[i] = (struct worker){.peer = &peers[i + 1], .inbox = slice_text(inboxes[i])};
        worker_set(gen, &workers[i], name);
        worker_ask(gen, &workers[i], gen->run.started_ns);
        jetpeer_flush(workers[i].peer);
    }
    for (uint64_t slot = 0; slot < gen->options.in_flight; slot++)
        send_slot(gen, &peers[0], slot, gen->run.started_ns);
    jetpeer_flush(&peers[0]);
    while (gen->run.records < gen->published) {
        uint64_t moved = window_turn(gen, &peers[0]);
        for (uint64_t i = 0; i < count; i++) {
            moved += worker_turn(gen, &workers[i], true);
            if (workers[i].left == 0)
                worker_ask(gen, &workers[i], stats_now_ns());
            jetpeer_flush(workers[i].peer);
        }
        if (moved == 0)
            jetpeer_wait(peers, count + 1);
    }
    run_end(gen);
}

// --- push consumers ------------------------------------------------------------------------------

static void push_consumer(struct gen *gen, const char *deliver)
{
    char config[512], name[24];
    snprintf(config, sizeof(config),
             ",\"deliver_subject\":\"_INBOX.watch.push\",\"deliver_policy\":\"%s\","
             "\"ack_policy\":\"none\",\"flow_control\":true,\"idle_heartbeat\":5000000000",
             deliver);
    consumer_create(gen, config, name);
    jetpeer_answers(&gen->calls, 1);
}

/* Handles the received messages and replies to flow control. Returns the number of messages. */
static uint64_t push_turn(struct jetpeer *peer)
{
    struct jetpeer_message message;
    uint64_t count = 0;
    if (!jetpeer_read(peer))
        return 0;
    while (jetpeer_next(peer, &message)) {
        bool is_status =
            message.header.size >= 12 && memcmp(message.header.data + 9, "100", 3) == 0;
        count += !is_status;
        if (is_status && message.reply.data)
            jetpeer_put(peer, message.reply, SLICE_NULL, SLICE_LITERAL(""));
    }
    jetpeer_flush(peer);
    return count;
}

/* Reads the whole stream repeatedly, each time with a new push consumer. */
static void run_push(struct gen *gen)
{
    struct jetpeer peer;
    jetpeer_open(&peer, (uint16_t)gen->options.port, "watch.push");
    run_start(gen);
    while (stats_now_ns() < gen->end_ns) {
        push_consumer(gen, gen->options.deliver);
        for (uint64_t got = 0; got < gen->options.count;) {
            uint64_t count = push_turn(&peer);
            if (count == 0)
                jetpeer_wait(&peer, 1);
            got += count;
            gen->run.records += count;
        }
    }
    run_end(gen);
}

/* Sends one message at a time from a publisher through the stream to a subscriber. */
static void run_live(struct gen *gen)
{
    struct jetpeer peers[2];
    streams_create(gen);
    jetpeer_open(&peers[0], (uint16_t)gen->options.port, "bench.*");
    jetpeer_open(&peers[1], (uint16_t)gen->options.port, "watch.push");
    push_consumer(gen, "new");
    run_start(gen);
    for (uint64_t now_ns = gen->run.started_ns; now_ns < gen->end_ns; now_ns = stats_now_ns()) {
        struct jetpeer_message answer;
        send_slot(gen, &peers[0], 0, now_ns);
        jetpeer_flush(&peers[0]);
        while (push_turn(&peers[1]) == 0)
            jetpeer_wait(&peers[1], 1);
        stats_times_add(&gen->run.times, stats_now_ns() - now_ns);
        gen->run.requests++;
        while (!jetpeer_next(&peers[0], &answer))
            if (!jetpeer_read(&peers[0]))
                jetpeer_wait(&peers[0], 1);
    }
    gen->run.records = gen->run.requests;
    run_end(gen);
}

// --- memory --------------------------------------------------------------------------------------

static double rss_kb(uint64_t pid)
{
    char path[64], line[256];
    unsigned long kb = 0;
    snprintf(path, sizeof(path), "/proc/%llu/status", (unsigned long long)pid);
    FILE *file = fopen(path, "re");
    while (file && fgets(line, sizeof(line), file))
        if (!strncmp(line, "VmRSS:", 6))
            kb = strtoul(line + 6, NULL, 10);
    if (!file || kb == 0)
        stats_die(path);
    fclose(file);
    return (double)kb;
}

/* Creates idle consumers, each with its own subject. They are spread round-robin over the streams,
 * because nats-server allows 1,000 per stream. */
static void run_consumers(struct gen *gen)
{
    char config[256], name[24], stream[128], number[24] = "";
    const char *first = gen->options.stream;
    streams_create(gen);
    double before_kb = rss_kb(gen->options.pid);
    for (uint64_t i = 0; i < gen->options.count; i++) {
        if (gen->options.streams > 1)
            snprintf(number, sizeof(number), "%llu",
                     (unsigned long long)(i % gen->options.streams));
        snprintf(stream, sizeof(stream), "%s%s", first, number);
        snprintf(config, sizeof(config),
                 ",\"durable_name\":\"c%llu\",\"ack_policy\":\"explicit\","
                 "\"filter_subject\":\"%s%s.%llu\"",
                 (unsigned long long)i, gen->options.subject, number, (unsigned long long)i);
        gen->options.stream = stream;
        consumer_create(gen, config, name);
        if (i % CALLS == CALLS - 1 || i == gen->options.count - 1)
            jetpeer_answers(&gen->calls, i % CALLS + 1);
    }
    double after_kb = rss_kb(gen->options.pid);
    printf("{\"kb_consumer\": %.3f, \"rss_mb\": %.2f}\n",
           (after_kb - before_kb) * 1.024 / (double)gen->options.count, after_kb * 1.024 / 1000);
}

/* Subjects are used in turn, so the sequence that each message expects is known in advance. */
static void expect_init(struct gen *gen)
{
    const char *expect = gen->options.expect;
    if (!strcmp(expect, "stream")) {
        gen->expect_header = "\r\nNats-Expected-Last-Sequence: ";
        gen->expect_distance = 1;
    } else if (!strcmp(expect, "subject")) {
        gen->expect_header = "\r\nNats-Expected-Last-Subject-Sequence: ";
        gen->expect_distance = gen->options.subjects;
    } else if (strcmp(expect, "none") != 0) {
        stats_die_of("--expect must be none, stream or subject");
    }
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(struct gen *gen);
    } modes[] = {{"publish", run_window},     {"get", run_window}, {"pull", run_pull},
                 {"work", run_work},          {"push", run_push},  {"live", run_live},
                 {"consumers", run_consumers}};
    static struct gen gen;
    gen.options = options_of(argc, argv);
    const struct options *options = &gen.options;
    if (!options->streams || !options->subjects || !options->in_flight || !options->batch)
        stats_die_of("streams, subjects, in-flight and batch begin with 1");
    if (options->size > SIZE_MAX_OF || options->in_flight > IN_FLIGHT_MAX ||
        options->workers > WORKERS_MAX)
        stats_die_of("size goes to %u, in-flight to %u, workers to %u", SIZE_MAX_OF, IN_FLIGHT_MAX,
                     WORKERS_MAX);
    if (options->headers > HEADERS_MAX)
        stats_die_of("--headers must be at most %u", HEADERS_MAX);
    expect_init(&gen);
    memset(gen.payload, 'x', sizeof(gen.payload));
    jetpeer_open(&gen.calls, (uint16_t)options->port, "call.*");
    for (size_t i = 0; i < COUNT_OF(modes); i++) {
        if (!strcmp(options->mode, modes[i].name)) {
            modes[i].run(&gen);
            return 0;
        }
    }
    stats_die_of("--mode: no '%s'; see --help", options->mode);
}
