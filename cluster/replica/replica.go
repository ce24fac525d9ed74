package replica

import "time"

const (
	tickEvery      = 50 * time.Millisecond // ticks of one node are at least so far apart
	heartbeatTicks = 2                     // the leader sends a heartbeat so often
	electionTicks  = 10                    // a node that hears no leader wants to lead after 10 to 19 ticks

	// leaseTicks is how long a leader may serve reads alone after it asked the others. They refuse another leader for
	// electionTicks. The first of these ticks may follow at once, and one more is for clocks that differ by a tenth.
	leaseTicks = electionTicks - 2

	maxInFlight = 4       // entries. The turns that come while so many are on their way gather in the next
	maxEntry    = 4 << 20 // bytes of rows in an entry. More are cut into several

	// A leader gives the lead away if its disk takes longer than stallTime for a write, or lacks stallBytes of what the
	// majority has.
	stallTime  = 2 * time.Second
	stallBytes = 64 << 20
)
