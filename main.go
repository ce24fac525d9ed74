// Evald is a Redis-compatible scripting engine. See README.md.
package main

import "github.com/evald/evald/internal/app"

func main() { app.Main() }
