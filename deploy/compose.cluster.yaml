# Three servers on one machine, with S3 at the ports 9000, 9010 and 9020 of 127.0.0.1. With one of them stopped, the
# others still read and write all objects. From the source root:
#
#   export CAIRN_S3_ACCESS_KEY=app CAIRN_S3_SECRET_KEY=$(openssl rand -hex 20) CAIRN_S3_BUCKETS=uploads
#   docker compose --file deploy/compose.cluster.yaml up --build --wait
#   docker compose --file deploy/compose.cluster.yaml exec cairn1 cairn cluster status
name: cairn-cluster

x-server: &server
  image: cairn
  pull_policy: never
  command: server
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  depends_on:
    secret: { condition: service_completed_successfully }

x-environment: &environment
  CAIRN_DATA: /var/lib/cairn/data
  CAIRN_LISTEN: 0.0.0.0:7800
  CAIRN_PEERS: cairn1:7800,cairn2:7800,cairn3:7800
  CAIRN_SECRET_FILE: /cluster/secret
  # The values come from your environment, or from a file .env beside this one.
  CAIRN_S3_ACCESS_KEY:
  CAIRN_S3_SECRET_KEY:
  CAIRN_S3_BUCKETS:

services:
  # Creates the cluster secret on the first start.
  secret:
    image: cairn
    pull_policy: never
    build: { context: .., dockerfile: deploy/Containerfile }
    command: secret new /cluster/secret --if-missing
    healthcheck: { disable: true }
    volumes: [cluster:/cluster]

  cairn1:
    <<: *server
    hostname: cairn1
    environment: { <<: *environment, CAIRN_ADVERTISE: "cairn1:7800" }
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:9001:9001"]
    volumes: [cluster:/cluster:ro, cairn1:/var/lib/cairn]
  cairn2:
    <<: *server
    hostname: cairn2
    environment: { <<: *environment, CAIRN_ADVERTISE: "cairn2:7800" }
    ports: ["127.0.0.1:9010:9000", "127.0.0.1:9011:9001"]
    volumes: [cluster:/cluster:ro, cairn2:/var/lib/cairn]
  cairn3:
    <<: *server
    hostname: cairn3
    environment: { <<: *environment, CAIRN_ADVERTISE: "cairn3:7800" }
    ports: ["127.0.0.1:9020:9000", "127.0.0.1:9021:9001"]
    volumes: [cluster:/cluster:ro, cairn3:/var/lib/cairn]

volumes:
  cluster:
  cairn1:
  cairn2:
  cairn3:
