"""Finds or installs the environment and the tools of the suites.

Every function is idempotent. The runner calls them under a lock, so a call from a test only returns the path.
"""

import functools
import hashlib
import os
import shlex
import shutil
import sys
from pathlib import Path

from system.support.checks import CheckFailed
from system.support.commands import Result, run
from system.support.files import CACHE, EXAMPLES, SCRIPTS, SYSTEM, TIDEMILL

INSTALL_TIMEOUT = 1800
DEBIAN_PACKAGES = {
    "curl": "curl",
    "ip": "iproute2",
    "jq": "jq",
    "openssl": "openssl",
    "prometheus": "prometheus",
    "setpriv": "util-linux",
    "systemd-analyze": "systemd",
    "unshare": "util-linux",
    "unzip": "unzip",
}
# Debian's releases of these are too old. The user installs them, and scripts/setup checks their versions.
TOOLCHAIN_PACKAGES = {
    "cc": "gcc",
    "go": "go",
    "java": "openjdk",
    "javac": "openjdk",
    "mvn": "maven",
    "node": "nodejs",
    "npm": "nodejs",
}
# Debian has no Helm, and its Docker Compose is too old.
CONDA_PACKAGES = {
    "docker-compose": "docker-compose=5.5.1",
    "helm": "kubernetes-helm=3.19.0",
    "prometheus": "prometheus=2.34.0",
}
AVRO_ARTIFACTS = [
    "org.apache.avro:avro:1.12.2",
    "com.fasterxml.jackson.core:jackson-annotations:2.23",
    "com.fasterxml.jackson.core:jackson-core:2.23.1",
    "com.fasterxml.jackson.core:jackson-databind:2.23.1",
    "org.slf4j:slf4j-api:2.0.20",
]


class MissingTool(CheckFailed):
    def __init__(self, name: str, command: str, cause: str = "") -> None:
        super().__init__(f"{name} is missing; install it with: {command}\n{cause}".rstrip())


def _run(*command: object) -> Result:
    return run(*command, directory=SYSTEM, timeout=INSTALL_TIMEOUT)


def _install(name: str, *command: object) -> str:
    """Runs an installer and returns its output."""
    result = _run(*command)
    if result.returncode != 0:
        raise MissingTool(name, shlex.join(result.args), (result.stdout + result.stderr)[-2000:])
    return result.stdout.strip()


def _cache_directory(name: str, *pinning_files: Path, version: str = "") -> Path:
    """Returns a directory whose name changes with the contents of the files."""
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in pinning_files) + version.encode())
    return CACHE / "system" / f"{name}-{digest.hexdigest()[:16]}"


def _announce(name: str, directory: Path) -> None:
    print(f"Installing {name} into {directory}", file=sys.stderr, flush=True)


def _python_packages(name: str, requirements: Path, *options: str) -> Path:
    directory = _cache_directory(name, requirements, version=sys.version)
    if not (directory / "complete").exists():
        _announce("the Python packages", directory)
        result = _run(sys.executable, "-m", "venv", "--clear", directory)
        if result.returncode != 0:
            raise MissingTool("Python's venv module", "micromamba install -c conda-forge python", result.stdout + result.stderr)
        _install("a Python package", directory / "bin/pip", "install", "--quiet", *options, "-r", requirements)
        (directory / "complete").touch()
    return directory


def python_environment() -> Path:
    return _python_packages("python", SYSTEM / "requirements.txt")


def dbt() -> Path:
    return _python_packages("dbt", SYSTEM / "clients/dbt/requirements.txt", "--no-deps") / "bin/dbt"


@functools.cache
def pgx_script() -> Path:
    binary = CACHE / "system" / "with-pgx"
    _install("pgx", program("go"), "build", "-C", SYSTEM / "clients/scripts/pgx", "-buildvcs=false", "-o", binary)
    return binary


@functools.cache
def sqlx_script() -> Path:
    directory = CACHE / "system" / "sqlx"
    manifest = SYSTEM / "clients/scripts/sqlx/Cargo.toml"
    _install("sqlx", "cargo", "build", "--quiet", "--locked", "--manifest-path", manifest, "--target-dir", directory)
    return directory / "debug/with-sqlx"


@functools.cache
def node_modules() -> Path:
    program("node")
    manifests = [SYSTEM / "package.json", SYSTEM / "package-lock.json"]
    directory = _cache_directory("node", *manifests)
    if not (directory / "complete").exists():
        npm = program("npm")
        _announce("the Node.js packages", directory)
        directory.mkdir(parents=True, exist_ok=True)
        for manifest in manifests:
            shutil.copy(manifest, directory)
        _install("a Node.js package", npm, "ci", "--prefix", directory, "--no-audit", "--no-fund", "--ignore-scripts")
        (directory / "complete").touch()
    return directory / "node_modules"


@functools.cache
def program(name: str) -> Path:
    """Returns the program of a Debian package or a toolchain, or else that of a conda-forge package."""
    found = shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")
    if found and name in DEBIAN_PACKAGES:
        return Path(found)
    remedies = [f"apt-get install {DEBIAN_PACKAGES[name]}"] if name in DEBIAN_PACKAGES else []
    if name in TOOLCHAIN_PACKAGES:
        remedies.append(f"micromamba install -c conda-forge {TOOLCHAIN_PACKAGES[name]}")
    cause = ""
    if package := CONDA_PACKAGES.get(name):
        result = _run(SCRIPTS / "conda-package", *package.split("="))
        if result.returncode == 0:
            return Path(result.stdout.strip()) / "bin" / name
        remedies.append(f"{shlex.join(result.args)} (needs micromamba, mamba or conda)")
        cause = result.stderr[-2000:]
    if found:
        return Path(found)
    raise MissingTool(name, ", or ".join(remedies), cause)


def _maven_classpath(*artifacts: str) -> str:
    program("java")
    directory = CACHE / "system" / "jars"
    jars = {artifact: directory / f"{'-'.join(artifact.split(':')[1:])}.jar" for artifact in artifacts}
    for artifact, jar in jars.items():
        if not jar.exists():
            options = [f"-Dartifact={artifact}", f"-DoutputDirectory={directory}"]
            _install(artifact, program("mvn"), "-q", "-B", "dependency:copy", *options)
    return ":".join(map(str, jars.values()))


@functools.cache
def kafka_classpath() -> str:
    # The tests run Java source files, which needs a JDK.
    program("javac")
    # Apache Kafka's jars contain no SLF4J binding, so a node logs nothing without this one.
    logger = _maven_classpath("org.slf4j:slf4j-simple:1.7.36")
    return f"{_install('Apache Kafka', SCRIPTS / 'kafka', 'libs')}/*:{logger}"


def mirror_maker_classpath() -> str:
    artifacts = [f"org.apache.kafka:{name}:4.3.2" for name in ["connect-mirror", "connect-mirror-client"]]
    return f"{kafka_classpath()}:{_maven_classpath(*artifacts)}"


def old_kafka_classpath() -> str:
    pom = SYSTEM / "kafka/faults/pom.xml"
    directory = _cache_directory("old-kafka", pom)
    if not (directory / "complete").exists():
        maven = [program("mvn"), "-q", "-B", "-f", pom]
        _announce("Apache Kafka 2.6", directory)
        _install("Apache Kafka 2.6", *maven, "dependency:copy-dependencies", f"-DoutputDirectory={directory}")
        (directory / "complete").touch()
    return f"{directory}/*"


def avro_classpath() -> str:
    program("javac")
    return _maven_classpath(*AVRO_ARTIFACTS)


def streams_and_debezium_classpath() -> str:
    return f"{kafka_classpath()}:{_maven_classpath('io.debezium:debezium-connector-common:3.8.0.Final')}"


def jdbc_classpath() -> str:
    program("javac")
    return _maven_classpath("org.postgresql:postgresql:42.7.15")


@functools.cache
def psql() -> Path:
    """Returns the client of the Postgres server that scripts/postgres selects."""
    result = _run(SCRIPTS / "postgres", "bindir")
    if result.returncode != 0:
        raise MissingTool("Postgres", "apt-get install postgresql", result.stderr)
    return Path(result.stdout.strip()) / "psql"


def elasticsearch() -> None:
    """Downloads the server, unless TIDEMILL_TEST_SEARCH_URL names one."""
    if not os.environ.get("TIDEMILL_TEST_SEARCH_URL"):
        program("unzip")
        _install("Elasticsearch", SCRIPTS / "elasticsearch", "fetch")


def require_built(example_names: list[str], program_names: list[str]) -> None:
    """Requires the binary, and these Rust examples and programs next to it."""
    targets = {TIDEMILL: "--bin tidemill"}
    targets |= {EXAMPLES / name: f"--example {name}" for name in example_names}
    targets |= {TIDEMILL.parent / name: f"--bin {name}" for name in program_names}
    missing = [path for path in targets if not os.access(path, os.X_OK)]
    if missing:
        options = " ".join(targets[path] for path in missing)
        raise CheckFailed(f"cannot find {', '.join(map(str, missing))}; run: cargo build --workspace {options}")
