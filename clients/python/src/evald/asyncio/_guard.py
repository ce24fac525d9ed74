"""Bounds the wait for the server where the caller can do without it: in middleware and caches."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

from redis import exceptions

from evald._log import Log
from evald.asyncio._tasks import within
from evald.values import Time, ms

T = TypeVar("T")

MAX_TIMEOUTS = 3
"""After so many timeouts without a reply in between, one request is sent per interval. Abandoned ones would pile up."""
PROBE_INTERVAL = 1.0

# redis-py replaces some error codes by classes, depending on its version.
_UNAVAILABLE = re.compile(
    r"(ReadOnly|Cluster(Down)?|TryAgain|MasterDown|OutOfMemory|Moved|SlotNotCovered)Error: "
    r"|RedisClusterException: Redis Cluster cannot be connected"
    r"|ResponseError: (CLUSTERDOWN|TRYAGAIN|MASTERDOWN|NOREPLICAS|BUSY|OOM|MISCONF|MOVED) "
)


def is_outage(error: BaseException) -> bool:
    """Whether the server is unreachable or temporarily cannot serve.

    Wrong arguments, passwords and permissions are no outage.
    """
    if isinstance(error, (exceptions.AuthenticationError, exceptions.AuthorizationError)):
        return False
    if isinstance(error, (exceptions.ConnectionError, exceptions.TimeoutError, OSError)):
        return True
    return bool(_UNAVAILABLE.match(f"{type(error).__name__}: {error}"))


class Guard:
    """Gives requests a deadline, acts as a circuit breaker, and logs outages.

    `message` says what failed and what happens instead.
    """

    def __init__(self, log: Log, message: str, timeout: Time) -> None:
        if ms(timeout) <= 0:
            raise ValueError("timeout must be positive")
        self._log, self._message, self._seconds = log, message, ms(timeout) / 1000
        self._timeouts, self._replied, self._probe_at = 0, -math.inf, 0.0

    async def run(self, request: Callable[[], Awaitable[T]]) -> T:
        """Makes a request. Its errors are raised, and logged if they are an outage."""
        try:
            return await self._send(request)
        except Exception as error:
            if is_outage(error):
                self._log.failure(self._message, error)
            raise

    async def _send(self, request: Callable[[], Awaitable[T]]) -> T:
        started = time.monotonic()
        if self._timeouts >= MAX_TIMEOUTS:
            if started < self._probe_at:
                raise exceptions.TimeoutError("the server did not reply in time")
            self._probe_at = started + PROBE_INTERVAL
        try:
            reply = await within(self._seconds, request)
        except Exception as error:
            if not is_outage(error):
                self._timeouts = 0
            elif isinstance(error, exceptions.TimeoutError) and self._replied < started:  # else other shards reply
                self._timeouts += 1
                if self._timeouts == MAX_TIMEOUTS:
                    self._probe_at = time.monotonic() + PROBE_INTERVAL
            raise
        self._timeouts, self._replied = 0, time.monotonic()
        return reply
