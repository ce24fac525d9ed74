"""What calls take and return. Results have their times in milliseconds."""

from __future__ import annotations

import math
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal, NamedTuple, Protocol, Union

from evald.functions import _duration

Time = Union[float, timedelta]
"""Milliseconds, or a timedelta."""


def ms(time: Time) -> int:
    return int(math.ceil(_duration(time, 1000)))


@dataclass(frozen=True)
class GCRA:
    """`count` units a period, evenly, with up to `burst` at once. The best default."""

    count: int
    period: Time
    burst: int = 1


@dataclass(frozen=True)
class FixedWindow:
    """`limit` units a window. The cheapest, but up to twice as many can pass around a window's edge."""

    limit: int
    window: Time
    aligned: bool = False


@dataclass(frozen=True)
class SlidingLog:
    """`limit` units (up to 10,000) in any window, exactly, at about 100 bytes a unit."""

    limit: int
    window: Time


@dataclass(frozen=True)
class SlidingCounter:
    """About `limit` units in any window, in constant space."""

    limit: int
    window: Time


@dataclass(frozen=True)
class TokenBucket:
    """Bursts of up to `capacity`, then `refill` units every interval."""

    capacity: int
    refill: int
    interval: Time


Limit = Union[GCRA, FixedWindow, SlidingLog, SlidingCounter, TokenBucket]


class Decision(NamedTuple):
    allowed: bool
    limit: int
    """Units that can be admitted at once."""
    remaining: int
    retry_after: float
    """Milliseconds until the same call is admitted: 0 if it was, infinite if it never can be."""
    reset_after: int
    """Milliseconds until nothing that was taken counts any more."""


class Settlement(NamedTuple):
    """The result of a charge. With each outcome the amount has been charged exactly once."""

    outcome: Literal["charged", "late", "repeat"]
    """late: the hold had ended. repeat: an earlier call has charged it, or an attempt whose reply was lost."""
    remaining: int
    """A budget's free tokens, or a balance, which includes what is on hold and may be negative."""


class TopUp(NamedTuple):
    applied: bool
    """False: a repeat, which added nothing."""
    balance: int


class Refund(NamedTuple):
    applied: bool
    """False: a repeat, which added nothing."""
    refunded: int
    """The sum of the charge's refunds."""
    balance: int


class BalanceEntry(NamedTuple):
    """One change of a balance."""

    kind: Literal["top_up", "charge", "refund"]
    id: str
    """Of the top-up or the charge. A refund has that of its charge."""
    amount: int
    balance: int
    """After it."""
    at: datetime


class BalanceState(NamedTuple):
    balance: int
    """Top-ups and refunds minus charges; negative: a debt."""
    held: int
    available: int
    """`balance` minus `held`."""


Order = Literal["desc", "asc"]
"""Which score is best: the highest or the lowest."""
Ranks = Literal["ordinal", "competition", "dense"]
"""For scores 9, 7, 7, 5: ordinal ranks are 1 2 3 4, competition 1 2 2 4, dense 1 2 2 3."""
Ties = Literal["name", "first"]
"""Who of equal scores comes first: by the member's name, or whoever got there first."""


Update = Literal["best", "worst", "set", "incr"]
"""How a score changes the present one: only if it is better, only if it is worse, always, or added to it."""
Policy = Literal["oldest", "lru", "reject"]
"""What happens when a user has the most sessions."""


class Row(NamedTuple):
    """A line of a board."""

    rank: int
    member: str
    score: float
    meta: str | None
    """What `submit` was given to keep with the member."""


class Page(NamedTuple):
    total: int
    """Members of the board."""
    rows: list[Row]


class Submission(NamedTuple):
    applied: bool
    score: float
    """The one that stands."""
    rank: int | None
    """None: not on the board."""
    previous: int | None
    total: int


class Standing(NamedTuple):
    rank: int
    score: float
    total: int
    beats: float
    """The share of the others that have a worse score, 0 to 1."""


class Session(NamedTuple):
    token: str
    """For the cookie. It is a secret: the server keeps only a digest of it."""
    id: str
    """Names the session in lists; not a secret."""
    version: int
    fields: dict[str, str]
    ttl: int
    """Milliseconds until it ends without use."""
    ended: tuple[str, ...] = ()
    """Of `create`: the ids of the sessions that the cap has ended."""


class Device(NamedTuple):
    """A session as `list` shows it."""

    id: str
    expires: datetime
    created: datetime


class Serializer(Protocol):
    """Converts the values of a cache to text or bytes and back. The modules json, orjson and pickle fit."""

    def dumps(self, value: Any, /) -> str | bytes: ...

    def loads(self, data: Any, /) -> Any: ...


class RedisClient(Protocol):
    """A `Redis` or `RedisCluster` of redis-py."""

    def execute_command(self, *args: object, **options: object) -> object: ...


@dataclass(frozen=True)
class Leader:
    id: str
    meta: str
    epoch: int


@dataclass(frozen=True)
class Job:
    id: str
    payload: str
    try_: int
    """Which try this is, from 1."""
    lease: int
    """Identifies this try among all tries of the queue."""


@dataclass(frozen=True)
class DeadJob:
    """A job that has no tries left. A queue keeps them all, unless `cap_dead` limits them."""

    id: str
    payload: str
    tries: int
    died: datetime


@dataclass(frozen=True)
class QueueState:
    waiting: int
    delayed: int
    leased: int
    dead: int
    next: int
    """The milliseconds until a job is due or a lease expires, or -1 if there is no such job."""


class StoredResponse(NamedTuple):
    """What all requests with one idempotency key get."""

    status: str
    body: str
