"""Loads a bundled library on one node, without replacing a user's library of the same name."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from redis.exceptions import NoPermissionError, ResponseError

from evald import functions

Send = Callable[..., Any]


def compare(have: str) -> int:
    """Is -1 if `have` is older than this package's libraries, and 1 if it is newer. Text that is no version gives 0."""
    if not re.fullmatch(r"\d+\.\d+\.\d+", have):
        return 0
    theirs, ours = ([int(n) for n in version.split(".")] for version in (have, functions.version))
    return (theirs > ours) - (theirs < ours)


async def loaded_version(send: Send, library: str) -> str:
    """The version of a library on a node, or "" if it has none."""
    try:
        return "".join(_strings(await send("FCALL_RO", f"{library}_version", 0)))
    except NoPermissionError:  # a user who may only load
        found = await _find_release(send, library)
        return _version_in(found[1]) if found else ""
    except ResponseError as error:
        if not re.search("Function not found|with write flag", str(error)):  # the second is a user's function
            raise
        return ""


async def load_library(send: Send, library: str, have: str) -> None:
    """Loads a library, unless `have`, its version on the node, is newer. It replaces only another release of itself."""
    if compare(have) > 0 or (have and await _replace(send, library)):
        return
    conflict = ""
    for name in _names(library):
        try:
            await send("FUNCTION LOAD", _source_as(library, name))
            return
        except ResponseError as error:
            conflict = str(error)
            if "already exists" not in conflict:
                raise
    if not await _replace(send, library):  # another client may have loaded it meanwhile
        raise ResponseError(
            f"{conflict}, and is not evald's: rename or delete it, so that the bundled library {library} can be loaded"
        )


async def _replace(send: Send, library: str) -> bool:
    """Replaces the release of a library that a node has, unless that is newer, and returns whether it has one."""
    found = await _find_release(send, library)
    if not found:
        return False
    name, source = found
    if source != _source_as(library, name) and compare(_version_in(source)) <= 0:
        await send("FUNCTION LOAD", "REPLACE", _source_as(library, name))
    return True


async def _find_release(send: Send, library: str) -> tuple[str, str] | None:
    """The name and source of the release of a library that a node has."""
    for name in _names(library):
        for text in _strings(await send("FUNCTION LIST", "LIBRARYNAME", name, "WITHCODE")):
            if text.startswith(_start(name)) and _is_release(library, text):
                return name, text
    return None


def _is_release(library: str, source: str) -> bool:
    """Whether a source is the library, of any release. A copy to which a user has added functions is not."""
    if f"'{library}_version',\n  description = 'Tell which version of the library is loaded.'" not in source:
        return False
    known = 1 + sum(f"function_name = '{name}'" in source for name in functions.libraries[library][0])
    return known == source.count("register_function") or compare(_version_in(source)) > 0


def _names(library: str) -> tuple[str, str]:
    """A library takes the second name if a user's library has the first. Its functions keep their names."""
    return library, f"evald_{library}"


def _start(name: str) -> str:
    return f"#!lua name={name}\n-- @library {name}\n"


def _source_as(library: str, name: str) -> str:
    return _start(name) + functions.libraries[library][1][len(_start(library)) :]


def _version_in(source: str) -> str:
    found = re.search(r"return '(\d+\.\d+\.\d+)'", source)
    return found[1] if found else ""


def _strings(reply: object) -> list[str]:
    """The strings in a reply, whose shape depends on the client's options and the protocol."""
    if isinstance(reply, dict):
        reply = list(reply.values())
    if isinstance(reply, list):
        return [text for part in reply for text in _strings(part)]
    return [reply.decode(errors="replace") if isinstance(reply, bytes) else str(reply)]
