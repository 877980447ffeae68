"""The stages that check the expectations of other projects' tests. The case files are not in this repository."""

from pathlib import Path

from .rust_tests import BINARIES, SetupError, build, compile_tests
from .stages import Stage

KSQL_RUNS = {
    "ksql cases on a server": ["--on", "server", "--jobs", "6"],
    "ksql cases over rest": ["--suite", "rqtt", "--jobs", "2"],
    "ksql cases": ["--suite", "qtt"],
    "ksql cases with queued inputs": ["--suite", "qtt", "--queued", "1"],
}


def case_stages(directory: Path) -> list[Stage]:
    """Compiles the programs that run the cases in a directory, and returns their stages."""
    if not directory.is_dir():
        raise SetupError(f"the external cases are not in {directory}; set CASES to their directory")
    build(["--example=ksql_cases", "--example=schema_cases"])
    [joins] = compile_tests(["--test=join_cases"])
    ksql_cases = [str(BINARIES / "examples/ksql_cases"), str(directory / "ksql-cases.jsonl")]
    ksql_cases += ["--expected", "sql/examples/ksql_cases/expected-failures.txt"]
    return [
        *(Stage(name, [*ksql_cases, *options]) for name, options in KSQL_RUNS.items()),
        joins.stage("join cases", [], {"TIDEMILL_JOIN_CASES": str(directory / "streams-joins/joins.json")}),
        Stage("schema cases", [str(BINARIES / "examples/schema_cases"), str(directory / "schema-cases.jsonl")]),
    ]
