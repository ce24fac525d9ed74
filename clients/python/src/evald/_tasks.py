"""How work runs beside other work. evald.asyncio._tasks has the same for asyncio."""

from __future__ import annotations

import contextvars
import inspect
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, TypeVar

import redis

T = TypeVar("T")


def check(client: Any) -> None:
    if inspect.iscoroutinefunction(client.execute_command):
        raise TypeError("evald.Evald takes a redis.Redis; for redis.asyncio there is evald.asyncio.Evald")


def check_limiter(limiter: Any) -> None:
    if inspect.iscoroutinefunction(limiter.take):
        raise TypeError("evald.wsgi takes a limiter of evald.Evald; for one of evald.asyncio there is evald.asgi")


def pause(ms: float) -> None:
    time.sleep(ms / 1000)


def within(seconds: float, call: Callable[[], T]) -> T:
    """Makes a request, and stops waiting for it after that time. The client may have no socket_timeout."""
    result: Future[T] = Future()

    def work() -> None:
        try:
            result.set_result(call())
        except BaseException as error:
            result.set_exception(error)

    thread = threading.Thread(target=contextvars.copy_context().run, args=(work,), daemon=True, name="evald request")
    try:
        thread.start()
    except RuntimeError:  # an atexit handler cannot start threads, and may still release a lock
        return call()
    thread.join(min(seconds, threading.TIMEOUT_MAX))
    if not result.done():
        raise redis.TimeoutError("the server did not reply in time")
    return result.result()


Event = threading.Event


def happens(event: Event, ms: float) -> bool:
    """Waits for an event, at most for that time."""
    return event.wait(ms / 1000)


class Flight:
    """Callers that want the same thing at once share one call."""

    def __init__(self) -> None:
        self._calls: dict[str, Future[Any]] = {}
        self._guard = threading.Lock()

    def run(self, key: str, call: Callable[[], T]) -> T:
        mine: Future[T] = Future()
        with self._guard:
            first = self._calls.setdefault(key, mine)
        if first is not mine:
            return first.result()  # type: ignore[no-any-return]
        try:
            mine.set_result(call())
        except BaseException as error:
            mine.set_exception(error)
        finally:
            with self._guard:
                del self._calls[key]
        return mine.result()

    def start(self, call: Callable[[], object]) -> None:
        """Runs a call that nobody waits for, with the caller's context variables. Its errors are not told."""

        def work() -> None:
            with suppress(Exception):
                call()

        threading.Thread(target=contextvars.copy_context().run, args=(work,), daemon=True).start()
