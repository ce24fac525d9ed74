"""The same as the package evald, for redis.asyncio."""

from evald.asyncio.account import Account, Hold
from evald.asyncio.balance import Balance
from evald.asyncio.board import Board
from evald.asyncio.cache import Cache
from evald.asyncio.client import Evald
from evald.asyncio.election import Election
from evald.asyncio.limiter import Limiter
from evald.asyncio.lock import Lock
from evald.asyncio.mutex import Mutex
from evald.asyncio.queue import Queue
from evald.asyncio.semaphore import Semaphore
from evald.asyncio.sessions import Sessions
from evald.asyncio.worker import Worker

__all__ = [
    "Account",
    "Balance",
    "Board",
    "Cache",
    "Election",
    "Evald",
    "Hold",
    "Limiter",
    "Lock",
    "Mutex",
    "Queue",
    "Semaphore",
    "Sessions",
    "Worker",
]
