from __future__ import annotations

from typing import TYPE_CHECKING

from evald._keys import tagged
from evald.asyncio._locker import Attempt, Locker
from evald.asyncio.lock import Acquiring, Lock
from evald.values import Time, ms

if TYPE_CHECKING:
    from evald import functions


class Semaphore:
    """A counting semaphore, the same as `client.Semaphore` in Go. Permits renew themselves, and have fence 0."""

    def __init__(self, functions: functions.AsyncLock, name: str, max: int, ttl: Time) -> None:
        self.name = name
        self._functions, self._max, self._ttl = functions, max, ms(ttl)
        self._holders = tagged("sem", name)
        self._weights = f"{self._holders}:weights"

    async def try_acquire(self, weight: int = 1) -> Lock | None:
        """Takes `weight` permits, or returns None if too few are free."""
        return await self._locker(weight).try_acquire()

    def acquire(self, weight: int = 1, *, timeout: Time | None = None) -> Acquiring:
        """Waits for `weight` permits, as `Mutex.acquire` does for its lock. There is no order among waiters."""
        return Acquiring(self._locker(weight).wait(timeout))

    async def in_use(self) -> int:
        """Returns how many permits are taken."""
        return (await self._functions.sem_inspect(holders=self._holders, weights=self._weights)).in_use

    def _locker(self, weight: int) -> Locker:
        if weight < 1:
            raise ValueError("weight must be at least 1")

        async def acquire(id: str) -> Attempt:
            r = await self._functions.sem_acquire(
                holders=self._holders, weights=self._weights, id=id, max=self._max, weight=weight, lease=self._ttl
            )
            return Attempt(r.held, 0, r.retry)

        return Locker(self.name, self._ttl, acquire, self._extend, self._release)

    async def _extend(self, id: str, _: int) -> bool:
        r = await self._functions.sem_refresh(holders=self._holders, weights=self._weights, id=id, lease=self._ttl)
        return r.outcome == "extended"

    async def _release(self, id: str) -> bool:
        return await self._functions.sem_release(holders=self._holders, weights=self._weights, id=id) == "released"
