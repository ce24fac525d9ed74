package reply

// The text of INFO, from evald, Redis or Valkey.

import (
	"strconv"
	"strings"
)

// Info has the fields of INFO, or the parts of one field, by name.
type Info map[string]string

// ParseInfo reads the lines of the form name:value.
func ParseInfo(text string) Info {
	info := Info{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":"); ok {
			info[name] = value
		}
	}
	return info
}

// Parts splits a field such as "keys=5,expires=1". A missing field has none.
func (info Info) Parts(name string) Info {
	parts := Info{}
	for part := range strings.SplitSeq(info[name], ",") {
		if name, value, ok := strings.Cut(part, "="); ok {
			parts[name] = value
		}
	}
	return parts
}

// Int returns 0 for a field that is missing or no integer.
func (info Info) Int(name string) int64 {
	n, _ := strconv.ParseInt(info[name], 10, 64)
	return n
}

// Float returns 0 for a field that is missing or no number.
func (info Info) Float(name string) float64 {
	n, _ := strconv.ParseFloat(info[name], 64)
	return n
}

// Databases returns the parts of each line of INFO keyspace, by the number of its database.
func (info Info) Databases() map[int]Info {
	all := map[int]Info{}
	for name := range info {
		if digits, ok := strings.CutPrefix(name, "db"); ok {
			if n, err := strconv.Atoi(digits); err == nil {
				all[n] = info.Parts(name)
			}
		}
	}
	return all
}

// Keys adds up the keys of all databases.
func (info Info) Keys() (total int64) {
	for _, db := range info.Databases() {
		total += db.Int("keys")
	}
	return total
}

// IsReport reports whether the reply of a command is a page for people, which would be unreadable in quotes.
func IsReport(args []string) bool {
	name := strings.ToLower(args[0])
	if len(args) > 1 {
		name += " " + strings.ToLower(args[1])
	}
	switch name {
	case "cluster nodes", "cluster info", "client list", "client info", "latency graph", "latency doctor",
		"memory doctor", "memory malloc-stats", "debug htstats", "debug htstats-key", "debug client-eviction", "proxy info":
		return true
	}
	return strings.EqualFold(args[0], "info") || strings.EqualFold(args[0], "lolwut")
}
