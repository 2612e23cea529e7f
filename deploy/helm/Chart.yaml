apiVersion: v2
name: triolet
description: An S3-compatible, replicated object store whose copies are free
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.25.0-0"
keywords: [s3, object-storage]
