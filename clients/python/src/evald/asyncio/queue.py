from __future__ import annotations

from collections.abc import Awaitable, Callable
from datetime import datetime, timezone
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

from redis.exceptions import NoPermissionError

from evald import functions
from evald._keys import tagged
from evald.asyncio._wake import Listener
from evald.asyncio.worker import Handler, Worker
from evald.errors import DeadError, LostError
from evald.values import DeadJob, Job, QueueState, Time, ms

if TYPE_CHECKING:
    from evald._log import Log

T = TypeVar("T")


class Queue:
    """A queue of jobs, the same as `client.Queue` in Go. Each job is delivered at least once.

    `work` runs the jobs. `claim`, `extend`, `ack` and `nack` are for a loop of your own.
    """

    def __init__(self, functions: functions.AsyncUtil, name: str, client: Any, prefix: str, log: Log) -> None:
        self.name = name
        self._functions, self._client, self._prefix, self._log = functions, client, prefix, log
        parts = ("ready", "delayed", "leased", "body", "dead")
        self._keys: dict[str, Any] = {part: f"{tagged('q', name)}:{part}" for part in parts}
        self._wake = f"{tagged('q', name)}:wake"

    async def add(
        self,
        id: str,
        payload: str | bytes,
        *,
        delay: Time = 0,
        priority: int = 0,
        max_tries: int = 5,
        replace_dead: bool = False,
    ) -> bool:
        """Adds a job, with a priority from 0 (first) to 255. Returns False if a job with that id waits or runs.

        Raises DeadError if a dead job has the id, unless `replace_dead` drops that job.
        """
        job: dict[str, Any] = {"id": id, "payload": payload, "delay": ms(delay), "prio": priority}
        call = partial(self._functions.queue_add, **job, max_tries=max_tries, replace_dead=replace_dead)
        outcome = await self._waking(call)
        if outcome == "dead":
            raise DeadError(f"add job {id}: a dead job has this id")
        return outcome == "added"

    def work(
        self,
        handler: Handler,
        *,
        concurrency: int = 1,
        lease: Time = 30_000,
        backoff: Time = 1000,
        max_backoff: Time = 600_000,
        check_interval: Time = 5000,
    ) -> Worker:
        """Starts a worker, which calls `handler(job, lease)` in the background and occupies one connection of the pool.

        Returning completes the job. After an exception it is retried, until it has no tries left and is dead. The delay
        starts at `backoff` and doubles up to `max_backoff`; jitter shortens it by up to half. The job of a worker that
        has died is redelivered after `lease`. Jobs whose producer wakes no worker are found within `check_interval`.
        """
        listener = Listener(self._client, self._prefix, self._wake, self._log)
        times = ms(lease), ms(backoff), ms(max_backoff), ms(check_interval)
        return Worker(self, handler, listener, self._log, concurrency, *times)

    async def inspect(self) -> QueueState:
        """Counts the jobs by state."""
        r = await self._functions.queue_inspect(**self._keys)
        return QueueState(r.waiting, r.delayed, r.leased, r.dead, r.next)

    async def dead(self, offset: int = 0, n: int = 100) -> list[DeadJob]:
        """Lists up to n dead jobs (1 to 100), oldest first, after skipping `offset` of them."""
        r = await self._functions.queue_dead(**self._keys, offset=offset, n=n)
        return [DeadJob(j.id, j.payload, j.tries, datetime.fromtimestamp(j.died / 1000, timezone.utc)) for j in r.jobs]

    async def retry(self, id: str, tries: int = 5) -> bool:
        """Requeues one dead job with so many more tries. Returns False if no dead job has that id."""
        return await self._waking(partial(self._functions.queue_retry, id=id, tries=tries))

    async def redrive(self, n: int = 100, tries: int = 5) -> int:
        """Requeues up to n dead jobs (1 to 100), oldest first, and returns how many."""
        return await self._waking(partial(self._functions.queue_redrive, n=n, tries=tries))

    async def cap_dead(self, n: int) -> int:
        """Keeps only the newest n dead jobs, and returns how many it has deleted now.

        The server stores the cap. With -1 the queue keeps all, as it does by default.
        """
        deleted = 0
        while True:
            batch = await self._functions.queue_cap_dead(**self._keys, cap=n)
            deleted += batch
            if batch < 1000:
                return deleted

    async def claim(self, n: int, lease: Time) -> list[Job]:
        """Leases up to n jobs (1 to 100)."""
        return await self._claim(n, lease, None)

    async def _claim(self, n: int, lease: Time, call_id: str | None) -> list[Job]:
        """With `call_id`, it repeats a claim whose outcome is unknown."""
        util = self._functions if call_id is None else functions.AsyncUtil(self._functions._redis, call_id=call_id)
        r = await util.queue_lease(**self._keys, n=n, lease=ms(lease))
        return [Job(j.id, j.payload, j.try_, j.lease) for j in r.jobs]

    async def extend(self, job: Job, lease: Time) -> None:
        """Renews a job's lease. Like `ack` and `nack`, it raises LostError if the job has been redelivered."""
        r = await self._functions.queue_extend(**self._keys, id=job.id, try_=job.lease, lease=ms(lease))
        _check(job, r.extended)

    async def ack(self, job: Job) -> None:
        """Completes a job."""
        _check(job, await self._functions.queue_ack(**self._keys, id=job.id, try_=job.lease))

    async def nack(self, job: Job, delay: Time = 0) -> bool:
        """Fails a job, which is retried after `delay`. Returns True if it has no tries left and is dead."""
        r = await self._waking(partial(self._functions.queue_nack, id=job.id, try_=job.lease, delay=ms(delay)))
        _check(job, r.taken)
        return r.dead

    async def _hand_back(self, job: Job, delay: Time) -> None:
        """Ends a try that was interrupted. The job gets another in its place."""
        call = partial(self._functions.queue_nack, id=job.id, try_=job.lease, delay=ms(delay), interrupted=True)
        _check(job, (await self._waking(call)).taken)

    async def _waking(self, call: Callable[..., Awaitable[T]]) -> T:
        """Calls with the wake key. If an ACL rule refuses it, nothing has run: it is left out."""
        try:
            return await call(**self._keys, wake=self._wake)
        except NoPermissionError:
            return await call(**self._keys)


def _check(job: Job, held: bool) -> None:
    if not held:
        raise LostError(f"the lease of job {job.id} was lost")
