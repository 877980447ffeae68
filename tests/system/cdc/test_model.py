"""A few seeds of the model in each format. ROUNDS is the number of seeds with JSON (5)."""

import os

from system.cdc.model import run_model


def test_json_with_self_test(pytestconfig):
    run_model(pytestconfig, range(int(os.environ.get("ROUNDS", "5"))), has_self_test=True)


def test_avro(pytestconfig):
    run_model(pytestconfig, range(2), avro=True)
