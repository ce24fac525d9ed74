package cli

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench/reqgen"
)

func TestPlaceholdersInKeyTemplates(t *testing.T) {
	header := scriptHeader("s", "-- @key k=k:{<b>}:<a> (string)\n-- @arg a (integer)\n-- @arg b (string)\n-- @arg c (string)\n"+
		"-- @arg at (integer)\nreturn 1")
	words, err := templatesByName(*header, []string{"at=%{now}", "a=%{seq:10..20}", "b=x:%{seq:500..600}", "c=%{same}%%{"})
	mix := reqgen.New(1, 1, 1)
	if err != nil || mix.Add(1, words) != nil {
		t.Fatal(words, err)
	}
	before := time.Now().UnixMilli()
	mix.Append(nil)
	request, _ := mix.Append(nil)
	var got []string
	for i, line := range strings.Fields(string(request))[1:] {
		if i%2 == 1 {
			got = append(got, line)
		}
	}
	if want := "1 k:{x%3A501}:11 11 x:501 11%{"; strings.Join(got[:5], " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
	if at, _ := strconv.ParseInt(got[5], 10, 64); at < before || at > time.Now().UnixMilli() {
		t.Errorf("%%{now} = %d, want about %d", at, before)
	}
	if _, err := templatesByName(*header, []string{"a=1", "b=%{random:4}", "c=1", "at=1"}); err == nil {
		t.Error("a key and its argument would get different random letters")
	}
}
