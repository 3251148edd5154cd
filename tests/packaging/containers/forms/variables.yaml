# `minio server DIR`, both names of the key, other variables, `mc ready local`, and mc with MC_HOST_.
services:
  minio:
    image: minio/minio
    command: minio server /data
    environment:
      MINIO_ROOT_USER: app
      MINIO_ROOT_PASSWORD: ${S3_SECRET}
      MINIO_ACCESS_KEY: older
      MINIO_SECRET_KEY: older-secret
      MINIO_DOMAIN: minio
      MINIO_REGION_NAME: eu-west-1
      MINIO_BROWSER: "off"
      MINIO_BROWSER_REDIRECT_URL: http://localhost:9001
      MINIO_API_CORS_ALLOW_ORIGIN: http://app.example
      MINIO_KMS_SECRET_KEY: test:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=
      MINIO_PROMETHEUS_AUTH_TYPE: public
      MINIO_UPDATE: "off"
      MINIO_BUCKET_OF_THE_APPLICATION: uploads
    ports: ["9000:9000"]
    volumes: [data:/data]
    healthcheck:
      test: [CMD, mc, ready, local]
      retries: 200
  setup:
    image: minio/mc
    depends_on:
      minio: { condition: service_healthy }
    environment:
      MC_HOST_store: http://app:${S3_SECRET}@minio:9000
    command: mb store/uploads
volumes:
  data:
