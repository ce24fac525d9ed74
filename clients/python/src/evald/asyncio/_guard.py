"""Bounds the wait for the server where the caller can do without it: in middleware and caches."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from redis import exceptions

from evald._log import Log
from evald._watchdog import Waiter
from evald.asyncio._tasks import Event, Job, Ticker, outcome
from evald.functions import UnknownOutcomeError, _sheddable
from evald.values import Time, ms

T = TypeVar("T")

MAX_TIMEOUTS = 3
"""After so many timeouts without a reply in between, one request is sent per interval. Abandoned ones would pile up."""
PROBE_INTERVAL = 1.0
PROBE_WINDOW = 0.1
"""If no request comes so soon after a probe is due, the breaker closes: its evidence is too old to let a burst pass."""

# redis-py replaces some error codes by classes, depending on its version.
_UNAVAILABLE = re.compile(
    r"(ReadOnly|Cluster(Down)?|TryAgain|MasterDown|OutOfMemory|Moved|SlotNotCovered)Error: "
    r"|RedisClusterException: Redis Cluster cannot be connected"
    r"|ResponseError: (CLUSTERDOWN|TRYAGAIN|MASTERDOWN|NOREPLICAS|BUSY|OOM|MISCONF|NOCALLID|MOVED) "
)
_NOT_WRITABLE = re.compile(r"(ReadOnly|Moved)Error: |ResponseError: (MOVED|NOREPLICAS) ")
# Older versions of redis-py have no class for a full pool. Error 24 is EMFILE.
_POOL_FULL = re.compile(r"Too many connections|No connection available|Error 24 |\[Errno 24\]")
_MAX_CLIENTS = "max number of clients"
# A new connection is "not ready" if the server has sent something unasked, such as its refusal at maxclients.
_DROPPED = re.compile(r"max number of clients|Connection (closed by server|not ready)|while (reading from|writing to) ")


class OverloadedError(Exception):
    """A rate limit could not be checked in time, although nothing shows an outage."""


class _TurnedAwayError(Exception):
    """A rate limit check was not sent because the server is at maxclients."""


def is_pool_full(error: BaseException) -> bool:
    """Whether a request was not sent because this process had no connection to spare."""
    if type(error).__name__ == "MaxConnectionsError":
        return True
    return isinstance(error, (exceptions.ConnectionError, OSError)) and bool(_POOL_FULL.match(str(error)))


def is_inconclusive(error: BaseException) -> bool:
    """Whether a burst can cause the error on a healthy server: a timeout of redis-py, or a dropped connection."""
    if isinstance(error, (UnknownOutcomeError, exceptions.TimeoutError)):
        return True
    return isinstance(error, exceptions.ConnectionError) and bool(_DROPPED.search(str(error)))


def is_full(error: BaseException) -> bool:
    """Whether the server has refused a write for lack of memory or disk space."""
    return type(error).__name__ == "OutOfMemoryError" or str(error).startswith(("OOM ", "MISCONF ", "NOCALLID "))


def refuses_writes(error: BaseException) -> bool:
    """Whether the server is full, is not the key's primary or lacks replicas."""
    return is_full(error) or bool(_NOT_WRITABLE.match(f"{type(error).__name__}: {error}"))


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

    async def run(
        self,
        request: Callable[[], Awaitable[T]],
        id: str | None = None,
        probe: Callable[[], Awaitable[object]] | None = None,
    ) -> T:
        """Makes a request. Its errors are raised, and logged if they are an outage.

        With `id` it is the request of a rate limit, which must not take a backlog for an outage: it raises
        OverloadedError instead. `probe` is then a request for the same id that changes nothing.
        """
        if probe and self._log.watchdog.is_backlogged():
            self._timeouts = 0  # the server is alive, so the breaker closes
        try:
            if not self._admit():
                raise exceptions.TimeoutError("the server did not reply in time")
            return await self._send(request, id, probe)
        except Exception as error:
            if isinstance(error, OverloadedError):
                self._log.failure(f"{self._message}, so requests get 503", error)
            elif is_outage(error):
                self._log.failure(self._message, error)
            raise

    def _admit(self) -> bool:
        if self._timeouts < MAX_TIMEOUTS:
            return True
        now = time.monotonic()
        if now < self._probe_at:
            return False
        if now - self._probe_at > PROBE_WINDOW:
            self._timeouts = MAX_TIMEOUTS - 1
        self._probe_at = now + PROBE_INTERVAL
        return True

    async def _send(
        self, request: Callable[[], Awaitable[T]], id: str | None, probe: Callable[[], Awaitable[object]] | None
    ) -> T:
        """Acts on the ends of its jobs and on the watchdog's decisions, which all set one event."""
        started, changed, watchdog = time.monotonic(), Event(), self._log.watchdog
        waiter = Waiter(self._seconds, id, changed.set)
        job: Job[T] | None = None
        probes: list[Job[Any]] = []
        inquiries: list[Job[bool]] = []
        failure: BaseException | None = None
        watchdog.add(waiter, Ticker)
        try:
            while True:
                changed.clear()
                for ended in [p for p in probes if p.done()]:
                    probes.remove(ended)
                    self._record(waiter, ended.error())
                if job and job.done():
                    error = job.error()
                    if error and (isinstance(error, _TurnedAwayError) or is_pool_full(error)):
                        watchdog.park(waiter)
                    elif error and probe and is_inconclusive(error):
                        failure = error
                        watchdog.lose(waiter, timed_out="Timeout" in str(error))
                    else:
                        if not self._record(waiter, error):
                            watchdog.refused()
                        return job.result()
                    job = None
                if waiter.verdict == "overloaded":
                    raise OverloadedError("too many requests are waiting for the server")
                if waiter.verdict:
                    self._count_timeout(started)
                    if job:
                        watchdog.abandon(job.done)
                    raise failure or exceptions.TimeoutError("the server did not reply in time")
                if not job and not failure and not waiter.parked:
                    job = Job((lambda: self._check(request)) if probe else request, changed.set)
                if probe and waiter.probe_due:
                    waiter.probe_due = False
                    probes.append(Job(probe, changed.set))
                    inquiries.append(Job(self._is_server_full, changed.set))
                await changed.wait()
        finally:
            watchdog.remove(waiter)
            for running in (job, *inquiries, *probes):
                if running:
                    running.cancel()

    async def _check(self, request: Callable[[], Awaitable[T]]) -> T:
        """Makes the request of a rate limit, and raises _TurnedAwayError if it can be sent again."""
        self._log.capacity.prefer_open_connections()
        outer = _sheddable.set(True)  # the watchdog must learn of redis-py's timeouts
        try:
            return await request()
        except Exception as error:
            if not is_outage(error) or is_pool_full(error):
                raise
            full = _MAX_CLIENTS in str(error)
            if full:
                self._log.watchdog.server_full()
            if isinstance(error, (UnknownOutcomeError, exceptions.TimeoutError, exceptions.ResponseError)):
                raise
            if full or await self._is_server_full():
                raise _TurnedAwayError from error
            raise
        finally:
            _sheddable.reset(outer)

    async def _is_server_full(self) -> bool:
        """Asks the server. Recent evidence counts too, because a connection may have become free since the refusal."""
        earlier = self._log.capacity.running()  # its "no" may only mean that it has timed out in a stall of the server
        if (earlier is not None and await outcome(earlier)) or await outcome(self._log.capacity.is_full()):
            self._log.watchdog.server_full()
        return self._log.watchdog.is_backlogged()

    def _record(self, waiter: Waiter, error: BaseException | None) -> bool:
        """Notes the end of a request or probe, and returns whether that was the server's reply."""
        if error and is_outage(error):
            return False
        self._timeouts, self._replied = 0, time.monotonic()
        self._log.watchdog.answered(waiter)
        return True

    def _count_timeout(self, started: float) -> None:
        if self._replied < started:  # else other shards reply
            self._timeouts += 1
            if self._timeouts == MAX_TIMEOUTS:
                self._probe_at = time.monotonic() + PROBE_INTERVAL
