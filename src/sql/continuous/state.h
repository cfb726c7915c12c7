// The catalogue of definitions, shared by the files of this room. Core 0 owns it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/query_names.h"
#include "broker/statelog/statelog.h"
#include "broker/topic_name.h"
#include "sql/continuous/courier.h"
#include "sql/continuous/definition.h"
#include "sql/continuous/expiry.h"
#include "sql/continuous/threads.h"

#define CONTINUOUS_TOPIC BROKER_QUERY_NAMES_TOPIC
#define CONTINUOUS_UNREADABLE                                                                      \
    "This version cannot read the stored definition, which a later one has probably written. "     \
    "Upgrade the server, or drop the definition."

/* A source, view or sink. Its definition and plan change only while its tasks are stopped. */
struct continuous_query {
    struct continuous *continuous;
    struct list node;      /* in continuous.queries */
    struct list work_node; /* in continuous.unsettled or continuous.delayed, or in neither */
    struct continuous_definition *definition;
    struct operator_plan *plan;    /* NULL for a source, and until it is loaded */
    struct continuous_task *tasks; /* task i owns partition i of the state topic */
    size_t task_count;
    struct diag problem; /* why its tasks cannot start, or why its phase does not end */
    uint64_t damage;     /* continuous_damage() when its definition was read or stored */
    int64_t offset;      /* of its definition in the __queries of a cluster */
    int64_t requested;   /* continuous.serial when its tasks were last woken for a reader */
    uint64_t waking_ns;  /* until then, readers get no watermark from this view */
    uint64_t letters_ns; /* until then, a node may not know a new source; see letters.c */
    bool was_idle;       /* when a reader last looked */
    bool has_readers;    /* another query follows the status of this view */
    bool is_reached;     /* used in the search for cycles */
    struct slice key;
    uint8_t key_bytes[1 + BROKER_TOPIC_NAME_SIZE_MAX];
};

struct continuous {
    struct continuous_options options;
    struct core *core;
    struct continuous_threads threads;
    struct continuous_courier courier;
    struct statelog log;              /* has the definitions of a standalone server */
    struct continuous_shared *shared; /* has those of a cluster; NULL on any other node */
    struct list queries;
    struct map by_key;
    struct broker_topic_listener listener;
    struct list statements;           /* of continuous_change, waiting for their turn */
    size_t statement_count;           /* in that list */
    struct continuous_change *change; /* the one that is running, or NULL */
    struct list unsettled;            /* queries that must be started, completed or dropped */
    struct list delayed;              /* the same, after a failed attempt */
    struct list answers;   /* of continuous_change, done but waiting for the tasks of other nodes */
    struct list refreshes; /* of continuous_change, waiting for their views to catch up */
    size_t refresh_count;
    struct list waiters;
    struct {
        struct core_timer timer;
        uint64_t lease_ns; /* 0 if no other node has the definitions */
        bool is_due;       /* the broker lacks a change */
        bool is_outdated;  /* the lease of the definitions has ended */
    } letters;
    struct continuous_expiry expiry;
    struct core_task next;    /* begins the next change */
    struct core_timer retry;  /* for delayed, and for a failed load */
    int64_t serial;           /* the greatest of all definitions that this node has seen */
    size_t task_count;        /* of all queries */
    size_t active_count;      /* tasks that have not stopped */
    size_t reserved_size;     /* of SQLite's memory, for the tasks that have not stopped */
    size_t outbox_size;       /* of all tasks, with the steps that may add to it */
    bool is_lent;             /* a task has the memory for a larger step */
    _Atomic size_t lake_size; /* of the steps that all tasks hold; see lake.c */
    _Atomic bool is_tidying;  /* a task tidies its table; see lake.c */
    enum err load_err;        /* ERR_LOADING until the definitions have been read */
    bool is_reading;          /* they are being read */
    bool is_loading;          /* the first load, with the plans, has not ended */
    bool is_stopping;
    bool is_holding; /* broker_hold() was called */
};

/* Finds a definition by the first byte of its key and its stored name. A job of the running change
 * may also call this, because only that change modifies the catalogue. */
struct continuous_query *continuous_find(const struct continuous *continuous, uint8_t kind,
                                         struct slice stored);
/* Returns the view that created the topic, or NULL. */
struct continuous_query *continuous_view_of(const struct continuous *continuous,
                                            const struct broker_topic *topic);
/* Adds an entry, to which the caller must give a definition. Returns NULL if out of memory. */
struct continuous_query *continuous_add(struct continuous *continuous, struct slice key);
/* Replaces the entry's definition. With NULL it removes and frees the entry. */
void continuous_define(struct continuous_query *query,
                       struct continuous_definition *take_definition);
/* Returns a number that changes with each damaged record that is passed in __queries. */
uint64_t continuous_damage(const struct continuous *continuous);
/* Applies a record of __queries. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
enum err continuous_load(struct continuous *continuous, struct slice key, struct slice value);
/* Has the query settled before the next statement. */
void continuous_unsettle(struct continuous_query *query);
/* Has the query settled again after a delay. */
void continuous_delay(struct continuous_query *query);
/* Call when a task has stopped or a change has ended. */
void continuous_proceed(struct continuous *continuous);
