apiVersion: v2
name: leat
description: A replicated log for Kafka and NATS clients, with a schema registry, SQL and a console
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.25.0-0"
keywords: [kafka, nats, jetstream]
