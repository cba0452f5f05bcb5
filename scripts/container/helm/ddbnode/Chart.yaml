apiVersion: v2
name: ddbnode
description: A replicated MariaDB cluster with automatic failover
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.25.0-0"
