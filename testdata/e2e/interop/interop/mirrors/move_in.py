"""Applications move from a distant, secured Kafka to Seedlog by the steps of docs/move-in.md."""

import json
import shlex
import subprocess
from contextlib import ExitStack
from functools import partial
from typing import Any

from harness import Run
from servers.background import until
from servers.nodes import SOURCE_CLUSTER_ID, TIMEOUT
from world import CLUSTER_ID, SEEDLOG, expect, run

from mirrors.mirroring import REPARTITION, expect_same
from mirrors.move_in_apps import Application, Connect, Queue, Streams
from mirrors.secured_site import Site, running_site

ROUND_TRIP = 0.08
PATTERN = "lines|counts|word-count-.*|numbers|connect-.*|jobs"
TOPICS = ["lines", "counts", REPARTITION, REPARTITION.replace("repartition", "changelog"),
          "numbers", "connect-configs", "connect-offsets", "connect-status", "jobs"]
GROUPS = {"word-count", "connect-sink", "workers"}
GRANTS = {
    "mirror": ["--topic=* --operation=read,describe,describe-configs", "--group=* --operation=describe"],
    "operator": ["--cluster --operation=describe,describe-configs"],
    "other-team": ["--topic=other --producer"],
}


def case(r: Run) -> None:
    """Three Kafka nodes with SASL_SSL and ACLs, 80 ms away, move into three secured Seedlog nodes by the steps of the manual.
    Kafka is rolled while the mirrors are created and copy. Kafka Connect with an exactly-once source and a sink, a Streams word count
    with `exactly_once_v2`, and a share group run meanwhile, each as its own user. Each stops with a backlog, and continues on Seedlog
    after Kafka is gone. Their ledgers must be exact.
    """
    with ExitStack() as running:
        kafka = running.enter_context(running_site(Site(r.directory / "kafka", None), SOURCE_CLUSTER_ID, ROUND_TRIP))
        seedlog = running.enter_context(running_site(Site(r.directory / "seedlog", SEEDLOG), CLUSTER_ID, 0))
        move = Move(kafka, seedlog, [kind(r.directory, running) for kind in (Connect, Streams, Queue)], r.verbose)
        for what, step, needed in [
            ("the applications run on Kafka", move.start_on_kafka, True),
            ("the source is defined", move.define_source, True),
            ("ACLs, quotas and users are copied", move.copy_access, True),
            ("the mirrors catch up while Kafka is rolled", move.copy_while_rolling, True),
            ("a dry run promotes nothing", move.dry_run, False),
            ("all topics are promoted", move.promote, True),
        ]:
            if not r.check(what, step) and needed:
                print(run(seedlog.command("mirror", "status")))
                return
        for node in kafka.nodes:
            node.kill()
        for app in move.apps:
            r.check(app.title, partial(move.continue_on_seedlog, app))
        r.check("Seedlog is healthy, and has logged no password", move.check_seedlog)


class Move:
    def __init__(self, kafka: Site, seedlog: Site, apps: list[Application], verbose: bool) -> None:
        self.kafka, self.seedlog, self.apps, self.verbose = kafka, seedlog, apps, verbose

    def step(self, *args: object) -> str:
        """Runs a command of the manual on Seedlog."""
        p = subprocess.run(self.seedlog.command(*args), capture_output=True, text=True, timeout=2 * TIMEOUT, check=False)
        if self.verbose:
            print(f"$ seedlog {shlex.join(map(str, args))}\n{p.stderr}{p.stdout}", end="", flush=True)
        expect(p.returncode == 0, f"exit {p.returncode}: {p.stderr}")
        return p.stdout

    def mirrors(self) -> list[dict[str, Any]]:
        return list(json.loads(self.seedlog.cli("mirror", "status", "--format", "json"))["topics"])

    def start_on_kafka(self) -> None:
        for user, grants in {**GRANTS, **{app.user: app.grants for app in self.apps}}.items():
            self.kafka.cli("user", "set", user, "--mechanism", "SCRAM-SHA-512", stdin=self.kafka.password(user))
            for grant in grants:
                self.kafka.cli("acl", "add", f"--allow-principal=User:{user}", *grant.split())
        self.kafka.cli("acl", "add", "--deny-principal=User:*", "--topic=jobs", "--operation=delete")
        self.kafka.cli("quota", "set", "--user=streams", "producer_byte_rate=10000000")
        self.kafka.cli("quota", "set", "--default-ip", "connection_creation_rate=1000")
        for topic in ("other", *(topic for app in self.apps for topic in app.topics)):
            self.kafka.cli("topic", "create", topic, "-p", 3, "-r", 3)
        for app in self.apps:
            app.start(self.kafka)
        for app in self.apps:
            app.prepare()
            app.work()

    def define_source(self) -> None:
        settings = [f"bootstrap.servers={self.kafka.far_address}", *self.kafka.client_settings("mirror")]
        for node in self.seedlog.nodes:
            with node.properties.open("a") as file:
                file.writelines(f"mirror.source.old.{s}\n" for s in settings)
            node.stop(TIMEOUT)
            node.start().await_health()

    def copy_access(self) -> None:
        principals = ["User:*", *(f"User:{app.user}" for app in self.apps)]
        copy = ["mirror", "copy-access", "--from", self.kafka.far_address, "--from-config", self.kafka.client_file("operator"),
                *(f"--principal={p}" for p in principals)]

        def listed(site: Site, what: str) -> list[dict[str, Any]]:
            return list(json.loads(site.cli(what, "list", "--format", "json")))

        self.step(*copy, "--dry-run")
        expect(not listed(self.seedlog, "acl") + listed(self.seedlog, "quota"), "the dry run has changed something")
        commands = [shlex.split(line) for line in self.step(*copy).splitlines() if line.startswith("  seedlog user set")]
        expect_same("users to create", [words[3] for words in commands], [app.user for app in self.apps])
        for words in commands:
            run([SEEDLOG, *words[1:]], stdin=self.seedlog.password(words[3]))
        expect_same("ACLs", listed(self.seedlog, "acl"), [a for a in listed(self.kafka, "acl") if a["principal"] in principals])
        expect_same("quotas", listed(self.seedlog, "quota"), listed(self.kafka, "quota"))
        again = self.step(*copy)
        expect("added" not in again and "user set" not in again, again)

    def copy_while_rolling(self) -> None:
        for node in self.kafka.nodes:
            for app in self.apps:
                app.feed()
            node.process.terminate()
            if node is self.kafka.nodes[0]:
                self.step("mirror", "create", "--pattern", PATTERN, "--source", "old", "-r", 3)
            node.stop(TIMEOUT)
            node.start().await_health()
            for app in self.apps:
                app.work()

        def caught_up() -> bool:
            lags = {t["name"]: t["lag"] for t in self.mirrors()}
            return set(lags) == set(TOPICS) and all(0 <= lag < 1000 for lag in lags.values())

        until("small lag of all mirrors", caught_up, poll=2)
        until("copy of all groups", lambda: GROUPS <= set(self.seedlog.cli("group", "list").split()), poll=2)
        self.step("mirror", "status")
        self.step("group", "list")

    def dry_run(self) -> None:
        self.step("mirror", "promote", "--pattern", PATTERN, "--dry-run")
        expect_same("states", [t["state"] for t in self.mirrors()], ["mirroring"] * len(TOPICS))

    def promote(self) -> None:
        for app in self.apps:
            app.stop()
            self.kafka.cli("acl", "remove", f"--allow-principal=User:{app.user}", "--operation=write")
        self.step("mirror", "remove-pattern", PATTERN, "--source", "old")
        self.step("mirror", "promote", "--pattern", PATTERN, "--timeout", f"{TIMEOUT}s")
        expect_same("promoted topics", [t["name"] for t in self.mirrors() if t["state"] == "promoted"], TOPICS)

    def continue_on_seedlog(self, app: Application) -> None:
        app.start(self.seedlog)
        app.check_ledger()

    def check_seedlog(self) -> None:
        for node in self.seedlog.nodes:
            node.await_health()
            expect("-secret-of-" not in (node.directory / "broker.log").read_text(), f"node {node.id} has logged a password")
