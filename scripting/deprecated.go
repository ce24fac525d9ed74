package scripting

// Names of earlier releases.

// DefaultAside is how long a script runs, in ns, before any client can preempt it.
//
// Deprecated: use DefaultPreemptAfter.
const DefaultAside = DefaultPreemptAfter

// Stretch returns how long a script or command runs after a suspension of pause ns.
//
// Deprecated: use Quantum.
func Stretch(pause int64) int64 { return Quantum(pause) }

// RestInCall is the yield hook for a long command inside redis.call.
//
// Deprecated: use YieldInCall.
func (r *Runtime) RestInCall() { r.YieldInCall() }

// RestInSession serves other clients while a debug session waits for its user.
//
// Deprecated: use YieldInSession.
func (r *Runtime) RestInSession(wait int) bool { return r.YieldInSession(wait) }
