from __future__ import annotations

import math
from typing import TYPE_CHECKING

from evald._keys import namespace, tagged
from evald._limits import validate
from evald._log import Log
from evald.values import Decision, FixedWindow, Limit, SlidingCounter, SlidingLog, TokenBucket, ms

if TYPE_CHECKING:
    from evald import functions


class Limiter:
    """Checks one limit for any number of callers, each named by an id: a user, an address, a route."""

    def __init__(
        self, functions: functions.AsyncRatelimit, limit: Limit, *, name: str | None = None, log: Log | None = None
    ) -> None:
        algorithm = validate(limit)
        self._log, self._label = log or Log(), namespace("rl", name)
        self._functions = functions
        self._limit = limit
        # The algorithms store different types, so each has its own key.
        self._base = f"{self._label}:{algorithm}" if name else "rl"

    async def take(self, id: str, cost: int = 1) -> Decision:
        """Takes units if the limit admits them; a denied call costs nothing. A cost of 0 only looks."""
        f, rule, key = self._functions, self._limit, tagged(self._base, id)
        r: (
            functions.RlFixed
            | functions.RlSlidingLog
            | functions.RlSlidingCounter
            | functions.RlTokenBucket
            | functions.RlGcra
        )
        if isinstance(rule, FixedWindow):
            r = await f.rl_fixed(key=key, limit=rule.limit, window=ms(rule.window), cost=cost, aligned=rule.aligned)
        elif isinstance(rule, SlidingLog):
            r = await f.rl_sliding_log(key=key, limit=rule.limit, window=ms(rule.window), cost=cost)
        elif isinstance(rule, SlidingCounter):
            r = await f.rl_sliding_counter(key=key, limit=rule.limit, window=ms(rule.window), cost=cost)
        elif isinstance(rule, TokenBucket):
            r = await f.rl_token_bucket(
                key=key, capacity=rule.capacity, refill=rule.refill, interval=ms(rule.interval), cost=cost
            )
        else:
            r = await f.rl_gcra(key=key, max_burst=rule.burst - 1, count=rule.count, period=ms(rule.period), cost=cost)
        retry_after = 0 if not r.limited else math.inf if r.retry_after < 0 else r.retry_after
        return Decision(not r.limited, r.limit, r.remaining, retry_after, r.reset_after)

    async def reset(self, id: str) -> None:
        """Forgets what an id has used."""
        await self._functions.rl_reset(limits=[tagged(self._base, id)])
