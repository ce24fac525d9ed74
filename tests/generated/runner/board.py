from typing import Any

from shared import done


async def top(board: Any) -> list[str]:
    return [row.member for row in await done(board.top())]


OPERATIONS = {
    "connect.board": lambda app, **options: app.board(**options),
    "board.create": lambda board: board.create(),
    "board.submit": lambda board, **call: board.submit(**call),
    "board.remove": lambda board, member: board.remove(member),
    "board.top": top,
}
