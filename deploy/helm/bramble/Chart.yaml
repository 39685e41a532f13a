apiVersion: v2
name: bramble
description: A distributed lock, log and key-value service for small clusters
type: application
version: 0.17.0
appVersion: 0.17.0
kubeVersion: ">=1.25.0-0"
