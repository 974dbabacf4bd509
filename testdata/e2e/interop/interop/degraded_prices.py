"""Where Seedlog is worse than a reference on purpose.

A price belongs here only if the section of the manual that it names says what clients pay, and what that buys.
"""

from degraded_verdict import Price

REFERENCES = ("kafka", "release")
TRICKLING_LEADERS = ("leader-trickling-link", "leader-trickling-listener", "leader-trickling-listener-rf3-min1", "controller-trickling-link")
SLOW_LEADERS = ("leader-slow-link", "controller-slow-link")
SLOW_SUCCESSOR = ("stop-beside-slow-successor",)
PLANNED_CHANGES = "durability.md#planned-leader-changes"

PRICES: list[Price] = [
    # A failover loses the records with acks=1 of the last seconds. The limit is 20 s of them.
    *(Price(TRICKLING_LEADERS, ("one",), "lost", reference, 80, "partial-failures.md#partial-failures") for reference in REFERENCES),
    # The last node starts 30 s late, and 0.9.0 waits for 60 s. The limit is what Kafka loses.
    Price(("cold-start-late",), ("one",), "lost", "release", 94, "durability.md#a-restart-of-the-whole-cluster"),
    # The link carries more records with acks=all, and the other clients wait behind them.
    *(Price(SLOW_LEADERS, ("transaction", "group"), "throughput", reference, 0, "limits.md#slow-links") for reference in REFERENCES),
    *(Price(SLOW_LEADERS, ("transaction",), "latency", reference, 25, "limits.md#slow-links") for reference in REFERENCES),
    # The references elect the slow replica. The limits are those of Kafka with that replica as a follower.
    *(Price(SLOW_SUCCESSOR, ("transaction",), "throughput", reference, 0.05, PLANNED_CHANGES) for reference in REFERENCES),
    *(Price(SLOW_SUCCESSOR, ("transaction",), "latency", reference, 15, PLANNED_CHANGES) for reference in REFERENCES),
    Price(SLOW_SUCCESSOR, ("all",), "latency", "release", 35, PLANNED_CHANGES),
]
