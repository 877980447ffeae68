"""Streams, SQL, Connect and the command line on Apache Kafka."""
