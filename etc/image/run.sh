#!/bin/sh
# Serves Kafka clients as configured by the KAFKA_* variables, and NATS clients on port 4222.
# SPDX-License-Identifier: Apache-2.0
listeners="${KAFKA_LISTENERS-}${KAFKA_ADVERTISED_LISTENERS-}"
if [ -z "$listeners${KAFKA_CFG_LISTENERS-}${KAFKA_CFG_ADVERTISED_LISTENERS-}" ]; then
    # The address for clients when the container's port is published under the same number.
    export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
fi
# If only Kafka clients must authenticate, an open NATS port would expose the same data.
case $(leatd --check --kafka-env --nats-listen :4222 "$@" 2>&1) in
*'Kafka clients must authenticate, but'*) exec leatd --kafka-env --nats-listen none "$@" ;;
esac
exec leatd --kafka-env --nats-listen :4222 "$@"
