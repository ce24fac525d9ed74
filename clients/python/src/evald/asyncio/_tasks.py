"""How work runs beside other work. evald._tasks has the same for threads."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, Generic, TypeVar

from evald._lease import GRACE
from evald._tasks import timed_out
from evald.functions import _Caller, _caller

T = TypeVar("T")

EXITS: tuple[type[BaseException], ...] = (KeyboardInterrupt, SystemExit, GeneratorExit)
"""The exceptions of a handler that must reach the event loop."""


def check(client: Any) -> None:
    if not inspect.iscoroutinefunction(client.execute_command):
        raise TypeError("evald.asyncio takes a client of redis.asyncio; for redis.Redis there is evald.Evald")


def check_limiter(limiter: Any) -> None:
    if not inspect.iscoroutinefunction(limiter.take):
        raise TypeError("evald.asgi takes a limiter of evald.asyncio.Evald; for one of evald.Evald there is evald.wsgi")


def check_handler(handler: Any) -> None:
    if not callable(handler):
        raise TypeError("the handler must be a coroutine function")


async def handle(handler: Callable[..., object], *args: object) -> object:
    """Runs a job's handler to its end."""
    result = handler(*args)
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("the handler returned a generator, whose code has not run")
    return await result if inspect.isawaitable(result) else result


async def pause(ms: float) -> None:
    await asyncio.sleep(ms / 1000)


async def within(seconds: float, call: Callable[[], Awaitable[T]]) -> T:
    """Makes a request, and stops waiting for it after that time. The client may have no socket_timeout."""
    caller = _Caller()
    outer = _caller.set(caller)
    try:
        task = asyncio.ensure_future(call())  # it has a copy of the context
    finally:
        _caller.reset(outer)
    task.add_done_callback(_see)
    try:
        await asyncio.wait([task], timeout=seconds)
        if not task.done():
            raise timed_out(caller)
        return task.result()
    finally:
        task.cancel()


async def outcome(future: Future[T]) -> T:
    return await asyncio.wrap_future(future)


class Job(Generic[T]):
    """A request in the background. `ended` is called when it is done."""

    def __init__(self, call: Callable[[], Awaitable[T]], ended: Callable[[], None]) -> None:
        async def work() -> T:
            return await call()

        task = asyncio.ensure_future(work())
        task.add_done_callback(_see)
        task.add_done_callback(lambda _: ended())
        self.done, self.error, self.result, self.cancel = task.done, task.exception, task.result, task.cancel


class Ticker:
    """Calls `tick` at intervals until it returns False."""

    def __init__(self, seconds: float, tick: Callable[[], bool]) -> None:
        self._loop = asyncio.get_running_loop()

        def run() -> None:
            if tick():
                self._loop.call_later(seconds, run)

        self._loop.call_later(seconds, run)

    def alive(self) -> bool:
        return self._loop is asyncio.get_running_loop()


Event = asyncio.Event


async def happens(event: Event, ms: float) -> bool:
    """Waits for an event, at most for that time."""
    waiter = asyncio.ensure_future(event.wait())
    try:
        await asyncio.wait([waiter], timeout=ms / 1000)  # before Python 3.12, wait_for can swallow a cancellation
    finally:
        waiter.cancel()
    return event.is_set()


class Flight:
    """Callers that want the same thing at once share one call. Its tasks end even if nobody waits for them."""

    def __init__(self) -> None:
        self._calls: dict[str, asyncio.Future[Any]] = {}
        self._others: set[asyncio.Future[Any]] = set()

    async def run(self, key: str, call: Callable[[], Awaitable[T]]) -> T:
        task = self._calls.get(key)
        if task is None:
            task = self._calls[key] = asyncio.ensure_future(call())
            task.add_done_callback(lambda _: self._calls.pop(key))
            task.add_done_callback(_see)
        return await asyncio.shield(task)  # one caller may give up, the others wait on

    def start(self, call: Callable[[], Awaitable[object]]) -> None:
        """Runs a call that nobody waits for. Its errors are not told."""
        self._spawn(call)

    async def finish(self, call: Callable[[], Awaitable[T]]) -> T:
        """Makes a call that a cancellation must not stop, such as a release. It must be safe to repeat.

        A cancelled caller still waits a moment, because its program may end next. If that passes, or the caller is
        cancelled again, the call continues in the background.
        """
        task = self._spawn(call)
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            await asyncio.wait([task], timeout=GRACE)
            if task.cancelled():  # the end of asyncio.run cancels every task
                await asyncio.wait([self._spawn(call)], timeout=GRACE)
            raise
        return task.result()

    async def idle(self) -> None:
        """Waits for the calls that are in the background."""
        if self._others:
            await asyncio.wait(self._others)

    def _spawn(self, call: Callable[[], Awaitable[T]]) -> asyncio.Future[T]:
        task = asyncio.ensure_future(call())
        self._others.add(task)
        task.add_done_callback(self._others.discard)
        task.add_done_callback(_see)
        return task


def _see(task: asyncio.Future[Any]) -> None:
    """Looks at a task's error; else asyncio would log that nobody has."""
    if not task.cancelled():
        task.exception()
