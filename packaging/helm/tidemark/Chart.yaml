apiVersion: v2
name: tidemark
description: A Kafka-compatible replicated log
type: application
version: 0.4.0
appVersion: latest
# Node IDs come from the pod index label.
kubeVersion: ">=1.28.0-0"
