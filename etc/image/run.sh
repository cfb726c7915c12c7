#!/bin/sh
# Serves Kafka clients as configured by the KAFKA_* variables, and NATS clients on port 4222.
# SPDX-License-Identifier: Apache-2.0
if [ -z "${KAFKA_LISTENERS-}${KAFKA_ADVERTISED_LISTENERS-}" ]; then
    # The address for clients when the container's port is published under the same number.
    export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
fi
exec leatd --kafka-env --nats-listen :4222 "$@"
