// Evald is a Redis-compatible scripting engine. See README.md.
package main

import "github.com/evald/evald/cli/app"

func main() { app.Main() }
