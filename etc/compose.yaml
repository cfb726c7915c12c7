# One Leat server for development. It has no logins, so its ports are published on loopback only.
# docs/install.md describes how to build and load the image.
services:
  leat:
    image: leat
    command: [leatd, --kafka-env, --nats-listen, ":4222", --data, /var/lib/leat]
    environment:
      # Kafka clients on the host use localhost:9092, and those in other containers leat:29092.
      KAFKA_LISTENERS: HOST://:9092,CONTAINERS://:29092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://leat:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:4222:4222"
    volumes:
      - leat-data:/var/lib/leat
    healthcheck:
      test: [CMD, wget, -qO-, "http://127.0.0.1:8222/healthz"]
      interval: 5s
    restart: unless-stopped

volumes:
  leat-data:
