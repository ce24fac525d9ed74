from typing import Any

from shared import done


async def login(sessions: Any, user: str, token: str = "", **call: Any) -> Any:
    return await done(sessions.login(await done(sessions.get(token, touch=False)), user, **call))


async def rotate(sessions: Any, token: str) -> Any:
    return await done(sessions.rotate(await done(sessions.get(token, touch=False))))


OPERATIONS: dict[str, Any] = {
    "connect.sessions": lambda app, **options: app.sessions(**options),
    "sessions.create": lambda sessions, user=None, **call: sessions.create(user, **call),
    "sessions.get": lambda sessions, token: sessions.get(token),
    "sessions.peek": lambda sessions, token: sessions.get(token, touch=False),
    "sessions.login": login,
    "sessions.rotate": rotate,
    "sessions.destroy": lambda sessions, token: sessions.destroy(token),
    "sessions.destroyAll": lambda sessions, user: sessions.destroy_all(user),
}
