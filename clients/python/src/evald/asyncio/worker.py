"""Runs the jobs of a queue. The Go and TypeScript workers follow the same rules."""

from __future__ import annotations

import random
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from evald._log import Log, logger
from evald.asyncio._tasks import Event, check_handler, handle, happens, pause, within
from evald.asyncio._tasks import Job as Task
from evald.asyncio._wake import ERROR_PAUSE, REQUEST_TIMEOUT, Listener
from evald.asyncio.lock import Lock
from evald.errors import LostError
from evald.values import Job, Time, ms

if TYPE_CHECKING:
    from evald.asyncio.queue import Queue

MAX_BATCH = 100
"""The most that queue_lease takes."""
MIN_IDLE = 5
"""The shortest wait in milliseconds. It keeps a lagging replica's counts from causing a busy loop."""

Handler = Callable[[Job, Lock], Awaitable[object]]
"""Gets a job and its lease. If the lease is lost, a coroutine is cancelled; a thread calls `lease.check()`."""


class Worker:
    """Runs jobs until it is stopped. It logs errors of the server or the connection, and keeps trying."""

    def __init__(
        self,
        queue: Queue,
        handler: Handler,
        listener: Listener,
        log: Log,
        concurrency: int,
        lease: int,
        backoff: int,
        max_backoff: int,
        check_interval: int,
    ) -> None:
        check_handler(handler)
        if not isinstance(concurrency, int) or min(concurrency, lease, backoff, max_backoff, check_interval) < 1:
            raise ValueError("concurrency must be a whole number, and it and all durations must be at least 1")
        self._queue, self._handler, self._log, self._concurrency = queue, handler, log, concurrency
        self._lease, self._backoff, self._max_backoff = lease, backoff, max_backoff
        self._check_interval = check_interval
        self._woken = Event()  # a job has ended, or there may be a new one
        self._stopping, self._done = Event(), Event()
        self._abandoned = False  # the deadline of stop has passed
        self._running: list[Task[None]] = []  # only _run changes it
        self._leases: set[Lock] = set()
        self._listener: Task[None] = Task(lambda: listener.run(self._woken.set, self._stopping), lambda: None)
        self._loop: Task[None] = Task(self._run, self._done.set)

    async def stop(self, *, timeout: Time | None = None) -> bool:
        """Stops leasing and waits for the running jobs.

        After `timeout` it ends their leases as if they were lost, and returns False. Other workers then get those jobs.
        """
        self._stopping.set()
        self._woken.set()
        self._listener.cancel()
        if timeout is None:
            await self.wait()
        elif not await happens(self._done, ms(timeout)):
            self._abandoned = True
            unfinished = [task for task in self._running if not task.done()]
            for task in unfinished:
                task.cancel()
            for lease in self._leases.copy():
                with suppress(LostError):
                    await lease.release()
            return not unfinished
        return True

    async def wait(self) -> None:
        """Waits until the worker has been stopped and all its handlers have returned."""
        await self._done.wait()

    async def _run(self) -> None:
        while True:
            self._woken.clear()
            self._running = [task for task in self._running if not task.done()]
            if self._stopping.is_set() and not self._running:
                return
            try:
                idle = await self._fill()
            except Exception as error:
                self._log.failure("a worker cannot lease jobs", error)
                idle = ERROR_PAUSE
            if idle:
                await happens(self._woken, idle)

    async def _fill(self) -> int:
        """Starts jobs in the free slots, and returns how many milliseconds to wait before the next attempt."""
        n = min(self._concurrency - len(self._running), MAX_BATCH)
        if n == 0 or self._stopping.is_set():
            return self._check_interval
        started = time.monotonic()
        # A shutdown lets this request finish: the jobs in an unread reply would each lose a try.
        jobs = await within(max(self._lease / 1000, REQUEST_TIMEOUT), lambda: self._queue.claim(n, self._lease))
        for job in jobs:
            self._running.append(Task(partial(self._process, job, started), self._woken.set))
        if len(jobs) == n or self._stopping.is_set():
            return 0
        state = await within(REQUEST_TIMEOUT, self._queue.inspect)
        return self._check_interval if state.next < 0 else min(max(state.next, MIN_IDLE), self._check_interval)

    async def _process(self, job: Job, started: float) -> None:
        """Runs a job whose lease was requested at `started`, and reports the result."""
        try:
            lease = await self._hold(job, started)
        except Exception as error:
            return self._warn("a job lost its lease before it started", job, error)
        self._leases.add(lease)
        succeeded = False
        try:
            async with lease:
                if not self._abandoned:
                    await handle(self._handler, job, lease)
                    succeeded = True
        except Exception as error:
            if not succeeded:  # otherwise only the lease is lost, and the server decides whether the result counts
                self._warn("a job failed", job, error)
        finally:
            self._leases.discard(lease)
        try:
            await self._report(job, succeeded)
        except Exception as error:
            self._warn("the result of a job was not recorded, so it may run again", job, error)

    async def _hold(self, job: Job, started: float) -> Lock:
        """Starts to renew a job's lease. After a slow reply, it first confirms that the lease is still held."""
        ttl = self._lease / 1000
        if time.monotonic() - started > ttl / 2:
            started = time.monotonic()
            await within(REQUEST_TIMEOUT, lambda: self._queue.extend(job, self._lease))

        async def extend() -> bool:
            try:
                await self._queue.extend(job, self._lease)
            except LostError:
                return False
            return True

        async def free() -> bool:
            return True  # _report ends the lease

        return Lock(0, ttl, started, extend, free)

    async def _report(self, job: Job, succeeded: bool) -> None:
        """Acknowledges or fails a job, and repeats that after an error while the lease may last."""
        delay = min(self._backoff << (job.try_ - 1), self._max_backoff) * (1 - random.random() / 2)
        end = time.monotonic() + self._lease / 1000
        while True:
            try:
                if succeeded:
                    await within(REQUEST_TIMEOUT, lambda: self._queue.ack(job))
                else:
                    await within(REQUEST_TIMEOUT, lambda: self._queue.nack(job, delay))
                return
            except Exception as error:
                if isinstance(error, LostError) or self._abandoned or time.monotonic() >= end:
                    raise
            await pause(ERROR_PAUSE)

    def _warn(self, what: str, job: Job, error: Exception) -> None:
        where = f"queue {self._queue.name}, job {job.id}, try {job.try_}"
        logger.warning("evald: %s: %s: %r", what, where, error, exc_info=error)
