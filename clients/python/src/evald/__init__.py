"""Locks, rate limits, leaderboards, sessions and caches on Redis 7 or evald. Every call is one atomic function.

This package is for threads. evald.asyncio has the same classes for asyncio.
"""

from evald.account import Account, Hold
from evald.balance import Balance
from evald.board import Board
from evald.cache import Cache
from evald.client import Evald
from evald.election import Election
from evald.errors import ConflictError, DeadError, InsufficientError, LostError, NotStoredError, TakenError
from evald.functions import SettledError, UnknownOutcomeError
from evald.limiter import Limiter
from evald.lock import Lock
from evald.mutex import Mutex
from evald.queue import Queue
from evald.semaphore import Semaphore
from evald.sessions import Sessions
from evald.values import (
    GCRA,
    BalanceEntry,
    BalanceState,
    DeadJob,
    Decision,
    Device,
    FixedWindow,
    Job,
    Leader,
    Limit,
    Page,
    QueueState,
    Refund,
    Row,
    Serializer,
    Session,
    Settlement,
    SlidingCounter,
    SlidingLog,
    Standing,
    StoredResponse,
    Submission,
    TokenBucket,
    TopUp,
)
from evald.worker import Worker

__all__ = [
    "GCRA",
    "Account",
    "Balance",
    "BalanceEntry",
    "BalanceState",
    "Board",
    "Cache",
    "ConflictError",
    "DeadError",
    "DeadJob",
    "Decision",
    "Device",
    "Election",
    "Evald",
    "FixedWindow",
    "Hold",
    "InsufficientError",
    "Job",
    "Leader",
    "Limit",
    "Limiter",
    "Lock",
    "LostError",
    "Mutex",
    "NotStoredError",
    "Page",
    "Queue",
    "QueueState",
    "Refund",
    "Row",
    "Semaphore",
    "Serializer",
    "Session",
    "Sessions",
    "SettledError",
    "Settlement",
    "SlidingCounter",
    "SlidingLog",
    "Standing",
    "StoredResponse",
    "Submission",
    "TakenError",
    "TokenBucket",
    "TopUp",
    "UnknownOutcomeError",
    "Worker",
]
