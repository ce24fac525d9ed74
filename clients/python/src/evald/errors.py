"""The errors of this package. Others are those of redis-py."""

from evald.functions import ConflictError as _ConflictReply
from evald.values import StoredResponse


class TakenError(Exception):
    """Somebody else holds it: a lock, or the place of a session."""


class InsufficientError(TakenError):
    """A budget or balance cannot cover a hold.

    `retry_after` is the milliseconds until a budget covers it; infinite for a balance, or a hold above the capacity.
    """

    def __init__(self, available: int, retry_after: float) -> None:
        super().__init__(available, retry_after)
        self.available, self.retry_after = available, retry_after

    def __str__(self) -> str:
        return f"only {self.available} is available"


class LostError(Exception):
    """It ran out, or was taken away: a lock's time passed before it could be renewed."""


class NotStoredError(LostError):
    """The work under an idempotency key has run, but its `response` was not stored: another caller has the key.

    With a `__cause__`, the server has not confirmed it.
    """

    def __init__(self, response: StoredResponse, reason: str) -> None:
        super().__init__(response, reason)
        self.response = response

    def __str__(self) -> str:
        return f"the work has run, but its response was not stored: {self.args[1]}"


class ConflictError(Exception):
    """It was changed since it was read, or a board has other options."""


class _BoardConflictError(ConflictError, _ConflictReply):
    """The reply CONFLICT to a board's call. Programs catch it as either class."""


class DeadError(Exception):
    """A job was not added because a dead job has its id. Retry that job, or pass `replace_dead`."""
