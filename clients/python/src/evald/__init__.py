"""Locks, rate limits, leaderboards, sessions and caches on Redis 7 or evald. Every call is one atomic function.

This package is for threads. evald.asyncio has the same classes for asyncio.
"""

from evald.board import Board
from evald.cache import Cache
from evald.client import Evald
from evald.errors import ConflictError, LostError, TakenError
from evald.functions import UnknownOutcomeError
from evald.limiter import Limiter
from evald.lock import Lock
from evald.mutex import Mutex
from evald.sessions import Sessions
from evald.values import (
    GCRA,
    Decision,
    Device,
    FixedWindow,
    Limit,
    Page,
    Row,
    Serializer,
    Session,
    SlidingCounter,
    SlidingLog,
    Standing,
    Submission,
    TokenBucket,
)

__all__ = [
    "GCRA",
    "Board",
    "Cache",
    "ConflictError",
    "Decision",
    "Device",
    "Evald",
    "FixedWindow",
    "Limit",
    "Limiter",
    "Lock",
    "LostError",
    "Mutex",
    "Page",
    "Row",
    "Serializer",
    "Session",
    "Sessions",
    "SlidingCounter",
    "SlidingLog",
    "Standing",
    "Submission",
    "TakenError",
    "TokenBucket",
    "UnknownOutcomeError",
]
