"""Releases a lock through a short outage."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable

from evald._lease import RELEASE_PAUSE, RELEASE_TIMEOUT
from evald.asyncio._guard import is_outage
from evald.asyncio._tasks import pause, within
from evald.functions import UnknownOutcomeError


async def release_with_retries(free: Callable[[], Awaitable[bool]]) -> bool:
    """Repeats `free` until the server replies or the time is over. Returns whether the lock was still held."""
    end, may_have_run = time.monotonic() + RELEASE_TIMEOUT, False
    while True:
        try:
            return await within(end - time.monotonic(), free) or may_have_run
        except Exception as error:
            if not is_outage(error) or end - time.monotonic() < 2 * RELEASE_PAUSE:
                raise
            may_have_run = may_have_run or isinstance(error, UnknownOutcomeError)
        await pause(RELEASE_PAUSE * 1000)
