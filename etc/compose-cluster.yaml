# Three Leat nodes for development, with replicated streams and topics. They have no logins, so their
# ports are published on loopback only. docs/install.md describes how to build and load the image.
x-node: &node
  image: leat:cluster
  command: [--config, /etc/leat/nats-server.conf]
  configs:
    - {source: nats-server, target: /etc/leat/nats-server.conf}
  healthcheck:
    test: [CMD, wget, -qO-, "http://127.0.0.1:8222/healthz"]
    interval: 5s
    start_period: 60s
  stop_grace_period: 40s
  restart: unless-stopped

# Kafka clients on the host use localhost:9092, and those in other containers n1:29092.
services:
  n1:
    <<: *node
    environment: {NAME: n1, ADVERTISED: '"HOST://localhost:9092"'}
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:9092:9092", "127.0.0.1:8222:8222"]
    volumes: ["n1:/var/lib/leat"]
  n2:
    <<: *node
    environment: {NAME: n2, ADVERTISED: '"HOST://localhost:9093"'}
    ports: ["127.0.0.1:4223:4222", "127.0.0.1:9093:9092"]
    volumes: ["n2:/var/lib/leat"]
  n3:
    <<: *node
    environment: {NAME: n3, ADVERTISED: '"HOST://localhost:9094"'}
    ports: ["127.0.0.1:4224:4222", "127.0.0.1:9094:9092"]
    volumes: ["n3:/var/lib/leat"]

configs:
  nats-server:
    content: |
      server_name: $$NAME
      http_port: 8222
      jetstream { store_dir: /var/lib/leat }
      cluster {
        name: leat
        port: 6222
        routes: ["nats://n1:6222", "nats://n2:6222", "nats://n3:6222"]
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
