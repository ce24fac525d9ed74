package crash

import (
	"fmt"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// awaitDeadline waits until the shelf of the selected database has been woken.
func awaitDeadline(conn *respclient.Client) error {
	for end := time.Now().Add(testwait.Timeout); ; {
		v, err := conn.Do("SHELF.STATE", "shelf")
		if err != nil || v.String() == "idle" {
			return err
		}
		if v.String() == "torn" || time.Now().After(end) {
			return fmt.Errorf("the shelf is %s, want idle", v)
		}
	}
}
