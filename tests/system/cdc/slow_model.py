"""ROUNDS seeds of the model (200) in each format, starting at SEED (0)."""

import os

from system.cdc.model import run_model

FIRST_SEED = int(os.environ.get("SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("ROUNDS", "200")))


def test_json(pytestconfig):
    run_model(pytestconfig, SEEDS)


def test_avro(pytestconfig):
    run_model(pytestconfig, SEEDS, avro=True)
