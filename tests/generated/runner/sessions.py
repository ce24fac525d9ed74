from typing import Any

OPERATIONS: dict[str, Any] = {
    "connect.sessions": lambda app, **options: app.sessions(**options),
    "sessions.create": lambda sessions, user=None, **call: sessions.create(user, **call),
    "sessions.get": lambda sessions, token: sessions.get(token),
    "sessions.destroyAll": lambda sessions, user: sessions.destroy_all(user),
}
