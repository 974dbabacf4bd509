"""A test for kill_runner.py."""

import time
from pathlib import Path

from seedlog import Cluster


def test_hangs(seedlog_cluster: Cluster) -> None:
    Path(f"{seedlog_cluster.pid}.pid").touch()
    time.sleep(600)
