//go:build !linux

package tcpconn

import "time"

// Silent reports false: only Linux tells.
func Silent(int, time.Duration) bool { return false }

// RetransmitOften does nothing: only Linux can.
func RetransmitOften(int) {}

func setUserTimeout(int, time.Duration) {}
