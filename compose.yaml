# A three-node cluster in combined mode (broker and controller):
#
#   docker compose up --build
#
# Omit --build to use an image loaded with "docker load". Clients on the host connect to
# localhost:9092,localhost:9093,localhost:9094; clients on the compose network use
# node-1:19092 and so on. The web console, health checks and metrics are at
# http://localhost:9644/ (9645, 9646).
name: tidemark

x-node: &node
  image: tidemark
  stop_grace_period: 2m

x-environment: &environment
  CLUSTER_ID: S42-VjEITy-iVa3G6LjzJA
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@node-1:29093,2@node-2:29093,3@node-3:29093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: PLAINTEXT://:19092,PLAINTEXT_HOST://:9092,CONTROLLER://:29093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: PLAINTEXT
  KAFKA_TIDEMARK_HTTP_ALLOWED_HOSTS: localhost

services:
  node-1:
    <<: *node
    build: .
    hostname: node-1
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_BROKER_RACK: a
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://node-1:19092,PLAINTEXT_HOST://localhost:9092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["node-1:/var/lib/kafka"]

  node-2:
    <<: *node
    hostname: node-2
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_BROKER_RACK: b
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://node-2:19092,PLAINTEXT_HOST://localhost:9093
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:9645:9644"]
    volumes: ["node-2:/var/lib/kafka"]

  node-3:
    <<: *node
    hostname: node-3
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_BROKER_RACK: c
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://node-3:19092,PLAINTEXT_HOST://localhost:9094
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:9646:9644"]
    volumes: ["node-3:/var/lib/kafka"]

volumes:
  node-1:
  node-2:
  node-3:
