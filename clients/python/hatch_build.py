"""Writes the modules that are made from others. A build runs it; `python hatch_build.py` does for work in this folder.

The modules for threads come from those in evald/asyncio.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

here = Path(__file__).parent
package = here / "src/evald"

WITHOUT_ASYNCIO = [
    (r"\bAcquiring\((.*)\)$", r"\1"),
    (r"\bAcquiring, ", ""),
    (r"\bAcquiring\b", "Lock"),
    (r"^from evald\.asyncio\._holding .*\n", ""),
    (r"\bHolding\((.*)\)$", r"\1"),
    (r"\bHolding\[Hold\]", "Hold"),
    (r"\b__a(enter|exit)__\b", r"__\1__"),
    (r"\b(async|await) ", ""),
    (r"\bAwaitable\[(\w+)\]", r"\1"),
    (r"\bAwaitable, ", ""),
    (r"\bAsyncGenerator\[(.*)\]:", r"Generator[\1, None]:"),
    (r"\baclose\b", "close"),
    (r"\bevald\.asyncio\b", "evald"),
    (r"\bredis\.asyncio\b", "redis"),
    (r"\bAsync(?=[A-Z])", ""),
    (r"\bhelpers_asyncio\b", "helpers_threads"),
]


def write_synchronous() -> None:
    modules = ["_guard", "board", "cache", "client", "gate", "limiter", "mutex", "sessions"]
    modules += ["_library", "_locker", "_release", "_wake", "election", "queue", "semaphore", "worker"]
    modules += ["_budget", "_idempotent", "_slots", "_waiters", "account", "balance"]
    files = {package / f"asyncio/{name}.py": package / f"{name}.py" for name in modules}
    files[here / "tests/test_asyncio.py"] = here / "tests/test_threads.py"
    for source, target in files.items():
        text = source.read_text()
        for pattern, replacement in WITHOUT_ASYNCIO:
            text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
        target.write_text(f"# Made by hatch_build.py from {source.relative_to(here)}. Change that file.\n{text}")


try:
    from hatchling.builders.hooks.plugin.interface import BuildHookInterface
except ImportError:  # run by hand, where there is no hatchling
    pass
else:

    class BuildHook(BuildHookInterface):  # type: ignore[type-arg,misc]
        def initialize(self, version: str, build_data: dict[str, Any]) -> None:
            write_synchronous()


if __name__ == "__main__":
    write_synchronous()
