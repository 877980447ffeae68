"""A few seeds of the lifecycle model."""

from system.cdc.lifecycle.model import run_lifecycle


def test_presets_with_json():
    run_lifecycle(range(2), avro=False, has_presets=True, batch_size=2)


def test_presets_with_avro():
    run_lifecycle(range(2, 3), avro=True, has_presets=True, batch_size=2)


def test_java_class_names():
    run_lifecycle(range(3, 5), avro=False, has_presets=False, batch_size=2)
