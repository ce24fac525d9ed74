"""Warnings, which go to the logger "evald"."""

from __future__ import annotations

import logging
import math
import time

from evald._capacity import Capacity
from evald._local import LocalCounts
from evald._watchdog import Watchdog

logger = logging.getLogger("evald")

INTERVAL = 10.0
"""The same failure is logged at most once in so many seconds."""


class Log:
    """The warnings of one Evald, the watchdog that finds its outages, and its local rate limit counts."""

    def __init__(self, client: object = None) -> None:
        self.watchdog = Watchdog()
        self.capacity = Capacity(client)
        self.local_counts = LocalCounts()
        self._failures: dict[str, float] = {}

    def failure(self, message: str, error: BaseException | str) -> None:
        now = time.monotonic()
        if now - self._failures.get(message, -math.inf) >= INTERVAL:
            self._failures[message] = now
            reason = error if isinstance(error, str) else f"{type(error).__name__}: {error}"
            logger.warning("evald: %s: %s", message, reason)
