# The server's own container runs mc.
services:
  minio:
    image: minio/minio
    entrypoint: [/bin/bash, -ec]
    command:
      - |
        minio server /data &
        until /usr/bin/mc alias set own http://localhost:9000 "$$MINIO_ROOT_USER" "$$MINIO_ROOT_PASSWORD"; do sleep 1; done
        mc mb -p own/uploads
        wait
    stop_grace_period: 1s
    environment:
      MINIO_ROOT_USER: app
      MINIO_ROOT_PASSWORD: ${S3_SECRET}
    ports: ["9000:9000"]
    volumes: [data:/data]
    healthcheck:
      test: mc ls own | grep -q ' uploads/$$'
      retries: 200
volumes:
  data:
