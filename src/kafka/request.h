// One Kafka request on its way: decoded, handled, answered in the order of its connection.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "broker/broker.h"
#include "lib/base/arena.h"
#include "lib/reactor/conn.h"
#include "lib/wire/kafka_codec.h"
#include "lib/wire/kafka_frame.h"

/* A result of the broker that lies in an arena of its own. */
#define KAFKA_RESULT_SIZE_MAX ((size_t)256 << 20)

struct broker_account;
struct kafka_audit;
struct kafka_conn;

/* Lives on its connection's core from the arrival of the frame until the answer is queued (or, when
 * the connection has gone meanwhile, until its handler has answered). */
struct kafka_request {
    struct list node;        /* in the connection's order */
    struct kafka_conn *conn; /* NULL once the connection is gone */
    struct core *core;
    struct wire_kafka_frame frame;
    int16_t version;
    struct slice bytes;     /* the frame without its length; the frame's slices point into it */
    struct buf_range input; /* the same with a reference; buf may be NULL unless it may overlap */
    struct arena arena;
    uint64_t arrived_ns;
    uint64_t handler_ns;         /* spent on it; where somebody has a quota of that */
    uint64_t throttle_ms;        /* how long the connection is not read once this is answered */
    void *state;                 /* the handler's, usually from the arena */
    struct kafka_fanout *fanout; /* kafka/fanout.h; NULL: none */
    /* Called once before the memory goes: gives back references held for the answer. May be NULL.
     */
    void (*release)(struct kafka_request *request);
    /* The connection is gone: stop waiting; the handler still answers. May be NULL. */
    void (*cancel)(struct kafka_request *request);
    struct core_task task; /* of kafka_request_later */
    void (*go_on)(struct kafka_request *request);
    size_t calls; /* of the broker, under way */
    void (*after_calls)(struct kafka_request *request);
    const struct kafka_codec *response_codec; /* of kafka_request_answer_after_calls */
    void *response;
    struct broker_caller caller;          /* principal NULL: there is no authorizer */
    const struct broker_account *account; /* kafka/account.h; NULL: $G */
    bool is_of_node;           /* another node of the cluster has sent it, for any account */
    struct kafka_audit *audit; /* kafka/audit.h; NULL: there is no audit log */
    int16_t refusal;           /* the answer has this wherever it has room for an error; 0: none */
    /* the conversation's */
    size_t charged;       /* of the budget */
    size_t arena_charged; /* of that, for the arena */
    size_t pending_size;  /* of a request that may overlap: its memory without the frame */
    bool cancelled;
    bool answered;
    bool silent; /* no response (acks=0) */
    bool close;  /* close the connection instead of answering, or after the answer */
    struct slice output;
    struct wire_gap *gaps;
    size_t gap_count;
};

/* What a gap of a response stands for: pieces that the request keeps until it is sent. */
struct kafka_chunks {
    const struct store_chunk *chunks;
    unsigned count;
};

/* For the connection; bytes has the frame, copied or kept. needs_buf: input.buf must hold it.
 * NULL: out of memory. */
struct kafka_request *kafka_request_new(struct kafka_conn *conn, struct buf_range input,
                                        bool needs_buf);
/* Answered or rejected, and on no list. */
void kafka_request_free(struct kafka_request *request);
/* Queues the answer on conn. False: out of memory. */
bool kafka_request_write(const struct kafka_request *request, struct conn *conn);

/* Decodes the request's body into out, the struct of codec. False: the request has been rejected,
 * the handler just returns. */
bool kafka_request_decode(struct kafka_request *request, const struct kafka_codec *codec,
                          void *out);
/* Begins the response to asked: an element for each topic, partition or name of the request, which
 * it repeats, all else at its defaults. out_count: the innermost elements. False: the request has
 * been rejected. */
bool kafka_request_echo(struct kafka_request *request, const struct kafka_codec *codec,
                        const void *asked, void *response, size_t *out_count);

/* Answers with response, the struct of codec, in which a wait that quotas demand is noted. The
 * struct may go afterwards; its gaps (struct kafka_chunks) must live until release. Also from
 * inside the handler. */
void kafka_request_answer(struct kafka_request *request, const struct kafka_codec *codec,
                          void *response);
/* The same with another version of the response than asked (ApiVersions). */
void kafka_request_answer_version(struct kafka_request *request, const struct kafka_codec *codec,
                                  const void *response, int16_t version);

/* A handler that makes several calls of the broker counts them: the last one to end answers. */
static inline void kafka_request_call_begin(struct kafka_request *request)
{
    request->calls++;
}
void kafka_request_call_end(struct kafka_request *request);
/* After the last begin: runs answer when no call is left, which may be now. */
void kafka_request_after_calls(struct kafka_request *request,
                               void (*answer)(struct kafka_request *request));
/* The same with an answer that is only response, which lives until then. */
void kafka_request_answer_after_calls(struct kafka_request *request,
                                      const struct kafka_codec *codec, void *response);

/* Goes on with what only reads and takes long when a turn has time for it: requests that need
 * little are served in between. When the connection goes first, it is never run. */
void kafka_request_later(struct kafka_request *request,
                         void (*go_on)(struct kafka_request *request));
/* Done without a response (acks=0). */
void kafka_request_answer_none(struct kafka_request *request);
/* Malformed or impossible: the connection is closed, with a log line; earlier answers still go out.
 */
void kafka_request_reject(struct kafka_request *request, enum err err, const char *why);

/* The same for lack of memory. */
void kafka_request_reject_memory(struct kafka_request *request);

/* Zeroed memory from the request's arena; when there is none the request is rejected and NULL
 * returned: the handler just returns. */
void *kafka_request_alloc(struct kafka_request *request, size_t count, size_t size);
/* For code that allocates from the arena directly: between these two calls, the arena grows only as
 * far as the budget allows. The second charges the growth, and returns false if it cannot. */
void kafka_request_arena_bound(struct kafka_request *request);
NODISCARD bool kafka_request_arena_charge(struct kafka_request *request);
/* An error message that lives as long as the request; null when there are no words. */
struct slice kafka_request_words(struct kafka_request *request, const struct diag *diag);
/* Takes so much of the budget until the request goes. False: there is not so much left. */
NODISCARD bool kafka_request_charge(struct kafka_request *request, size_t size);
