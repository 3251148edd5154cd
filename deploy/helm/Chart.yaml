apiVersion: v2
name: cairn
description: An object store with S3 and Swift APIs, as one server or as an erasure-coded cluster
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
keywords: [s3, swift, object-storage]
