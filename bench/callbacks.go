package bench

// This file counts the callbacks that fail during a round. No reply shows a failed job, and the cleanup removes its dead letter.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/evald/evald/internal/wire/respclient"
)

// failures has the errors of each registration, by name.
type failures map[string]failure

type failure struct {
	count int
	last  string
}

// callbackFailures adds up TRIGGER LIST of all shards. It is empty without a library, and if the server refuses the command.
func (s setup) callbackFailures() (failures, error) {
	if len(s.o.Libraries) == 0 {
		return nil, nil
	}
	sum := failures{}
	err := s.everywhere(func(c *respclient.Client) error {
		list, err := c.Do("TRIGGER", "LIST")
		if refused(err) {
			return nil
		}
		for _, e := range list.Array() {
			f := respclient.Fields(e)
			name := f["name"].String()
			sum[name] = failure{sum[name].count + f["errors"].Integer(), cmp.Or(f["last_error"].String(), sum[name].last)}
		}
		return err
	})
	return sum, err
}

// since returns the number of new failures, and one of them.
func (f failures) since(before failures) (count int, example string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if n := f[name].count - before[name].count; n > 0 {
			count, example = count+n, cmp.Or(example, name+": "+f[name].last)
		}
	}
	return count, example
}
