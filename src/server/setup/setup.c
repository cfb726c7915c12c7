// Applies the founding rules to the peers, stores each step, and follows the voters afterwards.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/setup.h"

#include <stdlib.h>

#include "cluster/control/identity.h"
#include "lib/base/units.h"
#include "lib/reactor/conn.h"
#include "server/setup/address.h"
#include "server/setup/child.h"
#include "server/setup/files.h"
#include "server/setup/founding.h"
#include "server/setup/refresh.h"
#include "server/setup/secrets.h"
#include "server/setup/succession.h"

#define TICK_MAX_MS 1000
/* Nodes that are not in the routes get this part of a tick to connect. They dial every 1.1 s. */
#define SETTLE_PERCENT  125
#define WARN_TICKS      5
#define NAME_WAIT_MS    3000 /* for the routes, which may show a new name of this node */
#define SILENT_TICKS    10
#define STEP_TICKS      10    /* longer than a controller takes to replace its own entry */
#define RESTART_MS      15000 /* between the restarts of two voters' controllers */
#define RESTART_WAIT_MS 60000 /* for the other voters to form a majority before a restart */

/* A new state on its way to the disk. */
struct change {
    struct core_work work;
    enum server_founding_step step; /* SERVER_FOUNDING_WAIT for a confirmed node */
    struct server_node before;
    struct server_node after;
    bool is_voter;
    const char *restart; /* the purpose of a restart of the controller, or NULL */
    enum err err;
    struct diag diag;
};

struct server_setup {
    struct server_setup_options options;
    struct server_files files;
    struct cluster *cluster;
    struct bus_peers *peers; /* NULL before the start and after the stop */
    struct bus_peer_listener listener;
    struct core_timer timer;
    struct core_timer settle_timer; /* is set for a while after a peer has come or gone */
    struct core_task task;
    struct server_node node; /* as stored, except for the host of a node that is not running */
    struct cluster_identity identity;
    const char *required; /* as in struct server_founding_view */
    struct cluster_endpoint endpoints[SERVER_SETTINGS_LISTENERS_MAX + 1];
    char host[SERVER_NODE_HOST_SIZE]; /* of the endpoints that have none in the settings */
    char cluster_id[UUID_TEXT_SIZE + 1];
    struct cluster_address controllers[CLUSTER_VOTERS_MAX];
    struct cluster_voters voters;
    struct server_child child;
    struct server_subjects subjects;
    struct server_secrets secrets;
    struct server_refresh refresh;
    struct uuid secret_set; /* the secret that the cores have */
    const char *restart;    /* for the next change */
    uint64_t started_ns;
    uint64_t outdated_ns; /* since when the controller has lacked a subject, or 0 */
    struct change change;
    struct diag why;        /* the last reason to wait */
    unsigned waiting_ticks; /* for that reason */
    unsigned silent_ticks;  /* since the last report of the voters */
    enum server_succession_step step;
    unsigned step_ticks; /* reports in a row that have called for that step */
    bool is_changing;
    bool has_failed; /* the last change did, and is repeated after a tick */
    bool is_running; /* the cluster knows its controllers */
    bool is_voter;   /* this node's controller is configured */
    bool was_voter;  /* it has been at some time */
};

static struct logger *logger_of(const struct server_setup *setup)
{
    return core_logger(setup->options.core);
}

static bool is_listed(const struct server_node *node)
{
    return server_node_voter(node->id, node->voters, node->voter_count) != NULL;
}

/* --- the view --------------------------------------------------------------------------------- */

/* An announcement that this version cannot read prevents a founding. */
static void peer_read(const struct server_setup *setup, const struct bus_peer *peer,
                      struct server_node *out)
{
    if (server_node_parse(peer->info, setup->node.id, out) != ERR_OK)
        *out = (struct server_node){.id = peer->node_id, .was_member = true};
    out->name = peer->name;
    out->route_host = peer->route_host;
}

/* Returns false if out of memory. The caller frees out->peers. */
static bool view_take(struct server_setup *setup, struct server_founding_view *out)
{
    struct bus_peers *bus = setup->peers;
    struct os *os = setup->files.os;
    uint8_t random[sizeof(out->fresh.bytes)];
    size_t count = 0, position = 0;
    while (bus->ops->next(bus, &position))
        count++;
    struct server_node *peers = calloc(count + 1, sizeof(*peers));
    if (!peers)
        return false;
    count = position = 0;
    for (const struct bus_peer *peer; (peer = bus->ops->next(bus, &position));)
        if (peer->info.size > 0)
            peer_read(setup, peer, &peers[count++]);
    os->ops->random(os, random, sizeof(random));
    struct text missing = {0};
    *out = (struct server_founding_view){.self = &setup->node,
                                         .peers = peers,
                                         .peer_count = count,
                                         .missing_count = bus->ops->missing_count(bus, &missing),
                                         .is_settled = !core_timer_is_set(&setup->settle_timer),
                                         .required = setup->required,
                                         .fresh = uuid_from_random(random)};
    if (missing.size > 0)
        diag_set(&out->missing, "%s", missing.data);
    text_deinit(&missing);
    return true;
}

static void announce(struct server_setup *setup, const struct server_founding_view *view)
{
    struct bus_peers *bus = setup->peers;
    struct text text;
    text_init(&text);
    server_node_print(&setup->node, view->peers, view->peer_count, &text);
    if (!text.failed && !slice_equal(text_slice(&text), bus->ops->self(bus)->info))
        (void)bus->ops->set_info(bus, text_slice(&text)); /* the next tick tries again */
    text_deinit(&text);
}

/* Returns false while the node's host is not known. */
static bool host_update(struct server_setup *setup, const struct server_founding_view *view)
{
    const struct server_settings *settings = setup->options.settings;
    struct server_node *node = &setup->node;
    struct cluster_address before = node->address;
    if (!server_address_update(node, settings, setup->peers, view))
        return false;
    /* A controller's service may have started with the stored host. */
    if (setup->was_voter && strcmp(before.host, node->address.host) != 0)
        setup->restart = "to advertise its new address";
    return view->missing_count == 0 || !server_address_is_doubtful(node, settings) ||
           core_now_ns(setup->options.core) - setup->started_ns >= NAME_WAIT_MS * NS_PER_MS;
}

/* --- changes ---------------------------------------------------------------------------------- */

static enum err change_write(const struct server_files *files, struct change *change)
{
    enum err err = server_files_store_flags(files, true, &change->diag);
    if (!err && change->step == SERVER_FOUNDING_CONFIRM)
        err = server_files_confirm(files, &change->before, &change->diag);
    err = err ? err : server_files_store(files, &change->after, &change->diag);
    if (!err && change->step == SERVER_FOUNDING_WAIT)
        err = server_files_configure(files, &change->after, change->is_voter, &change->diag);
    if (!err && change->restart)
        err = server_files_restart(files, &change->diag);
    return err ? err : server_files_store_flags(files, false, &change->diag);
}

static void change_run(struct core_work *work)
{
    struct server_setup *setup = CONTAINER_OF(work, struct server_setup, change.work);
    setup->change.err = change_write(&setup->files, &setup->change);
}

/* Gives the cluster its controllers, which starts it the first time. */
static void run(struct server_setup *setup)
{
    const struct server_node *node = &setup->node;
    memcpy(setup->host, node->address.host, sizeof(setup->host));
    uuid_to_text(&node->cluster, setup->cluster_id);
    for (size_t i = 0; i < node->voter_count; i++)
        setup->controllers[i] = node->voters[i].address;
    if (!setup->is_running)
        log_info(logger_of(setup), "setup", "node %d at %s belongs to the cluster %s, as a %s",
                 node->id, setup->host, setup->cluster_id,
                 setup->is_voter ? "broker and voter" : "broker only");
    if (!setup->is_running)
        server_address_explain(node, &setup->voters.moved);
    setup->is_running = true;
    cluster_set_controllers(setup->cluster, setup->cluster_id, setup->controllers,
                            node->voter_count);
}

static void wait_for(struct server_setup *setup, const struct diag *why)
{
    if (strcmp(why->text, setup->why.text) != 0)
        setup->waiting_ticks = 0;
    setup->why = *why;
    if (!setup->is_running)
        cluster_set_why(setup->cluster, why);
}

static void change_done(struct core *core, struct core_work *work)
{
    struct server_setup *setup = CONTAINER_OF(work, struct server_setup, change.work);
    const struct change *change = &setup->change;
    setup->is_changing = false;
    setup->has_failed = change->err != ERR_OK;
    if (!setup->peers)
        return;
    if (change->restart && !change->err) {
        log_info(logger_of(setup), "setup", "the controller restarts %s", change->restart);
        setup->restart = NULL;
        setup->outdated_ns = 0;
        setup->child.is_restarting = true;
    }
    wait_for(setup, &change->diag);
    /* A confirmed node continues with its old files, so that a full disk does not stop it. */
    if (change->err && change->step != SERVER_FOUNDING_WAIT)
        return;
    setup->node = change->after;
    if (change->step == SERVER_FOUNDING_PROPOSE)
        log_info(logger_of(setup), "setup", "proposed a new cluster to the other nodes");
    if (change->step == SERVER_FOUNDING_WAIT) {
        setup->is_voter = change->is_voter;
        setup->was_voter |= change->is_voter;
        run(setup);
    }
    core_task_post(core, &setup->task);
}

/* Kafka reads the subjects only at its start. The voters restart one after the other, unless the
 * controller has only just started. The wait for a majority is limited, because the majority may
 * depend on the node that is not accepted yet. */
static bool is_restart_due(const struct server_setup *setup)
{
    const struct server_node *node = &setup->node;
    const struct cluster_voter *own = server_node_voter(node->id, node->voters, node->voter_count);
    uint64_t wait_ms = (uint64_t)(own ? own - node->voters : 0) * RESTART_MS;
    if (setup->outdated_ns == 0 || !setup->is_voter)
        return false;
    if (setup->outdated_ns - setup->started_ns < RESTART_MS * NS_PER_MS)
        return true;
    wait_ms += cluster_voters_need(&setup->voters, node->id) ? RESTART_WAIT_MS : 0;
    return core_now_ns(setup->options.core) - setup->outdated_ns >= wait_ms * NS_PER_MS;
}

static void change_start(struct server_setup *setup, enum server_founding_step step,
                         const struct server_node *after, bool is_voter)
{
    if (step == SERVER_FOUNDING_WAIT && !is_voter)
        setup->restart = NULL;
    else if (!setup->restart && is_restart_due(setup))
        setup->restart = "to accept a new certificate";
    setup->change =
        (struct change){.work = {.run = change_run, .done = change_done},
                        .step = step,
                        .before = setup->node,
                        .after = *after,
                        .is_voter = is_voter,
                        .restart = step == SERVER_FOUNDING_WAIT ? setup->restart : NULL};
    setup->is_changing = true;
    core_work_submit(setup->options.core, CORE_LANE_BULK, &setup->change.work);
}

/* --- the nodes' certificates ------------------------------------------------------------------ */

static bool admits(void *arg, struct slice subject)
{
    const struct server_setup *setup = arg;
    return server_subjects_has(&setup->subjects, subject);
}

void server_setup_restrict(struct server_setup *setup, struct security_tls *tls)
{
    if (server_subjects_apply(setup->options.settings))
        security_tls_restrict(tls, admits, setup);
}

/* Adds the subjects of the peers, which the routes have checked. */
static void subjects_update(struct server_setup *setup)
{
    struct bus_peers *bus = setup->peers;
    size_t position = 0;
    bool has_new = false;
    if (!server_subjects_apply(setup->options.settings) || setup->is_changing)
        return;
    for (const struct bus_peer *peer; (peer = bus->ops->next(bus, &position));) {
        struct text subject = {0};
        setup->options.subject_of(setup->options.arg, peer, &subject);
        if (peer->node_id != BUS_NODE_NONE && !subject.failed)
            has_new |= server_subjects_add(&setup->subjects, text_slice(&subject));
        text_deinit(&subject);
    }
    bool is_configured =
        setup->is_voter || (server_node_is_confirmed(&setup->node) && is_listed(&setup->node));
    if (has_new && is_configured && setup->outdated_ns == 0)
        setup->outdated_ns = core_now_ns(setup->options.core);
    if (setup->is_running && (has_new || (is_restart_due(setup) && !setup->has_failed)))
        change_start(setup, SERVER_FOUNDING_WAIT, &setup->node, setup->is_voter);
}

/* --- the generated secret --------------------------------------------------------------------- */

/* A new secret reaches the controller's files with the next change. */
static void secret_update(struct server_setup *setup, const struct server_founding_view *view)
{
    struct server_node *node = &setup->node;
    char text[UUID_TEXT_SIZE + 1];
    if (!node->needs_secret || !server_node_is_confirmed(node) || setup->is_changing)
        return;
    struct uuid secret = server_founding_secret(view);
    uuid_to_text(&secret, text);
    if (uuid_equal(&secret, &setup->secret_set) ||
        setup->options.secret_set(setup->options.arg, slice_text(text)) != ERR_OK)
        return;
    if (!server_node_lacks_secret(node) && !uuid_equal(&secret, &node->secret))
        setup->restart = "to use the secret of the other nodes";
    setup->secret_set = node->secret = secret;
    if (setup->is_running)
        change_start(setup, SERVER_FOUNDING_WAIT, node, setup->is_voter);
}

/* --- founding and joining --------------------------------------------------------------------- */

static void advance(struct server_setup *setup, const struct server_founding_view *view)
{
    struct server_node *node = &setup->node, next;
    struct diag why = {"waiting for a route to another node"};
    bool has_host = host_update(setup, view);
    if (server_node_is_confirmed(node)) {
        if (has_host && server_node_lacks_secret(node))
            diag_set(&why, "waiting for the secret of the controller and replication ports");
        if (has_host && !server_node_lacks_secret(node))
            change_start(setup, SERVER_FOUNDING_WAIT, node, is_listed(node));
        else
            wait_for(setup, &why);
        return;
    }
    node->choice = server_founding_choice(view, &why);
    enum server_founding_step step = server_founding_next(view, &next, &why);
    if (step == SERVER_FOUNDING_WAIT)
        wait_for(setup, &why);
    else
        change_start(setup, step, &next, false);
}

/* Without a majority, no controller can approve a shutdown or succeed this node's. The routes that
 * a stopping server closes itself do not show that the others are down. */
static void majority_check(struct server_setup *setup)
{
    const struct server_node *node = &setup->node;
    size_t count = 0;
    if (conn_is_shutdown(core_reactor(setup->options.core)))
        return;
    for (size_t i = 0; i < node->voter_count; i++) {
        int32_t id = node->voters[i].id - CLUSTER_VOTERS_ID_BASE;
        count += id == node->id || setup->peers->ops->find(setup->peers, id);
    }
    setup->child.is_without_majority = count <= node->voter_count / 2;
    cluster_voters_doubt(&setup->voters, setup->child.is_without_majority);
}

static void task_run(struct core *core, struct core_task *task)
{
    struct server_setup *setup = CONTAINER_OF(task, struct server_setup, task);
    struct server_founding_view view;
    if (setup->options.runs_controller)
        server_child_keep(&setup->child, setup->is_voter);
    subjects_update(setup);
    majority_check(setup);
    if (!view_take(setup, &view))
        return;
    secret_update(setup, &view);
    if (!setup->is_running && !setup->is_changing && !setup->has_failed)
        advance(setup, &view);
    setup->node.has_fault = cluster_voters_have_fault(&setup->voters);
    announce(setup, &view);
    free((void *)view.peers);
}

static void stranger_check(const struct server_setup *setup, const struct bus_peer *peer)
{
    struct server_node other;
    peer_read(setup, peer, &other);
    if (server_node_is_confirmed(&setup->node) && server_node_is_confirmed(&other) &&
        !uuid_equal(&other.cluster, &setup->node.cluster))
        log_error(logger_of(setup), "setup",
                  "the server %.*s belongs to another cluster: correct the routes, or empty the "
                  "data directory of the node that should join",
                  (int)peer->name.size, (const char *)peer->name.data);
    else if (setup->node.needs_secret && !other.needs_secret)
        log_error(logger_of(setup), "setup",
                  "this server has logins, so its controller and replication ports need a secret, "
                  "but the server %.*s uses none: stop all nodes, and start them with this version "
                  "and with logins",
                  (int)peer->name.size, (const char *)peer->name.data);
}

static uint64_t tick_ns(const struct server_setup *setup)
{
    return (uint64_t)MIN(setup->options.settings->cluster.session_ms / 2 + 1, TICK_MAX_MS) *
           NS_PER_MS;
}

static void settle_start(struct server_setup *setup)
{
    struct core *core = setup->options.core;
    core_timer_set(core, &setup->settle_timer,
                   core_now_ns(core) + tick_ns(setup) * SETTLE_PERCENT / 100);
}

static void settle_run(struct core *core, struct core_timer *timer)
{
    core_task_post(core, &CONTAINER_OF(timer, struct server_setup, settle_timer)->task);
}

static void peer_changed(struct bus_peer_listener *listener, const struct bus_peer *peer,
                         enum bus_peer_event event)
{
    struct server_setup *setup = CONTAINER_OF(listener, struct server_setup, listener);
    if (event != BUS_PEER_CHANGED)
        settle_start(setup);
    if (event != BUS_PEER_DOWN && peer->info.size > 0)
        stranger_check(setup, peer);
    core_task_post(setup->options.core, &setup->task);
}

/* --- the voters ------------------------------------------------------------------------------- */

static bool is_same_voter(const struct cluster_voter *a, const struct cluster_voter *b)
{
    return a->id == b->id && uuid_equal(&a->directory, &b->directory) &&
           a->address.port == b->address.port && strcmp(a->address.host, b->address.host) == 0;
}

/* Returns false if out of memory, or if the metadata is older than this process. */
static bool succession_view_take(struct server_setup *setup, struct server_succession_view *out)
{
    const struct cluster_voters *voters = &setup->voters;
    enum cluster_voters_broker own = cluster_voters_broker_state(voters, setup->node.id);
    struct server_founding_view nodes;
    if (own == CLUSTER_VOTERS_BROKER_UNKNOWN || !view_take(setup, &nodes))
        return false;
    *out = (struct server_succession_view){.self = setup->node.id + CLUSTER_VOTERS_ID_BASE,
                                           .is_running = setup->is_voter,
                                           .voters = voters->list,
                                           .voter_count = voters->count,
                                           .dead_ms = setup->options.dead_ms(setup->options.arg),
                                           .broker_count = cluster_voters_broker_count(voters),
                                           .is_live = own == CLUSTER_VOTERS_BROKER_LIVE};
    for (size_t i = 0; i < voters->count; i++) {
        int32_t id = voters->list[i].id - CLUSTER_VOTERS_ID_BASE;
        out->has_left[i] =
            cluster_voters_broker_state(voters, id) == CLUSTER_VOTERS_BROKER_UNREGISTERED &&
            !setup->peers->ops->find(setup->peers, id);
    }
    for (size_t i = 0; i < nodes.peer_count; i++) {
        const struct server_node *peer = &nodes.peers[i];
        bool is_spare = uuid_equal(&peer->cluster, &setup->node.cluster) &&
                        !server_node_voter(peer->id, voters->list, voters->count) &&
                        cluster_voters_broker_state(voters, peer->id) == CLUSTER_VOTERS_BROKER_LIVE;
        out->spare_count += is_spare;
        out->spare_rank += is_spare && slice_compare(peer->name, setup->node.name) < 0;
    }
    free((void *)nodes.peers);
    return true;
}

/* Returns true if this node should run its controller. */
static bool succession_apply(struct server_setup *setup, bool is_in_report)
{
    struct server_succession_view view;
    const struct cluster_voter *voter = NULL;
    enum server_succession_step step = succession_view_take(setup, &view)
                                           ? server_succession_next(&view, &voter)
                                           : SERVER_SUCCESSION_NONE;
    setup->step_ticks = step == setup->step ? MIN(setup->step_ticks + 1, (unsigned)STEP_TICKS) : 0;
    setup->step = step;
    /* A controller that is not needed must stop before it adds itself. */
    if (step == SERVER_SUCCESSION_NONE ||
        (step != SERVER_SUCCESSION_RETIRE && setup->step_ticks < STEP_TICKS))
        return setup->is_voter || is_in_report;
    if (voter && (step == SERVER_SUCCESSION_REMOVE || (!setup->is_voter && !voter->is_current)))
        cluster_voters_remove(&setup->voters, voter);
    if (step == SERVER_SUCCESSION_REMOVE)
        return setup->is_voter || is_in_report;
    if (step == SERVER_SUCCESSION_JOIN)
        log_info(logger_of(setup), "setup", "a voter is missing, so this node runs a controller");
    else if (setup->is_voter)
        log_info(logger_of(setup), "setup",
                 "there are enough other voters, so this node stops its controller");
    return step == SERVER_SUCCESSION_JOIN;
}

static void voters_described(struct cluster_voters *voters)
{
    struct server_setup *setup = CONTAINER_OF(voters, struct server_setup, voters);
    struct server_node next = setup->node;
    setup->silent_ticks = 0;
    voters->moved.text[0] = 0;
    if (!setup->peers || setup->is_changing)
        return;
    bool is_same = next.voter_count == voters->count;
    for (size_t i = 0; i < voters->count; i++) {
        is_same &= is_same_voter(&next.voters[i], &voters->list[i]);
        next.voters[i] = voters->list[i];
    }
    next.voter_count = voters->count;
    /* The node may find the active controller before its own has started with the new addresses. */
    const struct cluster_voter *own = server_node_voter(next.id, next.voters, next.voter_count);
    if (setup->files.has_moved && (!own || own->is_current))
        setup->files.has_moved = is_same = false;
    bool is_voter = succession_apply(setup, is_listed(&next));
    voters->is_candidate = is_voter || setup->step == SERVER_SUCCESSION_JOIN;
    cluster_voters_forget(voters, is_voter || setup->is_voter);
    if (!is_same || is_voter != setup->is_voter || setup->has_failed)
        change_start(setup, SERVER_FOUNDING_WAIT, &next, is_voter);
}

/* The node may have become a voter without learning of it, or may have been resigning when another
 * voter failed. The majority then depends on its controller. */
static void silence_check(struct server_setup *setup)
{
    setup->silent_ticks = MIN(setup->silent_ticks + 1, (unsigned)SILENT_TICKS);
    if (setup->silent_ticks == WARN_TICKS && setup->voters.moved.text[0])
        log_warn(logger_of(setup), "setup", "%s", setup->voters.moved.text);
    if (setup->silent_ticks < SILENT_TICKS || setup->is_voter || !setup->was_voter ||
        setup->is_changing)
        return;
    log_info(logger_of(setup), "setup", "no controller is active, so this node runs its own again");
    setup->step_ticks = 0;
    change_start(setup, SERVER_FOUNDING_WAIT, &setup->node, true);
}

static const char *refresh_tick(struct server_setup *setup,
                                const struct server_founding_view *nodes)
{
    const struct server_node *node = &setup->node;
    const struct cluster_voter *own = server_node_voter(node->id, node->voters, node->voter_count);
    struct cluster_quorum_state quorum;
    cluster_report_quorum(setup->cluster, &quorum);
    struct server_refresh_view view = {.is_asked = node->has_fault,
                                       .rank = own ? (size_t)(own - node->voters) : 0,
                                       .offset = quorum.offset};
    for (size_t i = 0; i < nodes->peer_count; i++)
        view.is_asked |=
            nodes->peers[i].has_fault && uuid_equal(&nodes->peers[i].cluster, &node->cluster);
    return server_refresh_tick(&setup->refresh, &view);
}

/* Ends the two states that Kafka's controllers cannot leave by themselves. An active controller
 * records new addresses without help. */
static void controller_repair(struct server_setup *setup)
{
    struct server_founding_view view;
    struct server_node next = setup->node;
    if (setup->is_changing || !view_take(setup, &view))
        return;
    bool has_moved = setup->silent_ticks == SILENT_TICKS && view.is_settled &&
                     server_address_follow(&next, &view);
    if (has_moved && setup->is_voter) {
        setup->files.has_moved = true;
        setup->restart = "to use the new addresses of other voters";
    }
    if (!setup->restart && setup->is_voter)
        setup->restart = refresh_tick(setup, &view);
    if (has_moved || setup->restart)
        change_start(setup, SERVER_FOUNDING_WAIT, &next, setup->is_voter);
    free((void *)view.peers);
}

/* --- the lifecycle ---------------------------------------------------------------------------- */

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct server_setup *setup = CONTAINER_OF(timer, struct server_setup, timer);
    core_timer_set(core, timer, core_now_ns(core) + tick_ns(setup));
    setup->has_failed &= setup->is_running;
    if (setup->why.text[0] && ++setup->waiting_ticks == WARN_TICKS)
        log_warn(logger_of(setup), "setup", "%s%s",
                 setup->is_running ? "" : "the cluster is not ready: ", setup->why.text);
    server_secrets_offer(&setup->secrets, core, &setup->node);
    if (setup->is_running) {
        silence_check(setup);
        controller_repair(setup);
        cluster_voters_describe(&setup->voters);
    }
    core_task_post(core, &setup->task);
}

enum err server_setup_open(const struct server_setup_options *options, struct server_setup **out,
                           struct diag *diag)
{
    const struct server_settings_cluster *wanted = &options->settings->cluster;
    struct server_setup *setup = calloc(1, sizeof(*setup));
    if (!setup) {
        diag_set(diag, "%s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    setup->options = *options;
    setup->files = (struct server_files){.os = core_os(options->core),
                                         .data_dir = options->data_dir,
                                         .settings = options->settings,
                                         .subjects = &setup->subjects};
    setup->refresh = (struct server_refresh){.core = options->core, .files = &setup->files};
    setup->secrets.files = &setup->files;
    enum err err =
        cluster_identity_read(setup->files.os, options->data_dir, &setup->identity, diag);
    setup->required = err ? wanted->id : setup->identity.cluster_id;
    if (!err || err == ERR_NOT_FOUND)
        err = server_files_open(&setup->files, setup->required, &setup->node, diag);
    if (err) {
        server_setup_close(setup);
        return err;
    }
    setup->was_voter = server_files_has_controller(&setup->files);
    setup->node.was_member |= setup->required != NULL;
    setup->node.name = options->settings->nats->server_name;
    if (!setup->node.was_member && !server_node_has_cluster(&setup->node) &&
        options->settings->nats->cluster.route_count < CLUSTER_VOTERS_FEW)
        log_warn(logger_of(setup), "setup",
                 "cluster.routes lists fewer than %d nodes; JetStream starts only when %d are "
                 "connected, because two nodes have no majority after a failure",
                 CLUSTER_VOTERS_FEW, CLUSTER_VOTERS_FEW);
    for (size_t i = 0; i < wanted->endpoint_count; i++) {
        setup->endpoints[i] = wanted->endpoints[i];
        if (!setup->endpoints[i].host)
            setup->endpoints[i].host = setup->host;
    }
    setup->child = (struct server_child){
        .core = options->core, .data_dir = options->data_dir, .parent = options->pid};
    setup->voters.described = voters_described;
    setup->listener.changed = peer_changed;
    core_timer_init(&setup->timer, timer_run);
    core_timer_init(&setup->settle_timer, settle_run);
    core_task_init(&setup->task, task_run);
    *out = setup;
    return ERR_OK;
}

const struct cluster_endpoint *server_setup_endpoints(const struct server_setup *setup)
{
    return setup->endpoints;
}

const char *server_setup_cluster_id(const struct server_setup *setup)
{
    return setup->cluster_id;
}

enum err server_setup_start(struct server_setup *setup, struct cluster *cluster,
                            struct bus_peers *peers, struct diag *diag)
{
    struct server_founding_view view;
    setup->cluster = cluster;
    setup->peers = peers;
    setup->started_ns = core_now_ns(setup->options.core);
    cluster_voters_attach(&setup->voters, cluster);
    peers->ops->listen(peers, &setup->listener);
    core_timer_set(setup->options.core, &setup->timer, 0);
    settle_start(setup);
    if (view_take(setup, &view)) {
        announce(setup, &view);
        free((void *)view.peers);
    }
    /* Peers would take a node without an announcement for one that has no part in the cluster. */
    if (peers->ops->self(peers)->info.size == 0) {
        diag_set(diag, "cannot start: %s", err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    /* A controller's service may start as soon as the server is ready, and needs today's files. */
    if (!server_node_is_confirmed(&setup->node))
        return ERR_OK;
    (void)server_node_host_set(setup->node.address.host,
                               slice_text(setup->options.settings->cluster.own.host));
    enum err err =
        server_files_configure(&setup->files, &setup->node, is_listed(&setup->node), diag);
    return err == ERR_DISK_FULL ? ERR_OK : err;
}

void server_setup_stop(struct server_setup *setup)
{
    if (!setup || !setup->peers)
        return;
    setup->peers->ops->unlisten(setup->peers, &setup->listener);
    setup->peers = NULL;
    core_timer_cancel(setup->options.core, &setup->timer);
    core_timer_cancel(setup->options.core, &setup->settle_timer);
    core_task_cancel(&setup->task);
    server_child_stop(&setup->child);
}

void server_setup_close(struct server_setup *setup)
{
    if (setup)
        server_subjects_deinit(&setup->subjects);
    free(setup);
}
