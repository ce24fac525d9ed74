"""The names of keys."""

from __future__ import annotations

_ESCAPES = str.maketrans({"%": "%25", ":": "%3A", "{": "%7B", "}": "%7D"})


def namespace(base: str, name: str | None) -> str:
    """What the keys of an instance begin with. A name can neither add a hash tag nor reach into another name's keys."""
    return f"{base}:{name.translate(_ESCAPES)}" if name else base
