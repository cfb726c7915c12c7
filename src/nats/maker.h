// Who asked for lasting work in JetStream: whether that user might still ask for it now.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/conn.h"

struct nats_makers; /* core 0: tokens on their way to the disk */

/* Whether work that the client asks for has a maker: not where nobody has a name. */
bool nats_maker_is_named(const struct nats_conn *conn);
/* Adds the client as broker/mandate.h has it, with the subject on which it asks; the server then
 * knows the client's token after the client has left, too. */
void nats_maker_write(struct nats_conn *conn, struct slice subject, struct text *out);
/* The client has logged in: if it is a maker, a newer token takes the place of the one before. */
void nats_maker_renew(struct nats_conn *conn);
/* Core 0. Until when the maker's login counts and may publish on that subject, if nothing changes:
 * wall clock in ms; 0: it may not. */
int64_t nats_maker_counts_until(struct nats_core *home, struct slice account, struct slice mandate);
/* Core 0. exchange_ops.may_adopt. */
bool nats_maker_may_adopt(struct nats_core *home, struct slice account, struct slice mandate,
                          struct slice topic);
/* After the reactor has stopped. */
void nats_maker_close(struct nats *nats);

/* The tokens of makers, as a table of the broker. */
extern const struct broker_module nats_maker_module;
