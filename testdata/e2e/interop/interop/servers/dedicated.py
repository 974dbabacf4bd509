"""A broker with three dedicated controllers, where each node's file has only the settings that its role reads."""

import re
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from world import CLUSTER_ID, HERE, free_ports, write_properties

from servers.nodes import Node

# The roles come from the settings reference, so that a wrong entry there fails a suite.
REFERENCE = (HERE.parents[2] / "docs" / "settings.md").read_text()
SOLE_READER: dict[str, str] = dict(re.findall(r"^\| `(\S+)` \|.*\| works on (broker|controller)s\b", REFERENCE, re.MULTILINE))


def reads(role: str, name: str) -> bool:
    """Reports whether a setting belongs in the file of a role. Both roles get the settings that only Kafka uses."""
    if name.startswith("listener.name."):
        return role == "broker" or name.startswith("listener.name.controller.")  # brokers connect to the controller listener
    if name == "log.flush.interval.messages":
        return True  # a CreateTopics response has the defaults of the controller's file, and Seedlog's own differs from Kafka's
    return SOLE_READER.get(name, role) == role


def restrict(node: Node, role: str) -> None:
    """Rewrites the file of a combined node for one role."""
    settings = dict(line.split("=", 1) for line in node.properties.read_text().splitlines())
    listeners = [entry for entry in settings["listeners"].split(",") if entry.startswith("CONTROLLER:") == (role == "controller")]
    settings |= {"process.roles": role, "listeners": ",".join(listeners)}
    if role == "controller" and node.binary is None:
        settings.pop("inter.broker.listener.name", None)  # with it, Kafka's controller demands the brokers' SASL settings too
    node.properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items() if reads(role, name)))


@contextmanager
def running_broker(directory: Path, binary: Path | None, settings: Iterable[str]) -> Iterator[Node]:
    """Starts broker 1 and the controllers 101 to 103, as Kafka if binary is None.

    The controllers listen on the three ports after the broker's, where go/differential looks for them.
    """
    broker, *controllers = nodes = [Node(directory, node_id, binary) for node_id in (1, 101, 102, 103)]
    broker.port = free_ports(len(nodes))
    broker.address = f"127.0.0.1:{broker.port}"
    for port, n in enumerate(controllers, broker.port + 1):
        n.controller = f"127.0.0.1:{port}"
    common = [
        "controller.quorum.voters=" + ",".join(f"{n.id}@{n.controller}" for n in controllers),
        "controller.quorum.fetch.timeout.ms=30000",  # a busy machine must not cause another election
        *settings,
    ]
    with ExitStack() as running:
        for n in reversed(nodes):  # the broker starts last, because it gives up if it cannot register in time
            write_properties(n, [f"node.id={n.id}", *common])
            restrict(n, "broker" if n is broker else "controller")
            n.format(CLUSTER_ID)
            n.spawn()
            running.callback(n.kill)
        broker.await_port()
        yield broker
