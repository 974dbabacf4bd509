"""Refuses the arguments that formatting or arithmetic would turn into other data. The binary checks all others."""

import os
from collections.abc import Iterable, Mapping
from numbers import Number
from typing import Any


def wrong_type(name: str, expected: str, value: object) -> TypeError:
    return TypeError(f"{name} must be {expected}, not {type(value).__name__}")


def string(name: str, value: object) -> str:
    if not isinstance(value, str):
        raise wrong_type(name, "a str", value)
    return str.__str__(value)  # formatting a member of a (str, Enum) class would give its name


def strings(name: str, values: str | Iterable[str]) -> list[str]:
    """Takes one string or several. A string would otherwise count as its letters."""
    if isinstance(values, Mapping | bytes) or not isinstance(values, Iterable):
        raise wrong_type(name, "a str or a list of them", values)
    return [string(name, value) for value in ([values] if isinstance(values, str) else values)]


def switch(name: str, value: object) -> bool:
    if value not in (True, False, None):
        raise wrong_type(name, "True or False", value)
    return bool(value)


def scalar(name: str, value: object) -> str:
    """Returns the text of a flag or a setting."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, Number):
        return format(value)
    if isinstance(value, str):
        return string(name, value)
    raise wrong_type(name, "a str, a number or a bool", value)


def pairs(name: str, values: object) -> list[tuple[str, Any]]:
    """Takes a mapping or a list of pairs. Unpacking alone would also split a string of two letters."""
    if values is None:
        return []
    items = values.items() if isinstance(values, Mapping) else values
    if isinstance(items, str | bytes) or not isinstance(items, Iterable):
        raise wrong_type(name, "a dict", values)

    checked = []
    for item in items:
        if not isinstance(item, tuple | list) or len(item) != 2:
            raise wrong_type(f"an item of {name}", "a pair of a name and a value", item)
        checked.append((string(f"a name in {name}", item[0]), item[1]))
    return checked


def seconds(value: float) -> float:
    if isinstance(value, bool) or not hasattr(value, "__float__"):
        raise wrong_type("a duration", "a number of seconds", value)
    return float(value)


def milliseconds(duration: float) -> int:
    return round(seconds(duration) * 1000)


def required(name: str, number: int | None) -> int:
    """Refuses None, which the protocol takes for a default, such as all nodes or partition 0."""
    if number is None:
        raise wrong_type(name, "an int", number)
    return number
