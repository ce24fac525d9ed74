"""The names of keys."""

from __future__ import annotations

from evald.functions import _text

UNNAMED = "(unnamed)"
"""The name of the instances whose keys have no name in them. Releases before 0.8.0 used those if none was given."""

_ESCAPES = str.maketrans({"%": "%25", ":": "%3A", "{": "%7B", "}": "%7D"})


def text(value: object) -> str:
    """A name or id as calls send it. Raises TypeError if it has no text form: all such callers would share one key."""
    return _text(value).decode(errors="surrogateescape")


def tagged(base: str, id: object) -> str:
    """A key whose slot follows from the id."""
    return f"{base}:{{{text(id)}}}"


def segment(name: object) -> str:
    """A name or id as one segment of a key."""
    return text(name).translate(_ESCAPES)


def namespace(base: str, name: str | None) -> str:
    """What the keys of an instance begin with. A name can neither add a hash tag nor reach into another name's keys."""
    if name is None or not text(name):
        raise ValueError(
            "a limiter, session store or cache needs a name, which keeps its data apart; "
            f'"{UNNAMED}" reaches data that was stored without one'
        )
    return base if text(name) == UNNAMED else f"{base}:{segment(name)}"
