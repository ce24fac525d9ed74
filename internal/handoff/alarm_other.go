//go:build !linux

package handoff

func newAlarm(ring func()) alarm { return newTimerAlarm(ring) }
