// Undoes the trims and the deletion of a topic, or restores the backups of running nodes.
// SPDX-License-Identifier: Apache-2.0
//
// Each procedure ends alike: all promised records are readable, new ones get copies, and no server
// warns about the bucket.
#include "sim/server/restores.h"

#include "lib/base/slice_prefix.h"
#include "ops/bucket/bucket.h"
#include "sim/server/archive.h"
#include "sim/server/backup.h"
#include "sim/server/bucket.h"
#include "sim/server/kafka_admin.h"
#include "sim/server/sql_client.h"
#include "store/tier/tier_object.h"

#define TOPIC "undone"
#define SETTINGS                                                                                   \
    "remote.storage.enable=true\nretention.ms=-1\nsegment.ms=1000\nlocal.retention.ms=500\n"
#define WRITE_MS_MAX   3000
#define TRIM_MS_MAX    10000
#define RESTORE_MS_MAX 1500 /* a restore first waits a second for its hold */
#define ELECTION_MS    2000

static struct archive archive = {.log.name = TOPIC};
static struct admin admin;
static struct uuid stored; /* the topic's id in the bucket */
static int64_t before_ms;
static bool is_by_id;
static bool is_released;

/* --- the bucket ------------------------------------------------------------------------------- */

/* Returns the topic's next key in the directory. Start with NULL. */
static const struct s3_object *key_next(const char *directory, const struct s3_object *after)
{
    const struct s3_object *each = after ? after->next : bucket_model()->objects;
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&stored, id);
    const char *prefix = FORMAT("%s/%s", directory, id);
    while (each && !slice_has_prefix_text(slice_text(each->key), prefix))
        each = each->next;
    return each;
}

static bool is_copied(int64_t offset)
{
    struct tier_object object;
    for (const struct s3_object *each = NULL; (each = key_next("logs", each));)
        if (tier_object_parse(slice_text(strrchr(each->key, '/') + 1), &object) &&
            object.base <= offset && offset < object.end)
            return true;
    return false;
}

/* The trash of the other histories lasts only seconds. */
static void trash_prolong(struct server_settings *settings)
{
    settings->bucket.s3.trash_ms = INT64_C(3600) * 1000;
}

static void recovery_set(struct server_settings *settings)
{
    trash_prolong(settings);
    settings->bucket.recovers = true;
    settings->bucket.before_ms = before_ms;
    settings->bucket.topics = is_by_id ? &stored : NULL;
    settings->bucket.topic_count = is_by_id;
}

/* --- the clients ------------------------------------------------------------------------------ */

static const char *write_lack(struct sim *sim, void *arg)
{
    return archive.served_at ? NULL : "the topic " TOPIC " accepts no record";
}

/* The archive's client must be running. */
static void writes_await(struct sim *sim)
{
    archive.served_at = 0;
    sim_await(sim, write_lack, NULL);
    sim_run_for(sim, sim_dice(sim, WRITE_MS_MAX));
}

static void writer_start(struct sim *sim)
{
    archive.is_final = false;
    archive_start(&archive, sim, TOPIC);
    writes_await(sim);
}

/* A new client accepts another topic id, and earlier leader epochs. */
static void clients_replace(struct sim *sim)
{
    sim_clients_end(sim);
    admin = (struct admin){0};
    admin_start(&admin, sim, "restorer");
}

static const char *copy_lack(struct sim *sim, void *arg)
{
    return is_copied(archive.log.end - 1) && key_next("topics", NULL) ? NULL
                                                                      : "the topic " TOPIC
                                                                        " is not copied";
}

static const char *deletion_lack(struct sim *sim, void *arg)
{
    return key_next("topics", NULL) ? "the topic " TOPIC " does not reach the trash" : NULL;
}

static void topic_create(void)
{
    admin_topic_create(&admin, TOPIC, 1, SETTINGS);
    admin_await_settled(&admin);
}

static void topic_delete(struct sim *sim)
{
    admin_topic_delete(&admin, TOPIC);
    admin_await_settled(&admin);
    sim_await(sim, deletion_lack, NULL);
}

/* --- the operator ----------------------------------------------------------------------------- */

static const char *restore_lack(struct sim *sim, void *arg)
{
    const struct member *member = arg;
    REQUIRE(&sim->site.world, !member->failure.text[0], "%s", member->failure.text);
    for (const struct s3_object *each = bucket_model()->objects; each; each = each->next)
        if (slice_has_prefix_text(slice_text(each->key), "restores/"))
            return "the restore does not end";
    bool is_ready = member->server && !member->server->is_waiting && !member->server->draining;
    return is_ready && key_next("topics", NULL) ? NULL : "the topic " TOPIC " is not restored";
}

/* The first attempts may be interrupted. */
static void restore(struct sim *sim, struct member *member)
{
    member->settings_adjust = recovery_set;
    member->failure.text[0] = 0;
    do {
        TRACE(&member->host, "%s", "starts with --recover bucket");
        site_kill(&sim->site, member->id, false, 0);
        sim_run_for(sim, 1 + sim_dice(sim, RESTORE_MS_MAX));
    } while (sim_dice(sim, 2));
    sim_await(sim, restore_lack, member);
    member->settings_adjust = trash_prolong;
}

/* As the repetition of leat cluster elect unclean does, once all nodes have registered. */
static const char *election_lack(struct sim *sim, void *epochs)
{
    struct controller *c = &sim->site.controller;
    for (int32_t id = 1; id <= sim->hub_count; id++)
        if (!is_active(c, id) || c->brokers[id].epoch == ((const int64_t *)epochs)[id])
            return "a node does not start from its backup";
    for (int32_t i = 0; i < c->partition_count; i++) {
        struct model_partition next = c->partitions[i];
        if (next.topic && next.leader < 0 && partition_update(c, i, &next, 0, ELECTION_UNCLEAN))
            records_write(c);
    }
    host_wake(&c->host);
    sim_run_for(sim, ELECTION_MS);
    return sim_whole_lack(sim, NULL);
}

static void release_act(struct sql_client *client)
{
    if (!is_released)
        sql_client_release(client);
}

static void release_done(struct sql_client *client, bool is_ok, const char *text)
{
    is_released = is_ok;
}

static const char *health_lack(struct sim *sim, void *arg)
{
    static struct text warning;
    text_clear(&warning);
    for (int32_t id = 1; id <= sim->hub_count; id++)
        bucket_report_warning(sim->site.members[id].server->bucket, &warning);
    return !is_released ? "the bucket is not released" : warning.size > 0 ? warning.data : NULL;
}

static void finish(struct sim *sim)
{
    static struct sql_client keeper = {.act = release_act, .done = release_done};
    sim_await(sim, sim_whole_lack, NULL);
    clients_replace(sim);
    writer_start(sim);
    archive_check(&archive);
    sim_await(sim, copy_lack, NULL);
    sql_client_start(&keeper, sim, "keeper");
    sim_await(sim, health_lack, NULL);
    sim_wake_in(sim, &archive.client.timer, 0);
    archive_check(&archive);
}

/* --- the procedures --------------------------------------------------------------------------- */

/* The client trims at random, often past the last copy. Only those records may be lost. */
static void deletion_undo(struct sim *sim)
{
    int64_t lost_count = 0;
    archive.may_trim = true;
    for (unsigned ms = 0; ms < TRIM_MS_MAX && is_copied(MAX(archive.trimmed - 1, 0)); ms += 100)
        sim_run_for(sim, 100);
    archive.may_trim = false;
    writes_await(sim);
    archive_check(&archive);
    sim_await(sim, copy_lack, NULL);
    clients_replace(sim);
    topic_delete(sim);
    if (sim_dice(sim, 2)) { /* an application creates the topic again */
        topic_create();
        topic_delete(sim);
    }
    is_by_id = sim_dice(sim, 2);
    if (!is_by_id || sim_dice(sim, 2)) {
        before_ms = key_next("logs", NULL)->modified_ms - 1000;
        archive.trimmed = 0;
    }
    for (int64_t offset = archive.trimmed; offset < archive.log.end; offset++)
        if (!is_copied(offset)) {
            archive.log.ids[offset] = 0;
            lost_count++;
        }
    archive.has_undone_trim = true;
    SOMETIMES("bucket: an undone trim has lost records without a copy", lost_count > 0);
    SOMETIMES("bucket: a cluster undoes a deletion", sim->hub_count > 1);
    restore(sim, sim_hub(sim));
}

/* The metadata must not be older than the records, so the controller keeps all of it. The records
 * from before the first backup survive, and those with a copy. */
static void backups_restore(struct sim *sim)
{
    struct os_fake_snapshot *disks[BROKERS + 1] = {0};
    int64_t epochs[BROKERS + 1], end = archive.log.end;
    for (int32_t id = 1; id <= sim->hub_count; id++)
        disks[id] = backup_take(sim, &sim->site.members[id]);
    writes_await(sim);
    clients_replace(sim);
    if (sim->hub_count == 1 && sim_dice(sim, 2))
        topic_delete(sim);
    SOMETIMES("bucket: a backup has a topic that is in the trash", key_next("trash", NULL));
    SOMETIMES("bucket: a cluster returns to running backups", sim->hub_count > 1);
    while (is_copied(end))
        end++;
    archive_lose(&archive, end);
    TRACE(&sim->clients, "%s", "operator puts the backups back");
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        epochs[id] = sim->site.controller.brokers[id].epoch;
        site_kill(&sim->site, id, false, later_ns(&sim->site, 1000));
        os_fake_snapshot_restore(sim->site.members[id].host.fake, disks[id]);
    }
    if (sim->hub_count == 1)
        restore(sim, &sim->site.members[1]);
    else
        sim_await(sim, election_lack, epochs);
}

static const char *first_lack(struct sim *sim, void *arg)
{
    return is_copied(0) ? NULL : "the topic " TOPIC " gets no copy";
}

void restores_run(struct sim *sim)
{
    clients_replace(sim);
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        sim->site.members[id].settings_adjust = trash_prolong;
        sim_restart(sim, &sim->site.members[id]);
    }
    topic_create();
    writer_start(sim);
    stored = archive.client.topic_id;
    sim_await(sim, first_lack, NULL);
    if (sim_dice(sim, 2))
        deletion_undo(sim);
    else
        backups_restore(sim);
    finish(sim);
}
