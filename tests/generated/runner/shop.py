"""The shop of docs/build/checkout.md, whose source checkout_test.go passes. Its calls run in the background."""

from __future__ import annotations

import asyncio
import re
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

from shared import ASYNCIO

CHARGE = """
async def charge(shop, user, id, amount):
    try:
        await shop.wallet(user).charge(id, amount)
    except InsufficientError:
        return "402", ""

Shop.charge = charge
"""

threads = ThreadPoolExecutor(64)


def in_thread(*call: Any) -> Any:
    return asyncio.get_running_loop().run_in_executor(threads, *call)


def shop(app: Any, source: str, warehouse: str, prices: dict[str, int]) -> Any:
    guide: dict[str, Any] = {}
    exec(source + CHARGE if ASYNCIO else re.sub(r"\b(async|await) ", "", source + CHARGE), guide)

    def get(*path: str) -> str:
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open("/".join((warehouse, *path))) as r:
                return r.read().decode()
        except urllib.error.HTTPError as error:
            raise guide["SoldOutError"]() if error.code == 410 else error from None

    ask = (lambda *path: in_thread(get, *path)) if ASYNCIO else get
    remote = SimpleNamespace(deliver=lambda *args: ask("deliver", *args), take_back=lambda *args: ask("back", *args))
    return SimpleNamespace(shop=guide["Shop"](app, remote, prices), calls=[])


def start(self: Any, call: str, user: str, id: str, item: str, amount: int) -> int:
    method, args = getattr(self.shop, call), [user, id] if call == "refund" else [user, id, item or amount]
    self.calls.append(asyncio.ensure_future(method(*args)) if ASYNCIO else in_thread(method, *args))
    return len(self.calls) - 1


def cancel(self: Any, number: int) -> None:
    if ASYNCIO:  # the caller of a thread can only stop waiting
        self.calls[number].cancel()


def result(self: Any, number: int) -> Any:
    call = self.calls[number]
    if not call.done():
        return None
    if call.cancelled() or call.exception():
        return {"error": "cancelled" if call.cancelled() else repr(call.exception())}
    return dict(zip(("status", "body"), call.result() or ("200", "")))


OPERATIONS = {"connect.shop": shop, "shop.start": start, "shop.cancel": cancel, "shop.result": result}
