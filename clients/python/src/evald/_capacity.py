"""Finds out whether the server is at maxclients.

Such a server sends an error and closes the connection, but redis-py writes first, and so often sees only a reset. So do
the clients of a proxy whose server is down. A connection that sends nothing gets the error itself.
"""

from __future__ import annotations

import queue
import socket
import threading
from concurrent.futures import Future
from contextlib import nullcontext, suppress
from typing import Any, NamedTuple

TIMEOUT = 0.5
_REFUSAL = b"-ERR max number of clients"


class Address(NamedTuple):
    target: str | tuple[str, int]
    """A Unix socket's path, or a host and a port."""
    tls: bool


def _addresses(client: Any) -> set[Address]:
    if manager := getattr(client, "nodes_manager", None):  # of a cluster
        options = manager.connection_kwargs
        tls = bool(options.get("ssl")) or "SSL" in str(options.get("connection_class"))
        nodes = [*manager.startup_nodes.values(), *client.get_primaries()]
        return {Address((node.host, int(node.port)), tls) for node in nodes}
    pool = client.connection_pool
    options = pool.connection_kwargs
    if hasattr(pool, "sentinel_manager"):
        target = pool.master_address
    else:
        target = options.get("path") or (options.get("host", "localhost"), int(options.get("port", 6379)))
    return {Address(target, "SSL" in pool.connection_class.__name__)} if target else set()


def _refuses(address: Address) -> bool:
    target = address.target
    with suppress(OSError):
        s = socket.socket(socket.AF_UNIX) if isinstance(target, str) else socket.create_connection(target, TIMEOUT)
        with s:
            s.settimeout(TIMEOUT)
            if isinstance(target, str):
                s.connect(target)
            if not address.tls:
                with suppress(OSError):
                    s.shutdown(socket.SHUT_WR)  # a server with room then closes the connection at once
            text = s.recv(len(_REFUSAL))
            return text == _REFUSAL or (address.tls and not text)  # with TLS, a full server closes it without a word
    return False


def _is_open(connection: Any) -> bool:
    return bool(getattr(connection, "_sock", None) or getattr(connection, "_writer", None))


class Capacity:
    """Safe for threads. Simultaneous callers share one inquiry."""

    def __init__(self, client: Any) -> None:
        self._client = client
        self._lock = threading.Lock()
        self._current: tuple[threading.Thread, Future[bool]] | None = None

    def prefer_open_connections(self) -> None:
        """Makes the pool hand out an open connection next, if it has one.

        redis-py's pool is a stack, and takes refused connections back. It would try the top one for ever, while the
        idle ones below keep the server full. It has no public way to choose, so other kinds of pool are left alone.
        """
        with suppress(AttributeError, IndexError):
            pool = self._client.connection_pool
            idle, lock = pool._available_connections, getattr(pool, "_lock", None)
            if not _is_open(idle[-1]):
                with lock if lock and not hasattr(lock, "__aenter__") else nullcontext():
                    idle.sort(key=_is_open)

    def running(self) -> Future[bool] | None:
        """The inquiry in progress. After a fork there is none."""
        current = self._current
        return current[1] if current and current[0].is_alive() and not current[1].done() else None

    def is_full(self) -> Future[bool]:
        """Whether a server of the client refuses connections because of maxclients."""
        with self._lock:
            if running := self.running():
                return running
            result: Future[bool] = Future()
            result.set_running_or_notify_cancel()  # one caller may give up, the others wait on
            try:
                addresses = _addresses(self._client)
                thread = threading.Thread(target=_inquire, args=(addresses, result), daemon=True, name="evald capacity")
                thread.start()
                self._current = thread, result
            except (AttributeError, RuntimeError):  # another driver, or no thread can start
                result.set_result(False)
            return result


def _inquire(addresses: set[Address], result: Future[bool]) -> None:
    """Asks all nodes at once, so that a silent one hides no other."""
    answers: queue.SimpleQueue[bool] = queue.SimpleQueue()
    full = False
    with suppress(RuntimeError, queue.Empty):
        for address in addresses:
            threading.Thread(target=lambda a: answers.put(_refuses(a)), args=(address,), daemon=True).start()
        full = any(answers.get(timeout=2 * TIMEOUT) for _ in addresses)
    result.set_result(full)
