"""Lets one operation serve both the threaded client and the one for asyncio."""

import inspect
import sys
from typing import Any

ASYNCIO = sys.argv[-1] == "asyncio"


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result
