"""Workloads on three nodes under faults, and on Kafka 2.6. See ../README.md."""
