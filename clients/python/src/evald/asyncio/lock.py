from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextlib import suppress
from types import TracebackType
from typing import Any

from redis import VERSION
from redis.exceptions import RedisError

from evald._lease import GRACE, VALIDITY
from evald.asyncio._release import release_with_retries
from evald.asyncio._tasks import Flight, within
from evald.errors import LostError


class Lock:
    """A lock that is held. It renews itself until it is released or lost.

    If it is lost within `async with`, the work there is cancelled, and LostError comes out.
    """

    fence: int
    """A number higher than that of every earlier holder.

    Send it along with every write to what the lock protects, and refuse lower ones there: a lock alone cannot stop a
    holder that slept through its time.
    """

    def __init__(
        self,
        fence: int,
        ttl: float,
        started: float,
        extend: Callable[[], Awaitable[bool]],
        free: Callable[[], Awaitable[bool]],
        unique_token: bool = False,
        releases: Flight | None = None,
    ) -> None:
        self.fence, self._unique_token = fence, unique_token
        self._releases = releases or Flight()
        self._ttl, self._extend, self._free = ttl, extend, free
        self._ended = asyncio.Event()
        self._lost = ""
        self._worker: asyncio.Task[Any] | None = None
        self._live(started)
        self._keeper = asyncio.ensure_future(self._keep())

    @property
    def held(self) -> bool:
        return not self._ended.is_set() and time.monotonic() < self._until

    def check(self) -> None:
        """Raises LostError if the lock was lost."""
        if self._lost:
            raise LostError(self._lost)
        if not self._ended.is_set() and not self.held:  # busy work holds the timer up
            raise LostError("the lock expired")

    async def release(self) -> None:
        """Gives the lock back, and during an outage retries for 5 s. Raises LostError if it was not held any more.

        Cancelling the task does not stop the release.
        """
        lost = self._lost or ("" if self._ended.is_set() or self.held else "the lock expired")
        self._end()
        await self._releases.finish(lambda: self._release(lost))

    async def _release(self, lost: str) -> None:
        if lost:
            with suppress(RedisError):  # the server may keep it a little longer
                await within(GRACE, self._free)
        if lost or not await release_with_retries(self._free, self._unique_token):
            raise LostError(lost or "the lock was lost before it was released")

    async def __aenter__(self) -> Lock:
        self.check()
        self._worker = asyncio.current_task()
        if self._worker and sys.version_info >= (3, 11):
            self._cancelling = self._worker.cancelling()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None
    ) -> None:
        worker, self._worker = self._worker, None
        lost = bool(self._lost)
        if lost and worker and sys.version_info >= (3, 11):
            others = worker.uncancel() > self._cancelling
            if others and VERSION >= (5,):  # older ones leave cancellations behind themselves
                lost = False  # whoever has cancelled the task, too, waits for its CancelledError
        if error is None:
            return await self.release()
        with suppress(RedisError, LostError):  # the work's own error says more
            await self.release()
        if lost and kind is asyncio.CancelledError:
            raise LostError(self._lost) from None

    def _live(self, since: float) -> None:
        """Counts the lock's time from before a request, so that it ends here no later than there."""
        self._until: float = since + self._ttl * VALIDITY
        left = self._until - time.monotonic()
        self._timer = asyncio.get_running_loop().call_later(left, self._lose, "the lock expired")
        if left <= 0:  # the answer took that long
            self._lose("the lock expired")

    async def _keep(self) -> None:
        wait = self._ttl / 3
        while True:
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._ended.wait(), wait)
            if self._ended.is_set():
                return
            asked = time.monotonic()
            try:
                held = await within(self._ttl / 3, self._extend)
            except Exception:
                wait = self._ttl / 20
                continue
            if self._ended.is_set():
                return
            if not held or not self.held:
                return self._lose("the lock was lost")
            self._timer.cancel()
            self._live(asked)
            wait = self._ttl / 3

    def _lose(self, why: str) -> None:
        if not self._ended.is_set():
            self._lost = why
            self._end()
            if self._worker:
                self._worker.cancel()

    def _end(self) -> None:
        self._ended.set()
        self._timer.cancel()


class Acquiring:
    """A lock to come: `lock = await mutex.acquire()` or `async with mutex.acquire() as lock`."""

    def __init__(self, wait: Coroutine[Any, Any, Lock]) -> None:
        self._wait = wait

    def __await__(self) -> Generator[Any, None, Lock]:
        return self._wait.__await__()

    async def __aenter__(self) -> Lock:
        self._lock = await self._wait
        return await self._lock.__aenter__()

    async def __aexit__(self, *error: Any) -> None:
        await self._lock.__aexit__(*error)
