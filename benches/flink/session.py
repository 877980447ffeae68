"""Runs Flink SQL jobs in one JVM, so that later jobs find its code compiled.

Each line of standard input is a job, with the arguments of `run` as a JSON object. Standard output gets `jvm PID` once, and for each job
`running` and then `finished`. The session ends with its input.
"""

import json
import sys
import time

from pyflink.common import Configuration  # type: ignore[import-not-found]
from pyflink.java_gateway import get_gateway  # type: ignore[import-not-found]
from pyflink.table import EnvironmentSettings, TableEnvironment  # type: ignore[import-not-found]


def run(settings: dict[str, str], sources: list[str], query: str, key: str | None, sink_options: str) -> None:
    """Writes the result of `query` to a table that has its columns, and the primary key `key`."""
    configuration = Configuration()
    for name, value in settings.items():
        configuration.set_string(name, value)
    environment = TableEnvironment.create(EnvironmentSettings.new_instance().in_streaming_mode().with_configuration(configuration).build())
    for statement in [*sources, f"CREATE TEMPORARY VIEW selected AS {query}"]:
        environment.execute_sql(statement)
    columns = [f"`{name}` {kind}" for name, kind, *_ in environment.execute_sql("DESCRIBE selected").collect()]
    constraint = f", PRIMARY KEY ({key}) NOT ENFORCED" if key else ""
    environment.execute_sql(f"CREATE TABLE written ({', '.join(columns)}{constraint}) {sink_options}")
    job = environment.execute_sql("INSERT INTO written SELECT * FROM selected").get_job_client()
    # PyFlink's own JobStatus lacks the first state.
    while job._j_job_client.getJobStatus().get().name() in ("INITIALIZING", "CREATED"):
        time.sleep(0.02)
    print("running", flush=True)
    job.get_job_execution_result().result()
    print("finished", flush=True)


def main() -> None:
    print(f"jvm {get_gateway().jvm.java.lang.ProcessHandle.current().pid()}", flush=True)
    for line in sys.stdin:
        run(**json.loads(line))


if __name__ == "__main__":
    main()
