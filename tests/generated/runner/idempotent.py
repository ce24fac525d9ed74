import asyncio
import threading
from functools import partial
from types import SimpleNamespace
from typing import Any

from shared import ASYNCIO

from evald import LostError, UnknownOutcomeError


def once(app: Any, key: str, fingerprint: str, work: Any, price: int = 0, user: str = "ann", **options: Any) -> Any:
    """With a price it is a checkout."""
    if price:
        return app.balance(user).checkout(key, price, partial(work, None), fingerprint=fingerprint, **options)
    return app.idempotent(key, fingerprint, work, **options)


def idempotent(
    app: Any, key: str, fingerprint: str = "", body: str = "", fail: bool = False, unknown: bool = False, **options: Any
) -> Any:
    def work(_: Any) -> tuple[int, str]:
        if unknown:
            raise UnknownOutcomeError("outcome unknown")
        if fail:
            raise RuntimeError("declined")
        return 201, body

    return once(app, key, fingerprint, work, **options)


async def call(app: Any, key: str, fingerprint: str = "", body: str = "", obey: bool = False, **options: Any) -> Any:
    self = SimpleNamespace(working=False, lost=False, finish=threading.Event())

    def check(lease: Any) -> None:
        self.working = True
        try:
            if lease:
                lease.check()
        except LostError:
            self.lost = True
            if obey:
                raise

    async def coroutine(lease: Any) -> tuple[int, str]:
        while not self.finish.is_set():
            check(lease)
            await asyncio.sleep(0.005)
        return 201, body

    def thread(lease: Any) -> tuple[int, str]:
        while not self.finish.wait(0.005):
            check(lease)
        return 201, body

    run = partial(once, app, key, fingerprint, coroutine if ASYNCIO else thread, **options)
    self.result = asyncio.ensure_future(run() if ASYNCIO else asyncio.to_thread(run))
    while not self.working:
        if (await asyncio.wait([self.result], timeout=0.005))[0]:
            self.result.result()
    return self


def finish(self: Any) -> Any:
    self.finish.set()
    return self.result


OPERATIONS = {
    "connect.idempotent": idempotent,
    "connect.call": call,
    "call.lost": lambda self: self.lost,
    "call.finish": finish,
}
