"""The holds on a token bucket."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, TypedDict

from evald.asyncio.account import Account, Outcome
from evald.errors import InsufficientError
from evald.values import TokenBucket, ms

if TYPE_CHECKING:
    from evald import functions


class _Bucket(TypedDict):
    bucket: str
    holds: str
    costs: str
    capacity: int
    refill: int
    interval: int


class Budget(Account):
    def __init__(self, functions: functions.AsyncRatelimit, key: str, rule: TokenBucket) -> None:
        self._functions = functions
        self._bucket = _Bucket(
            bucket=key,
            holds=f"{key}:holds",
            costs=f"{key}:costs",
            capacity=rule.capacity,
            refill=rule.refill,
            interval=ms(rule.interval),
        )

    async def _cancel(self, id: str, token: str | None) -> bool:
        return (await self._functions.rl_cancel(**self._bucket, id=id, token=token)).cancelled

    async def _reserve(self, id: str, amount: int, ttl: int, token: str | None) -> int:
        r = await self._functions.rl_reserve(**self._bucket, id=id, estimate=amount, hold=ttl, token=token)
        if r.limited:
            raise InsufficientError(r.remaining, math.inf if r.retry_after < 0 else r.retry_after)
        return r.remaining

    async def _extend(self, id: str, ttl: int) -> bool:
        return await self._functions.rl_extend(**self._bucket, id=id, hold=ttl)

    async def _settle(self, id: str, amount: int, token: str | None) -> tuple[Outcome, int]:
        r = await self._functions.rl_settle(**self._bucket, id=id, actual=amount, token=token)
        return r.outcome, r.remaining
