package server

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/rest"
)

// maxclients is lowered if the process may not open enough file descriptors for it. If descriptors run out
// all the same, new clients wait to be accepted until there are some again.

// ownFiles is how many file descriptors are kept for the server itself, without its store. Redis keeps as many.
const ownFiles = 32

// HTTPFiles is how many connections the HTTP port may have. Their file descriptors are kept for it if http-port is set.
const HTTPFiles = 100

// applyMaxClients lowers maxclients at the start if the limit of open files is too low for it. CONFIG SET
// gets an error instead.
func (s *Server) applyMaxClients() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("read the limit of open files: %w", err)
	}
	files, reserved := int(min(uint64(limit.Cur), 1<<32)), ownFiles+s.opts.StoreFiles+threadFiles*(s.config.IOThreads-1)
	if s.config.HTTPPort != 0 {
		reserved += HTTPFiles
	}
	if s.config.REST.Port != 0 {
		reserved += rest.ConnectionsPerRequest * s.config.REST.MaxRequests
	}
	need, allowed := s.config.MaxClients+reserved, files-reserved
	switch {
	case need <= files:
		return nil
	case s.sockets.Kernel != nil:
		return config.Error(fmt.Sprintf("The operating system is not able to handle the specified number of "+
			"clients, try with %d", max(allowed, 0)))
	case allowed <= 0:
		return fmt.Errorf("your current 'ulimit -n' of %d is not enough for the server to start. "+
			"Please increase your open file limit to at least %d", files, need)
	}
	s.opts.Log.Warn("maxclients has been reduced to compensate for low ulimit. If you need higher maxclients increase 'ulimit -n'",
		"maxclients", allowed, "requested", s.config.MaxClients, "open_files", files, "needed", need)
	s.config.MaxClients = allowed
	return nil
}

// outOfFiles reports whether err means that the process, or the machine, has no file descriptor left.
func outOfFiles(err error) bool { return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) }

// acceptRest is how long acceptStreams waits before it tries again to get a file descriptor.
const acceptRest = cronInterval * time.Millisecond
