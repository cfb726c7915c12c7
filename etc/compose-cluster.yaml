# Three Leat nodes for development, with replicated topics, streams and schemas. They have no
# logins, so their ports are published on loopback only. docs/containers.md describes them.
x-node: &node
  image: leat:cluster
  pull_policy: never
  command: [leatd, --config, /etc/leat/compose.conf]
  init: true
  configs:
    - {source: node, target: /etc/leat/compose.conf}
  healthcheck:
    test: [CMD, wget, -qO-, "http://127.0.0.1:8222/healthz"]
    interval: 5s
    start_period: 120s
  stop_grace_period: 40s
  restart: unless-stopped

# Kafka clients on the host use localhost:9092, and those in other containers n1:29092.
services:
  n1:
    <<: *node
    build: {context: .., target: cluster} # the other nodes use the same image
    environment: {NAME: n1, ADVERTISED: '"HOST://localhost:9092"'}
    ports:
      - "127.0.0.1:9092:9092" # Kafka
      - "127.0.0.1:4222:4222" # NATS
      - "127.0.0.1:8222:8222" # the console, SQL and metrics
      - "127.0.0.1:8081:8081" # the schema registry
    volumes: ["n1:/var/lib/leat"]
  n2:
    <<: *node
    environment: {NAME: n2, ADVERTISED: '"HOST://localhost:9093"'}
    ports:
      - "127.0.0.1:9093:9092"
      - "127.0.0.1:4223:4222"
      - "127.0.0.1:8223:8222"
      - "127.0.0.1:8082:8081"
    volumes: ["n2:/var/lib/leat"]
  n3:
    <<: *node
    environment: {NAME: n3, ADVERTISED: '"HOST://localhost:9094"'}
    ports:
      - "127.0.0.1:9094:9092"
      - "127.0.0.1:4224:4222"
      - "127.0.0.1:8224:8222"
      - "127.0.0.1:8083:8081"
    volumes: ["n3:/var/lib/leat"]

configs:
  node:
    content: |
      server_name: $$NAME
      listen: "0.0.0.0:4222"
      http: "0.0.0.0:8222"
      schema_registry: "0.0.0.0:8081"
      # A published port forwards from a private address that the container engine chooses.
      console { trusted_networks: ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"] }
      jetstream { store_dir: /var/lib/leat }
      cluster {
        name: leat
        port: 6222
        routes: ["nats://n1:6222", "nats://n2:6222", "nats://n3:6222"]
        no_advertise: true # the host may be unable to reach the containers' addresses
      }
      kafka {
        listeners: "HOST://:9092,CONTAINERS://:29092"
        advertised.listeners: $$ADVERTISED
        listener.security.protocol.map: "HOST:PLAINTEXT,CONTAINERS:PLAINTEXT"
      }

volumes:
  n1:
  n2:
  n3:
