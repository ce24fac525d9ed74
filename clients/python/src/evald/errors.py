"""The errors of this package. Others are those of redis-py."""

from evald.functions import ConflictError as _ConflictReply


class TakenError(Exception):
    """Somebody else holds it: a lock, or the place of a session."""


class LostError(Exception):
    """It ran out, or was taken away: a lock's time passed before it could be renewed."""


class ConflictError(Exception):
    """It was changed since it was read, or a board has other options."""


class _BoardConflictError(ConflictError, _ConflictReply):
    """The reply CONFLICT to a board's call. Programs catch it as either class."""


class DeadError(Exception):
    """A job was not added because a dead job has its id. Retry that job, or pass `replace_dead`."""
