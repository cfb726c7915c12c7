// The workload of tiered storage: a bucket with faults, lost disks, and a second server's restore.
// SPDX-License-Identifier: Apache-2.0
//
// The ledger's topics are tiered, so their readers read from the bucket. Whatever may lose records
// is done to the archive.
#include "sim/server/bucket.h"

#include <inttypes.h>

#include "lib/base/slice_prefix.h"
#include "ops/bucket/bucket.h"
#include "sim/server/archive.h"
#include "sim/server/s3_model.h"
#include "sim/server/sql_client.h"
#include "sim/server/threads.h"
#include "store/tier/tier_object.h"

#define COPY_COUNT_MAX     16 /* of the same records */
#define IDLE_MS            3000
#define IDLE_REQUEST_COUNT 6
#define MARKERS_MAX        4096
#define BLIND_MS           2500
#define TWIN_FIRST_ID      5000000

static struct sim *sim;
static struct s3_model s3;
static unsigned fault_kinds;
static struct archive original, restored;
static int64_t copied;     /* the end of the archive's objects */
static int64_t secured;    /* the same, without objects that a listing may lack */
static int64_t restorable; /* the same, when the first restore began */
static uint64_t wipe_count;
static struct member *sole; /* the unreliable node, if it has the only replica of the archive */
static struct member *twin; /* a second standalone server, which restores the bucket */
static struct os_fake_snapshot *backup;
static int64_t backup_end;       /* of the archive's acknowledged records */
static bool has_restored;        /* the twin has been started from the bucket or the backup */
static bool is_repeated;         /* the restore has begun again on an empty disk */
static struct sql_client keeper; /* the twin's operator */
static bool must_release;
static unsigned ledger_count;
static bool must_own, owns; /* the twin takes the archive over */
static struct core_timer timer;
static int trash_s;
/* The archive's starts in the order of their writes. Its deletion has the offset INT64_MAX. */
static struct {
    int64_t offset;
    int64_t ms;
} markers[MARKERS_MAX];
static unsigned marker_count;

/* --- the objects ------------------------------------------------------------------------------ */

static bool is_archived(const char *key, const char *directory)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&original.client.topic_id, id);
    return slice_has_prefix_text(slice_text(key), FORMAT("%s/%s", directory, id));
}

static unsigned objects_count(const char *key, size_t prefix_size)
{
    unsigned count = 0;
    for (const struct s3_object *each = s3.objects; each; each = each->next)
        count += strncmp(each->key, key, prefix_size) == 0;
    return count;
}

static void deletion_check(const struct s3_object *write, const struct tier_object *object)
{
    bool is_purged = original.is_doomed && !owns;
    int64_t start = owns ? restored.trimmed : original.trimmed;
    REQUIRE(s3.world, is_archived(write->key, "logs") && (is_purged || object->end <= start),
            "%s deletes the needed object %s", write->writer->name, write->key);
    unsigned at = 0;
    while (at < marker_count && markers[at].offset < object->end)
        at++;
    REQUIRE(s3.world, at < marker_count && markers[at].ms + trash_s * 1000 <= write->modified_ms,
            "%s deletes %s without an aged marker", write->writer->name, write->key);
    SOMETIMES("bucket: an object leaves the trash", trash_s > 0);
    SOMETIMES("bucket: a trimmed object is deleted", !is_purged);
    SOMETIMES("bucket: an object of a deleted topic is purged", is_purged);
}

/* The name of an object begins with its end and its first offset. */
static void copy_check(const struct s3_object *write, const char *name)
{
    const char *rest = strchr(strchr(name, '-') + 1, '-') + 1;
    unsigned count = objects_count(write->key, (size_t)(rest - write->key));
    REQUIRE(s3.world, count < COPY_COUNT_MAX, "%s keeps copying the records of %s",
            write->writer->name, write->key);
    SOMETIMES("bucket: records are copied twice", count > 0);
}

static void on_write(const struct s3_object *write, const struct s3_object *old)
{
    const char *slash = strrchr(write->key, '/'), *name = slash ? slash + 1 : write->key;
    bool is_ours = is_archived(write->key, "logs");
    struct tier_object object;
    ledger_count +=
        !write->is_deletion && slice_has_prefix_text(slice_text(write->key), "ledgers/");
    if (is_ours && !owns && !write->is_deletion && strcmp(name, "owner") == 0 &&
        write->data.data[0] != ' ') {
        owns = true;
        restored.trimmed = original.trimmed;
    }
    if (!write->is_deletion && (is_archived(write->key, "trash") || (is_ours && *name == 's'))) {
        CHECK(marker_count < MARKERS_MAX);
        REQUIRE(s3.world, is_ours || !owns,
                "%s deletes the archive that another server has restored", write->writer->name);
        markers[marker_count].offset =
            is_ours ? strtoll(strchr(name, '-') + 1, NULL, 10) : INT64_MAX;
        markers[marker_count++].ms = write->modified_ms;
    }
    if (!tier_object_parse(slice_text(name), &object))
        return;
    if (write->is_deletion && old)
        deletion_check(write, &object);
    if (write->is_deletion)
        return;
    copy_check(write, name);
    if (is_ours)
        copied = MAX(copied, object.end);
    if (is_ours && !write->is_straggler && write->listed_ns <= sim_now_ns(sim))
        secured = MAX(secured, object.end);
}

/* --- losses and restores ---------------------------------------------------------------------- */

/* The only replica keeps just the records in the bucket. A flipped bit may be found at any time. */
static void losses_notice(void)
{
    const uint64_t *counts = sim->site.fault_counts;
    bool is_flipped = counts[FAULT_FLIP] > 0 && original.trusted_end == OFFSETS_MAX;
    if (!sole || (wipe_count == counts[FAULT_WIPE] && !is_flipped))
        return;
    TRACE(&sole->host, "may lose the archive from offset %" PRId64, secured);
    SOMETIMES("bucket: the only replica is lost after a copy", secured > original.trimmed);
    wipe_count = counts[FAULT_WIPE];
    archive_lose(&original, secured);
    if (is_flipped)
        original.trusted_end = secured;
}

static bool is_described(void)
{
    const struct s3_object *each = s3.objects;
    while (each && !is_archived(each->key, "topics"))
        each = each->next;
    return each && each->listed_ns <= sim_now_ns(sim);
}

static void restored_start(void)
{
    restored.only = twin;
    restored.sent_count = TWIN_FIRST_ID;
    restored.client.topic_id = original.client.topic_id;
    archive_start(&restored, sim, "restored");
}

/* The twin gets an empty disk, or what was durable at the time of the backup. Without the option,
 * both servers write their own records at the same offsets, and a trim would take the other's. */
static void restore(void)
{
    bool forks = backup && !original.may_trim && sim_dice(sim, 2);
    TRACE(&twin->host, "%s on %s", forks ? "starts" : "restores the bucket",
          backup ? "a backup" : "an empty disk");
    site_kill(&sim->site, twin->id, false, later_ns(&sim->site, 1000));
    os_fake_snapshot_restore(twin->host.fake, backup ? backup : twin->empty_disk);
    os_fake_crash(twin->host.fake, 0, OS_FAKE_CRASH_LOSE_ALL);
    /* A repetition may continue the first one's history, without the original's later copies. */
    restorable = has_restored ? restorable : secured;
    is_repeated = has_restored;
    has_restored = true;
    twin->recovers_bucket = !forks;
    must_own = is_described();
    restored.log = original.log;
    archive_lose(&restored, forks ? backup_end : restorable);
    if (forks)
        restored_start();
}

/* The operator uses the option until a start has succeeded. If the original has trimmed the records
 * of the backup, the restore cannot confirm them, and asks for an empty directory. It also does so
 * if an attempt has failed at its end, and the original has continued since. The bucket then has
 * two histories, and the operator chooses the first that the error names. */
static void restore_notice(void)
{
    const char *choice = twin ? strstr(twin->failure.text, "--ledger ID: ") : NULL;
    if (choice && is_repeated)
        CHECK(sscanf(choice, "--ledger ID: %20[0-9]", twin->ledger) == 1);
    if (twin && twin->recovers_bucket && strstr(twin->failure.text, "an empty data directory") &&
        ((backup && original.trimmed > 0) || strstr(twin->failure.text, "have both continued"))) {
        os_fake_snapshot_free(backup);
        backup = NULL;
        twin->failure.text[0] = 0;
        restore();
    }
    if (!twin || !twin->recovers_bucket || !twin->server || twin->server->is_waiting ||
        twin->server->draining)
        return;
    twin->recovers_bucket = false;
    REQUIRE(s3.world, owns || !must_own || original.is_doomed,
            "the restore has not taken over the archive");
    SOMETIMES("bucket: a backup takes over while the original runs", owns && backup);
    SOMETIMES("bucket: an empty server takes over while the original runs", owns && !backup);
    if (!owns)
        return;
    /* A late listing may lack the marker of the log's start. Trimmed offsets are then used again.
     */
    if (fault_kinds & 1u << S3_LATE)
        archive_lose(&restored, restored.log.end);
    original.may_delete = backup || sim_dice(sim, 2);
    restored_start();
}

/* A server that starts overtaken accepts no records until it is released. */
static void refusal_notice(void)
{
    static struct text warning;
    text_clear(&warning);
    if (twin && twin->server && twin->server->bucket)
        bucket_report_warning(twin->server->bucket, &warning);
    must_release |= warning.size > 0 && strstr(warning.data, "accept no writes");
}

/* No node returns from a loss within this period. */
static void watch(struct core *core, struct core_timer *unused)
{
    losses_notice();
    restore_notice();
    refusal_notice();
    sim_wake_in(sim, &timer, 50);
}

/* --- the workload ----------------------------------------------------------------------------- */

struct s3_model *bucket_model(void)
{
    return sim ? &s3 : NULL;
}

unsigned bucket_ledger_count(void)
{
    return ledger_count;
}

int64_t bucket_copied_take(void)
{
    int64_t end = copied;
    copied = 0;
    return end;
}

bool bucket_has_twin(void)
{
    return has_restored;
}

static void tiering_configure(struct log *log)
{
    text_add_format(&log->extra, "remote.storage.enable=true\nretention.ms=-1\nsegment.ms=%d\n",
                    1000 + (int)sim_dice(sim, 1000));
    if (sim_dice(sim, 3) > 0)
        text_add_format(&log->extra, "local.retention.ms=%d\n", (int)sim_dice(sim, 2000));
    else
        text_add_text(&log->extra, "local.retention.bytes=1\n");
}

/* The original must keep writing beside the twin, and does so only if its start misses the bucket.
 */
static void start_blind(struct server_settings *unused)
{
    uint64_t until_ns = sim->site.world.now_ns + BLIND_MS * MS;
    s3_model_fault(&s3, S3_OUTAGE, MAX(until_ns, s3.until_ns[S3_OUTAGE]));
}

/* The twin has the original's node id, as a server from a backup must. */
static void twin_add(void)
{
    struct site *site = &sim->site;
    twin = &site->members[++site->count];
    site->members[1].settings_adjust = start_blind;
    member_init(twin, &site->world, site->count, 0);
    os_fake_os(twin->host.fake)->ops = os_fake_os(sim->clients.fake)->ops;
    text_add_text(&twin->properties, "node.id=1\n");
    sql_client_open(twin);
}

static void configure(struct sim *configured)
{
    sim = configured;
    s3_model_init(&s3, &sim->site.world, sim->clients.os);
    s3.on_write = on_write;
    fault_kinds = (unsigned)sim_dice(sim, 1u << S3_FAULT_COUNT);
    if (sim->hub_count == 1 && sim_dice(sim, 3) > 0)
        twin_add();
    threads_enable(sim);
    sql_client_configure(sim);
    trash_s = (int)sim_dice(sim, 3) * 3;
    const char *block = FORMAT("bucket { " S3_MODEL_CONFIG ", timeout_ms: 2000, trash: %d\n%s }\n",
                               trash_s, sim_dice(sim, 2) ? "key_file: \"/bucket.key\"" : "");
    for (int32_t id = 1; id <= sim->site.count; id++) {
        struct member *member = &sim->site.members[id];
        member->bucket_transport = &s3.transport;
        if (member != sim->edge)
            text_add_text(&member->config, block);
    }
    for (unsigned i = 0; i < sim->ledger.log_count; i++)
        if (!sim->ledger.logs[i].is_stream)
            tiering_configure(&sim->ledger.logs[i]);
    original.log.name = "archive";
    original.may_trim = sim_dice(sim, twin ? 4 : 2) == 0;
    original.may_delete = sim->hub_count == 1 && !twin;
    tiering_configure(&original.log);
    if (sim->site.unreliable && sim_dice(sim, 3) > 0) {
        sole = &sim->site.members[original.log.sole_id = sim->site.unreliable];
        text_add_text(&original.log.extra, "min.insync.replicas=1\n");
    }
    sim->archive = &original.log;
}

static void keeper_act(struct sql_client *client)
{
    if (must_release && !twin->recovers_bucket)
        sql_client_release(client);
}

static void keeper_done(struct sql_client *client, bool is_ok, const char *text)
{
    must_release &= !is_ok;
    SOMETIMES("bucket: a hold is released", is_ok && owns);
    SOMETIMES("bucket: a backup is released beside the original", is_ok && !owns && restored.only);
}

static void start(struct sim *unused)
{
    keeper = (struct sql_client){.peer.only = twin, .act = keeper_act, .done = keeper_done};
    if (twin)
        sql_client_start(&keeper, sim, "keeper");
    archive_start(&original, sim, "archive");
    core_timer_init(&timer, watch);
    sim_wake_in(sim, &timer, 0);
}

static void step(struct sim *unused)
{
    must_release |= has_restored && sim_dice(sim, 3) == 0;
    enum s3_fault kind = (enum s3_fault)sim_dice(sim, S3_FAULT_COUNT);
    if (fault_kinds & 1u << kind)
        s3_model_fault(&s3, kind, later_ns(&sim->site, FAULT_MS_MAX));
    if (sole && sim_dice(sim, 8) == 0)
        fault(&sim->site, 1u << FAULT_WIPE);
    if (!twin || has_restored || sim_dice(sim, 2))
        return;
    if (!backup && sim_dice(sim, 4) > 0) {
        TRACE(&sim->site.members[1].host, "%s", "gets a backup");
        backup = os_fake_snapshot_new(sim->site.members[1].host.fake);
        backup_end = original.log.end;
    } else if (copied > 0) {
        restore();
    }
}

static const char *lack(struct sim *unused, uint64_t since)
{
    bool is_excused =
        original.is_doomed || (sole && (sole->is_retired || original.trusted_end < OFFSETS_MAX));
    if (twin && twin->recovers_bucket)
        return "the restore does not end";
    if (restored.only && restored.served_at <= since)
        return "the restored archive accepts no record";
    return is_excused || original.served_at > since ? NULL : "the archive accepts no record";
}

/* After a restore, both servers may refuse to copy. */
static const char *work_lack(struct sim *unused, void *arg)
{
    if (has_restored || original.trusted_end < OFFSETS_MAX)
        return NULL;
    for (const struct s3_object *each = s3.objects; original.is_doomed && each; each = each->next)
        if (is_archived(each->key, "topics") || is_archived(each->key, "trash"))
            return "the deleted archive keeps its description";
    bool is_copied = MAX(copied, original.trimmed) >= original.log.end;
    return original.is_doomed || is_copied ? NULL : "the archive is not copied";
}

static const char *rest_lack(struct sim *unused, void *arg)
{
    uint64_t before = s3.request_count;
    sim_run_for(sim, IDLE_MS);
    return s3.request_count - before <= IDLE_REQUEST_COUNT ? NULL
                                                           : "idle servers keep using the bucket";
}

static void check(struct sim *unused)
{
    archive_check(&original);
    if (restored.only)
        archive_check(&restored);
    sim_await(sim, work_lack, NULL);
    sim_await(sim, rest_lack, NULL);
}

const struct workload bucket_workload = {"bucket", 30,   configure,     start,
                                         step,     lack, .check = check};
