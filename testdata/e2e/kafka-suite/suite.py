"""Runs Apache Kafka's integration tests against Seedlog or Kafka, and judges the results."""

import argparse
import json
import signal
import subprocess
import sys
import tempfile
import threading
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from itertools import groupby
from pathlib import Path

from verdict import Result, judge, parse_reasons, select

HERE = Path(__file__).resolve().parent

# Most tests are short, so the optimizing compiler, parallel collectors and the verifier would only cost time.
JVM_FLAGS = [
    "-XX:TieredStopAtLevel=1",
    "-XX:ReservedCodeCacheSize=200m",
    "-XX:+UseSerialGC",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-Xms512m",
    "-Xmx2g",
    # The tests with Kerberos reload its settings.
    "--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
    # On two cores, CompletableFuture would start threads outside this pool, which Kafka's tests can report as leaks.
    "-Djava.util.concurrent.ForkJoinPool.common.parallelism=16",
    # Standard output carries the results.
    "-XX:+DisplayVMOutputToStderr",
    "-Xlog:disable",
]


class Results:
    """The file of results. A run continues after those that it already holds."""

    def __init__(self, path: Path) -> None:
        path.touch()
        saved = (Result(**json.loads(line)) for line in path.read_bytes().splitlines())
        self.by_method = {result.method: result for result in saved}
        self._path = path
        self._lock = threading.Lock()

    def add(self, result: Result) -> None:
        with self._lock, self._path.open("a") as file:
            self.by_method[result.method] = result
            print(json.dumps(asdict(result)), file=file)
            print(f"{'fail' if result.problems else 'pass'} {result.seconds:5.1f} s  {result.method}", flush=True)


def worker_command(options: argparse.Namespace) -> list[str]:
    scratch = options.out / "scratch"
    scratch.mkdir(exist_ok=True)
    classes = ["common", "jars/*"] if options.kafka else ["seedlog", "common", "jars/*"]
    (agent,) = options.build.glob("jars/byte-buddy-agent-*.jar")  # Mockito cannot attach it later, because each JVM is process 1
    return [
        str(HERE / "isolate"),
        str(scratch),
        "java",
        *JVM_FLAGS,
        f"-javaagent:{agent}",
        f"-Djava.io.tmpdir={scratch}",
        f"-Dlog4j2.configurationFile={options.build}/log4j2.properties",
        f"-Dseedlog.binary={options.seedlog}",
        "-cp",
        ":".join(str(options.build / name) for name in classes),
        "shim.Worker",
        str(options.out / "failures"),
    ]


def feed(worker: "subprocess.Popen[str]", batches: deque[list[str]], results: Results) -> None:
    """Gives batches to a JVM until it exits or none is left. shim/Worker.java describes the protocol."""
    assert worker.stdin and worker.stdout
    batch: list[str] = []
    for line in worker.stdout:
        if line != "ready\n":
            results.add(Result(**json.loads(line)))
            continue
        try:
            batch = batches.popleft()
        except IndexError:
            return
        print(*batch, file=worker.stdin, flush=True)

    if not batch:
        raise RuntimeError("a JVM did not start: see jvm.log")
    # The next JVM continues the batch. After an attempt that gave no result, the rest stays without one.
    rest = [method for method in batch if method not in results.by_method]
    if 0 < len(rest) < len(batch):
        batches.appendleft(rest)


def run_job(options: argparse.Namespace, batches: deque[list[str]], results: Results) -> None:
    command = worker_command(options)
    with (options.out / "jvm.log").open("a") as log:
        while batches:
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, encoding="utf-8") as worker:
                feed(worker, batches, results)


def run(options: argparse.Namespace, methods: list[str], results: Results) -> None:
    """Runs the methods that have no result yet. Those of a class are one batch, because they can share a cluster."""
    missing = [method for method in methods if method not in results.by_method]
    batches = deque(list(batch) for _, batch in groupby(missing, key=lambda method: method.partition("#")[0]))
    with ThreadPoolExecutor(options.jobs) as pool:
        jobs = [pool.submit(run_job, options, batches, results) for _ in range(min(options.jobs, len(batches)))]
        for job in jobs:
            job.result()


def absolute(path: str) -> Path:
    return Path(path).resolve()


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run", description=__doc__, fromfile_prefix_chars="@")
    parser.add_argument("names", nargs="*", metavar="CLASS[#METHOD]", help="the tests to run, or @FILE with one on each line (default: all)")
    parser.add_argument("--kafka", action="store_true", help="run the tests on Kafka's own servers")
    parser.add_argument("--jobs", type=int, default=3, metavar="N", help="the number of classes that run at once (default: 3)")
    parser.add_argument("--percent", type=int, default=100, metavar="N", help="run only this share of the methods")
    parser.add_argument("--out", type=absolute, metavar="DIRECTORY", help="where to keep results and logs; methods with a result there do not run again")
    parser.add_argument("--build", type=absolute, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--seedlog", type=absolute, required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.jobs < 1 or not 1 <= options.percent <= 100:
        parser.error("--jobs must be at least 1, and --percent from 1 to 100")
    return options


def main() -> int:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # otherwise the jobs would replace their interrupted JVMs
    options = parse_options()
    inventory = (options.build / "methods").read_text().split()
    try:
        reasons = parse_reasons((HERE / "cannot-pass.txt").read_text(), inventory)
        named = dict.fromkeys(method for name in options.names for method in select(name, inventory))
    except ValueError as error:
        print(error, file=sys.stderr)
        return 2
    methods = [method for i, method in enumerate(named or inventory) if i * options.percent % 100 < options.percent]
    if options.kafka:
        reasons = [reason for reason in reasons if reason.kind == "disabled"]

    if not options.out:
        options.out = Path(tempfile.mkdtemp(prefix="kafka-suite-"))
        options.out.chmod(0o755)  # this process is root, and the reader may not be
    options.out /= "kafka" if options.kafka else "seedlog"
    options.out.mkdir(parents=True, exist_ok=True)
    print(f"Results and logs go to {options.out}", flush=True)
    results = Results(options.out / "results.jsonl")
    run(options, methods, results)

    verdict = judge(methods, results.by_method, reasons)
    for text in verdict.errors:
        print(f"RED {text:.600}")
    print(f"{len(methods)} methods:", ", ".join(f"{count} {kind}" for kind, count in verdict.counts.most_common()))
    return 1 if verdict.errors else 0


if __name__ == "__main__":
    sys.exit(main())
