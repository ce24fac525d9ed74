"""The errors of this package. Others are those of redis-py."""


class TakenError(Exception):
    """Somebody else holds it: a lock, or the place of a session."""


class LostError(Exception):
    """It ran out, or was taken away: a lock's time passed before it could be renewed."""


class ConflictError(Exception):
    """It was changed since it was read."""


class DeadError(Exception):
    """A job was not added because a dead job has its id. Retry that job, or pass `replace_dead`."""
