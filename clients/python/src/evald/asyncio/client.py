from __future__ import annotations

import copy
import math
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any

from redis.exceptions import NoPermissionError, ResponseError

from evald import functions
from evald._log import Log, logger
from evald.asyncio._idempotent import KeyedRequest, Work
from evald.asyncio._library import compare, load_library, loaded_version
from evald.asyncio._slots import Slots
from evald.asyncio._tasks import Flight, check, within
from evald.asyncio._waiters import Waiters
from evald.asyncio.balance import Balance
from evald.asyncio.board import Board
from evald.asyncio.cache import Cache
from evald.asyncio.election import Election
from evald.asyncio.limiter import Limiter
from evald.asyncio.mutex import Mutex
from evald.asyncio.queue import Queue
from evald.asyncio.semaphore import Semaphore
from evald.asyncio.sessions import Sessions
from evald.values import Limit, Order, Policy, Ranks, RedisClient, Serializer, StoredResponse, Ties, Time, ms


class Evald:
    """All patterns over one client, which the caller closes.

    `prefix` and a colon are put before every key and channel, also in `functions`, so that applications can share a
    server. Limiters, session stores and caches need a `name`, which is part of their keys.
    """

    def __init__(self, client: RedisClient, *, prefix: str = "") -> None:
        check(client)
        self._client = client
        self._log = Log(client)
        self._prefix = functions._with_colon(prefix)
        self._waiters = Waiters(client, self._prefix, self._log)
        self._connection = Connection(client, prefix=prefix, progress=self._log.watchdog.progress)
        self._requests = Flight()  # the work of idempotency keys and checkouts, which outlives a cancelled caller
        self.functions = Functions(self._connection)

    def with_call_id(self, call_id: str) -> Evald:
        """A view for one write, which then has this call id, such as an order number, instead of an automatic one.

        For the server's call-id-ttl, a repeat with the same id and arguments gets the first reply. Another write with
        the id fails with CALLID, so do not make a worker from the view. Locks, holds and checkouts ignore it.
        """
        if not isinstance(call_id, str):
            raise TypeError("a call id must be a string")
        view = copy.copy(self)
        view.functions = Functions(self._connection, call_id)
        return view

    async def command(self, name: str, key: str | bytes, *args: str | bytes | float) -> Any:
        """Sends a write command whose first argument is a key, such as a module's, so that it applies at most once.

        It has a call id and is retried like a function. Only that key gets the prefix. The reply is redis-py's.
        """
        return await self.functions.util.command(name, key, *args)

    async def load(self) -> None:
        """Loads the functions, except where a newer version is loaded. Calls load what is missing or older.

        A user's library of the same name is never replaced.
        """
        for library in functions.libraries:
            await load(self._client, library)

    def mutex(self, name: str, *, ttl: Time = 10_000, fence: bool = True) -> Mutex:
        """A lock. It stays for `ttl` after its holder has died.

        The counter of a fence never expires. For names without bound, such as one per order, pass `fence=False`: locks
        then have fence 0.
        """
        return Mutex(self.functions.lock, name, ttl, fence=fence)

    def semaphore(self, name: str, max: int, *, ttl: Time = 10_000) -> Semaphore:
        """A semaphore with `max` permits. They stay taken for `ttl` after their holder has died."""
        return Semaphore(self.functions.lock, name, max, ttl, waiters=self._waiters)

    def election(self, name: str, *, id: str | None = None, meta: str = "", ttl: Time = 10_000) -> Election:
        """One candidate in a leader election. The leadership stays for `ttl` after the leader has died.

        `id` must be unique, and is random by default. Other candidates see the leader's `meta`, such as its address.
        """
        return Election(self.functions.lock, name, id, meta, ttl)

    async def idempotent(
        self, key: str, fingerprint: str, work: Work, *, lease: Time = 30_000, ttl: Time = 86_400_000
    ) -> StoredResponse:
        """Runs a request that must take effect once.

        The first caller with a key runs `work(lease)`, which returns a status and a body. For `ttl`, every repeat gets
        those, as text. It raises TakenError while the first caller is still working, and ConflictError if the key was
        used with another `fingerprint`, a digest of the request. If `work` raises, the request may be tried again, so
        it must raise only if it had no effect. After an UnknownOutcomeError of `work`, the key stays taken until its
        lease ends. An empty key is an error.

        The lease is renewed while `work` runs. If it is lost, `lease.check()` raises. Neither that nor a cancelled
        caller interrupts the work. Its response is stored even then, unless another caller has started. During an
        outage that is retried for the time of the lease, and at least 5 s. If it fails, NotStoredError has the
        response.
        """
        return await KeyedRequest(self.functions.util, key, fingerprint, ms(lease), ms(ttl)).run(work, self._requests)

    def queue(self, name: str) -> Queue:
        """A queue of jobs."""
        return Queue(self.functions.util, name, self._client, self._prefix, self._log)

    def limiter(self, limit: Limit, *, name: str) -> Limiter:
        """A rate limiter. Raises ValueError if the limit is invalid."""
        return Limiter(self.functions.ratelimit, limit, name=name, log=self._log)

    def balance(self, name: str, *, retention: Time = 24 * 3_600_000) -> Balance:
        """A prepaid balance, which is 0 until its first top-up.

        The id of a charge is known for `retention`, and so long it can be refunded. That is at least a minute, and at
        most ten years. All users of a balance should agree on it.
        """
        return Balance(self.functions.ratelimit, name, retention, self._requests)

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

        A cap forgets the scores of all others, so such a board refuses "incr" and "worst". For those, leave it 0
        and call `functions.leaderboard.lb_trim` when the period is over.

        Without `order` and `ties` a new board has "desc" and "name", and an existing one its own. If they contradict an
        existing board, calls raise ConflictError.
        """
        return Board(self.functions.leaderboard, group, name, order, ranks, ties, cap, expire_at)

    def sessions(
        self,
        *,
        name: str,
        idle: Time = 30 * 60_000,
        absolute: Time = 24 * 3_600_000,
        max: int = 0,
        policy: Policy = "oldest",
    ) -> Sessions:
        """Sessions that end after `idle` without use, and after `absolute` in any case.

        Beyond `max` for a user (0: any number) the oldest ends, or the one unused for longest ("lru"), or create raises
        TakenError ("reject"). Shorter durations apply to an existing session when it is next read.
        """
        return Sessions(self.functions.session, idle, absolute, max, policy, name=name)

    def cache(
        self,
        *,
        name: str,
        ttl: Time = 60_000,
        stale: Time = 0,
        lease: Time = 10_000,
        serializer: Serializer | None = None,
        timeout: Time = 500,
    ) -> Cache:
        """A cache of values that are fresh for `ttl`, kept as JSON or by `serializer`.

        For `stale` after that, they are still served while one caller reloads them. Others take over the load of a
        process that died after `lease`. One request waits `timeout` for the server.
        """
        return Cache(
            self.functions.cache, ttl, stale, lease, name=name, serializer=serializer, timeout=timeout, log=self._log
        )


class Functions:
    """Typed calls of every function of the library, for what the classes of this package do not have."""

    def __init__(self, connection: Connection, call_id: str | None = None) -> None:
        self.lock = functions.AsyncLock(connection, call_id=call_id)
        self.ratelimit = functions.AsyncRatelimit(connection, call_id=call_id)
        self.leaderboard = functions.AsyncLeaderboard(connection, call_id=call_id)
        self.session = functions.AsyncSession(connection, call_id=call_id)
        self.cache = functions.AsyncCache(connection, call_id=call_id)
        self.util = functions.AsyncUtil(connection, call_id=call_id)


_CHECK_WAIT = 2  # seconds that calls wait for the first version check, which a silent primary of other keys may delay
# Later checks repair a library that an older client has overwritten: FUNCTION LOAD has no compare-and-set.
_CHECK_INTERVAL = 60
_CHECK_RETRY = 1
_LIBRARY_OF = {name: library for library, (names, _) in functions.libraries.items() for name in names}


class Connection(functions.AsyncEvaldSender):
    """Calls functions, and loads their library if the server has an older one or lacks the function."""

    def __init__(self, client: Any, *, prefix: str = "", progress: Callable[[], None] = lambda: None) -> None:
        super().__init__(client, prefix=prefix)
        self._progress = progress
        self._slots = Slots(client, self._prefix)
        self._loading = Flight()  # one load at a time; the others wait for it
        self._due: dict[str, float] = {}  # of each library's next check; without an entry, calls wait for the first

    def _live_keys(self, keys: list[bytes]) -> list[bytes]:
        return self._slots.as_last_located("lb_top", super()._live_keys(keys))  # Board.watch has just called it

    async def _locate(self, function: str, keys: list[Any]) -> list[Any]:
        if function not in _LIBRARY_OF:
            return keys
        return await self._slots.locate(function, [functions._text(key) for key in keys])

    async def _send(self, command: str, *words: Any, key: bytes | None = None) -> Any:
        try:
            return await super()._send(command, *words, key=key)
        except ResponseError as error:
            if "Function not found" in str(error):  # also how Redis rejects a call id
                self._progress()
            raise

    async def _attempt(self, words: tuple[Any, ...], write: functions._Write | None) -> Any:
        try:
            return await super()._attempt(words, write)
        except ResponseError as error:
            if "Function not found" not in str(error) or words[1] not in _LIBRARY_OF:
                raise
        library = _LIBRARY_OF[words[1]]
        await self._loading.run(library, lambda: load(self._client, library))
        return await super()._attempt(words, write)

    async def execute_command(self, *words: Any) -> Any:
        library = _LIBRARY_OF.get(words[1], "")
        if not library:
            return await super().execute_command(*words)
        if time.monotonic() >= self._due.get(library, -math.inf):
            await self._check_version(library)
        reply = await super().execute_command(*words)
        self._due.setdefault(library, time.monotonic() + _CHECK_RETRY)  # the server answers, though the check fails
        return reply

    async def _check_version(self, library: str) -> None:
        """Upgrades a library before its first call, and later in the background. A failure does not fail the call."""
        with suppress(Exception):
            if library in self._due:
                self._due[library] = time.monotonic() + _CHECK_INTERVAL
                self._loading.start(lambda: self._upgrade(library))
            else:
                await self._loading.run(f"check {library}", lambda: within(_CHECK_WAIT, lambda: self._upgrade(library)))

    async def _upgrade(self, library: str) -> None:
        """Replaces older versions. A missing library is left to the call that misses it."""

        async def upgrade(send: Callable[..., Any]) -> None:
            have = await loaded_version(send, library)
            self._progress()
            if compare(have) >= 0:
                return
            try:
                await load_library(send, library, have)
            except ResponseError as error:
                message = "evald: the server keeps version %s of the library %s, because loading %s failed: %s"
                logger.warning(message, have, library, functions.version, error)
                raise
            self._progress()

        try:
            await _on_primaries(self._client, upgrade)
            self._due[library] = time.monotonic() + _CHECK_INTERVAL
        except NoPermissionError:  # further attempts would only fill the ACL log
            self._due[library] = math.inf


async def load(client: Any, library: str) -> None:
    """Loads a library on every primary, except where a newer version is loaded."""

    async def load_on(send: Callable[..., Any]) -> None:
        await load_library(send, library, await loaded_version(send, library))

    await _on_primaries(client, load_on)


async def _on_primaries(client: Any, work: Callable[[Callable[..., Any]], Any]) -> None:
    """Runs `work` on every primary, also if one fails, and raises the first error. Functions belong to a node."""
    if not hasattr(type(client), "get_primaries"):
        await work(client.execute_command)
        return
    if hasattr(type(client), "initialize"):
        await client.initialize()
    errors = []
    for node in client.get_primaries():
        try:
            await work(partial(client.execute_command, target_nodes=node))
        except Exception as error:
            errors.append(error)
    if errors:
        raise errors[0]
