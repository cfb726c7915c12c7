#!/bin/sh
# Serves Kafka clients as configured by the KAFKA_* variables, and NATS clients on port 4222.
# SPDX-License-Identifier: Apache-2.0
listeners="${KAFKA_LISTENERS-}${KAFKA_ADVERTISED_LISTENERS-}"
if [ -z "$listeners${KAFKA_CFG_LISTENERS-}${KAFKA_CFG_ADVERTISED_LISTENERS-}" ]; then
    # The address for clients when the container's port is published under the same number.
    export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
fi

# Succeeds if a volume is mounted on the directory, or on one of Kafka's above it.
has_volume() {
    case $1 in
    '' | /var/lib) return 1 ;;
    esac
    grep -qF " $1 " /proc/mounts || has_volume "${1%/*}"
}

# If only Kafka clients must authenticate, an open NATS port would expose the same data.
nats=:4222
settings=$(leatd --check --kafka-env --nats-listen $nats "$@" 2>&1)
case $settings in
*'Kafka clients must authenticate, but'*)
    nats=none
    settings=$(leatd --check --kafka-env --nats-listen $nats "$@" 2>&1)
    ;;
esac
# The images of Bitnami and Confluent use these directories by default. Data that the container
# already has stays where it is.
if printf '%s\n' "$settings" | grep -q '^data  *\./leat-data  *default$'; then
    for folder in /bitnami/kafka/data /var/lib/kafka/data; do
        has_volume $folder || continue
        if [ -e leat-data ]; then
            reason="$PWD/leat-data exists"
        elif [ -e $folder/meta.properties ]; then
            reason="it has Kafka's data"
        elif ! mkdir -p $folder 2>/dev/null || [ ! -w $folder ]; then
            reason="user $(id -u) cannot write to it"
        else
            set -- "$@" --data $folder
            break
        fi
        echo "WARN the volume of $folder is not used, because $reason;" \
            "the data in $PWD/leat-data outlives the container only on a volume of its own" >&2
    done
fi
exec leatd --kafka-env --nats-listen $nats "$@"
