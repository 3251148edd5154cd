# The program's path replaces the entry point, and the owner of the host's directory runs it.
services:
  minio:
    image: minio/minio
    user: "1000"
    entrypoint: [/opt/bin/minio, server, /storage, "--console-address=:9001"]
    environment:
      - MINIO_ROOT_USER=app
      - MINIO_ROOT_PASSWORD=${S3_SECRET}
    ports: ["9000:9000", "9001:9001"]
    volumes: [./data:/storage]
