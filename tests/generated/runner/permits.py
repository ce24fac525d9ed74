import asyncio
import ctypes
import threading
from dataclasses import asdict
from types import SimpleNamespace
from typing import Any

from shared import ASYNCIO, done

from evald import Leader


class Observed(Exception):
    """Ends a campaign when it finds another leader."""


async def cycle(self: Any, weight: int) -> Any:
    lock = await done(self.semaphore.acquire(weight, timeout=0))
    in_use = await done(self.semaphore.in_use())
    await done(lock.release())
    return in_use


async def take(self: Any, weight: int) -> None:
    self.lock = await done(self.semaphore.acquire(weight))


async def try_once(self: Any, weight: int) -> bool:
    lock = await done(self.semaphore.try_acquire(weight))
    if lock:
        await done(lock.release())
    return lock is not None


class Interrupt(BaseException):
    """Stands for KeyboardInterrupt, which only the main thread gets."""


def wait(self: Any, weight: int, timeout: int = 60_000) -> None:
    def in_thread() -> Any:
        self.thread = threading.get_ident()
        return self.semaphore.acquire(weight, timeout=timeout)

    acquiring = self.semaphore.acquire(weight, timeout=timeout) if ASYNCIO else asyncio.to_thread(in_thread)
    self.waiting = asyncio.ensure_future(acquiring)


async def join(self: Any) -> None:
    self.lock = await self.waiting


async def cancel(self: Any) -> bool:
    if ASYNCIO:
        self.waiting.cancel()
    else:
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(self.thread), ctypes.py_object(Interrupt))
    try:
        await self.waiting
    except (asyncio.CancelledError, Interrupt):
        return True
    return False


async def campaign(self: Any) -> Any:
    def observe(leader: Leader) -> None:
        raise Observed(asdict(leader))

    try:
        self.lock = await done(self.election.campaign(observe=observe))
    except Observed as observed:
        return {"leader": observed.args[0]}
    return {"epoch": self.lock.fence}


OPERATIONS = {
    "connect.semaphore": lambda app, **options: SimpleNamespace(semaphore=app.semaphore(**options)),
    "semaphore.cycle": cycle,
    "semaphore.take": take,
    "semaphore.try": try_once,
    "semaphore.wait": wait,
    "semaphore.join": join,
    "semaphore.cancel": cancel,
    "semaphore.held": lambda self: self.lock.held,
    "semaphore.release": lambda self: self.lock.release(),
    "connect.election": lambda app, **options: SimpleNamespace(election=app.election(**options)),
    "election.campaign": campaign,
    "election.held": lambda self: self.lock.held,
    "election.release": lambda self: self.lock.release(),
}
