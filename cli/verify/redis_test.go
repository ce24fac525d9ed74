package verify

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/tests/diff"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A server does not differ from itself, so every difference here is a false alarm.
func TestRedisAgainstRedis(t *testing.T) {
	testtier.Slow(t)
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			addrs, called := [2]string{peer.Start(t), peer.Start(t)}, map[string]bool{}
			commands := command.NewTable(command.Families()...)
			for seed := range testseed.Range(uint64(8)) {
				p, o := &pair{t: t}, Options{Commands: commands, Progress: func(string, int, int) {}}
				for side, addr := range addrs {
					o.Servers[side] = p.connect(func() (net.Conn, error) { return net.Dial("tcp", addr) })
				}
				v, err := New(o)
				p.check(err)
				p.Verifier = v
				p.replayRandomCalls(diff.NewCommands(seed), called)
				if r, _ := p.finish(); r.Differs() {
					var text strings.Builder
					r.WriteDifferences(&text)
					t.Errorf("seed %d:\n%s", seed, &text)
				}
			}
			for _, spec := range commands.All() {
				if name := spec.FullName(); spec.Do != nil && spec.Flags&(command.Write|command.ReadOnly) != 0 && spec.Flags&command.Internal == 0 &&
					!called[name] && !strings.HasPrefix(name, "memory") && testseed.AtLeast(8) {
					t.Errorf("%s was never called", name)
				}
			}
		})
	}
}

// replayRandomCalls sends some of the calls from scripts. Some follow each other so closely that the result depends on the clock.
func (p *pair) replayRandomCalls(random *diff.Commands, called map[string]bool) {
	for _, args := range random.Setup() {
		p.check(p.OnBoth(args...))
	}
	var timed [][]string
	for line := range strings.SplitSeq("SET t 1 PX 9000,PEXPIRE t 9000 GT,PEXPIRE t 9000 LT,XADD x1 * f v,XREADGROUP GROUP a c STREAMS x1 >,"+
		"XAUTOCLAIM x1 a d 1 0,XPENDING x1 a IDLE 2 - + 9,XAUTOCLAIM x1 a c 5 0 JUSTID,XREADGROUP GROUP a c CLAIM 2 STREAMS x1 >", ",") {
		timed = append(timed, strings.Fields(line))
	}
	for i := range 3000 {
		r := &monitorlog.Request{Line: i, Micros: time.Now().UnixMicro(), Args: random.NextInScript()}
		if i%10 == 0 {
			r.Args = timed[i/10%len(timed)]
		} else if i%2 == 0 {
			r.Args = random.Next()
		}
		if r.Name() == "hrandfield" || r.Name() == "srandmember" || r.Name() == "zrandmember" {
			r.Args = slices.DeleteFunc(r.Args, func(arg string) bool { return len(arg) > 5 && arg[0] == '-' }) // an endless reply
		}
		if spec, _ := r.Spec(p.Commands); spec != nil {
			called[spec.FullName()] = true
		}
		call := Call{Request: r}
		if i%7 < 2 {
			var words []string
			for _, arg := range r.Args {
				words = append(words, diff.LuaString(arg))
			}
			source := fmt.Sprintf("return redis.pcall(%s)", strings.Join(words, ", "))
			r.Touched, r.Script.Name, call.Sources = r.Keys(p.Commands), source, [2]string{source, source}
			r.Args = []string{"eval", "", "0"}
		}
		p.check(p.Add(call))
	}
}
