// Where services of the server and the NATS conversation meet: both subscribe and publish.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/buf.h"
#include "base/err.h"
#include "base/list.h"
#include "base/slice.h"

/* All calls are made on core 0, and services are called there. */
struct exchange;
struct exchange_service;

/* What became of a message. */
struct exchange_stored {
    struct slice stream;
    struct slice subject;
    struct slice reason; /* why it is not stored; empty: it is, or will be */
    bool lacks_interest; /* it is not, because no consumer wants it */
};

/* For who wants to know what becomes of a message. */
struct exchange_trace {
    bool is_only; /* the message itself is not to be stored */
    void (*done)(struct exchange_trace *trace, const struct exchange_stored *stored);
};

/* A message on a subject that a service has subscribed to. All of it lies in payload.buf. */
struct exchange_message {
    uint32_t account; /* whose subject it is; 0: $G */
    struct slice subject;
    struct slice reply;       /* null: none */
    uint32_t header_size;     /* the first bytes of payload; 0: no headers */
    struct slice client;      /* JSON about who sent it, if events want that; null: not known */
    struct slice mandate;     /* who asks for lasting work, or publishes where ACLs bind streams:
                                 broker/mandate.h; null: nobody has to know */
    struct buf_range payload; /* headers and payload; "\r\n" lies behind it */
    bool is_forwarded;        /* a service of another account gets it, too, and may answer */
    bool is_full;             /* out: the service is slow, and the publisher should wait a moment */
    /* NULL: none. A service that tells calls its done once and sets this to NULL at once. */
    struct exchange_trace *trace;
};

/* A service's subscription. Its owner sets account and receive. */
struct exchange_service {
    uint32_t account;
    /* The message is valid during the call; a reference of payload.buf keeps it. Must not
     * subscribe, unsubscribe or publish. False: the message is not taken. */
    bool (*receive)(struct exchange_service *service, struct exchange_message *message);
    bool tells; /* its owner heeds exchange_message.trace */
    void *sub;  /* the exchange's; NULL: not subscribed */
    struct list node;
};

/* A message from a service. It follows exports and imports as a client's message does. */
struct exchange_letter {
    uint32_t account;
    struct slice to;      /* its subscribers get the message */
    struct slice subject; /* that they are shown; null: to */
    struct slice reply;   /* null: none */
    struct slice header;  /* the whole block with its empty line; empty: none */
    struct slice payload;
    bool is_last;    /* no more answers to the same request follow */
    bool is_request; /* may go to JetStream's API: the sender has checked the client's rights */
};

/* The way to a client of this core that gets many messages in a row. Who sends them writes them as
 * the client receives them, lines and all (wire/nats_line.h). */
struct exchange_lane {
    void *sub;          /* the exchange's */
    struct slice sid;   /* for the lines */
    bool takes_headers; /* a message with headers may be written */
    /* The lane also serves subjects that differ in one last token behind this many bytes; 0: no
     * other subject is known. */
    size_t start_size;
    uint8_t *at;       /* where the next message begins; NULL: the lane is closed */
    uint8_t *end;      /* of the room for messages */
    uint64_t messages; /* written since it was opened; */
    uint64_t bytes;    /* those of their headers and payloads */
};

/* Reports that a subject gets its first subscriber or loses its last one; perhaps also when neither
 * is so. Its owner sets account, subject and changed. */
struct exchange_watch {
    uint32_t account;
    struct slice subject;                          /* literal */
    void (*changed)(struct exchange_watch *watch); /* must not call the exchange */
    struct list node;
};

/* An account of the configuration other than $G. */
struct exchange_account {
    uint32_t number;
    struct slice name; /* valid during the turn */
    bool has_jetstream;
    bool has_tiers; /* the limits are those of the tier R1 in the account's token */
    /* -1: no limit */
    int64_t memory_size_max;
    int64_t storage_size_max;
    int64_t streams_max;
    int64_t consumers_max;
    int64_t ack_pending_max;    /* unacknowledged messages of a consumer; also 0: no limit */
    int64_t memory_stream_max;  /* bytes of a stream; also 0: no limit */
    int64_t storage_stream_max; /* the same for streams in files */
    bool needs_stream_max;      /* a stream must have a limit on its bytes */
};

/* Of an account that nothing limits. */
static inline struct exchange_account interest_exchange_unlimited(void)
{
    return (struct exchange_account){.memory_size_max = -1,
                                     .storage_size_max = -1,
                                     .streams_max = -1,
                                     .consumers_max = -1,
                                     .ack_pending_max = -1,
                                     .memory_stream_max = -1,
                                     .storage_stream_max = -1};
}

struct exchange_ops {
    /* ERR_INVALID: not a filter; ERR_NO_MEMORY. */
    enum err (*subscribe)(struct exchange *exchange, struct slice filter,
                          struct exchange_service *service);
    /* No effect on a service that is not subscribed. */
    void (*unsubscribe)(struct exchange *exchange, struct exchange_service *service);
    /* False: no subscriber. Call flush after the last letter of a series. */
    bool (*publish)(struct exchange *exchange, const struct exchange_letter *letter);
    void (*flush)(struct exchange *exchange);
    /* The lane of the one client that gets what is published on the subject, closed; valid until
     * the next call of publish and the end of the turn. False: messages need publish. */
    bool (*lane_find)(struct exchange *exchange, uint32_t account, struct slice to,
                      struct exchange_lane *out);
    /* Makes room for size bytes and more. One lane is open at a time, and nothing else is called
     * meanwhile. False: messages need publish. */
    bool (*lane_open)(struct exchange *exchange, struct exchange_lane *lane, size_t size);
    /* What was written goes out. */
    void (*lane_close)(struct exchange *exchange, struct exchange_lane *lane);
    /* Whether the ACLs let the user of the mandate publish on a subject of the account. */
    bool (*admits)(struct exchange *exchange, struct slice account, struct slice mandate,
                   struct slice subject);
    /* Whether the subject permissions of that user allow reading, writing and deleting the topic of
     * this stored name. Without a mandate, only a server without logins and ACLs allows it. */
    bool (*may_adopt)(struct exchange *exchange, struct slice account, struct slice mandate,
                      struct slice topic);
    /* Until when the maker of lasting work may ask for it, if nothing changes (accounts_changed):
     * wall clock in ms; 0: not now. */
    int64_t (*counts_until)(struct exchange *exchange, struct slice account, struct slice mandate);
    /* Whether the literal subject has a subscriber on any core, also behind an export or import. */
    bool (*wants)(struct exchange *exchange, uint32_t account, struct slice subject);
    /* The same, but wildcards do not count: a client's subscription to all its inboxes says nothing
     * of one of them. */
    bool (*wants_it_alone)(struct exchange *exchange, uint32_t account, struct slice subject);
    /* The same as wants, but only members of the queue group count; with a null queue, only
     * subscribers outside of groups. */
    bool (*wants_as)(struct exchange *exchange, uint32_t account, struct slice subject,
                     struct slice queue);
    void (*watch)(struct exchange *exchange, struct exchange_watch *watch);
    void (*unwatch)(struct exchange *exchange, struct exchange_watch *watch);
    /* The accounts of now, in no order; start with 0. False: no more. */
    bool (*account_next)(struct exchange *exchange, size_t *position, struct exchange_account *out);
};

struct exchange {
    const struct exchange_ops *ops;
    /* Set by the service that wants to know when accounts or their users have changed; NULL: none.
     */
    void (*accounts_changed)(void *arg);
    void *arg;
};
