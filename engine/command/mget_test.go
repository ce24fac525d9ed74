package command_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/inprocess"
)

// In a large database, MGET prefetches its keys in batches.
func TestMGETInALargeDatabase(t *testing.T) {
	s := inprocess.New(func(what string) { t.Fatal(what) })
	c := s.NewClient()
	for i := 0; !s.KS.DB(0).OutgrowsCache(); i += 2 {
		c.Do([][]byte{[]byte("SET"), []byte(strconv.Itoa(i)), fmt.Appendf(nil, "%05d", i)})
	}
	args, values := [][]byte{[]byte("MGET")}, ""
	for i := range 2*engine.PrefetchBatch + 2 {
		args = append(args, []byte(strconv.Itoa(i)))
		if i%2 == 0 {
			values += fmt.Sprintf("$5\r\n%05d\r\n", i)
		} else {
			values += "$-1\r\n"
		}
		c.Out.Buf = c.Out.Buf[:0]
		c.Do(args)
		if want := fmt.Sprintf("*%d\r\n%s", i+1, values); string(c.Out.Buf) != want {
			t.Fatalf("MGET of %d keys = %q, want %q", i+1, c.Out.Buf, want)
		}
	}
}
