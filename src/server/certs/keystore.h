// Listener certificates that Kafka admin clients set while the server runs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/kafka.h"
#include "server/certs/tls_reload.h"

/* Stores listener.name.<name>.ssl.keystore.* and related settings in the data directory. */
extern const struct broker_module server_keystore_module;

struct server_keystores {
    struct server_tls_reload *secure;
    const struct server_settings *settings; /* provides the listener names */
};

/* Returns the callbacks for struct kafka_options. keystores must outlive the Kafka front end. */
struct kafka_listener_settings server_keystore_settings(struct server_keystores *keystores);
/* Copies a listener's TLS configuration to *out and applies the dynamic overrides. */
enum err server_keystore_apply(const struct core *core, const struct server_tls *from,
                               struct arena *arena, struct server_tls *out);
