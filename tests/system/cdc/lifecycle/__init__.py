"""The model of a pipeline's life: migrations, expiry, replaced views and recreated sinks."""
