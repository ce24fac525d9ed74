"""Tells an outage from a backlog, for all guarded requests of an Evald. The other clients follow the same rules.

A rate limit check is in an outage after its timeout has passed without a sign of life. That is a reply to an earlier
request, which shows that the queue ahead of it moves, or a reply for the same id. Other replies do not count: they may
come from another shard. Time in which the process or its event loop was stalled does not count either.
"""

from __future__ import annotations

import math
import threading
import time
from collections import OrderedDict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Literal, Protocol

TICK_INTERVAL = 0.01
MAX_TICK = 0.025
"""A longer gap between two ticks, in seconds, is a stall."""
MIN_TICKS = 6
"""A request needs up to four turns of the event loop to find the pool full, and a slow loop ticks in every turn."""
MAX_BACKLOG = 10
"""A check waits this many timeouts for a server that answers others."""
OUTAGE_MEMORY = 10.0
"""For so many seconds a full pool is blamed on an unanswered request, which may still hold its connection."""
FULL_MEMORY = 10.0
"""For so many seconds silence is blamed on maxclients. Drivers wait for seconds before they connect again."""


class Ticker(Protocol):
    def alive(self) -> bool: ...


@dataclass(eq=False)
class Waiter:
    """One guarded request. `notify` is called after `verdict`, `parked` or `probe_due` has changed."""

    timeout: float
    id: str | None
    """Set for a rate limit check. Other requests have a fixed deadline."""
    notify: Callable[[], None]

    verdict: Literal["silent", "overloaded"] | None = None
    parked: bool = False
    probe_due: bool = False

    serial: int = 0
    ticks: int = 0
    """The number of ticks since `sends_from`."""
    # The times are those of Watchdog._now.
    started: float = 0
    heard: float = 0
    sends_from: float = 0
    probed: float = -math.inf
    lost_at: float = math.inf


class Watchdog:
    """Safe for threads. Its ticker runs only while requests wait."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiters: dict[Waiter, None] = {}  # oldest first
        self._parked: OrderedDict[Waiter, None] = OrderedDict()  # waiting for room in the pool
        self._serial = 0
        self._ticker: Ticker | None = None
        self._ticked = 0.0
        self._elapsed = 0.0  # until _ticked, without stalls
        # The replies since the last tick.
        self._answered_ids: set[str] = set()
        self._oldest_answered = math.inf
        # The last reply, and the last outage that a request with a connection met.
        self._replied = self._unanswered = -math.inf
        self._backlog_until = -math.inf  # see _shed and server_full
        self._abandoned_done: Callable[[], bool] = lambda: True

    def add(self, waiter: Waiter, start: Callable[[float, Callable[[], bool]], Ticker]) -> None:
        with self._lock:
            if not self._ticker or not self._ticker.alive():
                self._ticker, self._ticked = None, time.monotonic()
                with suppress(RuntimeError):  # without threads, requests run in their callers
                    self._ticker = start(TICK_INTERVAL, self._tick)
            self._serial += 1
            waiter.serial = self._serial
            waiter.started = waiter.heard = waiter.sends_from = self._now()
            self._waiters[waiter] = None

    def remove(self, waiter: Waiter) -> None:
        with self._lock:
            self._waiters.pop(waiter, None)
            self._parked.pop(waiter, None)

    def answered(self, waiter: Waiter) -> None:
        """Records a reply to a request or its probe. A connection is then free."""
        with self._lock:
            self._replied = time.monotonic()
            self._oldest_answered = min(self._oldest_answered, waiter.serial)
            if waiter.id is not None:
                self._answered_ids.add(waiter.id)
            self._unpark()

    def refused(self) -> None:
        """Records that a request met an outage at once. Its connection is then free."""
        with self._lock:
            self._unanswered = time.monotonic()
            self._unpark()

    def progress(self) -> None:
        """Records a reply after which a call starts again, such as "Function not found". It counts for all requests."""
        with self._lock:
            self._oldest_answered = 0

    def server_full(self) -> None:
        """Records that the server is at maxclients. It is alive, so for a while its silence shows no outage."""
        with self._lock:
            self._backlog_until = max(self._backlog_until, time.monotonic() + FULL_MEMORY)

    def is_backlogged(self) -> bool:
        return time.monotonic() < self._backlog_until

    def park(self, waiter: Waiter) -> None:
        """Sets `parked` until the request should try the pool again."""
        with self._lock:
            if not self._ticker:
                waiter.verdict = "silent" if waiter.id is None else "overloaded"
            waiter.parked = True
            self._parked[waiter] = None

    def lose(self, waiter: Waiter, *, timed_out: bool) -> None:
        """Records that a request will get no reply.

        The next reply for its id shows that there is no outage. So does a timeout of redis-py if replies were
        arriving for most of that time. The server may stall briefly just as it expires.
        """
        with self._lock:
            waiter.lost_at = self._now()
            answering, silence = waiter.heard - waiter.started, waiter.lost_at - waiter.heard
            if (timed_out and answering > 0 and silence <= max(2 * MAX_TICK, answering)) or not self._ticker:
                waiter.verdict = self._shed(waiter)

    def abandon(self, done: Callable[[], bool]) -> None:
        """Records an unanswered request. Without a socket_timeout its thread may hold the connection for ever."""
        self._abandoned_done = done

    def _shed(self, waiter: Waiter) -> Literal["overloaded"]:
        """Gives up on a request although the server answers.

        The server still works through such requests, and their replies go unseen, so for a while its silence shows no
        outage.
        """
        self._backlog_until = max(self._backlog_until, time.monotonic() + MAX_BACKLOG * waiter.timeout)
        return "overloaded"

    def _now(self) -> float:
        return self._elapsed + min(time.monotonic() - self._ticked, MAX_TICK)

    def _unpark(self) -> None:
        if self._parked:
            waiter, _ = self._parked.popitem(last=False)
            waiter.parked, waiter.sends_from, waiter.ticks = False, self._now(), 0
            waiter.notify()

    def _tick(self) -> bool:
        with self._lock:
            previous, now = self._elapsed, self._now()
            self._elapsed, self._ticked = now, time.monotonic()
            suspect = None  # at most one probe starts per tick
            seen: set[str] = set()
            for waiter in self._waiters:
                if waiter.verdict:
                    continue
                waiter.ticks += 1
                id = waiter.id
                if id is not None and (id in self._answered_ids or self._oldest_answered < waiter.serial):
                    waiter.heard = now
                waiter.verdict = self._verdict(waiter, previous)
                if waiter.verdict:
                    waiter.notify()
                elif id is not None and not suspect and not waiter.parked and id not in seen:
                    if waiter.lost_at == math.inf and now - waiter.heard < waiter.timeout / 2:
                        continue
                    seen.add(id)
                    if now - waiter.probed >= waiter.timeout / 4:
                        suspect = waiter
            if suspect:
                suspect.probed, suspect.probe_due = now, True
                suspect.notify()
            self._answered_ids.clear()
            self._oldest_answered = math.inf
            self._unpark()  # other users of the pool free connections too
            if not self._waiters:
                self._ticker = None
            return bool(self._waiters)

    def _verdict(self, waiter: Waiter, previous: float) -> Literal["silent", "overloaded"] | None:
        """Returns why a request must stop waiting, if it must. `previous` is the time of the tick before this one."""
        silence = self._elapsed - waiter.heard
        if waiter.lost_at < previous and waiter.id in self._answered_ids:
            return "overloaded"
        if silence < waiter.timeout:
            return self._shed(waiter) if self._elapsed - waiter.started >= MAX_BACKLOG * waiter.timeout else None
        if waiter.id is not None and self._ticked < self._backlog_until:
            return "overloaded"
        if not waiter.parked and self._elapsed - waiter.sends_from >= waiter.timeout / 2:
            if waiter.id is not None and waiter.ticks < MIN_TICKS:
                return None
            self._unanswered = self._ticked
            return "silent"
        # It has no connection, so only other requests can show an outage.
        recent = self._unanswered > self._replied or self._ticked - self._unanswered < OUTAGE_MEMORY
        if waiter.id is None or recent or not self._abandoned_done():
            return "silent"
        return "overloaded" if silence >= 2 * waiter.timeout else None
