"""Imports the certificate generator, the identity provider and the port allocator of the suites in `tests/`."""

import importlib
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[2] / "tests"

# Appended, so that this folder's modules take precedence over modules of the same name.
sys.path += [str(TESTS / suite) for suite in ("broker-security", "kafka-security", "kafka-cluster")]

certificates = importlib.import_module("certificates")
identity_provider = importlib.import_module("identity_provider")
processes = importlib.import_module("processes")
