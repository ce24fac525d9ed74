from __future__ import annotations

import math
import random
import secrets
import time
from typing import TYPE_CHECKING

from evald._lease import GRACE, VALIDITY
from evald.asyncio._tasks import Flight, pause, within
from evald.asyncio.lock import Acquiring, Lock
from evald.errors import LostError, TakenError
from evald.values import Time, ms

if TYPE_CHECKING:
    from evald import functions


class Mutex:
    """A lock of one owner at a time. It is the same lock as `client.Mutex` in Go and `Mutex` in TypeScript."""

    def __init__(self, functions: functions.AsyncLock, name: str, ttl: Time, *, fence: bool = True) -> None:
        self.name = name
        self._functions = functions
        self._ttl = ms(ttl)
        self._lock = f"lock:{{{name}}}"
        self._fence = f"{self._lock}:fence" if fence else None
        self._flight = Flight()

    async def try_acquire(self) -> Lock | None:
        """Takes the lock, or returns None if another holds it."""
        got = await self._attempt(secrets.token_hex(16))
        return got if isinstance(got, Lock) else None

    def acquire(self, *, timeout: Time | None = None) -> Acquiring:
        """Waits for the lock, for ever or until the time is over: then it raises TakenError.

        With `with` the lock is released in the end.
        """
        return Acquiring(self._wait(timeout))

    async def _wait(self, timeout: Time | None) -> Lock:
        token = secrets.token_hex(16)
        end = math.inf if timeout is None else time.monotonic() * 1000 + ms(timeout)
        while True:
            got = await self._attempt(token, end / 1000 - time.monotonic())
            if isinstance(got, Lock):
                return got
            left = end - time.monotonic() * 1000
            if left <= 0:
                raise TakenError(f"{self.name} is held by another owner")
            await pause(min(50 + random.random() * 200, left, math.inf if got < 0 else max(1, got)))

    async def _attempt(self, token: str, timeout: float = math.inf) -> Lock | int:
        """One try: the lock, or the milliseconds until the present one frees itself (-1: it does not)."""
        started, valid = time.monotonic(), self._ttl / 1000 * VALIDITY
        try:
            got = await within(
                max(min(timeout, valid), GRACE),
                lambda: self._functions.lock_acquire(lock=self._lock, fence=self._fence, token=token, ttl=self._ttl),
            )
            if got.held and time.monotonic() - started >= valid:
                raise LostError("the lock expired")
        except BaseException:
            # The server may have taken it. If this fails, too, the time does it.
            self._flight.start(lambda: within(GRACE, lambda: self._release(token)))
            raise
        if not got.held:
            return got.ttl
        return Lock(got.fence, self._ttl / 1000, started, lambda: self._extend(token), lambda: self._release(token))

    async def _extend(self, token: str) -> bool:
        r = await self._functions.lock_extend(lock=self._lock, token=token, ttl=self._ttl)
        return r.outcome == "extended"

    async def _release(self, token: str) -> bool:
        r = await self._functions.lock_release(lock=self._lock, channel=f"{self._lock}:free", token=token)
        return r == "released"
