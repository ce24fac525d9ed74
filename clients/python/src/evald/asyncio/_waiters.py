"""Wakes the waiters of semaphores when their turn has come. Those of one semaphore share a connection."""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any

from redis.asyncio import ConnectionPool, Redis

from evald._log import Log
from evald.asyncio._tasks import Event, Flight, happens, pause
from evald.asyncio._wake import ERROR_PAUSE, Listener

MAX_LISTENERS = 16
"""The most connections. The waiters of further semaphores only poll."""
BLOCK = 0.25
"""How many seconds one XREAD blocks, and so how long a connection outlasts its last waiter."""


class Waiters:
    def __init__(self, client: Any, prefix: str, log: Log) -> None:
        self._client, self._prefix, self._log = client, prefix, log
        self._guard = threading.Lock()
        self._alarms: dict[str, dict[str, Event]] = {}  # by stream and token
        self._listening: set[str] = set()
        self._flight = Flight()

    @contextmanager
    def join(self, key: str, token: str) -> Iterator[Callable[[float], Awaitable[None]]]:
        """Adds a waiter before its first attempt, so that it misses no entry. Gives a pause that its turn ends."""
        alarm = Event()

        async def wait(ms: float) -> None:
            self._start(key)
            await happens(alarm, ms)
            alarm.clear()

        with self._guard:
            self._alarms.setdefault(key, {})[token] = alarm
        try:
            yield wait
        finally:
            with self._guard:
                del self._alarms[key][token]
                if not self._alarms[key]:
                    del self._alarms[key]

    def _start(self, key: str) -> None:
        with self._guard:
            if key in self._listening or len(self._listening) >= MAX_LISTENERS:
                return
            self._listening.add(key)
        try:
            self._flight.start(lambda: self._listen(key))
        except RuntimeError:  # no thread can start
            self._listening.discard(key)

    async def _listen(self, key: str) -> None:
        # Blocked reads must not take the connections with which holders renew and release.
        shared = getattr(self._client, "connection_pool", None)
        pool = shared and ConnectionPool(connection_class=shared.connection_class, **shared.connection_kwargs)
        try:
            client = Redis(connection_pool=pool) if pool else self._client
            listener = Listener(client, self._prefix, key, self._log, BLOCK)
            while key in self._alarms:
                try:
                    self._wake(key, await listener.read())
                except Exception as error:
                    if key in self._alarms:
                        self._log.failure("a semaphore's waiters cannot be woken and check at intervals", error)
                        await pause(ERROR_PAUSE)
        finally:
            self._listening.discard(key)
            if pool:
                await pool.disconnect()

    def _wake(self, key: str, texts: list[str]) -> None:
        alarms = self._alarms.get(key, {})
        for token in " ".join(texts).split():
            if alarm := alarms.get(token):
                alarm.set()
