"""Warnings, which go to the logger "evald"."""

from __future__ import annotations

import logging
import math
import time
from collections import Counter

from evald._capacity import Capacity
from evald._watchdog import Watchdog

logger = logging.getLogger("evald")

INTERVAL = 10.0
"""The same failure is logged at most once in so many seconds."""


class Log:
    """The warnings of one Evald, and the watchdog that finds its outages."""

    def __init__(self, client: object = None) -> None:
        self.watchdog = Watchdog()
        self.capacity = Capacity(client)
        self._instances: Counter[str] = Counter()
        self._failures: dict[str, float] = {}

    def instance(self, kind: str, name: str | None) -> None:
        """Counts an instance without a name, and warns about the second of its kind."""
        if name:
            return
        self._instances[kind] += 1
        if self._instances[kind] == 2:
            logger.warning(
                'evald: a second %s without a name shares its keys with the first; give each a name with name="..."',
                kind,
            )

    def failure(self, message: str, error: BaseException | str) -> None:
        now = time.monotonic()
        if now - self._failures.get(message, -math.inf) >= INTERVAL:
            self._failures[message] = now
            reason = error if isinstance(error, str) else f"{type(error).__name__}: {error}"
            logger.warning("evald: %s: %s", message, reason)
