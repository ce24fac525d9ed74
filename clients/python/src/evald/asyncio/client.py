from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import Any

from redis.exceptions import ResponseError

from evald import functions
from evald._log import Log
from evald.asyncio._tasks import Flight, check
from evald.asyncio.board import Board
from evald.asyncio.cache import Cache
from evald.asyncio.limiter import Limiter
from evald.asyncio.mutex import Mutex
from evald.asyncio.sessions import Sessions
from evald.values import Limit, Order, Policy, Ranks, RedisClient, Serializer, Ties, Time


class Evald:
    """The five uses over one client, which the caller closes.

    `prefix` and a colon are put before every key and channel, also in `functions`, so that applications can share a
    server. Limiters, session stores and caches take a `name`; those of a kind that have none share their keys.
    """

    def __init__(self, client: RedisClient, *, prefix: str = "") -> None:
        check(client)
        self._client = client
        self._log = Log(client)
        self.functions = Functions(Connection(client, prefix=prefix, progress=self._log.watchdog.progress))

    async def load(self) -> None:
        """Loads the functions in place of another version. Calls load what is missing by themselves."""
        for library in functions.libraries:
            await load(self._client, library)

    def mutex(self, name: str, *, ttl: Time = 10_000, fence: bool = True) -> Mutex:
        """A lock. It stays for `ttl` after its holder has died.

        The counter of a fence never expires. For names without bound, such as one per order, pass `fence=False`: locks
        then have fence 0.
        """
        return Mutex(self.functions.lock, name, ttl, fence=fence)

    def limiter(self, limit: Limit, *, name: str | None = None) -> Limiter:
        """A rate limiter. Raises ValueError if the limit is invalid."""
        self._log.instance("limiter", name)
        return Limiter(self.functions.ratelimit, limit, name=name, log=self._log)

    def board(
        self,
        group: str,
        name: str,
        *,
        order: Order | None = None,
        ranks: Ranks = "ordinal",
        ties: Ties | None = None,
        cap: int = 0,
        expire_at: datetime | None = None,
    ) -> Board:
        """A leaderboard that keeps `cap` members (0: any number) until `expire_at`.

        Without `order` and `ties` a new board has "desc" and "name", and an existing one its own. If they contradict an
        existing board, calls raise ConflictError.
        """
        return Board(self.functions.leaderboard, group, name, order, ranks, ties, cap, expire_at)

    def sessions(
        self,
        *,
        name: str | None = None,
        idle: Time = 30 * 60_000,
        absolute: Time = 24 * 3_600_000,
        max: int = 0,
        policy: Policy = "oldest",
    ) -> Sessions:
        """Sessions that end after `idle` without use, and after `absolute` in any case.

        Beyond `max` for a user (0: any number) the oldest ends, or the one unused for longest ("lru"), or create raises
        TakenError ("reject"). Shorter durations apply to an existing session when it is next read.
        """
        self._log.instance("session store", name)
        return Sessions(self.functions.session, idle, absolute, max, policy, name=name)

    def cache(
        self,
        *,
        name: str | None = None,
        ttl: Time = 60_000,
        stale: Time | None = None,
        lease: Time = 10_000,
        serializer: Serializer | None = None,
        timeout: Time = 500,
    ) -> Cache:
        """A cache of values that are fresh for `ttl`, kept as JSON or by `serializer`.

        For as long again, or for `stale`, they are served while one caller reloads them. Others take over the load of a
        process that died after `lease`. One request waits `timeout` for the server.
        """
        self._log.instance("cache", name)
        return Cache(
            self.functions.cache, ttl, stale, lease, name=name, serializer=serializer, timeout=timeout, log=self._log
        )


class Functions:
    """Typed calls of every function of the library, for what the classes of this package do not have."""

    def __init__(self, connection: Connection) -> None:
        self.lock = functions.AsyncLock(connection)
        self.ratelimit = functions.AsyncRatelimit(connection)
        self.leaderboard = functions.AsyncLeaderboard(connection)
        self.session = functions.AsyncSession(connection)
        self.cache = functions.AsyncCache(connection)
        self.util = functions.AsyncUtil(connection)


class Connection(functions.AsyncEvaldSender):
    """Calls functions, and loads their library if the server lacks it: then the call cannot have run."""

    def __init__(self, client: Any, *, prefix: str = "", progress: Callable[[], None] = lambda: None) -> None:
        super().__init__(client)
        self._progress = progress
        self._prefix = prefix if not prefix or prefix.endswith(":") else f"{prefix}:"
        self._loading = Flight()  # one load at a time; the others wait for it

    def _live_keys(self, keys: list[bytes]) -> list[bytes]:
        return [self._prefix.encode() + key for key in keys]

    async def _send(self, command: str, *words: Any) -> Any:
        try:
            return await super()._send(command, *words)
        except ResponseError as error:
            if "Function not found" in str(error):  # also how Redis rejects a call id
                self._progress()
            raise

    async def execute_command(self, *words: Any) -> Any:
        if self._prefix:
            end = 3 + int(words[2])
            keys = [self._prefix.encode() + k if isinstance(k, bytes) else f"{self._prefix}{k}" for k in words[3:end]]
            words = (*words[:3], *keys, *words[end:])
        try:
            return await super().execute_command(*words)
        except ResponseError as error:
            library = next((name for name, (names, _) in functions.libraries.items() if words[1] in names), None)
            if library is None or "Function not found" not in str(error):
                raise
            missing = library
        await self._loading.run(missing, lambda: load(self._client, missing))
        return await super().execute_command(*words)


async def load(client: Any, library: str) -> None:
    """Loads a library on every primary: functions belong to a node."""
    await client.execute_command("FUNCTION LOAD", "REPLACE", functions.libraries[library][1])
