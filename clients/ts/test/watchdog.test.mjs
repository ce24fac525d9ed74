import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Watchdog } from '../dist/esm/watchdog.js';

test('a timeout of the driver during a stall is a backlog, if replies arrived for most of it', () => {
  for (const [silence, want] of [[380, undefined], [150, 'overloaded']]) {
    let verdict;
    const watchdog = new Watchdog();
    const waiter = watchdog.add(500, { id: 'ann', probe: async () => {} }, (v) => (verdict = v));
    waiter.started -= 400;
    waiter.heard -= silence;
    watchdog.lose(waiter, true);
    watchdog.remove(waiter);
    assert.equal(verdict, want);
  }
});
