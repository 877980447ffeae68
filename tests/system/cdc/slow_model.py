"""ROUNDS seeds of the model (200) in each format, starting at SEED (0)."""

from system.cdc.model import run_model, slow_seeds


def test_json(pytestconfig):
    run_model(pytestconfig, slow_seeds())


def test_avro(pytestconfig):
    run_model(pytestconfig, slow_seeds(), avro=True)
