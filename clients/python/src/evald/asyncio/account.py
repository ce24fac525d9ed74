"""What budgets and prepaid balances share: holds and their settlement."""

from __future__ import annotations

import secrets
from abc import ABC, abstractmethod
from types import TracebackType
from typing import Literal

from evald._lease import RELEASE_TIMEOUT, SETTLE_TIMEOUT
from evald.asyncio._guard import is_outage
from evald.asyncio._holding import Holding
from evald.asyncio._locker import Attempt, Locker
from evald.asyncio._release import release_with_retries
from evald.asyncio._tasks import Flight, within
from evald.asyncio.lock import Lock
from evald.errors import ConflictError, LostError
from evald.functions import UnknownOutcomeError
from evald.values import Settlement, Time, ms

Outcome = Literal["charged", "late", "repeat", "unknown", "conflict"]


def _settled_otherwise(id: str) -> ConflictError:
    return ConflictError(f"CONFLICT the hold {id} was settled with another amount")


def _holdable(amount: int) -> int:
    if amount < 1:
        raise ValueError("the amount of a hold must be at least 1")
    return amount


def _settlement(id: str, outcome: Outcome, remaining: int) -> Settlement:
    if outcome == "conflict":
        raise _settled_otherwise(id)
    if outcome == "unknown":
        raise LostError(f"the hold {id} is unknown, so this call charged nothing")
    return Settlement(outcome, remaining)


class Account(ABC):
    """What work is charged to: a limiter's budget or a prepaid balance.

    A hold sets an estimate aside under an id, such as an order number, and a settlement charges the actual amount once.
    Use `hold` for work in this process, and `reserve`, `settle` and `cancel` if another process ends the hold.
    """

    async def reserve(self, id: str, amount: int, *, ttl: Time = 10_000) -> int:
        """Holds an amount for `ttl`, and returns what is still available. Raises InsufficientError.

        A repeat holds nothing more, and extends the hold.
        """
        return await self._reserve(id, _holdable(amount), ms(ttl), None)

    async def settle(self, id: str, amount: int) -> Settlement:
        """Charges the actual amount of a hold, which may exceed it.

        Raises ConflictError if the id was settled with another amount. Raises LostError, and charges nothing, if the id
        is unknown: its hold was cancelled or expired more than 30 days ago, or its settlement is forgotten.
        """
        return _settlement(id, *await self._settle(id, amount, None))

    async def cancel(self, id: str) -> bool:
        """Ends a hold without a charge, and returns whether it was still held. It leaves a settlement alone.

        Work that runs under the hold loses it, and is still charged if it settles.
        """
        return await self._cancel(id, None)

    def hold(self, id: str, amount: int, *, ttl: Time = 10_000) -> Holding[Hold]:
        """As `reserve`, but the hold renews itself until it is settled or cancelled.

        Holds with the same id share the amount, and are charged once. One of them cannot cancel the others.
        """
        return Holding(self._hold(id, amount, ms(ttl)))

    async def _hold(self, id: str, amount: int, ttl: int) -> Hold:
        token = secrets.token_hex(16)

        async def acquire(_: str) -> Attempt:
            await self._reserve(id, _holdable(amount), ttl, token)
            return Attempt(True, 0, 0)

        async def release(_: str) -> bool:  # only ends the renewals: Hold settles or cancels
            return True

        lease = await Locker(id, ttl, acquire, lambda *_: self._extend(id, ttl), release).wait(None)
        return Hold(self, id, token, amount, lease)

    # A token names one attempt among those that share a hold.

    @abstractmethod
    async def _reserve(self, id: str, amount: int, ttl: int, token: str | None) -> int: ...

    @abstractmethod
    async def _extend(self, id: str, ttl: int) -> bool: ...

    @abstractmethod
    async def _settle(self, id: str, amount: int, token: str | None) -> tuple[Outcome, int]: ...

    @abstractmethod
    async def _cancel(self, id: str, token: str | None) -> bool: ...


class Hold:
    """An amount that is set aside for running work. It renews itself, and reports its loss, like a lock.

    The work settles it with the actual amount. If it does not, a `with` block charges the whole hold when it ends, and
    cancels it when it raises. Work that ends although its hold was lost is charged, and gives no error.
    """

    def __init__(self, account: Account, id: str, token: str, amount: int, lease: Lock) -> None:
        self._account, self._id, self._token, self._lease = account, id, token, lease
        self._used = amount  # the last amount passed to settle, or else that of the hold
        self._attempted = False  # settle was called
        self._settled: Settlement | None = None
        self._cancelled = False
        self._flight = Flight()  # its calls go on if their caller is cancelled

    @property
    def held(self) -> bool:
        return self._lease.held

    def check(self) -> None:
        """Raises LostError if the hold was lost. Other work may then spend it: stop, and settle what was used."""
        if not self._attempted and not self._cancelled:
            self._lease.check()

    async def settle(self, amount: int) -> Settlement:
        """Charges the actual amount once, also if the hold was lost.

        During an outage it retries for 30 s, and then raises UnknownOutcomeError: repeat it. Its other errors are those
        of `Account.settle`.
        """
        if self._settled:
            if amount != self._used:
                raise _settled_otherwise(self._id)
            return self._settled._replace(outcome="repeat")
        self._attempted = True
        self._used = amount
        return await self._flight.run(f"settle {amount}", lambda: self._charge(amount))

    async def cancel(self) -> None:
        """Ends the hold without a charge. If that fails, the hold expires.

        The amount stays on hold for other attempts with the same id. It does nothing if the hold is lost or `settle`
        has been called.
        """
        if not self._attempted and not self._cancelled:
            self._cancelled = True
            await self._flight.run("cancel", self._give_back)

    async def __aenter__(self) -> Hold:
        await self._lease.__aenter__()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        try:
            await self._lease.__aexit__(kind, error, traceback)
        except LostError:
            if error is not None:
                raise
        finally:
            await self._finish(error is None)

    async def _finish(self, succeeded: bool) -> None:
        """Ends the hold after its work, and completes a settlement that has failed."""
        try:
            if not self._attempted and (self._cancelled or not succeeded):
                await self.cancel()
            else:
                await self.settle(self._used)
        except Exception:
            if succeeded:  # otherwise the work's own error says more
                raise

    async def _stop_renewing(self) -> bool:
        """Returns whether the hold has lasted until now, or until the renewals were stopped."""
        try:
            await self._lease.release()
        except LostError:
            return False
        return True

    async def _give_back(self) -> None:
        if await self._stop_renewing():  # the work of a lost hold may still settle what it has used
            await within(RELEASE_TIMEOUT, lambda: self._account._cancel(self._id, self._token))

    async def _charge(self, amount: int) -> Settlement:
        replies: list[tuple[Outcome, int]] = []

        async def attempt() -> bool:
            replies.append(await self._account._settle(self._id, amount, self._token))
            return True

        await self._stop_renewing()
        try:
            await release_with_retries(attempt, overlap=False, timeout=SETTLE_TIMEOUT)
        except Exception as error:
            if is_outage(error) and not isinstance(error, UnknownOutcomeError):  # an earlier attempt may have charged
                raise UnknownOutcomeError(f"outcome unknown: {error}") from error
            raise
        self._settled, self._used = _settlement(self._id, *replies[0]), amount
        return self._settled
