// Describes the listener for leaf nodes and the remotes in /varz.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/config_leaf.h"
#include "nats/report/parts.h"
#include "nats/route/route.h"

static void add_subjects(struct json_writer *w, const char *key, const struct security_rules *rules)
{
    if (rules->count == 0)
        return;
    json_array(w, key);
    for (size_t i = 0; i < rules->count; i++)
        json_string(w, NULL, rules->items[i].subject);
    json_end(w);
}

static void add_remote(struct json_writer *w, const struct nats_config_remote *remote)
{
    const struct security_permissions *denials = &remote->denials;
    json_object(w, NULL);
    json_string(w, "local_account", remote->account);
    JSON_FORMAT(w, "tls_timeout", "%g", remote->tls_timeout_ms / 1000.0);
    json_array(w, "urls");
    for (size_t i = 0; i < remote->url_count; i++) {
        struct text address = {0};
        nats_peers_add_address(&address, remote->urls[i].host, remote->urls[i].port);
        json_string(w, NULL, text_slice(&address));
        w->out->failed |= address.failed;
        text_deinit(&address);
    }
    json_end(w);
    if (denials->publish_deny.count + denials->subscribe_deny.count > 0) {
        json_object(w, "deny");
        add_subjects(w, "exports", &denials->publish_deny);
        add_subjects(w, "imports", &denials->subscribe_deny);
        json_end(w);
    }
    json_end(w);
}

void nats_leaf_report_varz(const struct nats *nats, bool shows_remotes, struct json_writer *w)
{
    const struct nats_config_leaf *leaf = nats->cores[0].config->leaf;
    json_object(w, "leaf");
    if (leaf && nats->leaf_port != 0) {
        json_text(w, "host", nats->leaf_host);
        json_uint(w, "port", nats->leaf_port);
        JSON_FORMAT(w, "auth_timeout", "%g", leaf->access.auth_timeout_ms / 1000.0);
        JSON_FORMAT(w, "tls_timeout", "%g", leaf->access.tls.timeout_ms / 1000.0);
        json_flag(w, "tls_required", leaf->access.tls.is_on);
        json_flag(w, "tls_verify", leaf->access.tls.verifies);
    }
    if (leaf && leaf->remotes && shows_remotes) {
        json_array(w, "remotes");
        for (const struct nats_config_remote *at = leaf->remotes; at; at = at->next)
            add_remote(w, at);
        json_end(w);
    }
    json_end(w);
}
