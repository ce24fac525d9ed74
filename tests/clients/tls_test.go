package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
)

// TestTLS runs the sessions again by TLS. The clients have no password: their certificate makes them an ACL user, and nobody
// else may do anything. With -node ioredis and node-redis take part.
func TestTLS(t *testing.T) {
	a := certtest.New(t)
	port := proctest.FreePort(t)
	addr := "127.0.0.1:" + port
	config := filepath.Join(t.TempDir(), "redis.conf")
	text := "user default on nopass -@all +ping\nuser tester on ~* &* +@all\ntls-auth-clients-user CN\ntls-port " + port + "\n"
	for name, value := range a.Parameters() {
		text += name + " " + value + "\n"
	}
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	proctest.Start(t, proctest.Build(t), "--config", config)
	for _, protocol := range []int{2, 3} {
		t.Run(fmt.Sprintf("go-redis/RESP%d", protocol), func(t *testing.T) {
			runSession(t, &redis.Options{Addr: addr, Protocol: protocol, TLSConfig: a.Client("tester")})
		})
	}
	cert, key := a.Issue("tester", nil)
	t.Run("redis-cli", func(t *testing.T) {
		if _, err := exec.LookPath("redis-cli"); err != nil {
			t.Skip("needs redis-cli: ", err)
		}
		in, err := os.Open("session.txt")
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		admin := redis.NewClient(&redis.Options{Addr: addr, TLSConfig: a.Client("tester")})
		defer admin.Close() // the session calls RESET, which makes every client the default user
		if err := admin.Do(t.Context(), "ACL", "SETUSER", "default", "~*", "&*", "+@all").Err(); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("redis-cli", "--no-raw", "-p", port, "--tls", "--cacert", a.CA, "--cert", cert, "--key", key)
		cmd.Stdin = in
		got, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		want, err := os.ReadFile("session.golden")
		if err != nil {
			t.Fatal(err)
		}
		if strings.TrimSpace(string(got)) != strings.TrimSpace(string(want)) {
			t.Errorf("the replies differ from session.golden:\n%s", got)
		}
	})
	if !*node {
		return
	}
	for _, script := range []string{"session.mjs", "tls.mjs"} {
		t.Run(script, func(t *testing.T) {
			cmd := exec.Command("node", script, addr)
			cmd.Env = append(os.Environ(), "TLS_CA="+a.CA, "TLS_CERT="+cert, "TLS_KEY="+key)
			out, err := cmd.CombinedOutput()
			if t.Log(string(out)); err != nil {
				t.Error(err)
			}
		})
	}
}
