from __future__ import annotations

from typing import TYPE_CHECKING

from evald._keys import tagged
from evald.asyncio._locker import Attempt, Locker
from evald.asyncio.lock import Acquiring, Lock
from evald.values import Time, ms

if TYPE_CHECKING:
    from evald import functions


class Mutex:
    """A lock of one owner at a time. It is the same lock as `client.Mutex` in Go and `Mutex` in TypeScript."""

    def __init__(self, functions: functions.AsyncLock, name: str, ttl: Time, *, fence: bool = True) -> None:
        self.name = name
        self._functions = functions
        self._ttl = ms(ttl)
        self._lock = tagged("lock", name)
        self._fence = f"{self._lock}:fence" if fence else None
        self._locker = Locker(name, self._ttl, self._acquire, self._extend, self._release)

    async def try_acquire(self) -> Lock | None:
        """Takes the lock, or returns None if another holds it."""
        return await self._locker.try_acquire()

    def acquire(self, *, timeout: Time | None = None) -> Acquiring:
        """Waits for the lock, for ever or until the time is over: then it raises TakenError.

        With `with` the lock is released in the end.
        """
        return Acquiring(self._locker.wait(timeout))

    async def _acquire(self, token: str) -> Attempt:
        r = await self._functions.lock_acquire(lock=self._lock, fence=self._fence, token=token, ttl=self._ttl)
        return Attempt(r.held, r.fence, r.ttl)

    async def _extend(self, token: str, _: int) -> bool:
        r = await self._functions.lock_extend(lock=self._lock, token=token, ttl=self._ttl)
        return r.outcome == "extended"

    async def _release(self, token: str) -> bool:
        r = await self._functions.lock_release(lock=self._lock, channel=f"{self._lock}:free", token=token)
        return r == "released"
