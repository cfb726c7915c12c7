# One Leat server for development: `docker compose up` builds and starts it. It has no logins, so
# its ports are published on loopback only. docs/containers.md describes it.
services:
  leat:
    image: leat
    build: .
    pull_policy: never
    command: [leatd, --config, /etc/leat/compose.conf, --kafka-env]
    environment:
      # Kafka clients on the host use localhost:9092, and those in other containers leat:29092.
      KAFKA_LISTENERS: HOST://:9092,CONTAINERS://:29092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://leat:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT
    configs:
      - {source: leat, target: /etc/leat/compose.conf}
    ports:
      - "127.0.0.1:9092:9092" # Kafka
      - "127.0.0.1:4222:4222" # NATS
      - "127.0.0.1:8222:8222" # the console, SQL and metrics
      - "127.0.0.1:8081:8081" # the schema registry
    volumes:
      - leat-data:/var/lib/leat
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:8222/healthz"]
      interval: 5s
    restart: unless-stopped

configs:
  leat:
    content: |
      data: /var/lib/leat
      listen: "0.0.0.0:4222"
      http: "0.0.0.0:8222"
      schema_registry: "0.0.0.0:8081"
      # A published port forwards from a private address that the container engine chooses.
      console { trusted_networks: ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"] }

volumes:
  leat-data:
