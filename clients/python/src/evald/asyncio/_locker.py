"""Acquires locks of any kind: a mutex, a semaphore's permits or a leadership."""

from __future__ import annotations

import math
import random
import secrets
import time
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import NamedTuple

from evald._lease import GRACE, VALIDITY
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


class Locker:
    """The calls get the owner's token, and `extend` also the fence. Without a fixed token, each lock draws its own."""

    def __init__(
        self,
        name: str,
        ttl: int,
        acquire: Callable[[str], Awaitable[Attempt]],
        extend: Callable[[str, int], Awaitable[bool]],
        release: Callable[[str], Awaitable[bool]],
        token: str | None = None,
        queueing: Queueing | None = None,
    ) -> None:
        self._name, self._ttl, self._token = name, ttl / 1000, token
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
        started, valid = time.monotonic(), self._ttl * VALIDITY
        try:
            got = await within(max(min(timeout, valid), GRACE), lambda: acquire(token))
            if got.held and time.monotonic() - started >= valid:
                raise LostError("the lock expired")
        except BaseException:
            # The server may have taken it. If this fails, too, the time does it.
            if self._token is None:  # a fixed token may hold it from an earlier call
                self._flight.start(lambda: within(GRACE, lambda: self._release(token)))
            raise
        if not got.held:
            return got.retry
        extend, free = lambda: self._extend(token, got.fence), lambda: self._release(token)
        return Lock(got.fence, self._ttl, started, extend, free, unique_token=self._token is None)
