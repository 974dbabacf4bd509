"""Starts Seedlog and Kafka with the same settings and runs go/differential against them."""

import json
import subprocess
from functools import partial

from harness import Run
from world import (
    CLUSTER_ID,
    KAFKA_LIBS,
    SEEDLOG,
    WORK,
    Broker,
    Failure,
    Kafka,
    Refused,
    run,
    tail,
    write_properties,
)

PROGRAM = WORK / "bin" / "differential"


def case(r: Run) -> None:
    """Seedlog and a Kafka broker receive the same requests, and the responses are compared field by field.
    Each [suite](go/differential) starts with its allowed differences and their reasons.
    """
    suites: dict[str, str] = {suite["Name"]: suite["Settings"] for suite in json.loads(run([PROGRAM, "-list"]))}
    by_settings: dict[str, list[str]] = {}
    for name in r.select(list(suites)):
        by_settings.setdefault(suites[name], []).append(name)
    for settings, names in by_settings.items():
        if "LocalTieredStorage" in settings and not any(KAFKA_LIBS.glob("kafka-storage-*-test-fixtures.jar")):
            r.check(names[0], lacks_fixtures)
            continue
        seedlog = Broker(r.directory / names[0] / "seedlog")
        seedlog.properties = write_properties(seedlog, settings.splitlines())
        run([SEEDLOG, "storage", "format", "--config", seedlog.properties, "--cluster-id", CLUSTER_ID])
        with seedlog, Kafka(r.directory / names[0] / "kafka", settings.splitlines()) as kafka:
            print(f"-- Seedlog at {seedlog.address}, Kafka at {kafka.address}", flush=True)
            for name in names:
                r.check(name, partial(compare, name, seedlog, kafka, r))


def lacks_fixtures() -> None:
    raise Refused(f"{KAFKA_LIBS} lacks the test-fixtures jar of kafka-storage")


def compare(suite: str, seedlog: Broker, kafka: Kafka, r: Run) -> None:
    argv = [str(PROGRAM), "-seedlog", seedlog.address, "-kafka", kafka.address, f"-v={r.verbose}", *r.random_flags, suite]
    # The random suite may run for hours, so its output is not held back. Each of its waits has a limit.
    if suite == "random":
        if subprocess.run(argv, stderr=subprocess.STDOUT, check=False).returncode != 0:
            raise Failure("the output above has each difference and the command that repeats it")
        return
    result = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False)
    print(result.stdout, end="", flush=True)
    if result.returncode != 0:
        raise Failure(tail(result.stdout, 1))
