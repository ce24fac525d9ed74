from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from datetime import datetime
from typing import TYPE_CHECKING, TypedDict, TypeVar

from redis.exceptions import ResponseError

from evald._keys import text
from evald.errors import ConflictError, _BoardConflictError
from evald.functions import ConflictError as ConflictReply
from evald.values import Order, Page, Ranks, Row, Standing, Submission, Ties, Update

if TYPE_CHECKING:
    from evald import functions

T = TypeVar("T")


class _Keys(TypedDict):
    board: str
    info: str
    scores: str | None


class Board:
    """A leaderboard. Boards of one group can be written together. The first score makes the board, with its options."""

    def __init__(
        self,
        functions: functions.AsyncLeaderboard,
        group: str,
        name: str,
        order: Order | None,
        ranks: Ranks,
        ties: Ties | None,
        cap: int,
        expire_at: datetime | None,
    ) -> None:
        group, name = text(group), text(name)
        self._functions, self._name = functions, name
        self._order, self._ranks, self._ties, self._cap = order, ranks, ties, cap
        self._expire_at = round(expire_at.timestamp() * 1_000_000) // 1000 if expire_at else 0
        # If the plain key can also be a key of another board, it is used only by a board that exists there.
        ambiguous = name.endswith((":info", ":scores"))
        self._plain = self._keys_of(f"lb:{{{group}}}:{name}")
        self._keys = self._keys_of(f"lb:{{{group}}}({name})") if ambiguous else self._plain
        self._opened = not (ambiguous or order or ties)  # nothing is left to check

    async def create(self) -> None:
        """Makes the board or, if it is there, gives it these options.

        The first score makes it too, but no other call changes its options. An order or ties that are not stated stay
        the board's own.
        """
        await self._create(*await self._locate())

    async def submit(
        self,
        member: str,
        score: float,
        *,
        op: Update = "best",
        meta: str | None = None,
    ) -> Submission:
        """Submits a score; by default only a better one counts."""
        submit = self._functions.lb_submit
        r = await self._made(lambda keys: submit(**keys, member=member, score=score, op=op, meta=meta), adds_score=True)
        return Submission(r.applied, r.score, _place(r.rank), _place(r.previous), r.total)

    async def top(self, count: int = 10) -> list[Row]:
        """The first rows."""
        r = await self._made(lambda keys: self._functions.lb_top(**keys, count=count))
        return [Row(*row) for row in r.rows]

    async def watch(self, count: int = 10) -> AsyncGenerator[list[Row], None]:
        """Yields the first rows, and again whenever they change. A caller that is slow gets only the newest.

        It needs evald, and a connection of its own, which it opens again after a failover or a slot move.
        """

        async def checked(keys: _Keys) -> _Keys:
            await self._functions.lb_top(**keys, count=count)
            return keys

        replies, seen = self._functions.watch_lb_top(**await self._made(checked), count=count), None
        try:
            async for r in replies:
                if r.rows != seen:  # else only the number of members has changed
                    yield [Row(*row) for row in r.rows]
                seen = r.rows
        finally:
            await replies.aclose()

    async def page(self, offset: int, count: int) -> Page:
        """Rows from an offset on."""
        r = await self._made(lambda keys: self._functions.lb_page(**keys, offset=offset, count=count))
        return Page(r.total, [Row(*row) for row in r.rows])

    async def around(self, member: str, before: int = 5, after: int = 5) -> list[Row]:
        """The rows around a member, with its own; none if it is not on the board."""
        r = await self._made(lambda keys: self._functions.lb_around(**keys, member=member, before=before, after=after))
        return [Row(*row) for row in r.rows]

    async def rank(self, member: str) -> Standing | None:
        """A member's place; None if it is not on the board."""
        r = await self._made(lambda keys: self._functions.lb_rank(**keys, member=member))
        return None if r.score is None else Standing(r.rank, r.score, r.total, r.beats / 10_000)

    async def strictly_beats(self, member: str) -> float | None:
        """The `beats` of `rank` alone; None if the member is not on the board."""
        share = await self._made(lambda keys: self._functions.lb_beats(**keys, member=member))
        return None if share < 0 else share / 10_000

    async def remove(self, *members: str) -> int:
        """Removes members, and returns how many there were."""
        try:
            return await self._made(lambda keys: self._functions.lb_remove(**keys, members=members))
        except ResponseError as error:
            if "NOBOARD " not in str(error):
                raise
            return 0

    async def _made(self, call: Callable[[_Keys], Awaitable[T]], *, adds_score: bool = False) -> T:
        """Makes a call again if the board had no options: then it has not run.

        In between it adopts a plain sorted set, or makes the board if the call adds a score.
        """
        try:
            return await self._checked(call)
        except ResponseError as error:
            if "NOBOARD " not in str(error):
                raise
        keys, found = await self._locate()
        if not found.order if found else adds_score:
            await self._create(keys, found, replace=False)
        return await self._checked(call)

    async def _create(self, keys: _Keys, found: functions.LbInspect | None, replace: bool | None = None) -> None:
        try:
            await self._functions.lb_create(
                **keys,
                order=self._order or (found.order if found else None) or "desc",
                ranks=self._ranks,
                ties=self._ties or (found.ties if found else None) or "name",
                cap=self._cap,
                expire_at=self._expire_at,
                replace=replace,
            )
        except ConflictReply as error:
            raise _BoardConflictError(*error.args) from None

    async def _checked(self, call: Callable[[_Keys], Awaitable[T]]) -> T:
        """Makes a call, unless the board contradicts the options."""
        keys = self._keys if self._opened else await self._open()
        try:
            return await call(keys)
        except ResponseError as error:
            if "BADARG keys: the ranks of " not in str(error):
                raise
            have = "no dense" if self._ranks == "dense" else "dense"
            raise ConflictError(f"CONFLICT board {self._name} has {have} ranks") from error

    async def _open(self) -> _Keys:
        keys, found = await self._locate()
        if found and found.order:
            if self._order not in (None, found.order) or self._ties not in (None, found.ties):
                raise ConflictError(f"CONFLICT board {self._name} has order {found.order} and ties {found.ties}")
            # The board can be deleted or expire, and be made again with other options.
            self._opened = keys is self._keys and not (self._order or self._ties)
        return keys

    async def _locate(self) -> tuple[_Keys, functions.LbInspect | None]:
        """The keys under which the board exists or is to be made."""
        found = await self._functions.lb_inspect(board=self._keys["board"], info=self._keys["info"])
        if found or self._keys is self._plain:
            return self._keys, found
        board = self._plain["board"]
        other = f"{board.removesuffix(':scores')}:info" if board.endswith(":scores") else None
        found = await self._functions.lb_inspect(board=board, info=self._plain["info"], other=other)
        return self._plain if found else self._keys, found

    def _keys_of(self, board: str) -> _Keys:
        return _Keys(board=board, info=f"{board}:info", scores=f"{board}:scores" if self._ranks == "dense" else None)


def _place(rank: int) -> int | None:
    return None if rank < 0 else rank
