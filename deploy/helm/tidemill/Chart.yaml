apiVersion: v2
name: tidemill
description: Tidemill brokers, with a Schema Registry, Connect workers, SQL servers and the web console
type: application
version: 0.2.0
appVersion: 0.1.0
kubeVersion: ">=1.28.0-0"
