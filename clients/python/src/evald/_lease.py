"""The times that both kinds of lock share."""

VALIDITY = 0.9
"""The part of the TTL that a holder relies on. The margin lets it stop first: evald's clock can run a tenth fast."""

GRACE = 1.0
"""How many seconds a request may take when the caller has no time left."""

RELEASE_TIMEOUT = 5.0

SETTLE_TIMEOUT = 30.0
"""How many seconds a settlement is repeated. Unlike with a release, no expiry makes up for a missed one."""
RELEASE_PAUSE = 0.1
"""The seconds between two attempts of a release."""

RELEASE_OVERLAP = 0.5
"""The seconds without a result after which a release starts another attempt."""
