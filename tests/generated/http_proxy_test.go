package generated

import "testing"

func TestTypeScriptBehindAProxy(t *testing.T) {
	buildTS(t)
	command(t, ".", nil, "node", "http_proxy.mjs")
}
