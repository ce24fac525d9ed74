package server

// The version of Redis that the server reports. Clients choose their commands by it.

import "github.com/evald/evald/server/config"

// RedisVersion is the level of compatibility, unless the parameter redis-version lowers it.
const RedisVersion = "8.8.0"

// moduleVersion is RedisVersion as MODULE LIST gives it. Since Redis 8, the bundled modules have the version of the server.
const moduleVersion = 80800

func reports74(c *config.Table) bool { return c.RedisVersion == "7.4" }

func reportedVersion(c *config.Table) string {
	if reports74(c) {
		return "7.4.2"
	}
	return RedisVersion
}
