"""Runs requests once, under idempotency keys. The Go and TypeScript clients follow the same rules."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from evald._keys import tagged, text
from evald._lease import RELEASE_TIMEOUT
from evald.asyncio._locker import Attempt, Locker
from evald.asyncio._release import release_with_retries
from evald.asyncio._tasks import Flight, check_handler, handle
from evald.asyncio.lock import Lock
from evald.errors import ConflictError, LostError, NotStoredError, TakenError
from evald.values import StoredResponse

if TYPE_CHECKING:
    from evald import functions

MAX_TTL = 315_360_000_000

Result = tuple[object, object]
Work = Callable[[Lock], Awaitable[Result]]
"""Gets the lease, and returns a status and a body."""


def _storable(value: object) -> str | None:
    try:
        return text(value)
    except (TypeError, ValueError):
        return None


class Request:
    """One call of `Evald.idempotent`. Times are milliseconds."""

    _begun: functions.IdemBegin
    _token: str

    def __init__(self, functions: functions.AsyncUtil, key: str, fingerprint: str, lease: int, ttl: int) -> None:
        if not 0 < ttl <= MAX_TTL:  # the server would refuse it only after the work has run
            raise ValueError("the ttl of an idempotency key must be above 0, and at most ten years")
        self._functions, self._key, self._fingerprint, self._lease, self._ttl = functions, key, fingerprint, lease, ttl
        self._record = tagged("idem", key)
        self._ran = self._stored = False

    async def run(self, work: Work) -> StoredResponse:
        check_handler(work)
        lease = await Locker(self._key, self._lease, self._begin, self._extend, self._abort).try_acquire()
        if not lease:
            return self._replay()
        try:
            async with lease:
                result = await handle(work, lease)
                self._ran = True
        except LostError:
            if not self._ran:  # else the server decides whether the response counts
                raise
        except BaseException:
            if self._ran:  # cancelled after the work
                with suppress(Exception):
                    await self._store(result)
            raise
        return await self._store(result)

    def _replay(self) -> StoredResponse:
        if self._begun.state == "mismatch":
            raise ConflictError(f"the idempotency key {self._key} belongs to another request")
        if self._begun.state != "done":
            raise TakenError(f"the first request with the idempotency key {self._key} is still running")
        return StoredResponse(self._begun.status, self._begun.body)

    async def _store(self, result: Any) -> StoredResponse:
        # The key is completed whatever the work has returned, or the work would run again.
        status, body = result if isinstance(result, (tuple, list)) and len(result) == 2 else (None, None)
        texts = [_storable(status), _storable("" if body is None else body)]
        response, timeout = StoredResponse(*(t or "" for t in texts)), max(self._lease / 1000, RELEASE_TIMEOUT)
        try:
            await Flight().finish(lambda: release_with_retries(lambda: self._complete(response), True, timeout))
        except Exception as error:
            raise NotStoredError(response, str(error)) from error
        if not self._stored:
            raise NotStoredError(response, "the key was lost")
        if None in texts:
            raise NotStoredError(response, "it is not a status and a text, so repeats get an empty one")
        return response

    async def _begin(self, token: str) -> Attempt:
        # The record need not outlive its lease, because the completion has the fingerprint.
        self._token = token
        self._begun = await self._functions.idem_begin(
            record=self._record, token=token, fingerprint=self._fingerprint, lock=self._lease, keep=0
        )
        return Attempt(self._begun.state == "started", 0, self._begun.retry)

    async def _extend(self, token: str, _: int) -> bool:
        return await self._functions.idem_extend(record=self._record, token=token, lock=self._lease)

    async def _abort(self, token: str) -> bool:
        """Gives the key back, but never after the work has had its effect."""
        return self._ran or await self._functions.idem_abort(record=self._record, token=token)

    async def _complete(self, response: StoredResponse) -> bool:
        """Returns True once the server has replied: unlike a release, a completion gives a repeat the same reply."""
        if await self._functions.idem_complete(
            record=self._record, token=self._token, ttl=self._ttl, fingerprint=self._fingerprint, **response._asdict()
        ):
            self._stored = True
        return True
