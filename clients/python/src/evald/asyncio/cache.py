from __future__ import annotations

import base64
import itertools
import json
import math
import random
import secrets
import time
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar, cast

from evald._keys import namespace, tagged
from evald._log import Log
from evald.asyncio._guard import Guard, is_full, is_outage
from evald.asyncio._release import give_back
from evald.asyncio._tasks import Event, Flight, happens, pause
from evald.functions import CacheGetOrLease
from evald.values import Serializer, Time, ms

if TYPE_CHECKING:
    from evald import functions

T = TypeVar("T")

_BYTES = "\0base64:"
"""Begins an entry whose serializer returned bytes."""


def _duration(name: str, value: Time) -> int:
    """Returns the milliseconds of an option, or raises if the server would refuse them."""
    if not 0 < ms(value) <= 315_360_000_000:
        raise ValueError(f"{name} must be above 0 ms, and at most ten years")
    return ms(value)


class _Found(NamedTuple):
    value: Any
    text: str | None
    """None: there is no such thing."""
    current: int
    """When the value was last known to be current. A later caller may have seen an invalidation, by any process."""


class _Lookup:
    """Callers that want the same key share one lookup. If it is released without a result, they start again."""

    def __init__(self, entry: str, ttl: int, load: Callable[[], Awaitable[Any]]) -> None:
        self.entry, self.ttl, self.load = entry, ttl, load
        self.owner = secrets.token_hex(16)
        self.released = Event()
        self.result: _Found | Exception | None = None


class Cache:
    """Keeps the values that a loader returns.

    If many ask for a missing one at once, in any process, one of them loads it and the others wait. A value that was
    loaded before an invalidation is never stored after it. A load renews its lease for up to six times the lease, and
    at least a minute.
    """

    def __init__(
        self,
        functions: functions.AsyncCache,
        ttl: Time,
        stale: Time,
        lease: Time,
        *,
        name: str,
        serializer: Serializer | None = None,
        timeout: Time = 500,
        log: Log | None = None,
    ) -> None:
        self._base = namespace("cache", name)
        self._functions = functions
        self._ttl, self._lease = _duration("ttl", ttl), _duration("lease", lease)
        self._stale = _duration("stale", stale) if stale else 0
        self._serializer: Serializer = serializer or json
        if not all(callable(getattr(self._serializer, method, None)) for method in ("dumps", "loads")):
            raise TypeError("a serializer must have the methods dumps and loads")
        self._log, self._timeout = log or Log(), timeout
        self._guard = Guard(self._log, f"the cache {self._base} is unavailable, so values are loaded", timeout)
        self._flight = Flight()
        self._lookups: dict[str, _Lookup] = {}
        self._clock = itertools.count()  # logical: it orders calls and requests

    async def get(self, key: str, load: Callable[[], Awaitable[T]], *, ttl: Time | None = None) -> T:
        """Returns the value of a key, and loads it if need be. `ttl` applies if this call stores the value.

        Hits and misses both return a deserialized copy: with JSON, a tuple is a list in both. A loader returns None if
        there is no such thing, and that is kept, too, for a tenth of the time. If the server does not answer, get logs
        that and loads.
        """
        mine = _Lookup(self._entry(key), self._checked(ttl), load)
        asked = next(self._clock)
        while (running := self._lookups.setdefault(mine.entry, mine)) is not mine:
            await running.released.wait()
            if isinstance(running.result, Exception):
                raise running.result
            if running.result and running.result.current > asked:
                return cast(T, self._decode(running.result.text))
        found = await self._flight.run(mine.owner, lambda: self._lead(mine))  # it continues if this caller gives up
        return cast(T, found.value)

    async def set(self, key: str, value: object, *, ttl: Time | None = None) -> None:
        """Stores a value; None says that there is no such thing. A load in progress is not stored.

        It stores under a lease, so that a request that arrives after set has failed cannot replace a later value or
        invalidation.
        """
        stored = self._stored(self._entry(key), self._encode(value), self._checked(ttl))
        entry, owner, lease = self._entry(key), secrets.token_hex(16), min(self._lease, 2 * ms(self._timeout))
        try:
            await self._change(key, lambda: self._functions.cache_take_lease(entry=entry, owner=owner, lease=lease))
            await self._change(key, lambda: self._functions.cache_fill(**stored, owner=owner, delta=0))
        except BaseException as error:
            if not isinstance(error, Exception):
                self._give_back(entry, owner)
            raise

    async def invalidate(self, key: str, *, soft: bool = False) -> None:
        """Says that the source has changed.

        `soft` lets the old value be served while it is reloaded, until its ttl and stale have passed.
        """
        entry, invalidate = self._entry(key), self._functions.cache_invalidate
        await self._change(key, lambda: invalidate(entry=entry, mode="soft" if soft else "hard", grace=self._lease))

    async def _change(self, key: str, request: Callable[[], Awaitable[object]]) -> None:
        """Makes a request whose failure goes to the caller. Its guard is new, so that it is always sent."""
        try:
            await Guard(self._log, f"the cache {self._base} is unavailable", self._timeout).run(request)
        finally:
            if running := self._lookups.get(self._entry(key)):
                self._release(running)

    async def _ask(self, request: Callable[[], Awaitable[T]]) -> T | None:
        """Makes a request that the cache can do without. A failure is logged, and gives None."""
        try:
            return await self._guard.run(request)
        except Exception as error:
            if not is_outage(error):
                self._log.failure(f"the cache {self._base} failed, so values are loaded", error)
            return None

    def _release(self, lookup: _Lookup) -> None:
        if self._lookups.get(lookup.entry) is lookup:
            self._lookups.pop(lookup.entry, None)  # at worst a newer one, which then just gets no more waiters
        lookup.released.set()

    async def _lead(self, lookup: _Lookup) -> _Found:
        try:
            found = lookup.result = await self._look(lookup)
            return found
        except Exception as error:
            lookup.result = error
            raise
        finally:
            self._release(lookup)

    async def _look(self, lookup: _Lookup) -> _Found:
        """Asks the server until there is a value or the lease to load one."""
        while True:
            sent = next(self._clock)
            r = await self._ask(lambda: self._read(lookup))
            if r is None:
                self._flight.start(lambda: self._abandon(lookup))  # the request may have taken the lease
                return await self._load(lookup)
            if r.value is not None or r.state == "negative":
                try:
                    value = self._decode(r.value)
                except Exception as error:
                    self._log.failure(f"the cache {self._base} cannot decode an entry, so its value is loaded", error)
                    if not r.lease:
                        return await self._load(lookup)
                else:
                    if r.lease:
                        self._flight.start(lambda: self._refresh(lookup))
                    return _Found(value, r.value, sent)
            if r.lease:
                return await self._fill(lookup)
            await pause(min(r.wait, 20 + random.random() * 30))

    async def _read(self, lookup: _Lookup) -> CacheGetOrLease:
        """Reads an entry or takes its lease. A full server refuses that, but can still return a fresh entry."""
        try:
            return await self._functions.cache_get_or_lease(
                entry=lookup.entry, owner=lookup.owner, lease=self._lease, stale=self._stale
            )
        except Exception as error:
            if not is_full(error):
                raise
            r = await self._functions.cache_get_xfetch(entry=lookup.entry, beta=0)
            if not r.fresh:
                raise
            return CacheGetOrLease("negative" if r.value is None else "hit", r.value, False, 0, r.version)

    async def _load(self, lookup: _Lookup) -> _Found:
        started = next(self._clock)
        text = self._encode(await lookup.load())
        return _Found(self._decode(text), text, started)

    async def _refresh(self, lookup: _Lookup) -> None:
        try:
            await self._fill(lookup)
        except Exception as error:
            self._log.failure(f"the cache {self._base} could not refresh a value, so it serves the stale one", error)

    async def _fill(self, lookup: _Lookup) -> _Found:
        """Loads a value and stores it, or gives the lease back."""
        started, loaded = time.monotonic(), Event()
        self._flight.start(lambda: self._renew(lookup, loaded))
        try:
            found = await self._load(lookup)
        except Exception:
            await self._abandon(lookup)
            raise
        except BaseException:  # cancelled or interrupted: there is no time to wait
            self._give_back(lookup.entry, lookup.owner)
            raise
        finally:
            loaded.set()
        stored = self._stored(lookup.entry, found.text, lookup.ttl)
        sent, delta = next(self._clock), math.ceil((time.monotonic() - started) * 1000)
        r = await self._ask(lambda: self._functions.cache_fill(**stored, owner=lookup.owner, delta=delta))
        if r is None:
            self._flight.start(lambda: self._abandon(lookup))
        return found._replace(current=sent) if r and r.stored else found

    async def _renew(self, lookup: _Lookup, loaded: Event) -> None:
        """Extends the lease. It gives up in the end, so that a loader that hangs does not block its key."""
        end, renew = time.monotonic() + max(6 * self._lease / 1000, 60), self._functions.cache_renew
        while not await happens(loaded, min(self._lease / 3, 1000)):
            renewed = await self._ask(lambda: renew(entries=[lookup.entry], owner=lookup.owner, lease=self._lease))
            if renewed == 0 or time.monotonic() > end:
                self._release(lookup)
                return

    async def _abandon(self, lookup: _Lookup) -> None:
        await self._ask(lambda: self._functions.cache_abandon(entry=lookup.entry, owner=lookup.owner))

    def _give_back(self, entry: str, owner: str) -> None:
        """Ends the lease of a call that was cancelled, in the background."""
        self._flight.start(lambda: give_back(lambda: self._functions.cache_abandon(entry=entry, owner=owner)))

    def _stored(self, entry: str, text: str | None, ttl: int) -> dict[str, Any]:
        """The arguments of cache_fill that describe the value."""
        negative = text is None
        fresh = ttl * (0.1 if negative else 1) * (1 - 0.1 * random.random())  # not all at the same moment
        return {
            "entry": entry,
            "channel": f"{entry}:filled",
            "value": text or "",
            "ttl": max(1, math.ceil(fresh)),
            "stale": 0 if negative else self._stale,
            "negative": negative,
        }

    def _checked(self, ttl: Time | None) -> int:
        return self._ttl if ttl is None else _duration("ttl", ttl)

    def _encode(self, value: object) -> str | None:
        if value is None:
            return None
        data = self._serializer.dumps(value)
        return data if isinstance(data, str) else _BYTES + base64.b64encode(data).decode()

    def _decode(self, text: str | None) -> Any:
        if text is None:
            return None
        return self._serializer.loads(base64.b64decode(text[len(_BYTES) :]) if text.startswith(_BYTES) else text)

    def _entry(self, key: str) -> str:
        return tagged(self._base, key)
