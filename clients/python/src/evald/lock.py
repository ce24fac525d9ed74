from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType

from redis.exceptions import RedisError

from evald._lease import GRACE, VALIDITY
from evald._release import release_with_retries
from evald._tasks import Flight, within
from evald.errors import LostError


class Lock:
    """A lock that is held. A thread renews it until it is released or lost.

    Nobody can stop the thread that works under it: long work calls `check` between its steps.
    """

    fence: int
    """A number higher than that of every earlier holder.

    Send it along with every write to what the lock protects, and refuse lower ones there: a lock alone cannot stop a
    holder that slept through its time.
    """

    def __init__(
        self,
        fence: int,
        ttl: float,
        started: float,
        extend: Callable[[], bool],
        free: Callable[[], bool],
        unique_token: bool = False,
        releases: Flight | None = None,
    ) -> None:
        self.fence, self._unique_token = fence, unique_token
        self._releases = releases or Flight()
        self._ttl, self._extend, self._free = ttl, extend, free
        self._until = started + ttl * VALIDITY  # counted from before the request
        self._lost = False
        self._ended = threading.Event()
        threading.Thread(target=self._keep, daemon=True, name="evald lock").start()

    @property
    def held(self) -> bool:
        return not self._ended.is_set() and time.monotonic() < self._until

    def check(self) -> None:
        """Raises LostError if the lock was lost."""
        if not self.held:
            raise LostError("the lock was lost")

    def release(self) -> None:
        """Gives the lock back, and during an outage retries for 5 s. Raises LostError if it was not held any more."""
        lost = self._lost or not self._ended.is_set() and not self.held
        self._lost = lost
        self._ended.set()
        self._releases.finish(lambda: self._release(lost))

    def _release(self, lost: bool) -> None:
        if lost:
            with suppress(RedisError):  # the server may keep it a little longer
                within(GRACE, self._free)
        if lost or not release_with_retries(self._free, self._unique_token):
            raise LostError("the lock was lost before it was released")

    def __enter__(self) -> Lock:
        self.check()  # on a slow network its time can be over when it comes
        return self

    def __exit__(self, _: type[BaseException] | None, error: BaseException | None, __: TracebackType | None) -> None:
        if error is None:
            return self.release()
        with suppress(RedisError, LostError):  # the work's own error says more
            self.release()

    def _keep(self) -> None:
        wait = self._ttl / 3
        while not self._ended.wait(wait) and self.held:
            asked = time.monotonic()
            try:
                held = within(self._ttl / 3, self._extend)
            except Exception:
                wait = self._ttl / 20
                continue
            wait = self._ttl / 3
            if not held:
                self._lost = True
                self._ended.set()
            elif self.held:
                self._until = asked + self._ttl * VALIDITY
