from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TypedDict

from evald import functions
from evald._keys import tagged
from evald.asyncio.account import Account, Outcome
from evald.errors import ConflictError, InsufficientError
from evald.values import BalanceState, Time, TopUp, ms


class _Keys(TypedDict):
    account: str
    holds: str
    costs: str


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

    def __init__(self, functions: functions.AsyncRatelimit, name: str, retention: Time) -> None:
        self.name = name
        self._functions, self._retention = functions, ms(retention)
        account = tagged("prepaid", name)
        self._keys = _Keys(account=account, holds=f"{account}:holds", costs=f"{account}:costs")

    async def top_up(self, id: str, amount: int) -> TopUp:
        """Adds an amount once for each id, such as that of a payment.

        Raises ConflictError if the id was used with another amount.
        """
        with _conflicts():
            r = await self._functions.balance_top_up(account=self._keys["account"], id=id, amount=amount)
        return TopUp(r.applied, r.balance)

    async def get(self) -> BalanceState:
        while (r := await self._functions.balance_get(**self._keys)).backlog:
            await self._functions.balance_reap(**self._keys)
        return BalanceState(r.balance, r.held, r.available)

    async def cancel(self, id: str) -> bool:
        return await self._functions.balance_cancel(**self._keys, id=id)

    async def _reserve(self, id: str, amount: int, ttl: int) -> int:
        while True:
            with _conflicts():
                r = await self._functions.balance_reserve(**self._keys, id=id, amount=amount, hold=ttl)
            if r.held:
                return r.available
            if not r.backlog:
                raise InsufficientError(r.available, math.inf)
            await self._functions.balance_reap(**self._keys)

    async def _extend(self, id: str, ttl: int) -> bool:
        return await self._functions.balance_extend(**self._keys, id=id, hold=ttl)

    async def _settle(self, id: str, amount: int) -> tuple[Outcome, int]:
        with _conflicts():
            r = await self._functions.balance_settle(**self._keys, id=id, amount=amount, retention=self._retention)
        return r.outcome, r.balance
