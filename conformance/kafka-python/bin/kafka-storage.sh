#!/bin/sh
# The broker formats its data directory itself. This script only saves the --add-scram argument for spawned_broker.py.
set -eu
while [ $# -gt 0 ]; do
    case $1 in
    -c) properties=$2 ;;
    --add-scram) printf %s "$2" >"$(dirname "$properties")/scram-credentials" ;;
    esac
    shift
done
