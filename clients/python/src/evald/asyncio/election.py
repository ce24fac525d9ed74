from __future__ import annotations

import secrets
from collections.abc import Callable
from typing import TYPE_CHECKING

from evald._keys import tagged
from evald.asyncio._locker import Attempt, Locker, Owner
from evald.asyncio.lock import Acquiring, Lock
from evald.values import Leader, Time, ms

if TYPE_CHECKING:
    from evald import functions


class Election:
    """One candidate in a leader election, the same as `client.Election` in Go."""

    def __init__(self, functions: functions.AsyncLock, name: str, id: str | None, meta: str, ttl: Time) -> None:
        self.name, self.id = name, id or secrets.token_hex(16)
        self._functions, self._meta, self._ttl = functions, meta, ms(ttl)
        self._leader = tagged("leader", name)
        self._epoch = f"{self._leader}:epoch"
        self._owner = Owner(self.id)

    def campaign(self, *, timeout: Time | None = None, observe: Callable[[Leader], object] | None = None) -> Acquiring:
        """Waits until this candidate leads, as `Mutex.acquire` does for its lock.

        The lock's fence is the epoch, and releasing it resigns. `observe` is called after each attempt that finds
        another leader.
        """
        return Acquiring(self._wait(timeout, observe))

    async def _wait(self, timeout: Time | None, observe: Callable[[Leader], object] | None) -> Lock:
        async def acquire(_: str) -> Attempt:
            r = await self._campaign()
            if observe and not r.leads:
                observe(Leader(r.leader, r.meta, r.epoch))
            return Attempt(r.leads, r.epoch, r.ttl)

        return await Locker(self.name, self._ttl, acquire, self._extend, self._resign, self._owner).wait(timeout)

    async def _campaign(self) -> functions.LeaderCampaign:
        return await self._functions.leader_campaign(
            leader=self._leader, epoch=self._epoch, id=self.id, ttl=self._ttl, meta=self._meta
        )

    async def _extend(self, _: str, epoch: int) -> bool:
        r = await self._campaign()
        return r.leads and r.epoch == epoch  # a new epoch: it was lost in between

    async def _resign(self, id: str) -> bool:
        return await self._functions.leader_resign(leader=self._leader, epoch=self._epoch, id=id) == "resigned"
