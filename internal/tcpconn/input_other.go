//go:build !unix

package tcpconn

func hasInput(uintptr) bool { return false }
