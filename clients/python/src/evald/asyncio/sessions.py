from __future__ import annotations

import re
import secrets
from collections.abc import Mapping
from datetime import datetime, timezone
from functools import partial
from hashlib import sha256
from typing import TYPE_CHECKING, NamedTuple

from evald._keys import namespace
from evald.errors import ConflictError, TakenError
from evald.functions import _text
from evald.values import Device, Policy, Session, Time, ms

if TYPE_CHECKING:
    from evald import functions

_GRACE = 10_000
"""Milliseconds for which a replaced token is still recognized."""


class Sessions:
    """Stores sessions. They are the same as those of `client.Sessions` in Go and `Sessions` in TypeScript."""

    def __init__(
        self,
        functions: functions.AsyncSession,
        idle: Time,
        absolute: Time,
        max: int,
        policy: Policy,
        *,
        name: str,
    ) -> None:
        self._base = namespace("sess", name)
        self._functions = functions
        self._idle, self._absolute, self._max, self._policy = ms(idle), ms(absolute), max, policy

    async def create(self, user: str | None, fields: Mapping[str, str] = {}) -> Session:
        """Starts a session. Without a user there is no cap."""
        return await self._start(user, fields)

    async def login(self, previous: Session | None, user: str, fields: Mapping[str, str] = {}) -> Session:
        """Starts a session of the user under a new token, and ends the request's `previous` session at once.

        The fields of that one are carried over if it is anonymous or the same user's, and `fields` are added. If the
        cap refuses, it stays.
        """
        if not _named(user):
            raise ValueError("login needs a user")
        if previous is None:
            return await self._start(user, fields)
        old = _Place.named(self._base, previous)
        if old.tag == _digest(user, 12):
            return await self._start(user, {**previous.fields, **fields}, old)
        session = await self._start(user, {**previous.fields, **fields} if old.anonymous else fields)
        await self._functions.sess_retire(sess=old.sess, idx=old.idx, grace=_GRACE)  # it is in another slot
        return session

    async def _start(self, user: str | None, fields: Mapping[str, str], old: _Place | None = None) -> Session:
        """Starts a session. The same call ends the user's session `old`."""
        tag = _digest(user, 12) if _named(user) else f"anon-{secrets.token_hex(12)}"
        at = _Place.new(self._base, tag)
        functions = self._functions
        start = partial(functions.sess_replace, old=old.sess, grace=_GRACE) if old else functions.sess_create
        r = await start(
            sess=at.sess,
            idx=at.idx,
            sid=at.id,
            idle=self._idle,
            abs=self._absolute,
            max=self._max if _named(user) else 0,
            policy=self._policy,
            fields=fields.items(),
        )
        if r.outcome != "created":
            raise TakenError(f"session not created: {r.outcome}")
        return Session(at.token, at.id, r.version, dict(fields), min(self._idle, self._absolute), tuple(r.ended))

    async def get(self, token: str | None, *, touch: bool = True) -> Session | None:
        """Reads a session, and counts as a use of it if it may `touch` it. None if there is none, or it has ended."""
        if token is None:  # no cookie
            return None
        at = _Place.of(self._base, token)
        for _ in range(3):
            r = at and await self._functions.sess_read(
                sess=at.sess, idx=at.idx, touch=touch, idle=self._idle, abs=self._absolute
            )
            if not at or not r:
                return None
            fields = {name: value for name, value in r.fields}
            if r.version > 0:
                return Session(token, at.id, r.version, fields, r.ttl)
            at = at._replace(id=fields["_to"])  # rotated a moment ago
        return None

    async def update(self, session: Session, change: Mapping[str, str | None]) -> Session:
        """Changes fields (None deletes one), and returns the session as it is then.

        Raises ConflictError if somebody else has changed it since it was read.
        """
        at = _Place.named(self._base, session)
        put = {name: value for name, value in change.items() if value is not None}
        remove = [name for name, value in change.items() if value is None]
        r = await self._functions.sess_update(
            sess=at.sess,
            idx=at.idx,
            expected=session.version,
            idle=0,
            nset=len(put),
            changes=[*(word for pair in put.items() for word in pair), str(len(remove)), *remove],
        )
        if r.outcome != "updated":
            raise ConflictError(
                "the session was changed by another client" if r.outcome == "changed" else "the session has ended"
            )
        fields = {name: value for name, value in {**session.fields, **put}.items() if name not in remove}
        return session._replace(version=r.version, fields=fields)

    async def rotate(self, session: Session) -> Session:
        """Gives the session a new token. A session that was found by an old token cannot be rotated.

        It is not for a login or any other gain of permissions, because the old token of a user's session finds it for
        ten more seconds: use `login`.
        """
        old = _Place.named(self._base, session)
        if old != _Place.of(self._base, session.token):
            raise ConflictError("the session was rotated by another client")
        grace = 0 if old.anonymous else _GRACE  # an attacker may have planted the token
        at = _Place.new(self._base, old.tag)
        r = await self._functions.sess_rotate(
            old=old.sess, new=at.sess, idx=at.idx, old_sid=old.id, new_sid=at.id, grace=grace
        )
        if not r.rotated:
            raise ConflictError("the session has ended")
        return session._replace(token=at.token, id=at.id, version=r.version)

    async def destroy(self, token: str | None) -> bool:
        """Ends a session; False if there was none."""
        session = await self.get(token, touch=False)  # the token may be from before a rotation
        if session is None:
            return False
        at = _Place.named(self._base, session)
        return await self._functions.sess_destroy(sess=at.sess, idx=at.idx)

    async def destroy_all(self, user: str, keep: Session | None = None) -> int:
        """Ends all sessions of a user except `keep`, and returns how many."""
        idx = _Place(self._base, _digest(user, 12), "").idx
        total = 0
        while True:
            r = await self._functions.sess_destroy_all(idx=idx, keep=keep.id if keep else "")
            total += r.count
            if r.count < 1000:
                return total

    async def list(self, user: str) -> list[Device]:
        """The sessions of a user, the latest to expire first."""
        r = await self._functions.sess_list(idx=_Place(self._base, _digest(user, 12), "").idx, limit=1000)
        return [Device(s.sid, _time(s.expires_at), _time(s.created)) for s in r.sessions]


class _Place(NamedTuple):
    """Where a session is. All keys of a user share a slot, which the tag decides."""

    base: str
    tag: str
    id: str
    token: str = ""

    @classmethod
    def new(cls, base: str, tag: str) -> _Place:
        secret = secrets.token_urlsafe(24)
        return cls(base, tag, _digest(secret, 16), f"{tag}.{secret}")

    @classmethod
    def of(cls, base: str, token: str) -> _Place | None:
        """Reads a token, "tag.secret". Anything else is refused before it becomes part of a key."""
        m = re.fullmatch(r"([\w-]{1,64})\.([\w-]{32,64})", token, re.ASCII)
        return cls(base, m[1], _digest(m[2], 16), token) if m else None

    @classmethod
    def named(cls, base: str, session: Session) -> _Place:
        at = cls.of(base, session.token)
        if at is None:
            raise ValueError("the session has no valid token")
        return at._replace(id=session.id)

    @property
    def anonymous(self) -> bool:
        return self.tag.startswith("anon-")

    @property
    def sess(self) -> str:
        return f"{self.base}:{{{self.tag}}}:{self.id}"

    @property
    def idx(self) -> str:
        return f"{self.base}:{{{self.tag}}}:idx"


def _named(user: object) -> bool:
    """Whether there is a user. A numeric id can be 0."""
    return user is not None and user is not False and _text(user) != b""


def _digest(text: object, length: int) -> str:
    return sha256(_text(text)).hexdigest()[: 2 * length]


def _time(ms: int) -> datetime:
    return datetime.fromtimestamp(ms / 1000, timezone.utc)
