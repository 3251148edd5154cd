# A shell makes directories as buckets, in a directory of the host. The key is MinIO's default pair, written out.
services:
  minio:
    image: minio/minio
    entrypoint: sh
    command: -c 'mkdir -p /data/{uploads,meta,volumes} && /usr/bin/minio server /data'
    environment:
      MINIO_ROOT_USER: minioadmin
      MINIO_ROOT_PASSWORD: minioadmin
    ports: ["9000:9000"]
    volumes: [./data:/data]
