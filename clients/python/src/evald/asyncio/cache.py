from __future__ import annotations

import json
import math
import random
import secrets
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, TypeVar, cast

from redis.exceptions import RedisError

from evald._keys import namespace
from evald.asyncio._tasks import Flight, pause
from evald.values import Time, ms

if TYPE_CHECKING:
    from evald import functions

T = TypeVar("T")


class Cache:
    """Keeps the values that a loader returns.

    If many ask for a missing one at once, in any process, one of them loads it and the others wait. A value that was
    loaded before an invalidation is never stored after it.
    """

    def __init__(
        self, functions: functions.AsyncCache, ttl: Time, stale: Time, lease: Time, *, name: str | None = None
    ) -> None:
        self._base = namespace("cache", name)
        self._functions = functions
        self._ttl, self._stale, self._lease = ms(ttl), ms(stale), ms(lease)
        self._flight = Flight()

    async def get(self, key: str, load: Callable[[], Awaitable[T]]) -> T:
        """Returns the value of a key, and loads it if need be. Values are kept as JSON.

        A loader returns None if there is no such thing, and that is kept, too, for a tenth of the time. If the server
        does not answer, get loads.
        """
        return await self._flight.run(key, lambda: self._ask(key, load))

    async def invalidate(self, key: str, *, soft: bool = False) -> None:
        """Says that the source has changed. `soft` lets the old value be served while it is loaded anew."""
        await self._functions.cache_invalidate(
            entry=self._entry(key), mode="soft" if soft else "hard", grace=self._lease
        )

    async def _ask(self, key: str, load: Callable[[], Awaitable[T]]) -> T:
        owner = secrets.token_hex(16)
        while True:
            try:
                r = await self._functions.cache_get_or_lease(entry=self._entry(key), owner=owner, lease=self._lease)
            except RedisError:
                return await load()  # a cache that is down makes a service slower, and does not stop it
            if r.value is not None:
                if r.lease:
                    self._flight.start(lambda: self._fill(key, owner, load))
                return cast(T, json.loads(r.value))
            if r.state == "negative":
                return cast(T, None)
            if r.lease:
                return await self._fill(key, owner, load)
            await pause(min(r.wait, 20 + random.random() * 30))

    async def _fill(self, key: str, owner: str, load: Callable[[], Awaitable[T]]) -> T:
        """Loads a value and stores it, or gives the lease back."""
        started = time.monotonic()
        try:
            value = await load()
            text = json.dumps(value)
        except BaseException:
            self._flight.start(lambda: self._functions.cache_abandon(entry=self._entry(key), owner=owner))
            raise
        negative = value is None
        ttl = self._ttl * (0.1 if negative else 1) * (1 - 0.1 * random.random())  # not all at the same moment
        with suppress(RedisError):  # the caller has its value
            await self._functions.cache_fill(
                entry=self._entry(key),
                channel=f"{self._entry(key)}:filled",
                owner=owner,
                value="" if negative else text,
                ttl=max(1, math.ceil(ttl)),
                stale=0 if negative else self._stale,
                negative=negative,
                delta=math.ceil((time.monotonic() - started) * 1000),
            )
        return value

    def _entry(self, key: str) -> str:
        return f"{self._base}:{{{key}}}"
