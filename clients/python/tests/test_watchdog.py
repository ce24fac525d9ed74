import pytest

from evald._watchdog import Waiter, Watchdog


class IdleTicker:
    def alive(self):
        return True


@pytest.mark.parametrize(("silence", "verdict"), [(0.38, None), (0.15, "overloaded")])
def test_driver_timeout_during_a_stall(silence, verdict):
    watchdog, waiter = Watchdog(), Waiter(0.5, "ann", lambda: None)
    watchdog.add(waiter, lambda *_: IdleTicker())
    waiter.started -= 0.4
    waiter.heard -= silence
    watchdog.lose(waiter, timed_out=True)
    assert waiter.verdict == verdict
