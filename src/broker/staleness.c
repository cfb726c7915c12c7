// Keeps the deadlines of the metadata and of the registry where every core can read them.
// SPDX-License-Identifier: Apache-2.0
#include "broker/staleness.h"

#include "broker/asker.h"
#include "broker/authorizer_accounts.h"
#include "broker/cluster.h"
#include "broker/state.h"
#include "cluster/admin.h"
#include "cluster/cluster.h"
#include "lib/base/units.h"

/* A founded cluster's lease is shorter than an election of the controllers, which must not
 * interrupt the clients of every node. */
#define LEASE_MS_MIN UINT64_C(5000)

void broker_staleness_update(struct core *core, uint64_t registry_ns)
{
    struct broker *broker = broker_of(core);
    uint64_t fresh_ns = cluster_admin_fresh_ns(broker->cluster);
    uint64_t lease_ns = MAX(cluster_admin_session_ms(broker->cluster), LEASE_MS_MIN) * NS_PER_MS;
    if (fresh_ns == 0)
        return;
    atomic_store_explicit(&broker->metadata_fresh_ns, fresh_ns, memory_order_relaxed);
    atomic_store_explicit(&broker->metadata_until_ns, fresh_ns + lease_ns, memory_order_relaxed);
    /* The registry has no leader for one lease after that node has died. */
    if (registry_ns > 0)
        atomic_store_explicit(&broker->registry_until_ns, registry_ns + 2 * lease_ns,
                              memory_order_relaxed);
}

static bool has_passed(const struct core *core, const _Atomic uint64_t *deadline)
{
    uint64_t until_ns = atomic_load_explicit(deadline, memory_order_relaxed);
    return until_ns > 0 && core_now_ns(core) > until_ns;
}

bool broker_staleness_is_stale(const struct core *core)
{
    return has_passed(core, &broker_of(core)->metadata_until_ns);
}

bool broker_staleness_is_current(const struct core *core)
{
    return core_now_ns(core) <
           atomic_load_explicit(&broker_of(core)->metadata_until_ns, memory_order_relaxed);
}

uint64_t broker_staleness_age_ns(const struct core *core)
{
    uint64_t fresh_ns =
        atomic_load_explicit(&broker_of(core)->metadata_fresh_ns, memory_order_relaxed);
    return core_now_ns(core) - MIN(fresh_ns, core_now_ns(core));
}

bool broker_staleness_refuses(const struct core *core, const struct security_principal *principal)
{
    const struct broker *broker = broker_core(core) ? broker_of(core) : NULL;
    if (!broker || !broker->authorizer || principal->login == SECURITY_LOGIN_INTERNAL)
        return false;
    bool is_tenant =
        !principal->is_system && !slice_equal_text(principal->account, SECURITY_ACCOUNT_GLOBAL);
    if (!broker_staleness_is_stale(core) &&
        !(is_tenant && has_passed(core, &broker->registry_until_ns)))
        return false;
    return !broker_asker_is_super(core, principal->name) &&
           (!is_tenant || broker_authorizer_accounts_restricts(core, principal));
}

bool broker_staleness_is_reloading(const struct core *core)
{
    const struct broker *broker = broker_core(core)->broker;
    return broker->cluster && broker_cluster_is_known(core) &&
           !broker->cluster_ops->metadata(broker->cluster);
}
