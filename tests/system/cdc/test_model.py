"""A few seeds of the model in each format."""

from system.cdc.model import run_model


def test_json_with_self_test(pytestconfig):
    run_model(pytestconfig, range(5), has_self_test=True)


def test_avro(pytestconfig):
    run_model(pytestconfig, range(2), avro=True)
