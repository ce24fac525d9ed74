"""Keeps the keys of one instance in one slot, whatever its name.

client/keys.go explains the rules, which the Go and TypeScript clients follow too.
"""

from __future__ import annotations

import binascii
import math
import re
import time
from collections.abc import Sequence
from functools import cache
from typing import Any

from redis.exceptions import ResponseError

from evald.asyncio._guard import is_outage

SLOTS = 16384
TOPOLOGY_TTL = 1.0
"""For how many seconds it is remembered whether the server has shards. A cluster can get its second at any time."""
_LONE_KEY = re.compile(
    rb"(idem|seq|id|dedup|counter|fence|fenced)_\w+ |once |(rl_leaky|rl_concurrency|sem_release) rl:"
)
"""Matches "function key" if the key has no companions, and so keeps its name."""


class Slots:
    """Gives keys, which have the prefix already, the names that they have on the server."""

    def __init__(self, client: Any, prefix: str) -> None:
        self._client, self._prefix = client, prefix.encode()
        self._sharded, self._until = False, -math.inf

    async def locate(self, function: str, keys: Sequence[bytes]) -> list[bytes]:
        if not any(self._home(function, key) for key in keys):
            return list(keys)
        if time.monotonic() >= self._until:
            self._sharded = await self._is_sharded()
            self._until = time.monotonic() + TOPOLOGY_TTL
        return self.as_last_located(function, keys)

    def as_last_located(self, function: str, keys: Sequence[bytes]) -> list[bytes]:
        """As `locate`, by the server's last answer."""
        names = []
        for key in keys:
            home = (self._sharded or function.startswith("balance_")) and self._home(function, key)
            names.append(key.replace(b"{", b"~{%d}{" % _tags()[_slot(home)], 1) if home else key)
        return names

    def _home(self, function: str, key: bytes) -> bytes | None:
        """The anchor of a key, if that is in another slot."""
        brace = key.find(b"{")
        if brace < 0 or (brace >= len(self._prefix) and not key.startswith(b"{}", brace)):
            return None
        if not key.startswith(self._prefix):  # it has got its tag already
            return None
        home = self._prefix + _anchor(function, key[len(self._prefix) :])
        return None if _slot(home) == _slot(key) else home

    async def _is_sharded(self) -> bool:
        """Whether several shards own slots, or have done so."""
        try:
            info = await self._client.execute_command("CLUSTER INFO")
        except ResponseError as error:
            if is_outage(error):
                raise
            return False  # a server without a cluster refuses the command
        size = re.search(r"cluster_size\W+(\d+)", str(info))  # some of redis-py's clients parse the reply
        return "cluster_was_split" in str(info) or bool(size and int(size[1]) > 1)


def _anchor(function: str, key: bytes) -> bytes:
    """The key in whose slot a key of that function belongs."""
    if key.startswith(b"fenced:{"):
        return key.replace(b"fenced", b"fence", 1)
    end = re.search(rb"\}[:(]", key)
    if not end or _LONE_KEY.match(f"{function} ".encode() + key):
        return key
    if key.startswith(b"stock:{"):  # the application sets the count by its plain name
        return key[: key.rindex(b"}") + 1]
    key = key[: end.start() + 1]
    # The limits of rl_multi can have different algorithms.
    return re.sub(rb"^(rl:[^:{]*):\w+:\{", rb"\1:gcra:{", key) if function == "rl_multi" else key


def _slot(key: bytes) -> int:
    """A key's slot as Redis Cluster defines it: the CRC16 of its hash tag, or else of the whole key."""
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else key, 0) % SLOTS


@cache
def _tags() -> dict[int, int]:
    """For each slot, the least positive number whose digits hash to it."""
    tags: dict[int, int] = {}
    n = 0
    while len(tags) < SLOTS:
        n += 1
        tags.setdefault(_slot(b"%d" % n), n)
    return tags
