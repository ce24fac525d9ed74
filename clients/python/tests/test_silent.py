"""Leases through a proxy that goes silent, with the default options of redis-py."""

import asyncio
import secrets
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import urlparse

import pytest
import redis
import redis.asyncio

import evald
import evald.asyncio


class Proxy:
    """Holds all bytes back while `passing` is cleared, and closes no connection."""

    def __init__(self, url: str) -> None:
        self.passing = threading.Event()
        self.passing.set()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"redis://127.0.0.1:{self.listener.getsockname()[1]}"
        self.rival = evald.Evald(redis.Redis.from_url(url))
        self._target = urlparse(url)
        threading.Thread(target=self._accept, daemon=True).start()

    # A socket is closed only when no thread waits on it. Such a wait could resume on a reused descriptor.
    def _accept(self) -> None:
        with suppress(OSError), self.listener:
            while True:
                near, _ = self.listener.accept()
                threading.Thread(target=self._serve, args=(near,), daemon=True).start()

    def _serve(self, near: socket.socket) -> None:
        with suppress(OSError), near, socket.create_connection((self._target.hostname, self._target.port)) as far:
            replies = threading.Thread(target=self._copy, args=(far, near), daemon=True)
            replies.start()
            self._copy(near, far)
            replies.join()

    def _copy(self, source: socket.socket, to: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                self.passing.wait()
                to.sendall(data)
        with suppress(OSError):
            to.shutdown(socket.SHUT_WR)


@pytest.fixture
def proxy(url: str) -> Iterator[Proxy]:
    p = Proxy(url)
    watchdog = threading.Timer(4.5, p.passing.set)  # ends a call that would wait for ever
    watchdog.start()
    yield p
    hung = not watchdog.is_alive()
    watchdog.cancel()
    p.passing.set()
    with suppress(OSError):  # macOS cannot shut a listener down
        p.listener.shutdown(socket.SHUT_RDWR)
    assert not hung


def test_a_thread_stops_before_the_next_holder(proxy: Proxy) -> None:
    name = secrets.token_hex(6)
    mutex = evald.Evald(redis.Redis.from_url(proxy.url)).mutex(name, ttl=500)
    lock = mutex.acquire()
    proxy.passing.clear()
    with proxy.rival.mutex(name).acquire():
        assert not lock.held
    with pytest.raises(evald.LostError):
        lock.release()
    with pytest.raises(redis.TimeoutError):
        mutex.acquire(timeout=20)


async def test_a_task_stops_before_the_next_holder(proxy: Proxy) -> None:
    name = secrets.token_hex(6)
    # The task has a tenth of the TTL to stop, which must outlast a pause of this process.
    mutex = evald.asyncio.Evald(redis.asyncio.Redis.from_url(proxy.url)).mutex(name, ttl=2000)

    def take_over() -> float:
        with proxy.rival.mutex(name).acquire():
            return time.monotonic()

    with pytest.raises(evald.LostError):
        async with mutex.acquire():
            proxy.passing.clear()
            taken = asyncio.get_running_loop().run_in_executor(None, take_over)
            try:
                await asyncio.sleep(10)
            finally:
                stopped = time.monotonic()
    assert stopped < await taken


async def test_a_task_stops_waiting(proxy: Proxy) -> None:
    mutex = evald.asyncio.Evald(redis.asyncio.Redis.from_url(proxy.url)).mutex(secrets.token_hex(6), ttl=500)
    proxy.passing.clear()
    with pytest.raises(redis.TimeoutError):
        await mutex.acquire(timeout=20)


async def test_a_task_that_blocks_its_loop_can_tell(proxy: Proxy) -> None:
    name = secrets.token_hex(6)
    lock = await evald.asyncio.Evald(redis.asyncio.Redis.from_url(proxy.url)).mutex(name, ttl=500).acquire()
    with proxy.rival.mutex(name).acquire(), pytest.raises(evald.LostError):
        lock.check()


def test_a_cache_lease_passes_on(proxy: Proxy) -> None:
    key, cache = secrets.token_hex(6), proxy.rival.cache(name="test", ttl=60_000, timeout=4000)

    def load() -> str:
        proxy.passing.clear()
        cache.get(key, lambda: "new")
        proxy.passing.set()
        return "old"

    evald.Evald(redis.Redis.from_url(proxy.url)).cache(name="test", ttl=60_000, lease=200).get(key, load)
    assert cache.get(key, lambda: "missing") == "new"


def test_a_set_that_timed_out_does_not_replace_a_later_value(proxy: Proxy, url: str) -> None:
    key, cache = secrets.token_hex(6), proxy.rival.cache(name="late", timeout=4000)
    direct, client = redis.Redis.from_url(url), evald.Evald(redis.Redis.from_url(proxy.url))
    client.cache(name="late", timeout=4000).set(key, "first")
    proxy.passing.clear()
    with pytest.raises(redis.TimeoutError):
        client.cache(name="late", timeout=200).set(key, "old")
    cache.set(key, "new")
    version = direct.hget(f"cache:late:{{{key}}}", "g")
    proxy.passing.set()
    end = time.monotonic() + 1  # it arrives, if it was sent in time
    while direct.hget(f"cache:late:{{{key}}}", "g") == version and time.monotonic() < end:
        time.sleep(0.002)
    assert cache.get(key, lambda: "new") == "new"
