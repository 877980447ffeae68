#!/bin/sh
exec "${KAFKA_PATH:?}/bin/kafka-topics.sh" "$@"
