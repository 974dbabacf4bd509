"""Tiered storage on SeaweedFS."""

import json
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import clients
from background import until
from harness import Run
from nodes import TIMEOUT, Node, running_cluster
from world import (
    CLUSTER_ID,
    SEEDLOG,
    WORK,
    Failure,
    Server,
    expect,
    free_ports,
    need,
    run,
)

WEED = Path(os.environ.get("WEED") or WORK / "seaweedfs" / "bin" / "weed")
KEY, SECRET = "testkey", "testsecret"
RECORDS = 5000
SEED = 7
READERS = ["java", "confluent-kafka", "franz-go"]
SETTINGS = [
    "remote.log.storage.system.enable=true",
    "remote.storage.s3.bucket=seedlog",
    "remote.storage.s3.prefix=interop/one",
    "remote.storage.s3.region=us-east-1",
    "remote.storage.backup.interval.ms=1000",
    "remote.log.manager.task.interval.ms=200",
    "remote.log.manager.task.retry.backoff.max.ms=1000",
    "log.retention.check.interval.ms=200",
    "default.replication.factor=3",
    "min.insync.replicas=2",
    "offsets.topic.num.partitions=3",
    "offsets.topic.replication.factor=3",
    "transaction.state.log.num.partitions=3",
    "transaction.state.log.replication.factor=3",
    "transaction.state.log.min.isr=2",
]
TOPIC_SETTINGS = ["remote.storage.enable=true", "retention.ms=-1", "local.retention.ms=1000", "internal.segment.bytes=200000"]


class SeaweedFS(Server):
    """A server whose parts all listen on the loopback interface. S3 is on the first port."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.ports = free_ports(6)
        self.url = f"http://{self.address}"

    def command(self) -> list[str]:
        parts = [f"-{part}.port{kind}" for part in ("master", "volume", "filer") for kind in ("", ".grpc")]
        return [
            str(WEED), "server", f"-dir={self.directory}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
            *(f"{flag}={self.ports + i}" for i, flag in enumerate(parts)),
            "-s3", f"-s3.port={self.port}", f"-s3.port.grpc={self.port + 1}", "-s3.port.iceberg=0",
            "-master.volumeSizeLimitMB=64", "-volume.max=100", "-volume.preStopSeconds=0",
        ]

    def create_bucket(self, name: str) -> None:
        argv = ["curl", "--noproxy", "*", "-sf", "-X", "PUT", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{KEY}:{SECRET}", f"{self.url}/{name}"]
        until("bucket", lambda: subprocess.run(argv, capture_output=True, check=False).returncode == 0)


def case(r: Run) -> None:
    """Three nodes tier committed and aborted transactions to SeaweedFS while each node and SeaweedFS are killed. When no record is
    local any more, the Java client, librdkafka and franz-go read everything with `read_committed`. They do so again after all disks
    were wiped and the cluster was restored from the bucket. A wrong bucket and wrong credentials must be named.
    """
    before = dict(os.environ)
    for name in [name for name in before if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, AWS_EC2_METADATA_DISABLED="true")
    try:
        with SeaweedFS(r.directory / "seaweedfs") as store:
            store.create_bucket("seedlog")
            store.create_bucket("bucket")
            suite = ["go", "test", "-C", "../..", "-count=1", "./cmd/internal/adapter/s3store", "-run=Conformance", f"-s3={store.url}"]
            r.check("SeaweedFS passes the conformance suite", partial(run, suite, TIMEOUT))
            nodes = [Node(r.directory, i, SEEDLOG) for i in (1, 2, 3)]
            with running_cluster(nodes, [*SETTINGS, f"remote.storage.s3.endpoint={store.url}"]):
                exercise(r, store, nodes)
    finally:
        os.environ.clear()
        os.environ.update(before)


def exercise(r: Run, store: SeaweedFS, nodes: list[Node]) -> None:
    ends: dict[str, int] = {}
    if not r.check("transactions are written through kills", partial(write_through_kills, store, nodes, ends)):
        return
    if not r.check("all records move to the bucket", lambda: until("empty local logs", partial(only_remote, nodes[0], ends))):
        return
    readers = [c for c in clients.everyone() if c.name in r.select(READERS)]
    for reader in readers:
        r.check(f"{reader.name} reads them", partial(read_all, nodes[0], reader, ends, "before"))
    r.check("a wrong bucket is named", partial(refused, nodes[0], "no such bucket", "remote.storage.s3.bucket=misspelt"))
    r.check("wrong credentials are named", partial(refused, nodes[0], "access denied", secret="wrong"))
    if r.check("the cluster is restored", partial(restore, nodes, ends)):
        for reader in readers:
            r.check(f"{reader.name} reads the restored cluster", partial(read_all, nodes[0], reader, ends, "after"))


def write_through_kills(store: SeaweedFS, nodes: list[Node], ends: dict[str, int]) -> None:
    """Fills one topic for each server, which is killed after the first upload. Notes the end offsets."""
    topics = [f"tiered-{i}" for i in range(len(nodes) + 1)]
    for topic in topics:
        nodes[0].cli("topic", "create", topic, *(flag for setting in TOPIC_SETTINGS for flag in ("-c", setting)))
    with ThreadPoolExecutor(1) as pool:
        for i, victim in enumerate([store, *nodes]):
            survivor = nodes[i % len(nodes)]
            writer = pool.submit(run, [WORK / "bin" / "sparse", "aborted", survivor.address, topics[i], RECORDS, SEED, "-"], TIMEOUT)
            until("first upload", partial(uploading, survivor, topics[i]), poll=0.02)
            victim.kill()
            ends[topics[i]] = int(writer.result())
            victim.start()
            survivor.await_health()
            until("uploads that catch up", partial(only_remote, survivor, ends))


def sizes(node: Node, topic: str) -> dict[str, Any]:
    try:
        return dict(json.loads(node.cli("topic", "describe", topic, "--format", "json"))[0]["partitions"][0]["sizes"])
    except Failure:
        return {"localBytes": -1, "remoteBytes": -1}


def uploading(node: Node, topic: str) -> bool:
    return bool(sizes(node, topic)["remoteBytes"] > 0)


def only_remote(node: Node, ends: dict[str, int]) -> bool:
    return all(sizes(node, topic)["localBytes"] == 0 for topic in ends)


def read_all(node: Node, reader: clients.Library, ends: dict[str, int], group: str) -> None:
    need(reader.installer)
    for topic in ends:
        reader.read(node, topic, RECORDS, SEED, "sparse", f"{reader.name}-{topic}-{group}")


def refused(node: Node, error: str, *settings: str, secret: str = SECRET) -> None:
    argv = [str(SEEDLOG), "storage", "restore", "--dry-run", "--config", str(node.properties), *(f"--set={s}" for s in settings)]
    result = subprocess.run(argv, env=dict(os.environ, AWS_SECRET_ACCESS_KEY=secret), capture_output=True, text=True, check=False)
    expect(result.returncode == 1 and error in result.stderr, result.stderr)


def restore(nodes: list[Node], ends: dict[str, int]) -> None:
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.data)
        out = run([SEEDLOG, "storage", "restore", "--config", node.properties, "--from", CLUSTER_ID, "--cluster-id", "restored", "--format", "json"])
        report = json.loads(out)
        expect({p["topic"]: p["endOffset"] for p in report["partitions"]} == ends and not report["warnings"], report)
    for node in nodes:
        node.spawn()
    nodes[0].await_health()
