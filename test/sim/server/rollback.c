// The workload of servers that return to an exact copy of their disks, while their bucket does not.
// SPDX-License-Identifier: Apache-2.0
//
// They then use offsets and leader epochs again, for which the bucket has other records.
// The restore loses acknowledged records, so it follows all checks, and only the archive is used.
#include "sim/server/archive.h"
#include "sim/server/bucket.h"
#include "sim/server/restores.h"
#include "sim/server/sql_client.h"

#define WRITE_MS_MAX 2000
#define START_MS     10000
#define TIERING_MS   3000 /* longer than the archive's segment.ms and local.retention.ms */

static bool has_client;
static bool is_released;
static int64_t copied;

static const char *stop_lack(struct sim *sim, void *arg)
{
    for (int32_t id = 1; id <= sim->hub_count; id++)
        if (sim->site.members[id].server)
            return "a node does not stop";
    return NULL;
}

/* The clients end too, because they would reject the earlier leader epochs. */
static void cluster_stop(struct sim *sim)
{
    sim_clients_end(sim);
    has_client = false;
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        sim->site.members[id].is_retired = true;
        (void)fault_begin(&sim->site, id, FAULT_STOP, 0);
    }
    sim_await(sim, stop_lack, NULL);
}

static void cluster_start(struct sim *sim)
{
    if (sim->hub_count > 1)
        controller_change(&sim->site.controller);
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        sim->site.members[id].is_retired = false;
        sim->site.until_ns[id][FAULT_KILL] = 0;
    }
}

static const char *write_lack(struct sim *sim, void *archive)
{
    return ((struct archive *)archive)->served_at ? NULL : "the archive accepts no record";
}

static void archive_write(struct sim *sim, struct archive *archive)
{
    sim_await(sim, sim_whole_lack, NULL);
    archive->served_at = 0;
    archive->is_final = archive->may_trim = false;
    if (has_client)
        sim_wake_in(sim, &archive->client.timer, 0);
    else
        archive_start(archive, sim, "archive");
    has_client = true;
    sim_await(sim, write_lack, archive);
    sim_run_for(sim, 500 + sim_dice(sim, WRITE_MS_MAX));
    archive_check(archive);
}

static void archive_read(struct sim *sim, struct archive *archive)
{
    sim_run_for(sim, TIERING_MS);
    sim_wake_in(sim, &archive->client.timer, 0);
    archive_check(archive);
}

/* The log only grows, so its earlier state is a prefix. The image is built from that prefix. */
static void controller_restore(struct controller *c, const struct controller *copy)
{
    struct batch_header header;
    struct record record;
    c->log.size = copy->log.size;
    c->end = copy->end;
    c->epoch = copy->epoch;
    c->partition_count = copy->partition_count;
    memcpy(c->brokers, copy->brokers, sizeof(c->brokers));
    memcpy(c->partitions, copy->partitions, sizeof(c->partitions));
    records_commit(c, c->end);
    cluster_image_free(c->image);
    c->image = cluster_image_new(&c->budget);
    for (struct slice rest = log_from(c, 0); batch_header_read(rest, &header) == ERR_OK;
         rest = slice_make(rest.data + header.size, rest.size - header.size)) {
        struct slice records =
            slice_make(rest.data + BATCH_HEADER_SIZE, header.size - BATCH_HEADER_SIZE);
        while (record_next(&records, &record) == ERR_OK)
            CHECK(cluster_image_apply(c->image, record.value, NULL) == ERR_OK);
    }
}

static const char *stored_lack(struct sim *sim, void *count)
{
    return bucket_ledger_count() > *(unsigned *)count ? NULL : "no ledger is stored";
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

static const char *copy_lack(struct sim *sim, void *archive)
{
    int64_t end = bucket_copied_take();
    copied = MAX(copied, end);
    return !is_released                                    ? "the bucket is not released"
           : copied < ((struct archive *)archive)->log.end ? "the released archive is not copied"
                                                           : NULL;
}

/* The copy has a retention that would leave no record. The operator corrects it, and releases. */
static void copy_run(struct sim *sim, struct archive *archive)
{
    static const char setting[] = "log.retention.bytes=1\n";
    static struct sql_client keeper = {.act = release_act, .done = release_done};
    bool is_short = sim_dice(sim, 2);
    unsigned count = bucket_ledger_count();
    for (int32_t id = 1; is_short && id <= sim->hub_count; id++)
        text_add_text(&sim->site.members[id].properties, setting);
    cluster_start(sim);
    for (unsigned ms = 0; ms < START_MS && sim_whole_lack(sim, NULL); ms += 100)
        sim_run_for(sim, 100);
    /* A standalone server, and a leader without records on its disk, wait for the release. */
    if (sim->hub_count == 1) {
        sim_run_for(sim, TIERING_MS);
    } else if (!sim_whole_lack(sim, NULL)) {
        archive_write(sim, archive);
        archive_read(sim, archive);
        SOMETIMES("bucket: an overtaken cluster accepts records", true);
    }
    REQUIRE(&sim->site.world, bucket_ledger_count() == count, "%s",
            "an overtaken server writes to the bucket");
    if (is_short) {
        cluster_stop(sim);
        for (int32_t id = 1; id <= sim->hub_count; id++)
            sim->site.members[id].properties.size -= strlen(setting);
        cluster_start(sim);
    }
    (void)bucket_copied_take();
    sql_client_start(&keeper, sim, "keeper");
    archive_write(sim, archive);
    sim_await(sim, copy_lack, archive);
    archive_read(sim, archive);
}

static void roll_back(struct sim *sim, struct archive *archive)
{
    static struct controller controller;
    struct os_fake_snapshot *disks[BROKERS + 1] = {0};
    struct site *site = &sim->site;
    int64_t end = archive->log.end;
    archive->may_delete = false;
    cluster_stop(sim);
    TRACE(&sim->clients, "%s", "operator copies the disks of the cluster");
    controller = site->controller;
    for (int32_t id = 1; id <= sim->hub_count; id++)
        disks[id] = os_fake_snapshot_new(site->members[id].host.fake);
    unsigned count = bucket_ledger_count();
    cluster_start(sim);
    archive_write(sim, archive);
    archive_read(sim, archive);
    sim_await(sim, stored_lack, &count);
    cluster_stop(sim);
    TRACE(&sim->clients, "%s", "operator puts the copies back");
    if (sim->hub_count > 1)
        controller_restore(&site->controller, &controller);
    for (int32_t id = 1; id <= sim->hub_count; id++)
        os_fake_snapshot_restore(site->members[id].host.fake, disks[id]);
    archive_lose(archive, end);
    copy_run(sim, archive);
}

/* An only replica may have lost records already, and the workload fleet needs its clients. */
static void check(struct sim *sim)
{
    if (!sim->archive || sim->archive->sole_id || bucket_has_twin() ||
        (sim->hub_count == 1 && sim->is_short_of_memory))
        return;
    struct archive *archive = CONTAINER_OF(sim->archive, struct archive, log);
    if (!archive->is_doomed)
        roll_back(sim, archive);
    restores_run(sim);
}

const struct workload rollback_workload = {"rollback", 75, .check = check};
