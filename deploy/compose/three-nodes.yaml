# Three brokers that are also the voters, a Schema Registry, a Connect worker, a SQL server and the console at http://127.0.0.1:8080.
# Clients on the host use 127.0.0.1:19092. Nothing here has authentication, so the ports are published on the loopback address only.
name: tidemill-cluster

x-image: &image
  image: tidemill:0.1.0
  restart: unless-stopped
  stop_grace_period: 1m

x-healthcheck: &healthcheck
  interval: 5s
  # Recovering logs or replaying commands may take long.
  start_period: 5m

x-broker: &broker
  <<: *image
  command: [broker]
  healthcheck:
    <<: *healthcheck
    test: [CMD, tidemill, health, "--url=http://127.0.0.1:9404/health/ready"]

x-broker-environment: &broker-environment
  CLUSTER_ID: ${CLUSTER_ID:-4L6g3nShT-eMCtK--X86sw}
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@broker-1:9093,2@broker-2:9093,3@broker-3:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_LISTENERS: INTERNAL://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093,HOST://0.0.0.0:9094
  KAFKA_HTTP_LISTENER: 0.0.0.0:9404
  KAFKA_LOG_DIRS: /var/lib/tidemill/log

x-client: &client
  <<: *image
  environment:
    TIDEMILL_BOOTSTRAP_SERVER: broker-1:9092,broker-2:9092,broker-3:9092
  # While a broker is unhealthy, start a service with `docker compose up --no-deps SERVICE`.
  depends_on:
    broker-1: { condition: service_healthy }
    broker-2: { condition: service_healthy }
    broker-3: { condition: service_healthy }

services:
  broker-1:
    <<: *broker
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    environment:
      <<: *broker-environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-1:9092,HOST://127.0.0.1:19092
    ports: ["127.0.0.1:19092:9094"]
    volumes: ["broker-1:/var/lib/tidemill"]

  broker-2:
    <<: *broker
    environment:
      <<: *broker-environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-2:9092,HOST://127.0.0.1:29092
    ports: ["127.0.0.1:29092:9094"]
    volumes: ["broker-2:/var/lib/tidemill"]

  broker-3:
    <<: *broker
    environment:
      <<: *broker-environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://broker-3:9092,HOST://127.0.0.1:39092
    ports: ["127.0.0.1:39092:9094"]
    volumes: ["broker-3:/var/lib/tidemill"]

  registry:
    <<: *client
    command: [registry, --listen=0.0.0.0:8081]
    ports: ["127.0.0.1:8081:8081"]
    healthcheck:
      <<: *healthcheck
      test: [CMD, tidemill, health, "--url=http://127.0.0.1:8081/health/ready"]

  connect:
    <<: *client
    command:
      - connect
      - --listen=0.0.0.0:8083
      - -Xgroup.id=connect-cluster
      - -Xrest.advertised.host.name=connect
      - -Xschema.registry.url=http://registry:8081
    ports: ["127.0.0.1:8083:8083"]
    healthcheck:
      <<: *healthcheck
      test: [CMD, tidemill, health, "--url=http://127.0.0.1:8083/health/ready"]

  sql:
    <<: *client
    command:
      - sql
      - --listen=0.0.0.0:8088
      - -Xtidemill.postgres.listener=0.0.0.0:8432
      - -Xksql.advertised.listener=http://sql:8088
      - -Xksql.connect.url=http://connect:8083
      - -Xksql.schema.registry.url=http://registry:8081
      - -Xksql.streams.state.dir=/var/lib/tidemill/state
    ports: ["127.0.0.1:8088:8088", "127.0.0.1:8432:8432"]
    volumes: ["sql:/var/lib/tidemill"]
    healthcheck:
      <<: *healthcheck
      test: [CMD, tidemill, health, "--url=http://127.0.0.1:8088/health/ready"]

  console:
    <<: *client
    command:
      - console
      - --listen=0.0.0.0:8080
      - --connect-url=http://connect:8083
      - --sql-url=http://sql:8088
      - --registry-url=http://registry:8081
    ports: ["127.0.0.1:8080:8080"]
    healthcheck:
      <<: *healthcheck
      test: [CMD, tidemill, health, "--url=http://127.0.0.1:8080/health/ready"]

volumes:
  broker-1:
  broker-2:
  broker-3:
  sql:
