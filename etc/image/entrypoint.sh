#!/bin/sh
# Starts the container like the Kafka or NATS image that it replaces.
# SPDX-License-Identifier: Apache-2.0
case ${1-} in
'') exec /etc/kafka/docker/run ;;  # Kafka's images: settings come from KAFKA_* variables
-*) exec nats-server "$@" ;;       # the NATS image: options of nats-server
*) exec "$@" ;;                    # leatd, leat, a shell
esac
