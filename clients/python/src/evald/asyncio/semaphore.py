from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from evald._keys import tagged
from evald.asyncio._locker import Attempt, Locker, Queueing
from evald.asyncio._waiters import Waiters
from evald.asyncio.lock import Acquiring, Lock
from evald.values import Time, ms

if TYPE_CHECKING:
    from evald import functions

HEARTBEAT = 1000
"""How many milliseconds a waiter keeps its place without another attempt."""


class Semaphore:
    """A fair semaphore, the same as `client.Semaphore` in Go. Permits renew themselves, and have fence 0."""

    def __init__(
        self, functions: functions.AsyncLock, name: str, max: int, ttl: Time, *, waiters: Waiters | None = None
    ) -> None:
        self.name = name
        self._functions, self._max, self._ttl = functions, max, ms(ttl)
        self._holders = tagged("sem", name)
        self._weights, self._wake = f"{self._holders}:weights", f"{self._holders}:wake"
        self._keys: dict[str, Any] = {p: f"{self._holders}:{p}" for p in ("weights", "queue", "alive", "wants")}
        self._join = partial(waiters.join, self._wake) if waiters else None

    async def try_acquire(self, weight: int = 1) -> Lock | None:
        """Takes `weight` permits, or returns None if too few are free. Those that waiters need are not."""
        return await self._locker(weight).try_acquire()

    def acquire(self, weight: int = 1, *, timeout: Time | None = None) -> Acquiring:
        """Waits for `weight` permits, as `Mutex.acquire` does for its lock. Waiters are served in order."""
        if weight > self._max:
            raise ValueError(f"weight {weight} exceeds the semaphore's {self._max} permits")
        return Acquiring(self._locker(weight).wait(timeout))

    async def in_use(self) -> int:
        """Returns how many permits are taken."""
        return (await self._functions.sem_inspect(holders=self._holders, weights=self._weights)).in_use

    def _locker(self, weight: int) -> Locker:
        if weight < 1:
            raise ValueError("weight must be at least 1")

        async def acquire(id: str, heartbeat: int = 0) -> Attempt:
            r = await self._functions.sem_acquire(
                holders=self._holders,
                **self._keys,
                id=id,
                max=self._max,
                weight=weight,
                lease=self._ttl,
                heartbeat=heartbeat,
            )
            return Attempt(r.held, 0, r.retry)

        queueing = Queueing(partial(acquire, heartbeat=HEARTBEAT), self._join)
        return Locker(self.name, self._ttl, acquire, self._extend, self._release, queueing=queueing)

    async def _extend(self, id: str, _: int) -> bool:
        r = await self._functions.sem_refresh(holders=self._holders, weights=self._weights, id=id, lease=self._ttl)
        return r.outcome == "extended"

    async def _release(self, id: str) -> bool:
        r = await self._functions.sem_release(holders=self._holders, **self._keys, wake=self._wake, id=id)
        return r == "released"
