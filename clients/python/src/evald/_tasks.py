"""How work runs beside other work. evald.asyncio._tasks has the same for asyncio."""

from __future__ import annotations

import contextvars
import inspect
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Generic, TypeVar

import redis

from evald.functions import _Caller, _caller

T = TypeVar("T")

EXITS: tuple[type[BaseException], ...] = ()
"""No exception in the thread of a handler ends the program."""


def check(client: Any) -> None:
    if inspect.iscoroutinefunction(client.execute_command):
        raise TypeError("evald.Evald takes a redis.Redis; for redis.asyncio there is evald.asyncio.Evald")


def check_limiter(limiter: Any) -> None:
    if inspect.iscoroutinefunction(limiter.take):
        raise TypeError("evald.wsgi takes a limiter of evald.Evald; for one of evald.asyncio there is evald.asgi")


def check_handler(handler: Any) -> None:
    if not callable(handler) or inspect.iscoroutinefunction(handler):
        raise TypeError("the handler must be a plain function; for a coroutine function there is evald.asyncio.Evald")


def handle(handler: Callable[..., object], *args: object) -> object:
    """Runs a job's handler to its end. A coroutine that it returns has not run, so the job must not count as done."""
    result = handler(*args)
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError("the handler returned a generator, whose code has not run")
    if inspect.isawaitable(result):
        raise TypeError("the handler returned an awaitable; for those there is evald.asyncio.Evald")
    return result


def pause(ms: float) -> None:
    time.sleep(ms / 1000)


def outcome(future: Future[T]) -> T:
    return future.result()


class Job(Generic[T]):
    """Work in the background. `ended` is called when it is done."""

    def __init__(self, call: Callable[[], T], ended: Callable[[], None]) -> None:
        self.caller = _Caller()
        future: Future[T] = Future()
        self.done, self.error, self.result = future.done, future.exception, future.result

        def work() -> None:
            try:
                future.set_result(call())
            except BaseException as error:
                future.set_exception(error)
            ended()

        context = contextvars.copy_context()
        context.run(_caller.set, self.caller)
        try:
            threading.Thread(target=context.run, args=(work,), daemon=True, name="evald request").start()
        except RuntimeError:  # an atexit handler cannot start threads, and may still release a lock
            work()

    def cancel(self) -> None:
        """A thread cannot be stopped: the request runs on until redis-py's own timeout. It is not resent."""
        self.caller.abandon()


def timed_out(caller: _Caller) -> redis.TimeoutError:
    """Stops waiting for a request, and returns its error. That of a write in progress is an UnknownOutcomeError."""
    why = "the server did not reply in time"
    caller.gone = True
    write = caller.abandon()
    return write.unknown(why) if write else redis.TimeoutError(why)


def within(seconds: float, call: Callable[[], T]) -> T:
    """Makes a request, and stops waiting for it after that time. The client may have no socket_timeout."""
    ended = threading.Event()
    job = Job(call, ended.set)
    if not ended.wait(min(seconds, threading.TIMEOUT_MAX)):
        raise timed_out(job.caller)
    return job.result()


class Ticker:
    """Calls `tick` at intervals until it returns False. Raises RuntimeError if no thread can start."""

    def __init__(self, seconds: float, tick: Callable[[], bool]) -> None:
        def run() -> None:
            time.sleep(seconds)
            while tick():
                time.sleep(seconds)

        self._thread = threading.Thread(target=run, daemon=True, name="evald watchdog")
        self._thread.start()

    def alive(self) -> bool:
        return self._thread.is_alive()  # not after a fork


Event = threading.Event


def happens(event: Event, ms: float) -> bool:
    """Waits for an event, at most for that time."""
    return event.wait(ms / 1000)


class Flight:
    """Callers that want the same thing at once share one call."""

    def __init__(self) -> None:
        self._calls: dict[str, Future[Any]] = {}
        self._others: set[threading.Thread] = set()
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
            try:
                with suppress(Exception):
                    call()
            finally:
                self._others.discard(thread)

        thread = threading.Thread(target=contextvars.copy_context().run, args=(work,), daemon=True)
        self._others.add(thread)
        thread.start()

    def finish(self, call: Callable[[], T]) -> T:
        """Makes a call that a cancellation must not stop. Nothing cancels a thread."""
        return call()

    def idle(self) -> None:
        """Waits for the calls that are in the background."""
        for thread in self._others.copy():
            if thread.is_alive():
                thread.join()
