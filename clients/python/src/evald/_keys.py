"""The names of keys."""

from __future__ import annotations

from evald.functions import _text

_ESCAPES = str.maketrans({"%": "%25", ":": "%3A", "{": "%7B", "}": "%7D"})


def text(value: object) -> str:
    """A name or id as calls send it. Raises TypeError if it has no text form: all such callers would share one key."""
    return _text(value).decode(errors="surrogateescape")


def tagged(base: str, id: object) -> str:
    """A key whose slot follows from the id."""
    return f"{base}:{{{text(id)}}}"


def namespace(base: str, name: str | None) -> str:
    """What the keys of an instance begin with. A name can neither add a hash tag nor reach into another name's keys."""
    return f"{base}:{text(name).translate(_ESCAPES)}" if name else base
