"""Lets `Account.hold` be awaited or entered. With threads it returns the hold itself."""

from __future__ import annotations

from collections.abc import Coroutine, Generator
from contextlib import AbstractAsyncContextManager
from typing import Any, Generic, TypeVar

H = TypeVar("H", bound="AbstractAsyncContextManager[Any]")


class Holding(Generic[H]):
    """A hold to come: `hold = await account.hold(...)` or `async with account.hold(...) as hold`."""

    def __init__(self, wait: Coroutine[Any, Any, H]) -> None:
        self._wait = wait

    def __await__(self) -> Generator[Any, None, H]:
        return self._wait.__await__()

    async def __aenter__(self) -> H:
        self._hold = await self._wait
        await self._hold.__aenter__()
        return self._hold

    async def __aexit__(self, *error: Any) -> None:
        await self._hold.__aexit__(*error)
