from __future__ import annotations

import math
from typing import TYPE_CHECKING

from evald._keys import namespace, tagged
from evald._limits import describe, validate
from evald._log import Log
from evald.asyncio._budget import Budget
from evald.asyncio.account import Account
from evald.values import Decision, FixedWindow, Limit, SlidingCounter, SlidingLog, TokenBucket, ms

if TYPE_CHECKING:
    from evald import functions


class Limiter:
    """Checks one limit for any number of callers, each named by an id: a user, an address, a route."""

    def __init__(self, functions: functions.AsyncRatelimit, limit: Limit, *, name: str, log: Log | None = None) -> None:
        self._algorithm = validate(limit)
        self._log, self._label = log or Log(), namespace("rl", name)
        self._functions = functions
        self._limit = limit
        # The algorithms store different types, so each has its own key.
        self._base = "rl" if self._label == "rl" else f"{self._label}:{self._algorithm}"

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

    async def _count_locally(self, id: str, cost: int, refusal: Exception) -> Decision:
        """Decides on a request that the server has refused to count."""
        if int(cost) < 0:
            raise ValueError(f"the cost {cost} is negative")
        self._log.watchdog.progress()
        message = f"the rate limit {self._label} cannot write to the server, so this process counts its own requests"
        self._log.failure(message, refusal)
        key, ((a, b, c), units, window) = tagged(self._base, id), describe(self._limit)
        try:
            r = await self._functions.rl_peek(key=key, algorithm=self._algorithm, a=a, b=b, c=c)
            stored = Decision(True, units, r.remaining, 0, r.reset_after)
        except Exception:  # a full Redis also refuses to load the library
            stored = Decision(True, units, units, 0, 0)
        return self._log.local_counts.take(key, stored, window, int(cost))

    def budget(self, id: str) -> Account:
        """The token bucket of an id as an account, for costs that are known only afterwards.

        A settled hold is known for 10 minutes. To reserve its id again begins new work, which is charged too. Raises
        TypeError for other algorithms.
        """
        if not isinstance(self._limit, TokenBucket):
            raise TypeError("a budget needs a token bucket")
        return Budget(self._functions, tagged(self._base, id), self._limit)

    async def reset(self, id: str) -> None:
        """Forgets what an id has used."""
        await self._functions.rl_reset(limits=[tagged(self._base, id)])
