"""The rows of the table: which node has which fault, and how the topics are replicated."""

from dataclasses import dataclass, replace
from typing import Literal

import degraded_faults as faults

# A follower is the last replica of each partition, and a successor is the second. The active controller also leads the
# partitions if it is the sick node. Otherwise it is neither their leader nor sick.
Role = Literal["follower", "successor", "leader", "controller"]


@dataclass(frozen=True)
class Row:
    name: str
    fault: faults.Fault
    sick: Role = "follower"
    replicas: int = 3
    min_isr: int = 2

    @property
    def nodes(self) -> int:
        """All nodes are brokers and voters."""
        return max(3, self.replicas)

    def replicated(self, replicas: int, min_isr: int) -> "Row":
        return replace(self, name=f"{self.name}-rf{replicas}-min{min_isr}", replicas=replicas, min_isr=min_isr)


def sick(role: Role, fault: faults.Fault) -> Row:
    return Row(f"{role}-{fault.__name__.replace('_', '-')}", fault, role)


COMMON = [faults.dead, faults.paused, faults.cut_off, faults.slow_link, faults.trickling_link, faults.slow_disk, faults.full_disk]
ROWS = {row.name: row for row in [
    Row("healthy", faults.healthy),
    *(sick("follower", fault) for fault in [*COMMON, faults.saturated_disk]),
    *(sick("leader", fault) for fault in [*COMMON, faults.saturated_disk, faults.trickling_listener, faults.crash_loop]),
    *(sick("controller", fault) for fault in COMMON),
    Row("cold-start-missing", faults.cold_start_missing),
    Row("cold-start-late", faults.cold_start_late),
    Row("stop-beside-slow-follower", faults.stop_beside_slow),
    Row("stop-beside-slow-successor", faults.stop_beside_slow, "successor"),
    Row("stop-beside-paused-follower", faults.stop_beside_paused).replicated(5, 3),  # three nodes would lose their quorum
    sick("follower", faults.dead).replicated(3, 3),
    sick("follower", faults.slow_link).replicated(3, 3),
    sick("follower", faults.slow_link).replicated(2, 1),
    sick("leader", faults.dead).replicated(2, 2),
    sick("leader", faults.paused).replicated(2, 1),
    sick("leader", faults.trickling_listener).replicated(3, 1),
]}
