# One server, with S3 at http://127.0.0.1:9000 and the console at port 9001. From the source root:
#
#   export CAIRN_S3_ACCESS_KEY=app CAIRN_S3_SECRET_KEY=$(openssl rand -hex 20) CAIRN_S3_BUCKETS=uploads
#   docker compose --file deploy/compose.server.yaml up --build --wait
#   docker compose --file deploy/compose.server.yaml exec cairn cairn console    # prints a login URL
name: cairn-server

services:
  cairn:
    image: cairn
    pull_policy: never
    build: { context: .., dockerfile: deploy/Containerfile }
    hostname: cairn
    restart: unless-stopped
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    # The values come from your environment, or from a file .env beside this one.
    environment: [CAIRN_S3_ACCESS_KEY, CAIRN_S3_SECRET_KEY, CAIRN_S3_BUCKETS]
    ports: ["127.0.0.1:9000:9000", "127.0.0.1:9001:9001"]
    volumes: [data:/var/lib/cairn]

volumes:
  data:
