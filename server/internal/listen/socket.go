package listen

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Socket is one listening socket that the poller watches.
type Socket struct {
	FD       int
	Addr     string
	Unix     bool
	TLS      bool
	Sentinel bool     // for questions to a Sentinel
	file     *os.File // owns fd

	Suspended bool // not watched, see Suspend
}

var errPortInUse = errors.New("the port is in use by another process")

// listenTCP listens on host:port. The error is one line that names the address and what to do.
func listenTCP(addr string) (*Socket, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			return nil, fmt.Errorf("listen on %s: %w", addr, errPortInUse)
		}
		return nil, fmt.Errorf("listen on %s: %w", addr, Cause(err))
	}
	defer l.Close()
	f, err := l.(*net.TCPListener).File()
	return newSocket(f, l.Addr().String(), err)
}

// listenUnix listens on a Unix socket. It replaces a socket file on which no process answers. perm is the
// file's mode in octal; with "" or "0" the umask decides.
func listenUnix(path, perm, group string) (*Socket, error) {
	if c, err := net.Dial("unix", path); err == nil {
		c.Close()
		return nil, fmt.Errorf("listen on %s: the socket is in use by another process", path)
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		os.Remove(path)
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, Cause(err))
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	defer l.Close()
	if err := setGroup(path, group); err != nil {
		return nil, fmt.Errorf("unixsocketgroup: %w", err)
	}
	if perm != "" && perm != "0" {
		mode, err := strconv.ParseUint(perm, 8, 32)
		if err != nil {
			return nil, fmt.Errorf("unixsocketperm %q is not an octal mode", perm)
		}
		if err := os.Chmod(path, os.FileMode(mode)); err != nil {
			return nil, fmt.Errorf("set mode of %s: %w", path, Cause(err))
		}
	}
	f, err := l.(*net.UnixListener).File()
	ln, err := newSocket(f, path, err)
	if ln != nil {
		ln.Unix = true
	}
	return ln, err
}

func setGroup(path, name string) error {
	if name == "" {
		return nil
	}
	group, err := user.LookupGroup(name)
	if err != nil {
		return err
	}
	gid, err := strconv.Atoi(group.Gid)
	if err != nil {
		return err
	}
	return os.Chown(path, -1, gid)
}

func newSocket(f *os.File, addr string, err error) (*Socket, error) {
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	fd := int(f.Fd()) // sets it blocking, hence the next line
	if err := unix.SetNonblock(fd, true); err != nil {
		f.Close()
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	return &Socket{FD: fd, Addr: addr, file: f}, nil
}

func (l *Socket) close() {
	l.file.Close()
	if l.Unix {
		os.Remove(l.Addr)
	}
}

// Cause returns the cause of a file or network error, without the path or address that the error repeats.
func Cause(err error) error {
	var file *os.PathError
	var call *os.SyscallError
	var network *net.OpError
	switch {
	case errors.As(err, &file):
		return file.Err
	case errors.As(err, &call):
		return call.Err
	case errors.As(err, &network):
		return network.Err
	}
	return err
}
