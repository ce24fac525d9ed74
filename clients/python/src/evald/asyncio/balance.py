from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from datetime import datetime, timezone
from typing import TypedDict, TypeVar

from evald import functions
from evald._keys import segment, tagged
from evald.asyncio._idempotent import MAX_TTL, Request, Result
from evald.asyncio._tasks import Flight, check_handler, handle
from evald.asyncio.account import Account, Outcome
from evald.errors import ConflictError, InsufficientError, LostError
from evald.values import BalanceEntry, BalanceState, Refund, Settlement, StoredResponse, Time, TopUp, ms

_Funded = TypeVar("_Funded", functions.BalanceReserve, functions.BalanceCharge, functions.BalanceCheckout)


class _Keys(TypedDict):
    account: str
    holds: str
    costs: str


class _OrderKeys(_Keys):
    order: str
    id: str


@contextmanager
def _conflicts() -> Iterator[None]:
    """Raises the reply CONFLICT as the package's own error."""
    try:
        yield
    except functions.ConflictError as error:
        raise ConflictError(*error.args) from None


class Balance(Account):
    """A prepaid account, which does not refill and never expires. Amounts are whole numbers up to 10^15, such as cents.

    A hold raises SettledError if its id has been charged, and ConflictError if the id has a hold of another amount.
    """

    def __init__(self, functions: functions.AsyncRatelimit, name: str, retention: Time, requests: Flight) -> None:
        if not 60_000 <= ms(retention) <= MAX_TTL:  # the server would refuse it only after the work has run
            raise ValueError("the retention of a balance must be at least a minute, and at most ten years")
        self.name = name
        self._functions, self._retention, self._requests = functions, ms(retention), requests
        account = tagged("prepaid", name)
        self._keys = _Keys(account=account, holds=f"{account}:holds", costs=f"{account}:costs")

    async def top_up(self, id: str, amount: int) -> TopUp:
        """Adds an amount once for each id, such as that of a payment.

        Raises ConflictError if the id was used with another amount.
        """
        with _conflicts():
            r = await self._functions.balance_top_up(account=self._keys["account"], id=id, amount=amount)
        return TopUp(r.applied, r.balance)

    async def charge(self, id: str, amount: int) -> Settlement:
        """Takes an amount once for each id, or raises InsufficientError.

        Raises ConflictError if the id was charged, or has a hold, with another amount.
        """
        r = await self._when_covered(
            lambda: self._functions.balance_charge(**self._keys, id=id, amount=amount, retention=self._retention),
            lambda r: r.outcome != "insufficient",
        )
        return Settlement("charged" if r.outcome == "charged" else "repeat", r.balance)

    async def checkout(
        self,
        id: str,
        price: int,
        deliver: Callable[[], Awaitable[Result]],
        *,
        fingerprint: str = "",
        lease: Time = 30_000,
        hold: Time = 900_000,
    ) -> StoredResponse:
        """Sells something once for each order id.

        It holds the price, and runs `deliver()`, which returns a status and a body. Then it charges the price and
        stores that response in one step. For the balance's retention, every repeat gets the response.

        Before `deliver` runs, it raises InsufficientError, TakenError while another attempt is delivering, or
        ConflictError if the id was used with another `fingerprint`, which says what is ordered. A repeat with the same
        fingerprint keeps the first price. Without one, another price is a conflict.

        If `deliver` raises, nothing is charged, so it must raise only if it had no effect. If it cannot tell, it raises
        an UnknownOutcomeError, and the price stays on hold for a retry. Cancelling the caller stops neither the
        delivery nor its charge.

        After this process has died, repeats get TakenError for `lease`, and the price stays on hold for `hold` more.
        `deliver` then runs again, so it must deliver each order id once. During an outage the charge is retried for
        the time of the lease, and at least 5 s. If it fails, NotStoredError has the response: repeat the checkout.
        """
        check_handler(deliver)
        order = _Checkout(self, id, price, fingerprint, ms(lease), ms(hold))
        return await order.run(lambda _: handle(deliver), self._requests)

    async def refund(self, charge: str) -> Refund:
        """Gives back what is left of a charge, settlement or checkout.

        Raises LostError if the id was not charged within the retention.
        """
        return await self._refund(charge, None, None)

    async def refund_part(self, charge: str, id: str, amount: int) -> Refund:
        """Gives back an amount of a charge, once for each id.

        Raises ConflictError if less is left of the charge, or if the id was used with another amount.
        """
        if amount is None:  # the function would refund everything
            raise TypeError("a partial refund needs an amount")
        return await self._refund(charge, id, amount)

    async def history(self) -> list[BalanceEntry]:
        """The last 100 changes of the balance, newest first."""
        r = await self._functions.balance_history(account=self._keys["account"])
        return [
            BalanceEntry(e.kind, e.id, e.amount, e.balance, datetime.fromtimestamp(e.at / 1000, timezone.utc))
            for e in r.entries
        ]

    async def get(self) -> BalanceState:
        while (r := await self._functions.balance_get(**self._keys)).backlog:
            await self._functions.balance_reap(**self._keys)
        return BalanceState(r.balance, r.held, r.available)

    async def _refund(self, charge: str, id: str | None, amount: int | None) -> Refund:
        with _conflicts():
            r = await self._functions.balance_refund(**self._keys, charge=charge, amount=amount, id=id)
        if r.outcome == "unknown":
            raise LostError(f"{charge} was not charged, or its retention has passed, so nothing was refunded")
        return Refund(r.outcome == "refunded", r.refunded, r.balance)

    async def _when_covered(
        self, call: Callable[[], Awaitable[_Funded]], covered: Callable[[_Funded], bool]
    ) -> _Funded:
        """Makes a call that needs funds, and repeats it while releasing expired holds can help."""
        while True:
            with _conflicts():
                r = await call()
            if covered(r):
                return r
            if not r.backlog:
                raise InsufficientError(r.available, math.inf)
            await self._functions.balance_reap(**self._keys)

    async def _cancel(self, id: str, token: str | None) -> bool:
        return await self._functions.balance_cancel(**self._keys, id=id, token=token)

    async def _reserve(self, id: str, amount: int, ttl: int, token: str | None) -> int:
        r = await self._when_covered(
            lambda: self._functions.balance_reserve(**self._keys, id=id, amount=amount, hold=ttl, token=token),
            lambda r: r.held,
        )
        return r.available

    async def _extend(self, id: str, ttl: int) -> bool:
        return await self._functions.balance_extend(**self._keys, id=id, hold=ttl)

    async def _settle(self, id: str, amount: int, token: str | None) -> tuple[Outcome, int]:
        with _conflicts():
            r = await self._functions.balance_settle(
                **self._keys, id=id, amount=amount, retention=self._retention, token=token
            )
        return r.outcome, r.balance


class _Checkout(Request):
    """One call of `Balance.checkout`."""

    def __init__(self, balance: Balance, id: str, price: int, fingerprint: str, lease: int, hold: int) -> None:
        super().__init__(f"the order {id}", lease)
        self._balance, self._functions = balance, balance._functions
        self._price, self._fingerprint, self._hold = price, fingerprint, hold
        self._order = _OrderKeys(**balance._keys, order=f"{balance._keys['account']}:order:{segment(id)}", id=id)

    async def _begin(self, token: str) -> tuple[str, StoredResponse]:
        r = await self._balance._when_covered(
            lambda: self._functions.balance_checkout(
                **self._order,
                amount=self._price,
                token=token,
                fingerprint=self._fingerprint,
                lease=self._lease,
                hold=self._hold,
            ),
            lambda r: r.state != "insufficient",
        )
        return r.state, StoredResponse(r.status, r.body)

    async def _extend(self, token: str) -> bool:
        return await self._functions.balance_checkout_extend(
            **self._order, token=token, lease=self._lease, hold=self._hold
        )

    async def _abort(self, token: str) -> bool:
        return await self._functions.balance_checkout_abort(**self._order, token=token)

    async def _complete(self, token: str, response: StoredResponse) -> StoredResponse | None:
        r = await self._functions.balance_checkout_complete(
            **self._order,
            amount=self._price,
            token=token,
            fingerprint=self._fingerprint,
            retention=self._balance._retention,
            **response._asdict(),
        )
        return None if r.outcome == "unknown" else StoredResponse(r.status, r.body)
