"""Keeps the middleware limiting while the server answers but refuses writes.

The requests of that time are counted in this process, on top of the count that the server has. Counting them on a full
server would let callers with many ids grow it without bound.
"""

from __future__ import annotations

import math
import threading
import time
from hashlib import sha256

from evald.functions import _text
from evald.values import Decision

GENERATION = 50_000
"""So many of the most recent keys are remembered at least, and at most twice as many."""


class LocalCounts:
    """Has a fixed window for each recently used key. It is safe for use by many threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        # The units used and the end of the window. The key is a digest, because a caller may choose a long id.
        self._recent: dict[bytes, tuple[int, float]] = {}
        self._older: dict[bytes, tuple[int, float]] = {}

    def take(self, key: str, stored: Decision, window: float, cost: int) -> Decision:
        """Counts `cost` units, if they fit into what the server's count leaves. `window` is in ms."""
        digest = sha256(_text(key)).digest()
        with self._lock:
            now = time.monotonic() * 1000
            used, ends = self._recent.get(digest) or self._older.get(digest) or (0, now)
            if digest not in self._recent and len(self._recent) >= GENERATION:
                self._recent, self._older = {}, self._recent
            if now >= ends:
                used, ends = 0, now
            allowed = cost <= max(0, stored.remaining - used)
            if allowed and cost > 0:
                used, ends = used + cost, ends if used else now + window
            self._recent[digest] = used, ends
        reset_after = max(stored.reset_after, round(ends - now))
        retry_after = 0 if allowed else math.inf if cost > stored.limit else max(1, reset_after)
        return Decision(allowed, stored.limit, max(0, stored.remaining - used), retry_after, reset_after)
