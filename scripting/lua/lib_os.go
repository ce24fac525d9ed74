package lua

// The os library. Redis leaves only its clock to scripts.

import "time"

// clockStart is when the process started; os.clock counts from it.
var clockStart = time.Now()

func openOS(s *State) {
	s.Register("os", []Function{{"clock", osClock}})
}

// osClock returns real time in seconds. Scripts use differences of it.
func osClock(c *Call) int {
	return c.Return1(Number(c.input("os.clock", time.Since(clockStart).Seconds())))
}
