"""Compiles the Rust test executables, and turns them into stages."""

import json
import os
import re
import subprocess
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from .stages import ROOT, Stage

# More than the number of cores, because most tests wait.
TEST_THREADS = 6
BINARIES = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug"


class SetupError(Exception):
    """The stages cannot be prepared."""


@dataclass(frozen=True)
class TestExecutable:
    # The folder of the package, and the name of the test target or "unit tests".
    name: str
    path: str
    package: Path

    def stage(self, name: str, options: Sequence[str], variables: Mapping[str, str]) -> Stage:
        """Returns a run with the working directory and the variables of `cargo test`."""
        command = [self.path, f"--test-threads={TEST_THREADS}", *options]
        manifest = tomllib.loads((self.package / "Cargo.toml").read_text())
        cargo_variables = {
            **configured_variables(),
            "CARGO_MANIFEST_DIR": str(self.package),
            "CARGO_PKG_NAME": manifest["package"]["name"],
        }
        return Stage(name, command, {**cargo_variables, **variables}, self.package)


def compile_tests(cargo_options: Sequence[str]) -> Iterator[TestExecutable]:
    """Yields each test executable as soon as it is linked, so that it can run while others compile."""
    # Selecting the workspace keeps the dependency features of `make build`.
    command = ["cargo", "test", "--workspace", "--no-run", "--quiet", "--message-format=json-render-diagnostics"]
    with subprocess.Popen([*command, *cargo_options], cwd=ROOT, stdout=subprocess.PIPE, text=True) as cargo:
        for line in cargo.stdout or []:
            artifact = json.loads(line)
            if artifact.get("executable") and artifact["profile"]["test"]:
                package = Path(artifact["manifest_path"]).resolve().parent
                target = artifact["target"]
                part = target["name"] if target["kind"] == ["test"] else "unit tests"
                yield TestExecutable(f"{package.relative_to(ROOT)}: {part}", artifact["executable"], package)
    if cargo.returncode != 0:
        raise SetupError("the tests do not compile")


def build(cargo_options: Sequence[str]) -> None:
    if subprocess.run(["cargo", "build", "--workspace", "--quiet", *cargo_options], cwd=ROOT).returncode != 0:
        raise SetupError("the tests do not compile")


def configured_variables() -> dict[str, str]:
    """Returns the plain variables of Cargo's configuration. Those with options are for the build."""
    variables = tomllib.loads((ROOT / ".cargo/config.toml").read_text())["env"]
    return {name: value for name, value in variables.items() if isinstance(value, str)}


def count(output: str, outcome: str) -> int:
    """Returns the number of Rust tests whose outcome is `passed` or `failed`."""
    return sum(map(int, re.findall(rf"^test result: .*?(\d+) {outcome};", output, re.MULTILINE)))
