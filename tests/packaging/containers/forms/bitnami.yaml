# Bitnami's image: no command, its own variables and directory, and `mc ls local`.
services:
  minio:
    image: bitnami/minio
    environment:
      MINIO_ROOT_USER: app
      MINIO_ROOT_PASSWORD: ${S3_SECRET}
      MINIO_DEFAULT_BUCKETS: uploads,assets:download
      MINIO_API_PORT_NUMBER: 9100
      MINIO_CONSOLE_PORT_NUMBER: 9101
      MINIO_SCHEME: http
    ports: ["9100:9100", "9101:9101"]
    volumes: [data:/bitnami/minio/data]
    healthcheck:
      test: [CMD, mc, ls, local]
      retries: 200
volumes:
  data:
