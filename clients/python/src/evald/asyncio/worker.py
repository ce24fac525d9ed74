"""Runs the jobs of a queue. The Go and TypeScript workers follow the same rules."""

from __future__ import annotations

import random
import time
from asyncio import CancelledError
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Literal, Protocol

from evald._log import Log, logger
from evald.asyncio._guard import is_outage
from evald.asyncio._tasks import EXITS, Event, Flight, check_handler, handle, happens, pause, within
from evald.asyncio._tasks import Job as Task
from evald.asyncio._wake import ERROR_PAUSE, REQUEST_TIMEOUT, Listener
from evald.asyncio.lock import Lock
from evald.errors import LostError
from evald.functions import UnknownOutcomeError
from evald.values import Job, QueueState, Time, ms

MAX_BATCH = 100
"""The most that queue_lease takes."""
MAX_DURATION = 315_360_000_000
"""Ten years in milliseconds, the longest lease or delay that the server takes."""
MIN_IDLE = 5
"""The shortest wait in milliseconds. It keeps a lagging replica's counts from causing a busy loop."""
HAND_BACK_WAIT = 1000
"""How many milliseconds `stop` waits for the server after its deadline."""

Outcome = Literal["succeeded", "failed", "interrupted"]

Handler = Callable[[Job, Lock], Awaitable[object]]
"""Gets a job and its lease. If the lease is lost, a coroutine is cancelled; a thread calls `lease.check()`."""


class JobSource(Protocol):
    """What a worker needs of its queue."""

    name: str

    async def _claim(self, n: int, lease: Time, call_id: str | None) -> list[Job]: ...
    async def inspect(self) -> QueueState: ...
    async def extend(self, job: Job, lease: Time) -> None: ...
    async def ack(self, job: Job) -> None: ...
    async def nack(self, job: Job, delay: Time = 0) -> bool: ...
    async def _hand_back(self, job: Job, delay: Time) -> None: ...


class Worker:
    """Runs jobs until it is stopped. It logs errors of the server or the connection, and keeps trying."""

    def __init__(
        self,
        queue: JobSource,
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
        self._lease, self._backoff, self._max_backoff, self._check_interval = (
            min(duration, MAX_DURATION) for duration in (lease, backoff, max_backoff, check_interval)
        )
        self._woken = Event()  # a job has ended, or there may be a new one
        self._stopping, self._done = Event(), Event()
        self._abandoned = False  # the deadline of stop has passed
        self._running: dict[int, Task[None]] = {}  # by lease; only _run changes it
        self._undecided: dict[int, Job] = {}  # by lease; the task that removes a job reports its outcome
        self._unreported: dict[int, Event] = {}  # by lease
        self._reports = Flight()
        self._leases: set[Lock] = set()
        self._listener: Task[None] = Task(lambda: listener.run(self._woken.set, self._stopping), lambda: None)
        self._loop: Task[None] = Task(self._run, self._done.set)

    async def stop(self, *, timeout: Time | None = None) -> bool:
        """Stops leasing and waits for the running jobs.

        After `timeout` it ends their leases as if they were lost, takes up to a second to hand the jobs back, and
        returns False. Those jobs are delivered again, even after their last try.
        """
        self._stopping.set()
        self._woken.set()
        self._listener.cancel()
        if timeout is None:
            await self.wait()
        elif not await happens(self._done, ms(timeout)):
            unfinished = any(not task.done() for task in self._running.copy().values())
            await self._abandon()
            return not unfinished
        return True

    async def wait(self) -> None:
        """Waits until the worker has been stopped and all its handlers have returned."""
        await self._done.wait()

    async def _abandon(self) -> None:
        """Interrupts the handlers and hands their jobs back. It waits for that, because the program may exit next."""
        self._abandoned = True
        end = time.monotonic() + HAND_BACK_WAIT / 1000
        reports: list[Task[None]] = []  # keeps the tasks alive
        for number in self._undecided.copy():
            if job := self._undecided.pop(number, None):
                if task := self._running.get(number):
                    task.cancel()
                reports.append(Task(partial(self._report, job, "interrupted"), lambda: None))
        for lease in self._leases.copy():
            with suppress(LostError):
                await lease.release()
        for reported in self._unreported.copy().values():
            await happens(reported, max(0, end - time.monotonic()) * 1000)

    async def _run(self) -> None:
        try:
            await self._lease_jobs()
        except CancelledError:  # the event loop is shutting down
            await self._abandon()
            raise

    async def _lease_jobs(self) -> None:
        while True:
            self._woken.clear()
            self._running = {number: task for number, task in self._running.items() if not task.done()}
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
        jobs = await self._claim(n)
        if time.monotonic() - started > self._lease / 2000:
            await self._confirm(jobs)
        for job in jobs:
            self._unreported[job.lease] = Event()
            self._undecided[job.lease] = job
            self._running[job.lease] = Task(partial(self._process, job, started), self._woken.set)
        if len(jobs) == n or self._stopping.is_set():
            return 0
        state = await within(REQUEST_TIMEOUT, self._queue.inspect)
        return self._check_interval if state.next < 0 else min(max(state.next, MIN_IDLE), self._check_interval)

    async def _claim(self, n: int) -> list[Job]:
        """Leases up to n jobs.

        The jobs in an unread reply would each lose a try. So a shutdown lets the request finish, and after an unknown
        outcome the request is repeated with its call id, until the server answers or the worker stops.
        """
        timeout, call_id = max(self._lease / 1000, REQUEST_TIMEOUT), None
        while True:
            try:
                return await within(timeout, partial(self._queue._claim, n, self._lease, call_id))
            except Exception as error:
                if isinstance(error, UnknownOutcomeError):
                    call_id = call_id or error.call_id
                if call_id is None or not await self._outlasts(error):
                    raise

    async def _confirm(self, jobs: list[Job]) -> None:
        """Renews leases that arrived late. A lease that is lost is left for _hold to report.

        It waits out an outage, because the next request for jobs would end these leases before their handlers have run.
        """
        for job in jobs:
            while not self._stopping.is_set():
                try:
                    await within(REQUEST_TIMEOUT, partial(self._queue.extend, job, self._lease))
                    break
                except Exception as error:
                    if not await self._outlasts(error):
                        break

    async def _outlasts(self, error: Exception) -> bool:
        """Whether a request that failed with the error should be repeated. If so, it has paused."""
        if not is_outage(error) or self._stopping.is_set():
            return False
        self._log.failure("a worker cannot lease jobs", error)
        return not await happens(self._stopping, ERROR_PAUSE)

    async def _process(self, job: Job, started: float) -> None:
        """Runs a job whose lease was requested at `started`, and reports the result."""
        outcome: Outcome = "failed"
        try:
            outcome = await self._attempt(job, started)
        except KeyboardInterrupt:
            outcome = "interrupted"
            raise
        finally:
            if self._undecided.pop(job.lease, None):
                await self._reports.finish(partial(self._report, job, "interrupted" if self._abandoned else outcome))

    async def _attempt(self, job: Job, started: float) -> Outcome:
        try:
            lease = await self._hold(job, started)
        except Exception as error:
            self._warn("a job lost its lease before it started", job, error)
            return "interrupted"
        self._leases.add(lease)
        outcome: Outcome = "interrupted"
        try:
            async with lease:
                if not self._abandoned:
                    outcome = "failed"
                    await handle(self._handler, job, lease)
                    outcome = "succeeded"  # if the lease is lost, the server decides whether that counts
        except BaseException as error:
            if outcome == "failed" and not self._abandoned:
                self._warn("a job failed", job, error)
            if isinstance(error, EXITS):
                raise
        finally:
            self._leases.discard(lease)
        return outcome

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

    async def _report(self, job: Job, outcome: Outcome) -> None:
        """Sends the outcome of a job, and repeats that after an error while the lease may last."""
        doublings = job.try_ - 1 if outcome == "failed" else 0
        delay = min(self._backoff << doublings, self._max_backoff) * (1 - random.random() / 2)
        end = time.monotonic() + self._lease / 1000
        while True:
            try:
                if outcome == "succeeded":
                    await within(REQUEST_TIMEOUT, lambda: self._queue.ack(job))
                elif outcome == "failed":
                    await within(REQUEST_TIMEOUT, lambda: self._queue.nack(job, delay))
                else:
                    await within(REQUEST_TIMEOUT, lambda: self._queue._hand_back(job, delay))
                break
            except Exception as error:
                if isinstance(error, LostError) or self._abandoned or time.monotonic() >= end:
                    self._warn("the result of a job was not recorded, so it may run again", job, error)
                    break
            await pause(ERROR_PAUSE)
        self._unreported.pop(job.lease).set()

    def _warn(self, what: str, job: Job, error: BaseException) -> None:
        where = f"queue {self._queue.name}, job {job.id}, try {job.try_}"
        logger.warning("evald: %s: %s: %r", what, where, error, exc_info=error)
