package ownkeys

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestSilentClientCountsAsQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock stands still
		at := func(ago, idle time.Duration) census {
			return census{at: time.Now().Add(-ago), clients: map[string]map[string]string{"7": {"idle": strconv.Itoa(int(idle.Seconds()))}}}
		}
		for idle := time.Duration(0); idle < 5*time.Second; idle += 300 * time.Millisecond {
			for round := time.Duration(0); round < 3*time.Second; round += 700 * time.Millisecond {
				waited := idle + at(0, idle).untilIdle()
				if !at(0, waited+round).quietSince(at(round, waited)) {
					t.Errorf("a client that was idle for %v counts as active in a round of %v", idle, round)
				}
				if at(0, round).quietSince(at(round, waited)) {
					t.Errorf("a command at the start of a round of %v goes unnoticed", round)
				}
			}
		}
	})
}
