"""The broker's TLS, SASL, ACLs and quotas, with Apache Kafka's Java client, librdkafka and KafkaJS."""
