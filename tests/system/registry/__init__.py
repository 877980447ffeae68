"""The Schema Registry, with Confluent's Python and Node.js clients, the Rust serdes and the command line."""
