package measure

import (
	"flag"
	"fmt"
	"slices"
	"testing"
)

func TestRounds(t *testing.T) {
	order := ""
	run := func(c string, round int) []float64 {
		if order += c; round == 0 {
			return nil
		}
		return []float64{float64(round), float64(c[0])}
	}
	got := fmt.Sprint(Alternate(3, []string{"a", "b"}, run), Rotate(3, []string{"a", "b"}, run), " ", order)
	if want := "[[[1 2] [97 97]] [[1 2] [98 98]]] [[[1 2] [97 97]] [[1 2] [98 98]]] ababababbaab"; got != want {
		t.Errorf("results and order = %s, want %s", got, want)
	}
}

func TestStatistics(t *testing.T) {
	s := Sample{4, 1, 16}
	got := Line(s.Spread(), s.Mean(), s.GeometricMean(), s[0], Sample{}.Median(), 1234567.8, -123456.0, 0.01234, Ratio(0.0345))
	if want := "| 4 (1-16) | 7 | 4 | 4 | 0 | 1,234,568 | -123,456 | 0.0123 | 0.035x |"; got != want {
		t.Errorf("row = %s, want %s", got, want)
	}
}

func ExampleTable() {
	table := NewTable("command", []string{"evald", "Redis", "Valkey"}, Higher("req/s"), Lower("us"), Plain("ms"))
	table.Row([]Result{{{900, 2000, 5000}, {1}, {7}}, {{1000}, {3}, {8}}, {{4000}, {0.5}, {9}}}, "GET")
	table.Row([]Result{{{10}, {1}, {7}}, nil, {{5}, {2}, {9}}}, "NEW")
	ours, theirs := Sample{1, 2, 8}, Sample{2, 8, 16}
	Row(Lower("").Ratio(ours, theirs), Lower("").Paired().Ratio(ours, theirs))
	// Output:
	// | command | evald req/s | Redis req/s | to Redis | to Valkey | evald us | Redis us | to Redis | to Valkey | evald ms | Redis ms |
	// |---|---|---|---|---|---|---|---|---|---|---|
	// | GET | 2,000 | 1,000 | 2.00x | 0.50x | 1 | 3 | 3.00x | 0.50x | 7 | 8 |
	// | NEW | 10 | - | - | 2.00x | 1 | - | - | 2.00x | 7 | - |
	// | 4.00x | 2.00x |
}

func TestOptions(t *testing.T) {
	if got := Programs("redis88"); !slices.Equal(got, []string{"evald", "redis88"}) || Rounds(5) != 5 || Options() != nil {
		t.Errorf("without options: programs %q, %d rounds, options %q", got, Rounds(5), Options())
	}
	for name, value := range map[string]string{"peers": "valkey91,previous", "previous": "none", "rows": "^get, 16$", "scale": "0.01"} {
		flag.Set(name, value)
		defer flag.Set(name, flag.Lookup(name).DefValue)
	}
	got := fmt.Sprint(Programs("redis88"), Selected("GET", 16), Selected("GET", 1), Scaled(1000), Scaled(5), Options())
	if want := "[evald valkey91] true false 10 1 [-peers=valkey91,previous -previous=none -rows=^get, 16$ -scale=0.01]"; got != want {
		t.Errorf("with options: %s, want %s", got, want)
	}
}
