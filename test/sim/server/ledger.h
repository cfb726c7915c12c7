// The ledger of all messages, against which every reader and every writer is checked.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/list.h"
#include "lib/base/text.h"
#include "sim/cluster_model_world.h"

#define ENTRIES_MAX      65536
#define OFFSETS_MAX      (4 * ENTRIES_MAX)
#define LOGS_MAX         8
#define PAYLOAD_SIZE_MAX 20000
#define NO_OFFSET        (-1)

/* Formats into a buffer that is valid until the end of the enclosing block. */
#define FORMAT(...) format_into((char[512]){0}, __VA_ARGS__)
PRINTF_LIKE(2, 3) const char *format_into(char out[512], const char *format, ...);

/* Ends the history unless the condition holds. */
#define REQUIRE(world, condition, ...) ((condition) ? (void)0 : violation(world, __VA_ARGS__))
PRINTF_LIKE(2, 3) _Noreturn void violation(const struct world *world, const char *format, ...);

/* A topic with one partition, or a stream. Its subjects are <name>.<writer>. */
struct log {
    const char *name;
    bool is_stream;
    bool is_queue;     /* a work queue, which only its consumer reads */
    bool is_copy;      /* a stream whose messages come from a source */
    int32_t sole_id;   /* the node with the only replica of a topic; 0: it has three */
    struct text extra; /* further settings: lines name=value of a topic, JSON members of a stream */
    /* NULL, unless it acknowledges before the sync. It may then have lost any message that was sent
     * until this time, and have used the offset again. */
    const uint64_t *loss_ns;
    uint32_t ids[OFFSETS_MAX]; /* 0: not known */
    int64_t end;               /* of the known offsets */
};

struct writer {
    struct list node;
    char name[16];
    struct log *log;
    bool is_once;    /* the server recognizes a repetition */
    bool is_ordered; /* the log has its messages in the order in which they were first sent */
    uint8_t qos;     /* of an MQTT client whose messages reach the sessions; otherwise 0 */
    bool is_retained;
    bool is_awaited;        /* a subscriber needs one more of its messages, so it does not rest */
    unsigned pending_count; /* messages that it will send again */
    uint64_t served_at;     /* sent_at of its latest acknowledged message */
};

/* The times are those of the ledger's clock, which orders all events of the clients. */
struct entry {
    struct writer *writer;
    uint32_t size;
    uint32_t copies_max; /* in the log */
    uint32_t copy_count;
    uint64_t sent_ns; /* by the world's clock */
    uint64_t sent_at;
    uint64_t acked_at; /* 0: its outcome is unknown, or it was refused */
    bool is_refused;
    bool is_undecided; /* in a transaction, and no read_committed consumer has passed it */
    bool is_aborted;   /* a read_committed consumer has dropped it */
    bool may_be_new; /* its repetition may count as another message, which has no place in order */
    bool is_waived;  /* the operator has lost it, by restoring a backup */
};

struct reader {
    struct list node;
    char name[16];
    /* It must get every acknowledged message that was sent after `since`: those of the log, or
     * without a log the messages of the MQTT sessions. */
    struct log *log;
    uint64_t since;
    uint8_t counts[ENTRIES_MAX]; /* how often it has got each message */
};

struct ledger {
    struct world *world;
    uint64_t clock;
    bool is_settled;
    struct entry entries[ENTRIES_MAX]; /* by id, from 1 */
    uint32_t count;
    struct log logs[LOGS_MAX];
    unsigned log_count;
    struct list writers;
    struct list readers;
    uint64_t read_count;
    uint64_t acked_count;
};

void ledger_init(struct ledger *ledger, struct world *world);
struct log *ledger_log_add(struct ledger *ledger, const char *name, bool is_stream);
/* Returns a random log that clients may write to. */
struct log *ledger_log_choose(struct ledger *ledger);
/* The name of a writer or reader is its kind and a number. */
void ledger_writer_add(struct ledger *ledger, struct writer *writer, const char *kind);
void ledger_reader_add(struct ledger *ledger, struct reader *reader, const char *kind);

/* Returns the id of a new message, which is pending until it is acknowledged or abandoned. */
uint32_t ledger_new(struct ledger *ledger, struct writer *writer);
/* Records an attempt to send the message. Its payload is valid until the next call. */
struct slice ledger_send(struct ledger *ledger, uint32_t id);
void ledger_acked(struct ledger *ledger, uint32_t id, int64_t offset);
/* The writer will not send the message again. If it was refused, no client may ever get it. */
void ledger_abandon(struct ledger *ledger, uint32_t id, bool is_refused);

/* Checks a payload that a client has got, and returns its id. */
uint32_t ledger_identify(struct ledger *ledger, const char *client, struct slice payload);
/* The same for a reader, which may know the offset in its log. */
uint32_t ledger_read(struct ledger *ledger, struct reader *reader, int64_t offset,
                     struct slice payload);

/* Returns NULL if every writer has had an acknowledgement for a message sent since that time, and
 * every reader has the messages that were acknowledged before it. Otherwise describes a lack. */
const char *ledger_lack(struct ledger *ledger, uint64_t since);
/* The same for one reader. */
const char *ledger_reader_lack(struct ledger *ledger, const struct reader *reader, uint64_t before);
/* The same, if no writer has a pending message and every reader has all. */
const char *ledger_lack_at_end(struct ledger *ledger);
/* Call when no log can lose a message any more. Every reader must get all kept messages. */
void ledger_settle(struct ledger *ledger);
/* Checks the order of each log. */
void ledger_check(struct ledger *ledger);
/* Whether a crash after its sending may have taken the record from an asynchronous log. */
bool ledger_may_be_lost(const struct entry *entry);
