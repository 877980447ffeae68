"""Tidemill's clients on three Apache Kafka nodes with TLS, SASL and ACLs."""
