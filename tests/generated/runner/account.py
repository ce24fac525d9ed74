from __future__ import annotations

import asyncio
import math
from contextlib import suppress
from datetime import datetime, timezone
from types import SimpleNamespace
from typing import Any

from shared import ASYNCIO, done

from evald import InsufficientError, TokenBucket


async def reserve(self: Any, **call: Any) -> Any:
    try:
        return await done(self.account.reserve(**call))
    except InsufficientError as error:
        return {"only": error.available, "retryAfter": -1 if error.retry_after == math.inf else error.retry_after}


async def hold(self: Any, **call: Any) -> None:
    self.hold = await done(self.account.hold(**call))


async def run(
    self: Any, lose: bool = False, used: int | None = None, cancel: bool = False, fail: bool = False, **call: Any
) -> None:
    async def work(hold: Any) -> None:
        if lose:
            with suppress(asyncio.CancelledError):
                await done(self.account.cancel(call["id"]))
                while ASYNCIO or hold.held:
                    await asyncio.sleep(0.01)
            await done(self.account.reserve(call["id"], call["amount"], ttl=1))
        if used is not None:
            await done(hold.settle(used))
        if cancel:
            await done(hold.cancel())
        if fail:
            raise RuntimeError("the work failed")

    if ASYNCIO:
        async with self.account.hold(**call) as hold:
            await work(hold)
    else:
        with self.account.hold(**call) as hold:
            await work(hold)


async def history(self: Any) -> list[str]:
    entries = [e for e in await done(self.account.history()) if abs((e.at - datetime.now(timezone.utc)).days) < 365]
    return [f"{e.kind} {e.id} {e.amount} {e.balance}" for e in entries]


async def failing_work(app: Any, amount: int, callId: str = "", **options: Any) -> None:
    hold = await done((app.with_call_id(callId) if callId else app).balance("ann", **options).hold("work", amount))
    await done(hold.cancel())
    raise RuntimeError("the work ran")


def budget(app: Any, name: str, owner: str, **rule: Any) -> Any:
    return SimpleNamespace(account=app.limiter(TokenBucket(**rule), name=name).budget(owner))


SHARED = {
    "reserve": reserve,
    "settle": lambda self, **call: self.account.settle(**call),
    "cancel": lambda self, id: self.account.cancel(id),
    "hold": hold,
    "held": lambda self: self.hold.held,
    "settleHold": lambda self, amount: self.hold.settle(amount),
    "cancelHold": lambda self: self.hold.cancel(),
    "run": run,
}

OPERATIONS = {
    "connect.balance": lambda app, **options: SimpleNamespace(account=app.balance(**options)),
    "connect.budget": budget,
    "balance.topUp": lambda self, **call: self.account.top_up(**call),
    "balance.charge": lambda self, **call: self.account.charge(**call),
    "balance.refund": lambda self, **call: self.account.refund(**call),
    "balance.refundPart": lambda self, **call: self.account.refund_part(**call),
    "balance.history": history,
    "connect.failingWork": failing_work,
    "balance.get": lambda self: self.account.get(),
    **{f"{kind}.{name}": operation for kind in ("budget", "balance") for name, operation in SHARED.items()},
}
