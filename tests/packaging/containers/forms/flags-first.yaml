# Flags before a directory that the image lacks, other ports, the older names of the key, and a check with /dev/tcp.
services:
  minio:
    image: minio/minio
    command: server --address 0.0.0.0:9100 --console-address :9101 /export
    environment:
      MINIO_ACCESS_KEY: app
      MINIO_SECRET_KEY: ${S3_SECRET}
    ports: ["9100:9100", "9101:9101"]
    volumes: [data:/export]
    healthcheck:
      test: timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9100' || exit 1
      retries: 200
volumes:
  data:
