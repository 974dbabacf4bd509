"""A Kafka-compatible cluster with faults, for tests."""

from ._cluster import Cluster, Finding, Moment, Report, Rule, Trap
from ._process import SeedlogError, binary_path

__all__ = ["Cluster", "Finding", "Moment", "Report", "Rule", "SeedlogError", "Trap", "binary_path"]
