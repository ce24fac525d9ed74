import asyncio
import threading
from functools import partial
from types import SimpleNamespace
from typing import Any

from shared import ASYNCIO

from evald import LostError


def idempotent(app: Any, key: str, fingerprint: str = "", body: str = "", fail: bool = False, **options: Any) -> Any:
    def work(_: Any) -> tuple[int, str]:
        if fail:
            raise RuntimeError("declined")
        return 201, body

    return app.idempotent(key, fingerprint, work, **options)


async def call(app: Any, key: str, fingerprint: str = "", body: str = "", obey: bool = False, **options: Any) -> Any:
    self = SimpleNamespace(working=False, lost=False, finish=threading.Event())

    async def coroutine(_: Any) -> tuple[int, str]:
        self.working = True
        while not self.finish.is_set():
            try:
                await asyncio.sleep(0.005)
            except asyncio.CancelledError:
                self.lost = True
                if obey:
                    raise
        return 201, body

    def thread(lease: Any) -> tuple[int, str]:
        self.working = True
        while not self.finish.wait(0.005):
            try:
                lease.check()
            except LostError:
                self.lost = True
                if obey:
                    raise
        return 201, body

    run = partial(app.idempotent, key, fingerprint, coroutine if ASYNCIO else thread, **options)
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
