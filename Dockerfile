# Builds Leat from this directory. docs/containers.md describes the images.
#
#   docker build -t leat .                            one server
#   docker build -t leat:cluster --target cluster .   a node of a cluster, with Kafka's controller

FROM node:26-bookworm-slim AS node

FROM eclipse-temurin:25-jre AS java

# Debian 12 has Clang 22, but neither GCC 16 nor CMake 4.4. Node.js needs libatomic.
FROM python:3.14-slim-bookworm AS build
COPY --from=node /usr/local /usr/local
RUN python3 -m venv /opt/cmake \
    && /opt/cmake/bin/pip install --no-cache-dir --only-binary :all: cmake==4.4.5 \
    && ln -s /opt/cmake/bin/cmake /usr/local/bin
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates clang-22 libatomic1 libc6-dev \
        ninja-build pkg-config libcrypt-dev libcurl4-openssl-dev libedit-dev liblz4-dev \
        libpq-dev librdkafka-dev libroaring-dev libsnappy-dev libsodium-dev libsqlite3-dev \
        libssl-dev libunistring-dev libzstd-dev zlib1g-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /leat
COPY . .
# A build continues without the console if npm fails, so its presence is checked.
RUN CC=clang-22 cmake --preset release \
    && cmake --build --preset release --target leatd leat \
    && test -s build/release/web/build/index.html
# The scripts have the paths that Testcontainers expects in the images of Apache and Confluent.
RUN install -D -s -t /image/usr/bin build/release/leatd build/release/leat \
    && ln -s leatd /image/usr/bin/nats-server \
    && ln -s usr/bin/leatd /image/nats-server \
    && install -D -m 0644 etc/leat.conf /image/etc/leat/leat.conf \
    && install -D -m 0644 LICENSE /image/usr/share/doc/leat/copyright \
    && install etc/image/entrypoint.sh /image/entrypoint \
    && install -D etc/image/run.sh /image/etc/kafka/docker/run \
    && install -D etc/image/configure.sh /image/etc/confluent/docker/configure \
    && install etc/image/configure.sh /image/etc/confluent/docker/ensure \
    && touch /image/etc/confluent/docker/bash-config \
    && ln -s /etc/kafka/docker/run /image/etc/confluent/docker/run \
    && ln -s /etc/kafka/docker/run /image/etc/confluent/docker/launch

# A new volume gets the owner of the directory that it covers, so the data directories of the images
# of NATS and Kafka exist too.
FROM debian:12-slim AS runtime
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates tzdata wget libcrypt1 libcurl4 \
        libedit2 liblz4-1 librdkafka1 libroaring0 libsnappy1v5 libsodium23 libssl3 libzstd1 zlib1g \
        libpq5 libunistring2 \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 65532 leat \
    && useradd --uid 65532 --gid leat --home-dir /var/lib/leat --no-log-init leat \
    && install -d -o leat -g leat -m 0700 /var/lib/leat \
    && install -d -o leat -g leat /run/nats /data /bitnami/kafka /var/lib/kafka /var/lib/kafka/data
LABEL org.opencontainers.image.title="Leat" \
      org.opencontainers.image.description="One log for Kafka and NATS clients" \
      org.opencontainers.image.licenses="Apache-2.0"
WORKDIR /var/lib/leat
VOLUME /var/lib/leat
EXPOSE 9092 4222
ENTRYPOINT ["/entrypoint"]

FROM maven:3-eclipse-temurin-25 AS jars
WORKDIR /leat
COPY etc/controller-jars.txt etc/
COPY tools/controller_jars tools/
RUN sh tools/controller_jars /leat

FROM runtime AS cluster
COPY --from=java /opt/java/openjdk /opt/java/openjdk
COPY --from=jars /leat/controller-jars /usr/share/leat/controller
COPY etc/debian/controller/copyright etc/controller-jars.txt /usr/share/doc/leat-controller/
COPY --from=build /image /
RUN ln -s /opt/java/openjdk/bin/java /usr/bin && chown -R leat:leat /etc/confluent/docker
USER 65532:65532

FROM runtime AS single
COPY --from=build /image /
RUN chown -R leat:leat /etc/confluent/docker
USER 65532:65532
