"""The answers of the middleware for WSGI and for ASGI."""

from __future__ import annotations

import ipaddress
import math

from evald.values import Decision

REASONS = {429: "Too Many Requests", 503: "Service Unavailable"}


def headers(decision: Decision) -> dict[str, str]:
    """The headers that every answer gets; Retry-After comes with 429."""
    out = {
        "RateLimit-Limit": str(decision.limit),
        "RateLimit-Remaining": str(decision.remaining),
        "RateLimit-Reset": _seconds(decision.reset_after),
    }
    if not decision.allowed and decision.retry_after != math.inf:
        out["Retry-After"] = _seconds(decision.retry_after)
    return out


def client_key(address: str) -> str:
    """The id under which to limit an IP address. Any other text is returned as it is.

    It is an IPv4 address itself, and for IPv6 its /64 network, because one subscriber has all of that.
    A port, brackets, a zone and surrounding spaces are ignored.
    """
    host = address.strip(" \t")
    host = (host[1:].partition("]")[0] if host.startswith("[") else host).partition("%")[0]
    for text in (host, host.rpartition(":")[0]):
        try:
            ip = ipaddress.ip_address(text)
        except ValueError:
            continue
        if isinstance(ip, ipaddress.IPv4Address):
            return str(ip)
        return str(ip.ipv4_mapped or ipaddress.IPv6Network((int(ip), 64), strict=False))
    return address


def _seconds(ms: float) -> str:
    """Rounded up: whoever waits that long is admitted."""
    return str(math.ceil(ms / 1000))
