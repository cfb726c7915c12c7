// What the files of the room's face share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/appends.h"
#include "cluster/cluster.h"
#include "cluster/commits.h"
#include "cluster/coordinators.h"
#include "cluster/create.h"
#include "cluster/folders.h"
#include "cluster/followers.h"
#include "cluster/groups.h"
#include "cluster/identity.h"
#include "cluster/leads.h"
#include "cluster/markers.h"
#include "cluster/producer_ids.h"
#include "cluster/reads.h"
#include "cluster/remove.h"
#include "cluster/shares.h"
#include "cluster/sizes.h"
#include "cluster/strays.h"
#include "wire/kafka_describe_cluster.h"

extern const struct cluster_mail_ops cluster_shares_ops[CLUSTER_SHARE_VERBS];

struct cluster {
    struct cluster_options options;
    struct core *core;
    struct cluster_identity identity;
    struct cluster_quorum quorum;
    struct cluster_observer *observer; /* these five: NULL after a leave */
    struct cluster_membership *membership;
    struct cluster_errands *errands;
    struct cluster_channel *channel; /* to learn the cluster's id; NULL: it is known */
    struct cluster_followers *followers;
    struct cluster_repairs *repairs;
    struct cluster_strays *strays;
    struct cluster_leads *leads;                       /* NULL: this node does not lead */
    struct cluster_folders *folders;                   /* likewise */
    struct cluster_mails *coordinators;                /* cluster/coordinators.c; likewise */
    struct cluster_mails *markers;                     /* cluster/markers.c; likewise */
    struct cluster_mails *shares[CLUSTER_SHARE_VERBS]; /* cluster/shares.c; likewise */
    struct cluster_mails *appends;                     /* cluster/appends.c; likewise */
    struct cluster_mails *reads;                       /* cluster/reads.c; likewise */
    struct cluster_mails *prompt_reads;                /* the same */
    struct cluster_mails *read_ends;                   /* the same */
    struct cluster_mails *sizes;                       /* cluster/sizes.c; likewise */
    struct cluster_inquiries *inquiries;               /* likewise */
    uint64_t here_changes;  /* cluster_image_here_changes() at the last update of the replicas */
    uint64_t topic_changes; /* likewise */
    const struct cluster_image *image_adopted; /* the image whose ACLs are applied */
    uint64_t acl_changes;                      /* likewise */
    uint64_t quota_changes;    /* cluster_image_quota_changes() of the applied quotas */
    struct list creations;     /* cluster/create.c: topic creations in progress */
    struct diag creation_told; /* why the last one failed; empty: it did not */
    struct cluster_producer_ids producer_ids;
    struct kafka_describe_cluster_request request;
    struct core_task task; /* begins */
    struct core_timer timer;
    struct writing *writing; /* the identity goes to the disk; NULL: not now */
    struct core_task leaving;
    void (*done)(void *arg);
    void *done_arg;
    struct diag why;
    unsigned refusals_told; /* enum refusal, or'ed */
    bool is_observing;
    bool is_unconfirmed; /* no controller has accepted the cluster's id of the options yet */
    bool is_cordon_told; /* the warning that the controllers ignore the cordon was logged */
    bool is_leaving;
    bool has_stopped; /* the metadata cannot be followed any more */
    bool lacks_acls;  /* the cluster's newest ACLs have not been applied */
    bool has_failed;  /* a log that this node led */
    bool is_assigned; /* replicas are assigned to this node */
    char name[16];
    char observer_name[32];
};
