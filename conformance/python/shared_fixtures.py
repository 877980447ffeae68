"""Imports the certificate generator, the identity provider and the port allocator of `tests/system`."""

import importlib
import sys
from pathlib import Path

# Appended, so that this folder's modules take precedence over modules of the same name.
sys.path.append(str(Path(__file__).resolve().parents[2] / "tests"))

certificates = importlib.import_module("system.support.certificates")
identity_provider = importlib.import_module("system.support.identity_provider")
ports = importlib.import_module("system.support.ports")
