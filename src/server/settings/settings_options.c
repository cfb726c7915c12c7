// Reads the command line, and the configuration keys that are also options.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_options.h"

#include "lib/base/nearest.h"
#include "lib/conf/conf_scalar.h"
#include "lib/s3/xml.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_cluster.h"
#include "server/settings/settings_nats_tls.h"

enum option_value { VALUE_NONE, VALUE_NEEDED, VALUE_MAY_BE };

struct option {
    const char *name;
    const char *short_name; /* or NULL */
    enum option_value value;
    enum err (*apply)(struct server_settings_load *load, struct slice value);
    const char *setting; /* the setting that it assigns, or NULL */
    const char *key;     /* for set_nats_key() and set_tls_key() */
    bool is_early;       /* selects the action or a file, so it is applied first */
};

/* --- the values of options and top-level keys ------------------------------------------------- */

static enum err complain(struct server_settings_load *load, const char *words)
{
    diag_set(load->diag, "%s", words);
    return ERR_INVALID;
}

static enum err set_jetstream(struct server_settings_load *load, struct slice value)
{
    load->settings->jetstream.is_on = true;
    return ERR_OK;
}

static enum err set_data(struct server_settings_load *load, struct slice value)
{
    struct slice copy = arena_copy(&load->settings->arena, value);
    if (!copy.data)
        return ERR_NO_MEMORY;
    if (value.size == 0 || memchr(value.data, 0, value.size))
        return complain(load, "data must be a directory path");
    load->settings->data = (const char *)copy.data;
    if (load->place.line == 0)
        load->settings->kafka_data = NULL; /* the command line overrides the files */
    return ERR_OK;
}

static enum err set_cores(struct server_settings_load *load, struct slice value)
{
    int64_t count;
    if (conf_scalar_integer(value, &count) != ERR_OK || count < 0 ||
        count > SERVER_SETTINGS_CORES_MAX)
        return complain(load, "cores must be a number from 1 to 1024, or 0 for all");
    load->settings->core_count = (unsigned)count;
    return ERR_OK;
}

static enum err set_placement(struct server_settings_load *load, struct slice value)
{
    static const char *const names[] = SERVER_PLACEMENT_NAMES;
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (conf_key_equal(value, names[i])) {
            load->settings->placement = (enum server_placement)i;
            return ERR_OK;
        }
    return complain(load, "core_placement must be load, spread or rotate");
}

static enum err set_memory(struct server_settings_load *load, struct slice value)
{
    int64_t size_bytes;
    if (conf_scalar_integer(value, &size_bytes) != ERR_OK ||
        size_bytes < SERVER_SETTINGS_MEMORY_MIN_BYTES)
        return complain(load, "memory must be a size such as 512mib, at least 32mib");
    load->settings->memory_bytes = (uint64_t)size_bytes;
    return ERR_OK;
}

static enum err set_scrub_rate(struct server_settings_load *load, struct slice value)
{
    int64_t bytes_per_second;
    if (conf_scalar_integer(value, &bytes_per_second) != ERR_OK || bytes_per_second < 0)
        return complain(
            load, "scrub_rate must be a size per second such as 4mib, or 0 to disable scrubbing");
    load->settings->scrub_bytes_per_second = (uint64_t)bytes_per_second;
    return ERR_OK;
}

static enum err set_log_level(struct server_settings_load *load, struct slice value)
{
    static const char *const names[] = {"trace", "debug", "info", "warn", "error"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (conf_key_equal(value, names[i])) {
            load->settings->log_level = (enum log_level)i;
            return ERR_OK;
        }
    return complain(load, "log_level must be trace, debug, info, warn or error");
}

static enum err set_recover(struct server_settings_load *load, struct slice value)
{
    static const struct {
        const char *name;
        enum store_recover what;
    } words[] = {{"journal", STORE_RECOVER_JOURNAL},
                 {"logs", STORE_RECOVER_LOGS},
                 {"catalogue", STORE_RECOVER_CATALOGUE}};
    for (size_t i = 0; i < COUNT_OF(words); i++)
        if (slice_equal_text(value, words[i].name)) {
            load->settings->recover |= (unsigned)words[i].what;
            return ERR_OK;
        }
    if (slice_equal_text(value, "bucket"))
        load->settings->bucket.recovers = true;
    else if (slice_equal_text(value, "bucket-key"))
        load->settings->bucket.accepts_key = true;
    else if (slice_equal_text(value, "controller"))
        load->settings->cluster.own.recovers = true;
    else
        return complain(
            load, "the value must be journal, logs, catalogue, controller, bucket or bucket-key");
    return ERR_OK;
}

static enum err set_before(struct server_settings_load *load, struct slice value)
{
    if (!s3_xml_time(value, &load->settings->bucket.before_ms) ||
        load->settings->bucket.before_ms <= 0)
        return complain(load, "the value must be a time in UTC, such as 2026-12-30T08:15:00Z");
    return ERR_OK;
}

static enum err set_from(struct server_settings_load *load, struct slice value)
{
    struct uuid id;
    if (!uuid_from_text(value, &id))
        return complain(load, "the value must be a cluster id, which --recover bucket lists");
    load->settings->bucket.from = (const char *)value.data;
    return ERR_OK;
}

static enum err set_ledger(struct server_settings_load *load, struct slice value)
{
    if (!text_parse_u64(value, &load->settings->bucket.writer) || !load->settings->bucket.writer)
        return complain(load, "the value must be a number that --recover bucket lists");
    return ERR_OK;
}

static enum err add_topic(struct server_settings_load *load, struct slice value)
{
    struct server_settings *settings = load->settings;
    size_t count = settings->bucket.topic_count;
    struct uuid *ids = arena_alloc_array(&settings->arena, count + 1, sizeof(*ids));
    if (!ids)
        return ERR_NO_MEMORY;
    if (!uuid_from_text(value, &ids[count]))
        return complain(load, "the value must be an id that leat bucket trash lists");
    if (count > 0)
        memcpy(ids, settings->bucket.topics, count * sizeof(*ids));
    settings->bucket.topics = ids;
    settings->bucket.topic_count++;
    return ERR_OK;
}

static enum err set_decrypt(struct server_settings_load *load, struct slice value)
{
    load->settings->act = SERVER_ACT_DECRYPT;
    return ERR_OK;
}

static enum err set_file(struct server_settings_load *load, struct slice value)
{
    if (value.size == 0)
        return complain(load, "the configuration file needs a name");
    load->settings->file = (const char *)value.data;
    return ERR_OK;
}

/* The file may also be given with -c or --kafka-config. */
static enum err set_check(struct server_settings_load *load, struct slice value)
{
    load->settings->act = SERVER_ACT_CHECK;
    return value.data ? set_file(load, value) : ERR_OK;
}

static enum err set_kafka_file(struct server_settings_load *load, struct slice value)
{
    if (value.size == 0)
        return complain(load, "Kafka's configuration file needs a name");
    load->settings->kafka_file = (const char *)value.data;
    return ERR_OK;
}

static enum err set_kafka_variables(struct server_settings_load *load, struct slice value)
{
    load->settings->has_kafka_variables = true;
    return ERR_OK;
}

static enum err set_version(struct server_settings_load *load, struct slice value)
{
    load->settings->act = SERVER_ACT_VERSION;
    return ERR_OK;
}

static enum err set_help(struct server_settings_load *load, struct slice value)
{
    load->settings->act = SERVER_ACT_HELP;
    return ERR_OK;
}

static enum err set_listen(struct server_settings_load *load, struct slice value)
{
    if (load->has_listen)
        return server_settings_listeners_add(load->settings, value, &load->place, load->diag);
    load->has_listen = true;
    return server_settings_listeners_set(load->settings, value, &load->place, load->diag);
}

static enum err set_nats_listen(struct server_settings_load *load, struct slice value)
{
    return server_settings_nats_listen(load->settings, value, load->diag);
}

static const struct option options[] = {
    {"--config", "-c", VALUE_NEEDED, .apply = set_file, .is_early = true},
    {"--kafka-config", NULL, VALUE_NEEDED, .apply = set_kafka_file, .is_early = true},
    {"--kafka-env", NULL, VALUE_NONE, .apply = set_kafka_variables, .is_early = true},
    {"--check", NULL, VALUE_MAY_BE, .apply = set_check, .is_early = true},
    {"--version", "-v", VALUE_NONE, .apply = set_version, .is_early = true},
    {"--help", "-h", VALUE_NONE, .apply = set_help, .is_early = true},
    {"--data", NULL, VALUE_NEEDED, .apply = set_data, .setting = "data"},
    {"--listen", NULL, VALUE_NEEDED, .apply = set_listen, .setting = "listeners"},
    {"--cores", NULL, VALUE_NEEDED, .apply = set_cores, .setting = "cores"},
    {"--memory", NULL, VALUE_NEEDED, .apply = set_memory, .setting = "memory"},
    {"--log-level", NULL, VALUE_NEEDED, .apply = set_log_level, .setting = "log_level"},
    {"--recover", NULL, VALUE_NEEDED, .apply = set_recover},
    {"--before", NULL, VALUE_NEEDED, .apply = set_before},
    {"--topic", NULL, VALUE_NEEDED, .apply = add_topic},
    {"--from", NULL, VALUE_NEEDED, .apply = set_from},
    {"--ledger", NULL, VALUE_NEEDED, .apply = set_ledger},
    {"--decrypt", NULL, VALUE_NONE, .apply = set_decrypt},
    {"--nats-listen", NULL, VALUE_NEEDED, .apply = set_nats_listen, .setting = "listen"},
};

static enum err set_nats_key(struct server_settings_load *load, struct slice value)
{
    return server_settings_nats_set(load->settings, load->key, value, load->diag);
}

static enum err set_tls_verify(struct server_settings_load *load, struct slice value)
{
    return server_settings_nats_tls_option(load->settings, "verify", SLICE_NULL, load->diag);
}

static enum err set_tls_key(struct server_settings_load *load, struct slice value)
{
    return server_settings_nats_tls_option(load->settings, load->key, value, load->diag);
}

static enum err set_nats_user(struct server_settings_load *load, struct slice value)
{
    load->nats_user = value;
    return ERR_OK;
}

static enum err set_nats_password(struct server_settings_load *load, struct slice value)
{
    load->nats_password = value;
    return ERR_OK;
}

static enum err set_nats_token(struct server_settings_load *load, struct slice value)
{
    load->nats_token = value;
    return ERR_OK;
}

static enum err set_debug(struct server_settings_load *load, struct slice value)
{
    load->settings->log_level = LOG_DEBUG;
    return ERR_OK;
}

static enum err set_test(struct server_settings_load *load, struct slice value)
{
    load->settings->act = SERVER_ACT_CHECK;
    return ERR_OK;
}

static enum err set_signal(struct server_settings_load *load, struct slice value)
{
    load->settings->act = SERVER_ACT_SIGNAL;
    load->settings->signal = (const char *)value.data;
    return ERR_OK;
}

static enum err set_trace(struct server_settings_load *load, struct slice value)
{
    load->settings->log_level = LOG_TRACE;
    return ERR_OK;
}

/* Ignores a nats-server option; it is listed in the same warning as ignored settings. */
static enum err set_ignored(struct server_settings_load *load, struct slice value)
{
    struct server_diagnostics_note note = {.name = load->place.file, .place = load->place};
    server_diagnostics_ignored(&load->settings->report, &note);
    return ERR_OK;
}

static enum err set_cluster(struct server_settings_load *load, struct slice value)
{
    return server_settings_nats_cluster_option(load->settings, load->place.file, value, load->diag);
}

/* For options that ask for the default behaviour. */
static enum err set_nothing(struct server_settings_load *load, struct slice value)
{
    return ERR_OK;
}

static const struct option nats_options[] = {
    {"--config", "-c", VALUE_NEEDED, .apply = set_file, .is_early = true},
    {"--version", "-v", VALUE_NONE, .apply = set_version, .is_early = true},
    {"--help", "-h", VALUE_NONE, .apply = set_help, .is_early = true},
    {"--t", "-t", VALUE_NONE, .apply = set_test, .is_early = true},
    {"--signal", "-sl", VALUE_NEEDED, .apply = set_signal, .is_early = true},
    {"--port", "-p", VALUE_NEEDED, .apply = set_nats_key, .setting = "listen", .key = "port"},
    {"--addr", "-a", VALUE_NEEDED, .apply = set_nats_key, .setting = "listen", .key = "host"},
    {"--net", NULL, VALUE_NEEDED, .apply = set_nats_key, .setting = "listen", .key = "host"},
    {"--name", "-n", VALUE_NEEDED, .apply = set_nats_key, .setting = "server_name",
     .key = "server_name"},
    {"--server_name", NULL, VALUE_NEEDED, .apply = set_nats_key, .setting = "server_name",
     .key = "server_name"},
    {"--http_port", "-m", VALUE_NEEDED, .apply = set_nats_key, .setting = "http",
     .key = "http_port"},
    {"--https_port", "-ms", VALUE_NEEDED, .apply = set_nats_key, .setting = "http",
     .key = "https_port"},
    {"--tls", NULL, VALUE_NONE, .apply = set_tls_key},
    {"--tlsverify", NULL, VALUE_NONE, .apply = set_tls_verify},
    {"--tlscert", NULL, VALUE_NEEDED, .apply = set_tls_key, .key = "cert_file"},
    {"--tlskey", NULL, VALUE_NEEDED, .apply = set_tls_key, .key = "key_file"},
    {"--tlscacert", NULL, VALUE_NEEDED, .apply = set_tls_key, .key = "ca_file"},
    {"--pid", "-P", VALUE_NEEDED, .apply = set_nats_key, .setting = "pid_file", .key = "pid_file"},
    {"--ports_file_dir", NULL, VALUE_NEEDED, .apply = set_nats_key, .setting = "ports_file_dir",
     .key = "ports_file_dir"},
    {"--log", "-l", VALUE_NEEDED, .apply = set_nats_key, .setting = "log_file", .key = "log_file"},
    {"--user", NULL, VALUE_NEEDED, .apply = set_nats_user},
    {"--pass", NULL, VALUE_NEEDED, .apply = set_nats_password},
    {"--auth", NULL, VALUE_NEEDED, .apply = set_nats_token},
    {"--debug", "-D", VALUE_NONE, .apply = set_debug, .setting = "log_level"},
    {"--jetstream", "-js", VALUE_NONE, .apply = set_jetstream},
    {"--store_dir", "-sd", VALUE_NEEDED, .apply = set_data, .setting = "data"},
    {"--data", NULL, VALUE_NEEDED, .apply = set_data, .setting = "data"},
    {"--cores", NULL, VALUE_NEEDED, .apply = set_cores, .setting = "cores"},
    {"--memory", NULL, VALUE_NEEDED, .apply = set_memory, .setting = "memory"},
    {"--recover", NULL, VALUE_NEEDED, .apply = set_recover},
    {"--before", NULL, VALUE_NEEDED, .apply = set_before},
    {"--topic", NULL, VALUE_NEEDED, .apply = add_topic},
    {"--from", NULL, VALUE_NEEDED, .apply = set_from},
    {"--ledger", NULL, VALUE_NEEDED, .apply = set_ledger},
    {"--decrypt", NULL, VALUE_NONE, .apply = set_decrypt},
    {"--logtime", "-T", VALUE_NONE, .apply = set_nothing},
    {"--logtime_utc", NULL, VALUE_NONE, .apply = set_nothing},
    {"--trace", "-V", VALUE_NONE, .apply = set_trace, .setting = "log_level"},
    {"--VV", NULL, VALUE_NONE, .apply = set_trace, .setting = "log_level"},
    {"--DV", NULL, VALUE_NONE, .apply = set_trace, .setting = "log_level"},
    {"--DVV", NULL, VALUE_NONE, .apply = set_trace, .setting = "log_level"},
    {"--syslog", "-s", VALUE_NONE, .apply = set_ignored},
    {"--remote_syslog", "-r", VALUE_NEEDED, .apply = set_ignored},
    {"--log_size_limit", NULL, VALUE_NEEDED, .apply = set_ignored},
    {"--max_traced_msg_len", NULL, VALUE_NEEDED, .apply = set_ignored},
    {"--profile", NULL, VALUE_NEEDED, .apply = set_ignored},
    {"--cluster_name", NULL, VALUE_NEEDED, .apply = set_cluster},
    {"--cluster_advertise", NULL, VALUE_NEEDED, .apply = set_cluster},
    {"--client_advertise", NULL, VALUE_NEEDED, .apply = set_cluster},
    {"--no_advertise", NULL, VALUE_NONE, .apply = set_cluster},
    {"--cluster", NULL, VALUE_NEEDED, .apply = set_cluster},
    {"--cluster_listen", NULL, VALUE_NEEDED, .apply = set_cluster},
    {"--routes", NULL, VALUE_NEEDED, .apply = set_cluster},
    {"--connect_retries", NULL, VALUE_NEEDED, .apply = set_cluster},
};

/* nats-server options that Leat does not implement. They are rejected unless set to false. */
static const char *const nats_unsupported[] = {
    "help_tls",
};

const char *server_settings_nats_help(void)
{
    return "usage: nats-server [OPTIONS]    (this is Leat)\n\n  -a, --addr, --net HOST   listen on "
           "HOST (0.0.0.0)\n  -p, --port PORT          listen on PORT (4222); -1 picks a free "
           "port\n  -n, --name NAME          the server's name\n  -P, --pid FILE           write "
           "the process id to FILE\n  -m, --http_port PORT     serve monitoring on PORT\n  -ms, "
           "--https_port PORT   serve it over TLS instead\n      --tls                enable TLS, "
           "with --tlscert FILE and --tlskey FILE\n      --tlsverify          require client "
           "certificates signed by a CA in --tlscacert FILE\n      --ports_file_dir DIR write a "
           "file with the ports to DIR\n  -l, --log FILE           log to FILE; SIGUSR1 reopens "
           "it\n  -c, --config FILE        read the configuration FILE\n  -t                       "
           "test the configuration and exit\n  -sl, --signal SIGNAL[=PID]  send ldm, stop, quit, "
           "term, reopen or reload to the\n                           running server, or to the "
           "given pid or pid file\n      --user USER          require this user\n      --pass "
           "PASSWORD      and this password\n      --auth TOKEN         or require this token\n  "
           "-D, --debug              enable debug logging\n  -V, --trace, -DV         also log "
           "every protocol line\n  -js, --jetstream         enable JetStream\n  -sd, --store_dir "
           "DIR     store data in DIR (./leat-data)\n      --cluster URL        listen for routes "
           "on URL, such as nats://0.0.0.0:6222\n      --cluster_name NAME  the cluster's name\n   "
           "   --routes URL,...     connect to these servers\n      --cores N            use N "
           "cores (0: "
           "all)\n      --memory SIZE        limit buffers and caches to SIZE (512mib)\n  -v, "
           "--version            print the version and exit\n  -h, --help               print this "
           "help and exit\n";
}

const char *server_settings_help(void)
{
    return "usage: leatd [OPTIONS]\n       leatd nats-server [OPTIONS]   use nats-server's own "
           "options and files\n       leatd import DIR...           import the data of a stopped "
           "Kafka broker\n       leatd controller [--data DIR] run the controller of a cluster "
           "node\n\n  -c, --config FILE  read the configuration FILE\n      --kafka-config "
           "FILE  read Kafka's server.properties\n      --kafka-env    read KAFKA_... variables, "
           "as Kafka's container images do\n      --check [FILE] print every setting with its "
           "value and origin, and exit\n      --data DIR     store all logs in DIR (./leat-data)\n "
           "     --listen ADDR  listen for Kafka clients on ADDR (127.0.0.1:9092); repeatable; "
           "none disables\n      --nats-listen ADDR  listen for NATS clients on ADDR "
           "(127.0.0.1:4222); none disables\n      --cores N      use N cores (0: all)\n      "
           "--memory SIZE  limit buffers and caches to SIZE (512mib)\n      --log-level LEVEL  "
           "trace, debug, info, warn or error (info)\n      --recover WHAT  start once although "
           "part of the data directory is lost:\n                     journal: loses the last "
           "writes acknowledged before a kill\n                     logs: keeps the topics, "
           "without the records that were in logs/\n                     catalogue: keeps the "
           "records, in topics named recovered-ID\n                     controller: uses a copy of "
           "another node's cluster metadata\n                     bucket: restores the tiered "
           "topics from the bucket\n                     bucket-key: accepts another "
           "bucket.key_file\n      --before TIME  with --recover bucket: undo the deletions since "
           "TIME\n      --topic ID     with --recover bucket: take only this topic from the trash\n"
           "      --from ID      with --recover bucket: restore the topics of this cluster\n "
           "     --ledger ID    with --recover bucket: continue the history of this ledger\n "
           "     --decrypt      convert the encrypted data "
           "directory to a plain one, and exit\n  -v, --version      print the version and "
           "exit\n  -h, --help         print this help and exit\n\nADDR is address:port, "
           "[v6]:port, :port for every interface, or just a port.\nSIZE takes units: k = 1000, kib "
           "= kb = 1024, and likewise m, g, t.\nThe command line overrides the file.\n";
}

/* --- the command line ------------------------------------------------------------------------- */

/* Go's flag package accepts one or two dashes, for short and long names alike. */
static struct slice without_dashes(struct slice name)
{
    for (int i = 0; i < 2 && name.size > 0 && name.data[0] == '-'; i++)
        name = slice_make(name.data + 1, name.size - 1);
    return name;
}

static const struct option *find_option(const struct server_settings_load *load, struct slice name)
{
    bool is_nats = load->settings->is_nats_server;
    const struct option *table = is_nats ? nats_options : options;
    size_t count = is_nats ? COUNT_OF(nats_options) : COUNT_OF(options);
    bool is_word = name.size == 0 || name.data[0] != '-';
    if (is_nats && is_word && !slice_equal_text(name, "version") && !slice_equal_text(name, "help"))
        return NULL;
    for (size_t i = 0; i < count; i++) {
        const char *names[] = {table[i].name, table[i].short_name};
        for (size_t j = 0; j < COUNT_OF(names); j++) {
            if (!names[j])
                continue;
            if (is_nats ? slice_equal(without_dashes(name), without_dashes(slice_text(names[j])))
                        : slice_equal_text(name, names[j]))
                return &table[i];
        }
    }
    return NULL;
}

static bool is_unsupported(struct slice name)
{
    for (size_t i = 0; i < COUNT_OF(nats_unsupported); i++)
        if (name.size > 0 && name.data[0] == '-' &&
            slice_equal_text(without_dashes(name), nats_unsupported[i]))
            return true;
    return false;
}

static enum err complain_option(const struct server_settings_load *load, struct slice name,
                                const char *argument)
{
    bool is_nats = load->settings->is_nats_server;
    if (is_nats && is_unsupported(name)) {
        diag_set(load->diag, "nats-server's option '%s' is not implemented in Leat", argument);
        return ERR_INVALID;
    }
    const struct option *table = is_nats ? nats_options : options;
    struct nearest nearest;
    nearest_init(&nearest, name);
    for (size_t i = 0; i < (is_nats ? COUNT_OF(nats_options) : COUNT_OF(options)); i++)
        nearest_offer(&nearest, slice_text(table[i].name));
    if (argument[0] != '-')
        diag_set(load->diag, "unknown option '%s' (-c FILE reads a configuration)", argument);
    else if (nearest.best.data && !slice_equal(nearest.best, name))
        diag_set(load->diag, "unknown option '%s', did you mean %.*s? (--help lists all)", argument,
                 (int)nearest.best.size, (const char *)nearest.best.data);
    else
        diag_set(load->diag, "unknown option '%s' (--help lists them)", argument);
    return ERR_INVALID;
}

bool server_settings_options_is_nats(const struct server_settings_input *input)
{
    const char *program = input->argument_count > 0 ? input->arguments[0] : "";
    const char *slash = strrchr(program, '/');
    return strcmp(slash ? slash + 1 : program, "nats-server") == 0 ||
           (input->argument_count > 1 && strcmp(input->arguments[1], "nats-server") == 0);
}

/* Parses the option at *at and its value, which may be the next argument. Returns false, with a
 * message in diag, if the option is unknown or lacks its value. */
static bool read_option(struct server_settings_load *load, int *at, const struct option **out,
                        struct slice *value)
{
    const struct server_settings_input *input = load->input;
    const char *argument = input->arguments[*at];
    struct slice name = slice_text(argument);
    const uint8_t *equals = name.size > 2 ? memchr(name.data, '=', name.size) : NULL;
    *value = SLICE_NULL;
    if (equals) {
        *value = slice_text((const char *)equals + 1);
        name.size -= value->size + 1;
    }
    static const struct option off = {.name = "", .apply = set_nothing};
    const struct option *option = find_option(load, name);
    bool is_nats = equals && load->settings->is_nats_server;
    if (is_nats && slice_equal_text(*value, "false") &&
        (option ? option->value == VALUE_NONE : is_unsupported(name))) {
        *out = &off;
        return true;
    }
    bool is_plain = is_nats && slice_equal_text(*value, "true");
    if (!option || (equals && option->value == VALUE_NONE && !is_plain)) {
        (void)complain_option(load, name, argument);
        return false;
    }
    const char *next = *at + 1 < input->argument_count ? input->arguments[*at + 1] : NULL;
    bool takes_next =
        option->value == VALUE_NEEDED || (option->value == VALUE_MAY_BE && next && next[0] != '-');
    if (takes_next && !equals && next) {
        *value = slice_text(next);
        ++*at;
    }
    *out = option;
    if (option->value != VALUE_NEEDED || value->data)
        return true;
    diag_set(load->diag, "option %s needs a value", option->name);
    return false;
}

enum err server_settings_options_apply(struct server_settings_load *load, bool early)
{
    const struct server_settings_input *input = load->input;
    struct server_diagnostics *report = &load->settings->report;
    bool has_word = load->settings->is_nats_server && input->argument_count > 1 &&
                    strcmp(input->arguments[1], "nats-server") == 0;
    for (int at = has_word ? 2 : 1; at < input->argument_count; at++) {
        const struct option *option = NULL;
        struct slice value;
        enum err err = ERR_OK;
        if (!read_option(load, &at, &option, &value)) {
            if (!early)
                server_diagnostics_error(report, load->diag);
            while (at + 1 < input->argument_count && input->arguments[at + 1][0] != '-')
                at++; /* skip the arguments of an unknown option */
            continue;
        }
        if (option->is_early != early)
            continue;
        load->place = (struct conf_place){.file = option->name};
        load->key = option->key;
        err = option->apply(load, value);
        if (!err && option->setting)
            server_diagnostics_origin(report, option->setting, &load->place);
        if (err) {
            struct diag why = *load->diag;
            diag_set(load->diag, "%s: %s", option->name, why.text);
            err = server_diagnostics_absorb(report, err, load->diag);
        }
        if (err)
            return err;
    }
    return ERR_OK;
}

/* --- keys of the file ------------------------------------------------------------------------- */

static enum err apply_scalar(struct server_settings_load *load, const struct conf_pair *pair,
                             enum err (*set)(struct server_settings_load *load, struct slice value))
{
    const struct conf_value *value = &pair->value;
    if (value->type == CONF_MAP || value->type == CONF_ARRAY)
        return conf_complain(load->diag, &value->place, "'%s' must be a single value, not %s",
                             (const char *)pair->key.data, conf_type_name(value->type));
    load->place = pair->place;
    enum err err = set(load, value->text);
    if (err != ERR_INVALID)
        return err;
    struct diag why = *load->diag;
    return conf_complain(load->diag, &value->place, "%s", why.text);
}

enum err server_settings_options_pair(struct server_settings_load *load,
                                      const struct conf_pair *pair)
{
    static const struct {
        const char *name;
        enum err (*set)(struct server_settings_load *load, struct slice value);
    } scalars[] = {
        {"data", set_data},           {"cores", set_cores},
        {"memory", set_memory},       {"scrub_rate", set_scrub_rate},
        {"log_level", set_log_level}, {"core_placement", set_placement},
    };
    for (size_t i = 0; i < COUNT_OF(scalars); i++)
        if (conf_key_equal(pair->key, scalars[i].name))
            return apply_scalar(load, pair, scalars[i].set);
    return ERR_NOT_FOUND;
}
