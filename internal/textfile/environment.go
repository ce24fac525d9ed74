package textfile

// Environment variables that come from a .env file.

import (
	"os"
	"strings"
)

// CleanEnvironment removes from the process's variables what a shell or a container runtime leaves of a .env file from Windows: a CR at
// the end of a value, and a byte order mark before the first name. Call it first, so that every library and child process sees the result.
func CleanEnvironment() {
	for _, v := range os.Environ() {
		name, value, _ := strings.Cut(v, "=")
		cleanName, cleanValue := strings.TrimPrefix(name, byteOrderMark), strings.TrimRight(value, "\r")
		if cleanValue != value && cleanValue != "" {
			if info, err := os.Stat(value); err == nil && info.IsDir() { // a server may have its data there
				cleanValue = value
			}
		}
		if cleanName != name {
			_ = os.Unsetenv(name) // it never fails on Unix
		}
		if cleanName != name || cleanValue != value {
			_ = os.Setenv(cleanName, cleanValue) // it fails only for an empty name, which nothing reads
		}
	}
}
