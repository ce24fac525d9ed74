package slowdisk

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/console"
	"github.com/evald/evald/tests/testutil/proctest"
)

// fullStore refuses all writes.
type fullStore struct{ server.Store }

func (fullStore) WriteError() error { return persistence.LowDisk{} }

func TestFullServerIsReadyAndHasAConsole(t *testing.T) {
	s, err := server.New(server.Options{Addr: "none", Dir: t.TempDir(), Guest: true, Config: map[string]string{"maxclients": "1"},
		OpenStore: func(dir, _ string) (server.Store, error) {
			store, err := persistence.Open(persistence.Options{Dir: dir, LogBytes: 1 << 20, BallastBytes: -1})
			return fullStore{store}, err
		}})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	proctest.NewConn(t, "the server", s.Dial()).AwaitMatch("^MISCONF", "PING") // it stays, as the only client allowed
	if why, _ := s.Trouble(); why != "" {
		t.Errorf("the only server is not ready: %s", why)
	}

	c := console.New(console.Options{Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(c.Close)
	c.Show(s)
	login, response := httptest.NewRequest(http.MethodPost, "/console/login", strings.NewReader("{}")), httptest.NewRecorder()
	login.RemoteAddr = "127.0.0.1:5000"
	login.Header.Set("Content-Type", "application/json")
	if c.ServeHTTP(response, login); response.Code != http.StatusOK {
		t.Errorf("login with a full disk at maxclients = %d %s, want 200", response.Code, response.Body)
	}
}
