"""Runs requests once, under idempotency keys. The Go and TypeScript clients follow the same rules."""

from __future__ import annotations

from abc import ABC, abstractmethod
from asyncio import CancelledError
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from redis.exceptions import RedisError, ResponseError

from evald import functions
from evald._keys import tagged, text
from evald._lease import RELEASE_TIMEOUT
from evald._log import logger
from evald.asyncio._locker import Attempt, Locker
from evald.asyncio._release import release_with_retries
from evald.asyncio._tasks import Flight, check_handler, handle
from evald.asyncio.lock import Lock
from evald.errors import ConflictError, LostError, NotStoredError, TakenError
from evald.values import StoredResponse

MAX_TTL = 315_360_000_000

Result = tuple[object, object]
Work = Callable[[Lock], Awaitable[Result]]
"""Gets the lease, and returns a status and a body."""


def _storable(value: object) -> str | None:
    try:
        return text(value)
    except (TypeError, ValueError):
        return None


class Request(ABC):
    """One attempt at work that must take effect once. `name` is for errors, and times are milliseconds."""

    _token: str
    _state: str
    _earlier: StoredResponse

    def __init__(self, name: str, lease: int) -> None:
        self._name, self._lease = name, lease
        self._abortable = True  # the attempt may have started, and its work has had no effect
        self._abandoned = False  # its caller was cancelled

    async def run(self, work: Callable[[Lock], Awaitable[object]], requests: Flight) -> StoredResponse:
        """Once the work has started, it runs to its end in `requests`, and its response is stored.

        Neither a lost lease nor the caller cancels it: it could have had its effect, and a retry would repeat that.
        """
        check_handler(work)
        locker = Locker(self._name, self._lease, self._acquire, lambda token, _: self._extend(token), self._release)
        lease = await locker.try_acquire()
        if not lease:
            return self._replay()
        try:
            return await requests.run(self._token, lambda: self._finish(work, lease))
        except CancelledError:
            self._abandoned = True
            raise

    async def _finish(self, work: Callable[[Lock], Awaitable[object]], lease: Lock) -> StoredResponse:
        try:
            return await self._store(await self._work(work, lease))
        except Exception as error:
            if self._abandoned:
                logger.warning("evald: the request with %s failed after it was cancelled: %r", self._name, error)
            raise
        finally:
            with suppress(RedisError, LostError):  # the work's error or the completion says more
                await lease.release()

    async def _work(self, work: Callable[[Lock], Awaitable[object]], lease: Lock) -> object:
        self._abortable = False  # stays so if the end of the program interrupts the work
        try:
            return await handle(work, lease)
        except Exception as error:
            self._abortable = not isinstance(error, functions.UnknownOutcomeError)
            raise

    def _replay(self) -> StoredResponse:
        if self._state == "mismatch":
            raise ConflictError(f"{self._name} belongs to another request")
        if self._state != "done":
            raise TakenError(f"the first request with {self._name} is still running")
        return self._earlier

    async def _store(self, result: Any) -> StoredResponse:
        # The key is completed whatever the work has returned, or the work would run again.
        status, body = result if isinstance(result, (tuple, list)) and len(result) == 2 else (None, None)
        texts = [_storable(status), _storable("" if body is None else body)]
        response, timeout = StoredResponse(*(t or "" for t in texts)), max(self._lease / 1000, RELEASE_TIMEOUT)
        replies: list[StoredResponse | None] = []

        async def complete() -> bool:  # unlike a release, a completion gives a repeat the same reply
            replies.append(await self._complete(self._token, response))
            return True

        try:
            await Flight().finish(lambda: release_with_retries(complete, True, timeout))
        except Exception as error:
            raise NotStoredError(response, str(error)) from error
        if replies[0] is None:
            raise NotStoredError(response, "the key was lost")
        if None in texts:
            raise NotStoredError(response, "it is not a status and a text, so repeats get an empty one")
        return replies[0]

    async def _acquire(self, token: str) -> Attempt:
        self._token = token
        try:
            self._state, self._earlier = await self._begin(token)
        except (ResponseError, TakenError, ConflictError):  # the server has refused it
            self._abortable = False
            raise
        return Attempt(self._state == "started", 0, -1)

    async def _release(self, token: str) -> bool:
        return not self._abortable or await self._abort(token)

    @abstractmethod
    async def _begin(self, token: str) -> tuple[str, StoredResponse]:
        """Returns the function's state, and with "done" the stored response."""

    @abstractmethod
    async def _extend(self, token: str) -> bool: ...

    @abstractmethod
    async def _abort(self, token: str) -> bool: ...

    @abstractmethod
    async def _complete(self, token: str, response: StoredResponse) -> StoredResponse | None:
        """Returns the response that is stored, if there is one."""


class KeyedRequest(Request):
    """One call of `Evald.idempotent`."""

    def __init__(self, functions: functions.AsyncUtil, key: str, fingerprint: str, lease: int, ttl: int) -> None:
        if not text(key):  # all requests without a key would share one response
            raise ValueError("an idempotency key must not be empty")
        if not 0 < ttl <= MAX_TTL:  # the server would refuse it only after the work has run
            raise ValueError("the ttl of an idempotency key must be above 0, and at most ten years")
        super().__init__(f"the idempotency key {key}", lease)
        self._functions, self._record, self._fingerprint, self._ttl = functions, tagged("idem", key), fingerprint, ttl

    async def _begin(self, token: str) -> tuple[str, StoredResponse]:
        # The record need not outlive its lease, because the completion has the fingerprint.
        r = await self._functions.idem_begin(
            record=self._record, token=token, fingerprint=self._fingerprint, lock=self._lease, keep=0
        )
        return r.state, StoredResponse(r.status, r.body)

    async def _extend(self, token: str) -> bool:
        return await self._functions.idem_extend(record=self._record, token=token, lock=self._lease)

    async def _abort(self, token: str) -> bool:
        return await self._functions.idem_abort(record=self._record, token=token)

    async def _complete(self, token: str, response: StoredResponse) -> StoredResponse | None:
        kept = await self._functions.idem_complete(
            record=self._record, token=token, ttl=self._ttl, fingerprint=self._fingerprint, **response._asdict()
        )
        return response if kept else None
