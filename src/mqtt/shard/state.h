// The structures of the shard, and the functions that its files share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/heap.h"
#include "lib/base/list.h"
#include "lib/base/map.h"
#include "lib/base/shrinkable.h"
#include "lib/base/tree.h"
#include "lib/interest/interest.h"
#include "lib/record/ticket.h"
#include "mqtt/shard/shard.h"

#define MQTT_NEVER        UINT32_MAX /* as a session's expiry interval */
#define MQTT_CHUNK_SIZE   SHRINKABLE("mqtt: size of a chunk", (size_t)1 << 20, 64)
#define MQTT_EXPIRY_STEPS SHRINKABLE("mqtt: entries that expire in a run", 8192u, 1)

struct mqtt_account {
    struct slice name;
    uint64_t number;
    uint64_t message_bytes;
    struct tree clients;
    struct tree groups;
    struct tree retained;
};

struct mqtt_message {
    uint64_t number;
    int64_t offset;               /* of its newest record; -1 until the first is committed */
    int64_t expires_ms;           /* 0: never */
    struct mqtt_account *account; /* NULL while only other records have named the message */
    uint8_t *body;                /* its MESSAGE item; NULL if that is only in the log */
    struct list age;              /* in shard.messages, or in the chunk that has its record */
    struct list cached;           /* in shard.cache or shard.released */
    uint32_t size;                /* of the item */
    uint32_t refs;
    uint32_t checksum;      /* of the item, so that it can be read without the rest of its record */
    uint32_t distance : 29; /* from the item's start to the end of the record's value */
    uint32_t qos : 2;
    uint32_t is_lost : 1; /* its record cannot be read */
};
_Static_assert(MQTT_SHARD_CHUNK_SIZE_MAX < 1 << 29, "a distance fits into its field");

struct mqtt_entry {
    uint64_t position;
    struct mqtt_message *message; /* a reference */
    uint32_t subscription_id;
    uint32_t group; /* the low bits of the number of the group from which it came; 0: none */
    uint32_t skips; /* by members that could not take it; not stored */
    uint16_t id;
    uint8_t flags;
};

/* The entries are at[0] to at[count - 1]. */
struct mqtt_queue {
    struct mqtt_entry *memory;
    struct mqtt_entry *at;
    uint32_t capacity;
    uint32_t count;
    uint32_t sent_count;   /* the first entries, which some connection has been sent */
    uint32_t next;         /* the first of those, which the present connection has been sent */
    uint32_t copy_count;   /* retained messages that have not been sent */
    uint32_t shared_count; /* messages from groups that have not been sent */
    uint16_t id_last;
    bool has_qos0_copy; /* since copy_count was last 0 */
    uint64_t position;  /* of the last entry that was sent or dropped */
    /* These three plan the next scan of sweep.c. A time of 0 means never. */
    uint32_t change_count;   /* entries that have begun or ceased to wait since the last scan */
    int64_t first_expiry_ms; /* no waiting entry expires earlier */
    int64_t sweep_ms;        /* a quarter of the entries of that scan have expired then */
};

/* A session, or the group of a shared subscription, which has a queue and no connection. */
struct mqtt_client {
    struct tree_node by_name;
    struct slice name;
    struct slice user;
    struct mqtt_account *account; /* NULL while only other records have named the session */
    uint64_t number;
    uint64_t token;           /* 0: disconnected */
    struct mqtt_front *front; /* NULL with a token: it awaits ATTACH until time_ms */
    /* With a front, the time of the last acknowledgement; without a token, of the disconnection. */
    int64_t time_ms;
    uint64_t accepted_tag;  /* of this connection's latest new message with QoS 2 */
    uint64_t refused_tag;   /* of its latest refused message with QoS 1 or 2; 0: none */
    uint64_t overtaken_tag; /* the refused_tag at its latest stored message */
    struct slice will;      /* its WILL item, owned; null: none */
    struct mqtt_queue queue;
    struct list subscriptions; /* the members of groups come first */
    struct list members;       /* of a group, by mqtt_subscription.ring */
    struct list incoming;
    struct list age;      /* in shard.clients or shard.stale_clients */
    struct list attached; /* in its front; for a group, the members that may have room */
    struct list ready;    /* in its front, shard.groups or shard.readers */
    struct list dirty;    /* in shard.urgent or shard.lazy */
    struct heap_node timer;
    uint32_t expiry_s;
    uint32_t queued_max;
    uint32_t wait_ms;
    uint32_t owed_size;   /* delivered, and not yet credited */
    uint32_t filter_size; /* of all its subscriptions */
    uint32_t member_count;
    uint32_t merged_id; /* these two are 0, except while a message is being queued */
    uint8_t merged_flags;
    uint16_t window;
    uint8_t flags; /* of enum mqtt_item_session_flag: group, version and presence */
    bool is_urgent;
    bool is_refusing;
    bool is_dropping;
    bool is_catching_up;
};

struct mqtt_subscription {
    struct interest_sub interest; /* only if it wants a queue */
    struct mqtt_client *client;
    struct mqtt_client *group; /* of which it is a member, or NULL */
    struct list node;
    struct list member;
    struct list ring; /* in the members of its group */
    uint32_t id;
    uint32_t filter_size;
    uint32_t size; /* of the allocation */
    uint8_t options;
    uint8_t key[]; /* the session's number in 8 bytes, and the filter */
};

struct mqtt_incoming {
    struct list node;
    uint64_t number;
    uint16_t id;
    bool is_forwarded;
};

struct mqtt_retained {
    struct tree_node by_topic;
    struct slice topic;
    struct mqtt_account *account;
    struct mqtt_message *message; /* a reference */
    uint64_t publisher;
    struct list age; /* in shard.retained or shard.stale_retained */
    struct heap_node timer;
};

struct mqtt_front {
    uint64_t id;
    struct text events;
    uint64_t done_size; /* of the requests since the last PROGRESS */
    uint64_t sent_size; /* of the frames that it has not yet reported as consumed */
    uint64_t message;   /* the number of the last message in events */
    struct list clients;
    struct list ready;
    struct list busy;  /* in shard.busy */
    struct list dirty; /* in shard.dirty_fronts */
};

/* Records that are written together, and the events that wait for them. */
struct mqtt_chunk {
    struct list node;
    struct text records;
    struct list messages;
    struct list frames;
    int64_t trim_offset; /* 0: none */
    size_t size;         /* charged */
};

struct mqtt_shard {
    struct mqtt_shard_options options;
    struct mqtt_shard_stats stats;
    int64_t now_ms;
    uint64_t counter;
    uint64_t producer_base; /* random, so that no other load or cluster issues the same tickets */
    struct {
        uint64_t count;    /* of the producers that this load has begun */
        struct text spare; /* a stack of tickets */
    } lanes[TICKET_LANES];
    bool is_started;
    bool has_failed; /* out of memory, so that the state may be incomplete */
    struct interest *interest;
    struct text subject; /* scratch */
    struct map accounts;
    struct map by_number; /* sessions, while they are loaded */
    struct map by_token;
    struct map subscriptions;
    struct map incoming;
    struct map by_message;
    struct map fronts;
    struct map takeovers; /* each by the tokens of both its connections */
    struct budget_overhead overhead;
    struct heap timers;
    struct heap retained_timers;
    struct heap takeover_timers;
    struct list clients;
    struct list retained;
    struct list messages; /* in the order of their offsets */
    struct list cache;
    size_t cache_size;
    struct list released; /* messages that have lost their references in the chunk being loaded */
    /* requests */
    struct list backlog;    /* requests that wait for a later run, in the order of their arrival */
    uint64_t request_steps; /* since the last run */
    /* delivery */
    struct list busy;   /* fronts with sessions that may be able to send */
    struct list groups; /* that may be able to pass messages to members */
    struct list readers;
    struct mqtt_message *reading; /* a reference */
    /* expiry */
    struct mqtt_queue swept; /* expired entries that still have their references */
    size_t expiry_steps;     /* entries that this run has scanned or removed */
    /* writing */
    struct mqtt_chunk open;
    struct list chunks; /* sealed */
    bool is_writing;
    struct list dirty_fronts;
    struct list urgent; /* sessions whose cursors belong into the open chunk */
    struct list lazy;
    int64_t lazy_ms;
    int64_t offset_next;
    /* cleaning */
    int64_t clean_offset; /* the future start of the log; 0 between rounds */
    uint64_t clean_size;  /* of the log before that offset */
    bool is_clean;        /* the round awaits its last write */
    struct list stale_clients;
    struct list stale_retained;
};

static inline bool mqtt_state_is_expired(const struct mqtt_shard *shard,
                                         const struct mqtt_message *message)
{
    return message->expires_ms && message->expires_ms <= shard->now_ms;
}

/* --- shard.c --- */
/* Returns zeroed memory that is charged to the budget, or NULL after setting has_failed. */
void *mqtt_shard_allocate(struct mqtt_shard *shard, size_t size);
void mqtt_shard_release(struct mqtt_shard *shard, void *take_memory, size_t size);
/* Adds to a map with numbers as keys, or sets has_failed. */
void mqtt_shard_index(struct mqtt_shard *shard, struct map *map, uint64_t key, void *value);
/* Finds or creates an account. Like all functions here, it fails only with has_failed. */
struct mqtt_account *mqtt_shard_account(struct mqtt_shard *shard, struct slice name);
struct mqtt_front *mqtt_shard_front(struct mqtt_shard *shard, uint64_t id);
/* Whether clients may add state. Counts a refusal. */
bool mqtt_shard_admits(struct mqtt_shard *shard);
/* Whether one request may add this many entries to queues. Counts a refusal. */
bool mqtt_shard_admits_entries(struct mqtt_shard *shard, size_t count);

/* --- request.c --- */
/* Executes a bounded part of the backlog. Returns whether some is left. */
bool mqtt_request_run(struct mqtt_shard *shard);
/* Executes the whole backlog, or discards it if the shard has failed or is being freed. */
void mqtt_request_drain(struct mqtt_shard *shard);

/* --- chunk.c --- */
void mqtt_chunk_init(struct mqtt_chunk *chunk);
/* Adds a record, unless the shard is being loaded or freed. */
void mqtt_chunk_record(struct mqtt_shard *shard, const struct mqtt_item *item);
void mqtt_chunk_event(struct mqtt_shard *shard, struct mqtt_front *front,
                      const struct mqtt_item *item);
void mqtt_chunk_touch(struct mqtt_shard *shard, struct mqtt_front *front);
/* Call between changes that need not take effect together. */
void mqtt_chunk_boundary(struct mqtt_shard *shard);
/* Sends the events that need no write, and starts the next write. */
void mqtt_chunk_flush(struct mqtt_shard *shard);
/* Continues or begins a round of cleaning. */
void mqtt_chunk_clean(struct mqtt_shard *shard);
void mqtt_chunk_free_all(struct mqtt_shard *shard);

/* --- body.c --- */
/* Finds a message, or creates one without an account, a body or references. */
struct mqtt_message *mqtt_body_message(struct mqtt_shard *shard, uint64_t number);
/* Takes the account, the QoS and the expiry from a MESSAGE item of this size. */
void mqtt_body_describe(struct mqtt_shard *shard, struct mqtt_message *message,
                        const struct mqtt_item *item, size_t size);
/* Notes where the message is stored. Its item is at the start of the rest of that record's value.
 */
void mqtt_body_place(struct mqtt_message *message, int64_t offset, struct slice rest);
/* Records a MESSAGE, and returns the message with one reference. */
struct mqtt_message *mqtt_body_store(struct mqtt_shard *shard, const struct mqtt_item *item);
void mqtt_body_free(struct mqtt_shard *shard, struct mqtt_message *take_message);
void mqtt_body_unref(struct mqtt_shard *shard, struct mqtt_message *message);
/* Call after loading a chunk. */
void mqtt_body_free_released(struct mqtt_shard *shard);
/* Starts reading the log at the message's record, unless a read is in progress. */
void mqtt_body_read(struct mqtt_shard *shard, struct mqtt_message *message);
void mqtt_body_cache(struct mqtt_shard *shard, struct mqtt_message *message);
void mqtt_body_evict(struct mqtt_shard *shard);

/* --- prefetch.c --- */
/* Starts reading for the sessions in shard.readers, of which the first waits for this message. */
void mqtt_prefetch_start(struct mqtt_shard *shard, struct mqtt_message *first);

/* --- client.c --- */
struct mqtt_client *mqtt_client_new(struct mqtt_shard *shard, uint64_t number);
int mqtt_client_compare(const struct tree_node *a, const struct tree_node *b);
struct mqtt_client *mqtt_client_find(const struct tree *tree, struct slice name);
/* Takes the names and settings from a SESSION or a CONNECT. */
void mqtt_client_describe(struct mqtt_shard *shard, struct mqtt_client *client,
                          const struct mqtt_item *item);
/* Enters a described session into its account. Returns false if the name is taken. */
bool mqtt_client_enter(struct mqtt_shard *shard, struct mqtt_client *client);
/* Replaces the will with a copy of the item, or removes it if that is empty. */
void mqtt_client_set_will(struct mqtt_shard *shard, struct mqtt_client *client, struct slice will);
/* The flags of a SESSION have the client's overtaken_tag from this bit on. */
#define MQTT_SESSION_TAG_SHIFT 8
void mqtt_client_record(struct mqtt_shard *shard, struct mqtt_client *client, unsigned flags);
/* Records the whole session again. */
void mqtt_client_rewrite(struct mqtt_shard *shard, struct mqtt_client *client);
void mqtt_client_end(struct mqtt_shard *shard, struct mqtt_client *take_client);
/* Executes a CONNECT. Unless that has waited already, it waits for the previous connection. */
void mqtt_client_connect(struct mqtt_shard *shard, struct mqtt_front *front,
                         const struct mqtt_item *request, bool has_waited);
void mqtt_client_attach(struct mqtt_shard *shard, struct mqtt_client *client,
                        struct mqtt_front *front, const struct mqtt_item *request);
/* Returns the flags of RESULT and CONNECTED that describe the retained messages still to come. */
unsigned mqtt_client_copy_flags(const struct mqtt_client *client);
void mqtt_client_detach(struct mqtt_shard *shard, struct mqtt_client *client);
/* Ends the connection, tells its front the reason unless that is OK, and does what is due then.
 * Returns false if the session has ended too. */
bool mqtt_client_disconnect(struct mqtt_shard *shard, struct mqtt_client *client,
                            enum wire_mqtt_reason reason);
/* Makes sure that the timer fires no later than the session's next deadline. */
void mqtt_client_schedule(struct mqtt_shard *shard, struct mqtt_client *client);
/* Does what is due. Returns false if the session has ended. */
bool mqtt_client_check(struct mqtt_shard *shard, struct mqtt_client *client);
struct mqtt_incoming *mqtt_client_incoming(struct mqtt_shard *shard, struct mqtt_client *client,
                                           uint16_t id);
/* Returns the ticket for a new QoS 2 message. A session always uses one lane. */
uint64_t mqtt_client_ticket(struct mqtt_shard *shard, const struct mqtt_client *client);
/* The flags of an INCOMING have the client's accepted_tag from this bit on. */
#define MQTT_INCOMING_TAG_SHIFT 8
/* Applies and records an INCOMING. */
void mqtt_client_set_incoming(struct mqtt_shard *shard, struct mqtt_client *client,
                              const struct mqtt_item *item);

/* --- takeover.c --- */
/* Holds a CONNECT until the client's connection has ended. Returns false if it need not wait. */
bool mqtt_takeover_hold(struct mqtt_shard *shard, struct mqtt_front *front,
                        const struct mqtt_item *request, const struct mqtt_client *client);
/* Asks the front of an attached client to end the connection, if a CONNECT waits for that. */
void mqtt_takeover_announce(struct mqtt_shard *shard, const struct mqtt_client *client);
/* Executes the CONNECT that waits for this connection, if there is one. */
void mqtt_takeover_finish(struct mqtt_shard *shard, uint64_t token);
/* Drops the CONNECT of this connection, if it waits. */
void mqtt_takeover_cancel(struct mqtt_shard *shard, uint64_t token);
/* Ends the wait that has the earliest deadline. There must be one. */
void mqtt_takeover_expire(struct mqtt_shard *shard);

/* --- match.c --- */
static inline struct slice mqtt_state_filter(const struct mqtt_subscription *subscription)
{
    return slice_make(subscription->key + sizeof(uint64_t), subscription->filter_size);
}
struct mqtt_subscription *mqtt_match_find(struct mqtt_shard *shard, struct mqtt_client *client,
                                          struct slice filter);
/* Adds or changes a subscription, from the fields of a SUBSCRIPTION, and records that. */
struct mqtt_subscription *mqtt_match_set(struct mqtt_shard *shard, struct mqtt_client *client,
                                         const struct mqtt_item *item);
/* Lets a subscription receive messages, if its QoS needs a queue. */
void mqtt_match_activate(struct mqtt_shard *shard, struct mqtt_subscription *subscription);
/* Gives a group the subscription that its name stands for. */
void mqtt_match_open_group(struct mqtt_shard *shard, struct mqtt_client *group);
void mqtt_match_remove(struct mqtt_shard *shard, struct mqtt_subscription *take_subscription);
enum wire_mqtt_reason mqtt_match_subscribe(struct mqtt_shard *shard, struct mqtt_client *client,
                                           const struct mqtt_item *request);
/* Queues and retains the message of a PUBLISH or a WILL. The publisher may be NULL. */
enum wire_mqtt_reason mqtt_match_publish(struct mqtt_shard *shard, struct mqtt_account *account,
                                         struct mqtt_client *publisher,
                                         const struct mqtt_item *item);

/* --- queue.c --- */
bool mqtt_queue_needs_body(const struct mqtt_entry *entry);
/* Returns about how many bytes a connected session may be sent now. */
size_t mqtt_queue_room(const struct mqtt_shard *shard, const struct mqtt_client *client);
/* Frees the unused capacity of a queue. */
void mqtt_queue_fit(struct mqtt_shard *shard, struct mqtt_queue *queue);
/* Makes room for this many more entries. Returns false after setting has_failed. */
bool mqtt_queue_reserve(struct mqtt_shard *shard, struct mqtt_queue *queue, uint32_t count);
/* Appends an entry as it is, and takes a reference to its message. */
void mqtt_queue_append(struct mqtt_shard *shard, struct mqtt_client *client,
                       const struct mqtt_entry *entry);
/* Gives an entry its position and packet identifier, and appends and records it. */
void mqtt_queue_add(struct mqtt_shard *shard, struct mqtt_client *client, struct mqtt_entry entry);
/* Queues a message for a member of the group that has room, or else for the group. */
void mqtt_queue_share(struct mqtt_shard *shard, struct mqtt_client *group,
                      struct mqtt_message *message, bool is_retained);
/* Returns a session's messages to their groups: all, or as many as a cursor can remove. */
void mqtt_queue_take_back(struct mqtt_shard *shard, struct mqtt_client *client, bool is_all);
void mqtt_queue_clear(struct mqtt_shard *shard, struct mqtt_client *client);
void mqtt_queue_record(struct mqtt_shard *shard, struct mqtt_client *client);
void mqtt_queue_record_cursor(struct mqtt_shard *shard, struct mqtt_client *client);
void mqtt_queue_load_cursor(struct mqtt_shard *shard, struct mqtt_client *client,
                            const struct mqtt_item *cursor);
void mqtt_queue_acknowledge(struct mqtt_shard *shard, struct mqtt_client *client,
                            const struct mqtt_item *request);
/* Drops expired messages that wait, as far as the steps of this run allow. */
void mqtt_queue_expire(struct mqtt_shard *shard, struct mqtt_client *client);
/* Call when a session may have become able to send or to take messages of its groups. */
void mqtt_queue_wake(struct mqtt_shard *shard, struct mqtt_client *client);
void mqtt_queue_wake_front(struct mqtt_shard *shard, struct mqtt_front *front);
/* Delivers messages. Returns true if it has stopped before all was done. */
bool mqtt_queue_run(struct mqtt_shard *shard);

/* --- sweep.c --- */
/* Takes note of the expiry time of a waiting entry, which may be 0. */
static inline void mqtt_state_note_expiry(struct mqtt_queue *queue, int64_t expires_ms)
{
    if (expires_ms && (!queue->first_expiry_ms || expires_ms < queue->first_expiry_ms))
        queue->first_expiry_ms = expires_ms;
}
/* Scans the waiting entries, and plans the next scan. Returns how many have expired. */
uint32_t mqtt_sweep_plan(const struct mqtt_shard *shard, struct mqtt_queue *queue);
/* Returns the time of the next scan, or INT64_MAX. */
int64_t mqtt_sweep_due_ms(const struct mqtt_queue *queue);
/* Scans a queue if that is due, and returns whether entries were removed. The first waiting entry
 * must not have expired, and shard.swept must be empty. */
bool mqtt_sweep_run(struct mqtt_shard *shard, struct mqtt_client *client);
/* Releases the entries of shard.swept, as far as the steps of this run allow. */
void mqtt_sweep_release(struct mqtt_shard *shard);

/* --- retained.c --- */
int mqtt_retained_compare(const struct tree_node *a, const struct tree_node *b);
/* Replaces the retained message of a topic, or with NULL deletes it, and records that. */
void mqtt_retained_set(struct mqtt_shard *shard, struct mqtt_account *account, struct slice topic,
                       struct mqtt_message *message, uint64_t publisher);
void mqtt_retained_record(struct mqtt_shard *shard, const struct mqtt_retained *retained);
void mqtt_retained_schedule(struct mqtt_shard *shard, struct mqtt_retained *retained);
/* Returns what stands for a client identifier in a retained message. */
uint64_t mqtt_retained_publisher(const struct mqtt_client *client);
/* Appends a pointer to each retained message that matches a subscription, and returns their number.
 * They are valid until a retained message changes. */
size_t mqtt_retained_find(struct mqtt_shard *shard, const struct mqtt_client *client,
                          const struct mqtt_item *subscribe, struct text *out);
/* Queues the messages that mqtt_retained_find() has found. */
void mqtt_retained_copy(struct mqtt_shard *shard, struct mqtt_client *client,
                        const struct mqtt_item *subscribe, const struct text *found);
