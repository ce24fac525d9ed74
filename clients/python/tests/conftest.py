import asyncio
import inspect
import os
import threading
import time

import pytest

URL = os.environ.get("REDIS_URL", "redis://127.0.0.1:6379")

LOOP = asyncio.new_event_loop()
asyncio.set_event_loop(LOOP)  # Python 3.9 binds a client to the loop that is there when it is made


@pytest.fixture
def url():
    """The address of the server: evald or Redis 7."""
    return URL


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Runs tests that are coroutines."""
    if not inspect.iscoroutinefunction(pyfuncitem.obj):
        return None
    names = pyfuncitem._fixtureinfo.argnames
    LOOP.run_until_complete(pyfuncitem.obj(**{name: pyfuncitem.funcargs[name] for name in names}))
    return True


def pytest_unconfigure():
    """Refuses new threads at exit, as Python 3.12 does.

    Python 3.11.2 can crash if a daemon thread starts another during shutdown, as the renewal of a held lock does.
    """

    def refuse(_):
        raise RuntimeError("can't create new thread at interpreter shutdown")

    threading.Thread.start = refuse
    deadline = time.monotonic() + 5
    while any(thread.ident is None for thread in threading.enumerate()) and time.monotonic() < deadline:
        time.sleep(0.01)
