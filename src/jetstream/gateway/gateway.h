// JetStream across gateways: the copies of other regions' directories, and claims on new names.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/distant/distant.h"

struct jetstream_gateway_claim;
struct jetstream_gateway_mode;

/* Sets js->gateway and js->distant if the server has gateways. Call it before any home is added. */
enum err jetstream_gateway_open(struct jetstream *js, const struct jetstream_gateway_mode *mode);
/* Returns the table of a core, for its js->distant. The gateway may be NULL here and in the next
 * three functions. */
struct jetstream_distant *jetstream_gateway_table(struct jetstream_gateway *gateway, unsigned core);
/* Call after the homes and the directory have been opened, and before the reactor runs. */
void jetstream_gateway_start(struct jetstream_gateway *gateway);
/* Starts nothing new, and ends the questions. They hold the drain until then. */
void jetstream_gateway_stop(struct jetstream_gateway *gateway);
/* Call after the reactor has stopped, and before the directory is closed. */
void jetstream_gateway_close(struct jetstream_gateway *gateway);

/* --- regions --- */

/* The README describes the states. */
enum jetstream_gateway_state {
    JETSTREAM_GATEWAY_UNKNOWN,
    JETSTREAM_GATEWAY_UNSETTLED,
    JETSTREAM_GATEWAY_MEMBER,
    JETSTREAM_GATEWAY_EXCUSED,
    JETSTREAM_GATEWAY_ABSENT,
};

/* Another region, as the meta leader knows it. It is valid during the turn. */
struct jetstream_gateway_region {
    struct slice name;
    enum jetstream_gateway_state state;
    bool is_listed;     /* it is configured, or known from other servers */
    bool is_connected;  /* a gateway of this node leads there */
    bool has_jetstream; /* that gateway leads to Leat's JetStream */
    bool shares_users;
    bool is_silent; /* its meta leader has not answered the last poll */
};

/* Returns NULL if there is no such region. */
const struct jetstream_gateway_region *jetstream_gateway_find(struct jetstream_gateway *gateway,
                                                              struct slice name);
/* Iterates over the regions. Start with NULL. */
const struct jetstream_gateway_region *
jetstream_gateway_next(struct jetstream_gateway *gateway,
                       const struct jetstream_gateway_region *after);
const char *jetstream_gateway_state_name(enum jetstream_gateway_state state);
/* Returns a region whose copy may lack a stream that existed at since_ns, or NULL. It also polls
 * such regions, so a later call with the same time returns NULL if they answer. */
const struct jetstream_gateway_region *jetstream_gateway_doubted(struct jetstream_gateway *gateway,
                                                                 uint64_t since_ns);

typedef void (*jetstream_gateway_done_fn)(void *arg, enum err err);

/* Excuses a region or, with must_forget, also drops its copy. done is not called after
 * an error. */
enum err jetstream_gateway_excuse(struct jetstream_gateway *gateway, struct slice region,
                                  bool must_forget, jetstream_gateway_done_fn done, void *arg);
/* Passes the present state of one of this region's streams to the regions that answer. done gets
 * ERR_OK even if some do not. It is not called after ERR_NOT_FOUND (there is no such region) or
 * ERR_NO_MEMORY. */
enum err jetstream_gateway_push(const struct jetstream_account *account, struct slice name,
                                jetstream_gateway_done_fn done, void *arg);

/* --- claims --- */

/* In the order of precedence. The values are part of the protocol between regions. */
enum jetstream_gateway_verdict {
    JETSTREAM_GATEWAY_FREE,
    JETSTREAM_GATEWAY_FITS,    /* free, and the region could place the stream */
    JETSTREAM_GATEWAY_BUSY,    /* the region has a rival claim, or is deleting the stream */
    JETSTREAM_GATEWAY_SILENT,  /* the region has not answered */
    JETSTREAM_GATEWAY_OVERLAP, /* a stream of the region has one of the subjects */
    JETSTREAM_GATEWAY_EXISTS,  /* the region has a stream of that name */
};

/* region is that of the verdict, and is valid until the claim is released. */
typedef void (*jetstream_gateway_verdict_fn)(void *arg, enum jetstream_gateway_verdict verdict,
                                             struct slice region);

/* Asks all regions for the name, unless the stream exists here, and for the subjects. Returns NULL
 * if out of memory; done is then not called. */
struct jetstream_gateway_claim *
jetstream_gateway_claim(const struct jetstream_account *account,
                        const struct jetstream_stream_config *config,
                        jetstream_gateway_verdict_fn done, void *arg);
/* Returns whether the stream may be committed now. Accepts NULL. */
bool jetstream_gateway_claim_holds(const struct jetstream_gateway_claim *claim);
/* Call after done, and once the stream is committed or given up. Accepts NULL. */
void jetstream_gateway_claim_release(struct jetstream_gateway_claim *claim);

/* --- this region's streams --- */

typedef void (*jetstream_gateway_visit_fn)(void *arg, struct jetstream_shard_stream stream);

/* The steps that differ between a single server and a cluster. Only has_stream runs on other cores.
 */
struct jetstream_gateway_mode {
    void (*listen)(struct jetstream_gateway *gateway);
    bool (*is_leader)(const struct jetstream *js);
    /* Returns whether the request concerns the streams that the other regions know. */
    bool (*is_regional)(const struct jetstream_request *request);
    /* Returns whether this region has the stream, or has not loaded its streams. */
    bool (*has_stream)(const struct jetstream_account *account, struct slice name);
    size_t (*count)(const struct jetstream *js);
    void (*each)(const struct jetstream *js, jetstream_gateway_visit_fn visit, void *arg);
    /* Returns what this region's streams hold against a stream of another region: OVERLAP, EXISTS,
     * BUSY or FREE. A name counts only with is_new. */
    enum jetstream_gateway_verdict (*judge)(const struct jetstream *js,
                                            const struct jetstream_shard_stream *stream,
                                            bool is_new);
    /* Returns whether this region could place a new stream of the account. */
    bool (*fits)(const struct jetstream_account *account,
                 const struct jetstream_stream_config *config);
    bool checks_placement; /* the API's handlers refuse a stream that does not fit */
    bool exposes_services; /* see jetstream_distant_expose() */
};

const struct jetstream_gateway_mode *
jetstream_gateway_mode(const struct jetstream_gateway *gateway);
/* Returns OVERLAP or EXISTS if the distant stream conflicts with this region's, or else FREE. */
enum jetstream_gateway_verdict
jetstream_gateway_conflict(const struct jetstream_gateway *gateway,
                           const struct jetstream_shard_stream *stream);
/* Returns a region that has or had a stream of the same name as this one of the account, or a null
 * slice. The result is valid during the turn. */
struct slice jetstream_gateway_conflict_rival(const struct jetstream_account *account,
                                              struct slice name);
/* Accepts NULL. */
size_t jetstream_gateway_conflict_count(const struct jetstream_gateway *gateway);
void jetstream_gateway_own_listen_to_topics(struct jetstream_gateway *gateway);
void jetstream_gateway_own_listen_to_directory(struct jetstream_gateway *gateway);
