"""Clusters of broker processes, tested against docs/cluster.md."""
