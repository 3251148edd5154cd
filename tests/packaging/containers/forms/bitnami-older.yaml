# Bitnami's older images stored in /data.
services:
  minio:
    image: bitnami/minio
    environment:
      MINIO_ACCESS_KEY: app
      MINIO_SECRET_KEY: ${S3_SECRET}
      MINIO_DEFAULT_BUCKETS: uploads,assets:public
    ports: ["9000:9000", "9001:9001"]
    volumes: [data:/data]
volumes:
  data:
