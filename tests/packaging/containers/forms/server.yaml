# `server DIR`, a health check with curl, and a service that waits for it and runs mc.
services:
  minio:
    image: minio/minio
    command: server /data --console-address ":9001"
    environment:
      MINIO_ROOT_USER: app
      MINIO_ROOT_PASSWORD: ${S3_SECRET}
    ports: ["9000:9000", "9001:9001"]
    volumes: [data:/data]
    healthcheck:
      test: [CMD, curl, -f, "http://localhost:9000/minio/health/live"]
      retries: 200
  setup:
    image: minio/mc
    depends_on:
      minio: { condition: service_healthy }
    entrypoint: [/bin/sh, -ec]
    command:
      - |
        mc alias set store http://minio:9000 app ${S3_SECRET}
        mc mb --ignore-existing store/uploads store/assets store/scratch
        mc anonymous set download store/assets
        mc version enable store/uploads
        mc cp /etc/debian_version store/scratch/file
        mc share download store/scratch/file
        mc ls store/scratch
        mc rm --recursive --force store/scratch
        mc rb store/scratch
volumes:
  data:
