"""Releases a lock through a short outage."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable

from redis import exceptions

from evald._lease import RELEASE_OVERLAP, RELEASE_PAUSE, RELEASE_TIMEOUT
from evald.asyncio._guard import is_outage, is_pool_full
from evald.asyncio._tasks import Event, Job, happens, pause, within
from evald.functions import UnknownOutcomeError


async def release_with_retries(
    free: Callable[[], Awaitable[bool]], overlap: bool, timeout: float = RELEASE_TIMEOUT
) -> bool:
    """Repeats `free` until the server replies or the time is over. Returns whether the lock was still held.

    The backoff of redis-py can sleep past the end of an outage. With `overlap`, the next attempt does not wait for
    that. It needs a token that is never used again, because a thread's attempt cannot be cancelled.
    """
    due = time.monotonic()  # of the next attempt
    end, changed = due + timeout, Event()
    running: list[Job[bool]] = []
    error: Exception = exceptions.TimeoutError("the server did not reply in time")
    gone = may_have_run = False
    try:
        while (now := time.monotonic()) < end and (running or not gone):
            if now >= due and not gone:
                running.append(Job(free, changed.set))
                due = now + RELEASE_OVERLAP if overlap else end
            await happens(changed, ((end if gone else min(due, end)) - now) * 1000)
            changed.clear()
            for job in [job for job in running if job.done()]:
                running.remove(job)
                try:
                    if job.result():
                        return True
                    gone = True  # it was lost, unless another attempt has released it
                except Exception as failure:
                    if not is_outage(failure):
                        raise
                    error, due = failure, time.monotonic() + RELEASE_PAUSE
                    may_have_run = may_have_run or isinstance(failure, UnknownOutcomeError)
    finally:
        for job in running:
            job.cancel()
    if not gone:
        raise error
    return may_have_run or bool(running)


async def give_back(free: Callable[[], Awaitable[object]]) -> None:
    """Frees a lock whose acquisition has failed. It waits for a busy pool, but not for the end of an outage."""
    end = time.monotonic() + RELEASE_TIMEOUT
    while (left := end - time.monotonic()) > 0:
        try:
            await within(left, free)
            return
        except Exception as error:
            if not is_pool_full(error):
                raise
        await pause(RELEASE_PAUSE * 1000)
