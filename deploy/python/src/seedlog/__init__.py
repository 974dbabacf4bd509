"""A Kafka-compatible cluster with faults, for tests."""

from ._cluster import Cluster, Finding, Moment, Report, Rule, Trap
from ._process import SeedlogError, binary_path
from ._records import Message, Position, Record
from ._security import Acl

__all__ = [
    "Acl",
    "Cluster",
    "Finding",
    "Message",
    "Moment",
    "Position",
    "Record",
    "Report",
    "Rule",
    "SeedlogError",
    "Trap",
    "binary_path",
]
