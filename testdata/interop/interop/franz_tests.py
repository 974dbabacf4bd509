"""franz-go's own integration tests, built from the module cache."""

import os
import re
import subprocess
from pathlib import Path

from cluster import NODES, Cluster
from harness import Check, Run
from world import WORK, expect, run, tail

PACKAGE = "github.com/twmb/franz-go/pkg/kgo"


def case(r: Run) -> None:
    """Every test of franz-go's package `kgo` that uses the brokers in `KGO_SEEDS`, on three nodes with `KGO_TEST_RF=3`. They
    include `TestGroupETL` and `TestTxnEtl` with both group protocols. franz-go skips its tests of share groups.
    """
    source, binary = Path(run(["go", "-C", "go", "list", "-f", "{{.Dir}}", PACKAGE]).strip()), WORK / "bin" / "kgo.test"
    run(["go", "-C", "go", "test", "-c", "-vet=off", "-o", binary, PACKAGE], timeout=600)
    names = "|".join(r.select(broker_tests(source)))
    cluster = Cluster(r.directory)
    try:
        env = dict(os.environ, KGO_SEEDS=cluster.address, KGO_TEST_RF=str(NODES), KGO_TEST_RECORDS=str(r.records), KGO_LOG_LEVEL="none")
        argv = [str(binary), "-test.v", "-test.timeout=20m", "-test.parallel=4", f"-test.run=^({names})$"]
        done = subprocess.run(argv, env=env, cwd=source, capture_output=True, text=True, check=False)
        cluster.stop()
    finally:
        cluster.end()
    if r.verbose or done.returncode != 0:
        print(done.stdout)
    for verdict, name, seconds in re.findall(r"^--- (PASS|FAIL): (\w+) \(([\d.]+)s\)", done.stdout, re.MULTILINE):
        r.add(Check(name, float(seconds), "ok" if verdict == "PASS" else "FAILED"))
    expect(done.returncode == 0 and r.checks, done.stderr[:1000] or tail(done.stdout))


def broker_tests(source: Path) -> list[str]:
    """The other tests are unit tests of the client."""
    text = "".join(path.read_text() for path in sorted(source.glob("*_test.go")))
    tests = re.findall(r"^func (Test\w+)(.*?)^}", text, re.MULTILINE | re.DOTALL)
    return [name for name, body in tests if re.search(r"newTestClient|testClientOpts|getSeedBrokers|tmpTopic|adm\(\)", body)]
