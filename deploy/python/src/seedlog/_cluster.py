"""The calls of a test. The binary has the defaults and checks the values, so None leaves a choice to it."""

from __future__ import annotations

import atexit
import os
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ._process import FixtureProcess, SeedlogError

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

Settings = Mapping[str, str | int | float | bool]
Step = Literal["fetched", "sending", "stored", "committing", "committed"]
File = str | os.PathLike[str]

# The clusters with an expectation that nothing has checked yet.
unchecked: set[Cluster] = set()


@atexit.register
def warn_of_unchecked() -> None:
    if unchecked:
        print("seedlog: an expectation was never checked; use `with Cluster()`, or call stop()", file=sys.stderr)


class Requests(TypedDict, total=False):
    """Narrows a rule to a topic or a client. With `count`, the rule ends after that many requests."""

    topic: str
    client_id: str
    count: int


@dataclass(frozen=True)
class Finding:
    """A mistake of a client. An example of its kind is `duplicate-records`."""

    kind: str
    client_id: str
    problem: str
    remedy: str


@dataclass(frozen=True)
class Report:
    """The mistakes that the brokers saw, and what they could not check."""

    findings: list[Finding]
    not_checked: list[str]
    text: str = field(repr=False)

    def __str__(self) -> str:
        return self.text


class Rule:
    """A fault that applies to matching requests."""

    def __init__(self, cluster: Cluster, result: dict[str, Any]) -> None:
        self._cluster, self._id = cluster, result["rule"]

    def hits(self) -> int:
        """Returns how often the rule has applied."""
        return int(self._cluster.command("rule_hits", rule=self._id)["hits"])

    def remove(self) -> None:
        """Ends the rule."""
        self._cluster.command("remove_rule", rule=self._id)


@dataclass(frozen=True)
class Moment:
    """The step at which a trap holds a client."""

    step: Step
    client_id: str
    topic: str
    partition: int
    from_offset: int
    to_offset: int


class Trap:
    """Holds a client at one step of its work, so that the test can crash the application exactly there."""

    def __init__(self, cluster: Cluster, result: dict[str, Any]) -> None:
        self._cluster, self._id = cluster, result["trap"]

    def wait(self, timeout: float = 60) -> Moment:
        """Waits until the trap holds a client. Other calls to the cluster wait meanwhile."""
        held = self._cluster.command("await_trap", trap=self._id, timeout_ms=round(timeout * 1000))
        return Moment(held["step"], held["client_id"], held["topic"], held["partition"], held["from"], held["to"])

    def release(self) -> None:
        """Lets the client go on, and ends the trap."""
        self._cluster.command("release_trap", trap=self._id)

    def cut(self) -> None:
        """Closes the client's connection, and ends the trap."""
        self._cluster.command("cut_trap", trap=self._id)


class Cluster:
    """Starts one or three nodes in memory. Use it in a `with` statement, or call `stop`.

    `settings` are broker settings, and `apply` names files for `seedlog apply`. If the start or a call takes
    longer than `timeout`, the cluster is killed. All durations are in seconds, and node IDs begin at 1.
    """

    def __init__(
        self,
        nodes: int = 1,
        *,
        settings: Settings | None = None,
        apply: File | Sequence[File] = (),
        schema_registry: bool = False,
        memory_mb: int | None = None,
        timeout: float = 180,
    ) -> None:
        __tracebackhide__ = True
        files = [apply] if isinstance(apply, str | os.PathLike) else apply
        flags = [f"--nodes={nodes}", *(f"--apply={os.fspath(file)}" for file in files)]
        for name, value in (settings or {}).items():
            flags.append(f"--set={name}={str(value).lower() if isinstance(value, bool) else value}")
        if schema_registry:
            flags.append("--schema-registry")
        if memory_mb is not None:
            flags.append(f"--memory-mb={memory_mb}")
        self._process = FixtureProcess(flags, timeout)
        self._judged = False  # whether the current test has had its verdict
        self._explanation = ""  # the text of a verdict that has passed, in case the test fails later
        self.bootstrap_servers: str = self._process.greeting["bootstrap_servers"]
        self.schema_registry_url: str | None = self._process.greeting["schema_registry_url"]
        self.pid: int = self._process.pid

    def __repr__(self) -> str:
        return f"<seedlog.Cluster {self.bootstrap_servers}>"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: object) -> None:
        __tracebackhide__ = True
        try:
            if error is not None and (text := self._explain_failure()):
                print(text, file=sys.stderr)
        finally:
            self.stop()

    def stop(self) -> None:
        """Ends the cluster. Raises AssertionError if an expectation does not hold or a node has failed."""
        __tracebackhide__ = True
        try:
            self._judge()
        finally:
            unchecked.discard(self)
            self._process.close()

    def reset(self) -> None:
        """Checks as `stop` does, and then removes all faults and expectations for the next test. Topics stay."""
        __tracebackhide__ = True
        try:
            self._judge()
        finally:
            self.command("reset")

    def _judge(self) -> None:
        __tracebackhide__ = True
        if self._judged or self._process.interrupted:
            return
        self._judged = True
        verdict = self.command("end_test")
        if not verdict["passed"]:
            raise AssertionError(verdict["text"])
        self._explanation = verdict["text"]

    def _explain_failure(self) -> str:
        """Ends a test that has failed by itself. It raises nothing that would hide that failure."""
        if self._judged or self._process.interrupted:
            text, self._explanation = self._explanation, ""
            return text
        self._judged = True
        try:
            return str(self.command("end_test", failed=True)["text"])
        except SeedlogError as error:
            return str(error)

    def command(self, name: str, /, **fields: Any) -> dict[str, Any]:
        """Sends any command of the fixture protocol, and returns its result."""
        __tracebackhide__ = True
        if name in ("end_test", "report"):
            unchecked.discard(self)
        result = self._process.call(name, fields)
        if name == "expect":
            unchecked.add(self)
        if name in ("expect", "reset"):
            self._judged, self._explanation = False, ""
        return result

    def create_topic(
        self,
        topic: str,
        *,
        partitions: int | None = None,
        replicas: int | None = None,
        settings: Settings | None = None,
    ) -> None:
        """Creates a topic, and waits until its partitions have leaders."""
        self.command(
            "create_topic", topic=topic, partitions=partitions, replicas=replicas, settings=dict(settings or {})
        )

    def delete_topic(self, topic: str) -> None:
        """Deletes a topic."""
        self.command("delete_topic", topic=topic)

    def leader(self, topic: str, partition: int = 0) -> int:
        """Returns the node that leads a partition, after a failover that is under way."""
        return int(self.command("leader", topic=topic, partition=partition)["node"])

    def move_leader(self, topic: str, partition: int, to: int) -> None:
        """Makes a node the leader of a partition."""
        self.command("move_leader", topic=topic, partition=partition, to=to)

    def group_coordinator(self, group: str) -> int:
        """Returns the node that coordinates a group."""
        return int(self.command("group_coordinator", group=group)["node"])

    def move_group_coordinator(self, group: str, to: int) -> None:
        """Makes a node the coordinator of a group."""
        self.command("move_group_coordinator", group=group, to=to)

    def transaction_coordinator(self, transactional_id: str) -> int:
        """Returns the node that coordinates a transactional ID."""
        return int(self.command("transaction_coordinator", transactional_id=transactional_id)["node"])

    def move_transaction_coordinator(self, transactional_id: str, to: int) -> None:
        """Makes a node the coordinator of a transactional ID."""
        self.command("move_transaction_coordinator", transactional_id=transactional_id, to=to)

    def kill(self, node: int) -> None:
        """Ends a node as SIGKILL does."""
        self.command("kill", node=node)

    def power_off(self, node: int) -> None:
        """Kills a node, whose disk also loses what was not synced."""
        self.command("power_off", node=node)

    def stop_node(self, node: int) -> None:
        """Stops a node cleanly."""
        self.command("stop", node=node)

    def start_node(self, node: int) -> None:
        """Starts a stopped or killed node, and waits until it serves."""
        self.command("start", node=node)

    def restart_node(self, node: int) -> None:
        """Stops a node cleanly, and starts it again."""
        self.command("restart", node=node)

    def pause(self, node: int) -> None:
        """Freezes a node as SIGSTOP does."""
        self.command("pause", node=node)

    def resume(self, node: int) -> None:
        """Lets a paused node continue."""
        self.command("resume", node=node)

    def isolate(self, node: int) -> None:
        """Cuts a node off from the other nodes. Clients still reach it."""
        self.command("isolate", node=node)

    def heal(self) -> None:
        """Reconnects all isolated nodes."""
        self.command("heal")

    def drop_responses(self, api: str, **requests: Unpack[Requests]) -> Rule:
        """Closes the connection after a request, such as `Produce`, has taken effect."""
        return Rule(self, self.command("drop_responses", api=api, **requests))

    def delay_responses(self, api: str, delay: float, **requests: Unpack[Requests]) -> Rule:
        """Delays responses by `delay` seconds."""
        return Rule(self, self.command("delay_responses", api=api, delay_ms=round(delay * 1000), **requests))

    def fail_responses(self, api: str, error: str, **requests: Unpack[Requests]) -> Rule:
        """Responds with an error, such as `REQUEST_TIMED_OUT`, after the request has taken effect."""
        return Rule(self, self.command("fail_responses", api=api, error=error, **requests))

    def refuse_sends(self, *, error: str | None = None, **requests: Unpack[Requests]) -> Rule:
        """Fails sends without storing their records. Clients do not retry the default error."""
        return Rule(self, self.command("refuse_sends", error=error, **requests))

    def abort_transactions(self, **requests: Unpack[Requests]) -> Rule:
        """Fails transactional sends so that their transactions must abort."""
        return Rule(self, self.command("abort_transactions", **requests))

    def hold_at(self, step: Step, *, topic: str | None = None, client_id: str | None = None, skip: int = 0) -> Trap:
        """Sets a trap for the first matching step after `skip` others."""
        return Trap(self, self.command("hold_at", step=step, topic=topic, client_id=client_id, skip=skip))

    def start_chaos(self, seed: int, *, faults: Sequence[str] | None = None, interval: float | None = None) -> None:
        """Injects a seeded sequence of faults, with a mean pause of `interval` seconds."""
        interval_ms = None if interval is None else round(interval * 1000)
        self.command("start_chaos", seed=seed, faults=faults, interval_ms=interval_ms)

    def stop_chaos(self) -> int:
        """Ends chaos, and returns the number of its faults."""
        return int(self.command("stop_chaos")["faults"])

    def expect_at_least_once(self, input: str, *outputs: str, match: str | None = None, ordered: bool = False) -> None:
        """Fails the test at its end unless each record of the input topic is in one of the outputs.

        `match` identifies a record: `key`, which is the default, `value`, `header=NAME`, `json=PATH` or `key-json=PATH`.
        `ordered` also expects the records of each key in their order.
        """
        self.command("expect", guarantee="at-least-once", input=input, outputs=outputs, match=match, ordered=ordered)

    def expect_exactly_once(self, input: str, *outputs: str, match: str | None = None, ordered: bool = False) -> None:
        """As `expect_at_least_once`, and also fails the test if the outputs repeat a record."""
        self.command("expect", guarantee="exactly-once", input=input, outputs=outputs, match=match, ordered=ordered)

    def note_crash(self) -> None:
        """Says that the test has crashed the application, whose unfinished work is then no finding."""
        self.command("note_crash")

    def report(self) -> Report:
        """Returns the findings. A broken expectation among them is now the caller's to assert on."""
        result = self.command("report")
        findings = [Finding(f["kind"], f["client_id"], f["problem"], f["remedy"]) for f in result["findings"]]
        return Report(findings, result["not_checked"], result["text"])

    def diagnostics(self) -> str:
        """Returns the faults and the brokers' errors so far."""
        return str(self.command("diagnostics")["text"])
