"""Where Seedlog is worse than a reference on purpose.

A price belongs here only if the section of the manual that it names says what clients pay, and what that buys.
"""

from degraded_verdict import Price

PRICES: list[Price] = []
