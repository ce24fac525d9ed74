"""Checks a limit without a server, by the bounds of the functions."""

from __future__ import annotations

import math
from typing import Literal

from evald.values import GCRA, FixedWindow, Limit, SlidingCounter, SlidingLog, TokenBucket, ms

Algorithm = Literal["fixed", "sliding_log", "sliding_counter", "token_bucket", "gcra"]

MAX_UNITS = 10**9
MAX_MS = 315_360_000_000  # ten years


def validate(limit: Limit) -> Algorithm:
    """Returns the name of the limit's algorithm, or raises ValueError."""
    if isinstance(limit, GCRA):
        period = _within("period in ms", ms(limit.period), MAX_MS)
        burst = _within("burst", limit.burst, MAX_UNITS)
        count = _within("count", limit.count, min(MAX_UNITS, period * 1000))
        _within("the time in us for the burst to drain", burst * math.ceil(period * 1000 / count), MAX_MS * 1000)
        return "gcra"
    if isinstance(limit, TokenBucket):
        steps = math.ceil(_within("capacity", limit.capacity, MAX_UNITS) / _within("refill", limit.refill, MAX_UNITS))
        interval = _within("interval in ms", ms(limit.interval), MAX_MS)
        _within("the time in ms for the bucket to fill", steps * interval, MAX_MS)
        return "token_bucket"
    if not isinstance(limit, (FixedWindow, SlidingLog, SlidingCounter)):
        raise TypeError("a limit is a GCRA, FixedWindow, SlidingLog, SlidingCounter or TokenBucket")
    units = _within("limit", limit.limit, 10_000 if isinstance(limit, SlidingLog) else MAX_UNITS)
    window = _within("window in ms", ms(limit.window), MAX_MS)
    if isinstance(limit, SlidingCounter):
        _within("limit times window", units * window, 2**50)
        return "sliding_counter"
    return "sliding_log" if isinstance(limit, SlidingLog) else "fixed"


def describe(limit: Limit) -> tuple[tuple[int, int, int], int, float]:
    """The parameters of rl_peek, the units that a limit admits at once, and the ms in which it regains them all."""
    if isinstance(limit, GCRA):
        burst, count, period = int(limit.burst), int(limit.count), ms(limit.period)
        return (burst - 1, count, period), burst, burst * period / count
    if isinstance(limit, TokenBucket):
        capacity, refill, interval = int(limit.capacity), int(limit.refill), ms(limit.interval)
        return (capacity, refill, interval), capacity, math.ceil(capacity / refill) * interval
    units, window = int(limit.limit), ms(limit.window)
    return (units, window, int(isinstance(limit, FixedWindow) and limit.aligned)), units, window


def _within(name: str, value: float, most: int) -> int:
    number = float(value)  # the server also takes digits, as from an environment variable
    if not (1 <= number <= most and number.is_integer()):
        raise ValueError(f"invalid limit: {name} must be from 1 to {most}, without a fraction")
    return int(number)
