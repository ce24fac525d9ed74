"""Acquires locks of any kind: a mutex, a semaphore's permits or a leadership."""

from __future__ import annotations

import math
import random
import secrets
import time
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import NamedTuple

from evald._lease import GRACE, VALIDITY
from evald.asyncio._guard import is_pool_full
from evald.asyncio._release import give_back
from evald.asyncio._tasks import Flight, pause, within
from evald.asyncio.lock import Lock
from evald.errors import LostError, TakenError
from evald.values import Time, ms


class Attempt(NamedTuple):
    held: bool
    fence: int
    retry: int
    """The milliseconds until a refused attempt can succeed, or -1 if that is unknown."""


class Queueing(NamedTuple):
    """The calls of a kind whose waiters have a place in a queue, which a release gives up."""

    acquire: Callable[[str], Awaitable[Attempt]]
    """An attempt that takes or keeps a place if it is refused."""
    join: Callable[[str], AbstractContextManager[Callable[[float], Awaitable[None]]]] | None
    """Gives a pause that ends when the waiter's turn has come. Without it, the waiter only polls."""


class Owner:
    """A token that all locks of one owner share, such as a candidate's id. A release frees whichever is held."""

    def __init__(self, token: str) -> None:
        self.token = token
        self.releases = Flight()  # the next attempt waits for them
        self.attempts: set[object] = set()  # those in progress
        self.lock: Lock | None = None  # the last one

    def is_idle(self) -> bool:
        return not self.attempts and not (self.lock and self.lock.held)


class Locker:
    """The calls get the owner's token, and `extend` also the fence. Without `owner`, each lock draws its own."""

    def __init__(
        self,
        name: str,
        ttl: int,
        acquire: Callable[[str], Awaitable[Attempt]],
        extend: Callable[[str, int], Awaitable[bool]],
        release: Callable[[str], Awaitable[bool]],
        owner: Owner | None = None,
        queueing: Queueing | None = None,
    ) -> None:
        self._name, self._ttl, self._owner = name, ttl / 1000, owner
        self._token = owner.token if owner else None
        self._acquire, self._extend, self._release = acquire, extend, release
        self._queueing, self._flight = queueing, Flight()

    async def try_acquire(self) -> Lock | None:
        got = await self._attempt(self._acquire, self._token or secrets.token_hex(16))
        return got if isinstance(got, Lock) else None

    async def wait(self, timeout: Time | None) -> Lock:
        token = self._token or secrets.token_hex(16)
        end = math.inf if timeout is None else time.monotonic() * 1000 + ms(timeout)
        queueing = self._queueing
        with queueing.join(token) if queueing and queueing.join else nullcontext(pause) as sleep:
            while True:
                acquire = queueing.acquire if queueing else self._acquire
                got = await self._attempt(acquire, token, end / 1000 - time.monotonic())
                if isinstance(got, Lock):
                    return got
                try:
                    left = end - time.monotonic() * 1000
                    if left <= 0:
                        raise TakenError(f"{self._name} is held by another owner")
                    await sleep(min(50 + random.random() * 200, left, math.inf if got < 0 else max(1, got)))
                except GeneratorExit:  # a coroutine that is being closed can make no request
                    raise
                except BaseException:
                    if queueing:
                        with suppress(Exception):  # then the place ends with its heartbeat
                            await self._flight.run(token, lambda: within(GRACE, lambda: self._release(token)))
                    raise

    async def _attempt(
        self, acquire: Callable[[str], Awaitable[Attempt]], token: str, timeout: float = math.inf
    ) -> Lock | int:
        """One try: the lock, or the milliseconds until the present one frees itself (-1: it does not)."""
        owner, attempt, free = self._owner or Owner(token), object(), lambda: self._release(token)
        await owner.releases.idle()
        started, valid = time.monotonic(), self._ttl * VALIDITY
        owner.attempts.add(attempt)
        try:
            got = await within(max(min(timeout, valid), GRACE), lambda: acquire(token))
            if not got.held:
                return got.retry
            if time.monotonic() - started >= valid:
                raise LostError("the lock expired")
            extend = partial(self._extend, token, got.fence)
            lock = owner.lock = Lock(got.fence, self._ttl, started, extend, free, not self._owner, owner.releases)
            return lock
        except BaseException as error:
            # The server may have taken it. If the release fails too, the TTL frees it. After an error, a shared token
            # is likely to try again, and a delayed release could then free the new lock.
            owner.attempts.discard(attempt)
            shared = self._owner and (isinstance(error, Exception) or not owner.is_idle())
            if not shared and not is_pool_full(error):
                owner.releases.start(lambda: give_back(free))
            raise
        finally:
            owner.attempts.discard(attempt)
