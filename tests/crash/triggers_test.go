package crash

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/ledger"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// TestCallbacksCommitOnce kills the server while triggers, timers, a cron job and a consumer run.
func TestCallbacksCommitOnce(t *testing.T) {
	seed := testseed.FirstOr(1)
	binary, dir, books, rng := proctest.Build(t), t.TempDir(), ledger.New(seed), rand.New(rand.NewPCG(seed, 40))
	for round := range *rounds/2 + 2 {
		s := start(t, binary, dir, []string{"always", "everysec", "no"}[round%3])
		c, err := respclient.Dial(t.Context(), s.Addr)
		if err != nil {
			t.Fatal(err)
		}
		if round == 0 {
			err = ledger.Install(c.Do, ledger.Library)
		}
		err = errors.Join(err, books.Audit(c.Do))
		for step := 0; err == nil; step++ {
			if step == 100 {
				time.AfterFunc(time.Duration(rng.IntN(30_000))*time.Microsecond, s.Kill)
			}
			if books.Step(c.Do) != nil {
				break
			}
		}
		if err != nil || len(books.Timers) == 0 {
			t.Fatalf("round %d, %d timers: %v\n%s", round, len(books.Timers), err, s.Log())
		}
		c.Close()
		s.Kill()
	}
}
