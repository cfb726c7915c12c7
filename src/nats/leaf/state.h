// The state of leaf nodes, and the functions that the files of this room share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/codec.h"
#include "lib/wire/nats_route.h"
#include "nats/auth/config_leaf.h"
#include "nats/client/client.h"
#include "nats/delivery/foreign.h"
#include "nats/leaf/leaf.h"
#include "state/quota/quota.h"

enum nats_leaf_limit {
    NATS_LEAF_CORES_MAX = 8,    /* that serve links, each with its own copy of the interest */
    NATS_LEAF_WEIGHT_MAX = 256, /* members of one queue group that count for one link */
    NATS_LEAF_LINE_FACTOR = 16, /* a line may be so many times max_control_line */
    NATS_LEAF_NAME_SIZE_MAX = 1024,
    NATS_LEAF_ARENA_SIZE_MAX = 64 << 20,
    NATS_LEAF_LOOP_DELAY_MS = 30000,
    NATS_LEAF_LOOP_SIZE = 27, /* of the subject that detects loops */
};

#define NATS_LEAF_LOOP_PREFIX "$LDS."
/* A Leat sets this field in its INFO or CONNECT. It then takes the same word among the groups of a
 * frame to mean that only those groups get the message. Clients cannot give a group this name. */
#define NATS_LEAF_GROUPS_ONLY "_leat_groups_only"

struct nats_leaf_remote;
struct nats_leaf_table;
struct nats_leaf_entry;

/* Why core 0 wants a link closed. */
enum nats_leaf_verdict {
    NATS_LEAF_STAYS,
    NATS_LEAF_REPLACED,
    NATS_LEAF_REMOVED,
    NATS_LEAF_REFUSED
};

/* Core 0's record of a link that has completed its handshake. */
struct nats_leaf_record {
    struct list node;
    struct core_message message; /* reports that the link has closed */
    struct nats_leaves *leaves;
    struct nats_leaf_remote *remote; /* NULL: it was accepted, or its remote is gone */
    _Atomic int verdict;             /* enum nats_leaf_verdict */
    unsigned delay_ms;               /* before the next attempt; the link sets it as it closes */
    unsigned core;
    uint32_t account;
    size_t key_size; /* 0 if duplicates cannot be recognized */
    uint8_t key[] COUNTED_BY(key_size);
};

struct nats_leaf_core {
    struct map tables;                /* struct nats_leaf_table by the number of its account */
    struct list links;                /* struct nats_leaf.node, of the links that are up */
    struct text scratch;              /* valid during one function */
    struct codec_output piece, frame; /* valid while leaf_s2.c writes a frame */
    unsigned assigned_count;          /* core 0: records with this core */
};

struct nats_leaves {
    struct nats *nats;
    struct list records;
    struct map by_key;         /* the newest record with each key */
    struct list remotes;       /* struct nats_leaf_remote */
    struct security_tls *tls;  /* of the listener; NULL: none */
    struct conn_limits limits; /* of outgoing connections */
    bool is_started;
    bool is_disconnected; /* see nats_leaf_disconnect() */
    struct nats_leaf_core cores[];
};

enum nats_leaf_phase {
    NATS_LEAF_OPENING,  /* accepted; the other side may begin TLS before INFO */
    NATS_LEAF_SECURING, /* the TLS handshake runs */
    NATS_LEAF_GREETING, /* waits for CONNECT, or for the first INFO */
    NATS_LEAF_LOGIN,    /* waits for the decision on CONNECT */
    NATS_LEAF_MOVING,
    NATS_LEAF_UP,
};

/* A link. */
struct nats_leaf {
    struct nats_client client;
    enum nats_leaf_phase phase;
    struct list node;
    struct core_task task;
    struct core_timer timer; /* ends the phase OPENING, and later each pause for the quota */
    struct quota_client quota;
    struct arena arena; /* the strings of the handshake */
    struct nats_leaf_record *record;
    struct security_tls *tls; /* until the handshake is over */
    struct diag why;          /* it closes; empty if the reason says it all */
    unsigned delay_ms;        /* before its remote is dialled again; 0: the usual time */

    struct nats_config_compression compression; /* as configured, and later as agreed */
    bool has_negotiated;

    /* Only a link that this server has opened has these. */
    struct nats_leaf_remote *remote; /* until there is a record, which then has it */
    const struct nats_config_remote *spec;
    struct nats_config *spec_config; /* a reference that keeps spec */
    struct slice nonce;
    struct slice hub_compression;
    bool awaits_acceptance; /* the hub confirms CONNECT with a second INFO */

    /* These come from the other side's INFO or CONNECT. */
    struct slice name;
    struct slice cluster; /* null: none */
    struct slice domain;
    struct slice remote_account;
    struct slice version;
    size_t payload_size_max;          /* 0: unknown */
    struct security_permissions told; /* publish limits messages, and subscribe limits LS+ */
    uint64_t rules_digest;            /* of the permissions in this side's INFO */
    uint64_t urls_digest;
    bool is_spoke; /* this side is */
    bool is_isolated;
    bool passes_api; /* its account has an empty default_js_domain */
    bool is_leat;    /* the other side has set NATS_LEAF_GROUPS_ONLY */
    bool has_info;   /* the first INFO was sent */
    bool has_warned;
    bool was_denied; /* the message that is being published */

    size_t filter_count; /* of its LS+ */
    /* The queue group in which the nodes of a spoke announce what any of them can take; null unless
     * this is a spoke with routes. */
    struct slice shared_group;
    struct slice own_cluster; /* the name in the CONNECT that this server has sent */
    struct text groups;       /* chosen for the message that is being delivered */
    bool has_plain;           /* the same message has matched a subscription outside groups */

    struct map acks; /* leaf_acks.c */
    struct list acks_by_use;

    struct nats_leaf_table *table;
    struct list table_node;
    struct list listing_node;
    struct nats_leaf_entry *cursor; /* the next entry of the first list; NULL after its end */
    uint64_t cursor_end;            /* the serial number of the first entry after that list */
};

_Static_assert(offsetof(struct nats_leaf, client) == 0, "nats_conn_unref() frees the link");

static inline struct nats_leaf *nats_state_leaf(const struct nats_conn *conn)
{
    return CONTAINER_OF(conn, struct nats_leaf, client.conn);
}

static inline struct nats_leaf_core *nats_state_leaf_core(const struct nats_core *home)
{
    return &home->nats->leaves->cores[core_id(home->core)];
}

/* leaf.c */
/* Core 0. Records a link whose handshake is complete, and replaces its duplicate. Returns false
 * after closing the link. */
bool nats_leaf_admit(struct nats_leaf *leaf);
/* The link has closed, and hands its record back. */
void nats_leaf_release(struct nats_leaf *leaf);
/* Core 0. Has the link closed on its core. */
void nats_leaf_condemn(struct nats_leaf_record *record, enum nats_leaf_verdict verdict);

/* leaf_link.c */
extern const struct conn_ops nats_leaf_link_ops;
/* Core 0. Returns NULL after aborting the connection. *out_is_full: max_connections is reached. */
struct nats_leaf *nats_leaf_link_new(struct conn *conn, bool is_outgoing, bool *out_is_full);
/* Sends -ERR with the words, logs them and closes the link. */
void nats_leaf_link_fail(struct nats_leaf *leaf, enum nats_reason reason, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Queues the text, and frees it. */
void nats_leaf_link_send(struct nats_leaf *leaf, struct text *text);
/* Takes an admitted link to its core, where the exchange of interest begins. */
void nats_leaf_link_place(struct nats_leaf *leaf);
/* Closes the link if core 0 has condemned it, or if a reload has changed passes_api. */
void nats_leaf_link_review(struct nats_leaf *leaf);

/* leaf_accept.c */
void nats_leaf_accept_open(struct conn *conn, void *arg);
/* Handles the first byte in the phase OPENING. */
void nats_leaf_accept_probe(struct nats_leaf *leaf, uint8_t first);
void nats_leaf_accept_secured(struct nats_leaf *leaf);
void nats_leaf_accept_connect(struct nats_leaf *leaf, struct slice json);
/* Closes the link if the INFO is malformed. Before CONNECT, it may start compression. */
void nats_leaf_accept_info(struct nats_leaf *leaf, struct slice json);
void nats_leaf_accept_logged_in(struct nats_conn *conn);
/* Closes the link if a reload has changed the rules that were sent in INFO. */
void nats_leaf_accept_renewed(struct nats_conn *conn);
void nats_leaf_accept_update_urls(struct nats_leaf *leaf);

/* leaf_solicit.c */
/* Core 0. Begins the handshake on a connection to the remote. Returns NULL if it has failed. */
struct nats_leaf *nats_leaf_solicit_open(struct conn *conn, struct nats_leaf_remote *remote);
void nats_leaf_solicit_info(struct nats_leaf *leaf, struct slice json);
void nats_leaf_solicit_secured(struct nats_leaf *leaf);
void nats_leaf_solicit_error(struct nats_leaf *leaf, struct slice words);
/* Implements nats_protocol.renew. */
const struct security_principal *nats_leaf_solicit_renew(struct nats_conn *conn,
                                                         struct nats_config *config);

/* leaf_remote.c; all on core 0 */
/* Starts and stops remotes until they are those of the configuration. */
void nats_leaf_remote_sync(struct nats_leaves *leaves);
void nats_leaf_remote_close_all(struct nats_leaves *leaves);
/* Returns the settings of the remote, and the configuration that holds them. */
const struct nats_config_remote *nats_leaf_remote_spec(const struct nats_leaf_remote *remote,
                                                       struct nats_config **out_config);
/* Returns the configured URL whose credentials and host name apply to the current attempt. */
const struct nats_config_leaf_url *nats_leaf_remote_url(const struct nats_leaf_remote *remote);
void nats_leaf_remote_connected(struct nats_leaf_remote *remote, struct nats_leaf_record *record);
/* The link or the attempt has ended. why is NULL if the link was up. */
void nats_leaf_remote_lost(struct nats_leaf_remote *remote, unsigned delay_ms, const char *why);
/* Replaces the addresses that the hub has advertised with those of a JSON array. */
void nats_leaf_remote_discover(struct nats_leaf_remote *remote, const struct json_node *urls);

/* leaf_s2.c */
/* Settles leaf->compression, given the mode in the other side's INFO. Returns whether the link is
 * to be compressed. */
bool nats_leaf_s2_negotiate(struct nats_leaf *leaf, struct slice name);
/* Frames all further input and output. Returns false after closing the link. */
bool nats_leaf_s2_start(struct nats_leaf *leaf);
/* Returns the mode of the output, which s2_auto selects by the last round trip. */
enum nats_config_s2 nats_leaf_s2_mode(const struct nats_leaf *leaf);

/* leaf_rules.c */
/* Sets the role, and the identity of the other side's cluster. Returns false if out of memory. */
bool nats_leaf_rules_begin(struct nats_leaf *leaf);
/* Returns whether a message on the subject may go to the other side, or come from it. */
bool nats_leaf_rules_may_send(const struct nats_leaf *leaf, struct slice subject,
                              struct slice queue);
bool nats_leaf_rules_may_receive(struct nats_leaf *leaf, struct slice subject);
/* Returns whether the subject belongs to one JetStream domain, and so does not cross the link. */
bool nats_leaf_rules_is_confined(const struct nats_leaf *leaf, struct slice subject);
/* Returns whether a frame on the subject may have NATS_LEAF_GROUPS_ONLY. */
bool nats_leaf_rules_may_pass_on(struct slice subject);
/* Returns whether interest in the filter is announced to the other side. */
bool nats_leaf_rules_may_announce(const struct nats_leaf *leaf, struct slice filter);
/* Adds "import" and "export" for the link's user. */
void nats_leaf_rules_write(const struct nats_leaf *leaf, struct json_writer *w);
void nats_leaf_rules_write_list(struct json_writer *w, const char *key,
                                const struct security_rules *rules);
/* Reads a JSON array of subjects, or NULL. Returns false if it is invalid or memory is short. */
bool nats_leaf_rules_read(struct nats_leaf *leaf, const struct json_node *list,
                          struct security_rules *out);
/* Copies a name of the handshake, or a null slice. Returns false if it is too long. */
bool nats_leaf_rules_keep(struct nats_leaf *leaf, struct slice text, struct slice *out);
/* Returns why a cluster cannot have this name, or NULL. */
const char *nats_leaf_rules_check_cluster(struct slice name);

/* leaf_interest.c */
/* Begins to tell the link of the interest of its account. Returns false if out of memory. */
bool nats_leaf_interest_attach(struct nats_leaf *leaf);
void nats_leaf_interest_detach(struct nats_leaf *leaf);
/* Continues the first list, as far as the output has room. */
void nats_leaf_interest_continue(struct nats_leaf *leaf);
/* Announces or withdraws a filter of leaf_acks.c, on this link only. */
void nats_leaf_interest_tell_own(struct nats_leaf *leaf, struct slice filter, bool is_wanted);
/* Follows a change of mappings and imports. */
void nats_leaf_interest_reload(struct nats_core *home);
void nats_leaf_interest_deinit(struct nats_core *home);
struct slice nats_leaf_interest_loop(const struct nats *nats, uint32_t account,
                                     char memory[NATS_LEAF_LOOP_SIZE + 1]);

/* leaf_acks.c */
/* Call before the message is written. Announces the way back to its consumer, if it has one. */
void nats_leaf_acks_note(struct nats_leaf *leaf, const struct nats_message *message);
bool nats_leaf_acks_has(const struct nats_leaf *leaf, struct slice filter);
void nats_leaf_acks_deinit(struct nats_leaf *leaf);

/* leaf_quota.c */
/* Counts the payloads that have arrived, and pauses the input if they exceed the user's quota. */
void nats_leaf_quota_add(struct nats_leaf *leaf, uint64_t size_bytes);
bool nats_leaf_quota_may_connect(const struct nats_leaf *leaf);

/* leaf_receive.c */
void nats_leaf_receive_interest(struct nats_leaf *leaf, const struct wire_nats_route_frame *frame);
void nats_leaf_receive_message(struct nats_leaf *leaf, const struct wire_nats_route_frame *frame,
                               struct buf *buf);

/* leaf_send.c */
extern const struct nats_delivery_ops nats_leaf_send_ops;
