// A change of a mask: change.c decides what is to be stored, and commit.c stores it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/registry/lock.h"
#include "cluster/alter.h"
#include "schema/mask/state.h"

/* Lives in the request's arena. */
struct mask_change {
    struct mask_request *request;
    struct list node;
    const char *operation;
    enum audit_action action;
    /* Validates the request against the current masks, and sets the next three members. */
    enum err (*prepare)(struct mask_change *change);
    struct mask_entry *entry; /* a reference to the new version; NULL deletes the mask */
    bool adds_describe;       /* the user also gets DESCRIBE on the mask's topics */
    const char *warning;      /* may be NULL */
    struct slice user;        /* the member "user" of the request, or null */
    void (*done)(struct mask_change *change, enum err err);
    struct broker_registry_lock lock;  /* on the masks of the account; held from prepare to done */
    enum err err;                      /* the result, while the lock is being released */
    bool is_at_controller;             /* set by commit.c */
    struct mask_definition definition; /* of a new mask */
    struct mask_trial trial;           /* of its rules, before the change is queued */
    /* private to commit.c */
    struct security_acl acl;
    struct broker_authorizer_alter acl_alter;
    struct broker_call table_call;
    struct kafka_create_acls_request_creation creation;
    struct cluster_alter alter;
    struct core_timer timer;
    uint64_t deadline_ns;
};

/* Stores the change, and calls done once it is in effect on this node; possibly synchronously. */
void mask_commit_start(struct mask_change *change);
