package console

import (
	"context"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// stock has a mistake: some callers say nothing of how many there are.
const stock = `#!lua name=stock

-- Adds what has been delivered.
-- @key stock (string) what is there
-- @arg count (count) how many have come
redis.register_function('stock_refill', function(keys, args)
  return redis.call('INCRBY', keys[1], args[1])
end)
`

const report = `-- Sums up the last orders
local total = 0
for _, order in ipairs(redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 300)) do
  total = total + tonumber(order[2][4])
end
return redis.call('SET', KEYS[2], total)`

// openShop gives a server the data of a shop, and customers until the test ends.
func openShop(t *testing.T, s *site) {
	s.do(t, "SET coupons:{summer} 400", "CONFIG SET slowlog-log-slower-than 1500",
		"ACL SETUSER shop on >a ~product:* ~cart:* +@read +@write +fcall -@dangerous",
		"ACL SETUSER reports on >a %R~* +@read +xrevrange -keys", "ACL SETUSER old off", "FCALL lb_create 2 lb:{chess} lb:{chess}:info",
		"FCALL lb_create 2 lb:{go} lb:{go}:info", "FCALL lb_create 2 lb:{weekly} lb:{weekly}:info")
	template, err := os.ReadFile("../../scripting/project/template/NAME.lua") // what evald new makes
	if err != nil {
		t.Fatal(err)
	}
	coupons := strings.ReplaceAll(string(template), "NAME", "coupons")
	for _, library := range []string{strings.Replace(coupons, "none is left", "sold out", 1), coupons, stock} {
		s.client.Do("FUNCTION LOAD", "REPLACE", library)
	}
	ctx, end := context.WithCancel(context.Background())
	done := make(chan struct{})
	t.Cleanup(func() { end(); <-done })
	c, err := respclient.Dial(ctx, s.Addr)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(done)
		defer c.Close()
		random := rand.New(rand.NewPCG(1, 2))
		tick := time.NewTicker(testwait.Workload(20 * time.Millisecond))
		defer tick.Stop()
		for i := 0; ; i++ {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			n := int(40 + 25*math.Sin(float64(i)/220) + 12*random.NormFloat64()) // customers come in waves
			for range max(n, 5) {
				c.Send(visit(random)...)
			}
			c.Flush()
			for range max(n, 5) {
				if _, err := c.Receive(); err != nil && !isReply(err) {
					return
				}
			}
		}
	}()
}

func isReply(err error) bool { _, ok := err.(respclient.Error); return ok }

// visit returns what one of the customers does next.
func visit(r *rand.Rand) []string {
	user := int(3 / math.Pow(r.Float64(), 0.8)) // some come often
	who, order := "{user:"+strconv.Itoa(user)+"}", "{order:"+strconv.Itoa(r.IntN(3000))+"}"
	worker, sid := "worker-"+strconv.Itoa(r.IntN(7)), "s"+strconv.Itoa(1+r.IntN(3))
	player, board := []string{"ann", "bob", "cleo", "dan", "eve", "finn", "gia"}[r.IntN(7)]+"-"+strconv.Itoa(user), []string{"chess", "go", "weekly"}[r.IntN(3)]
	page := strconv.Itoa(r.IntN(200))
	switch n := r.IntN(200); {
	case n < 50:
		return []string{"FCALL", "rl_gcra", "1", "rl:" + who, "15", "600", "60000", "1"}
	case n < 65:
		return []string{"FCALL", "lock_acquire", "2", "lock:" + order, "lock:" + order + ":fence", worker, strconv.Itoa(2000 + r.IntN(20000))}
	case n < 76:
		return []string{"FCALL", "lock_release", "1", "lock:" + order, worker}
	case n < 96:
		return []string{"FCALL", "lb_submit", "2", "lb:{" + board + "}", "lb:{" + board + "}:info", player, strconv.Itoa(int(1500 + 300*r.NormFloat64())), "best"}
	case n < 112:
		return []string{"FCALL", "sess_create", "2", "sess:" + who + ":" + sid, "sess:" + who + ":idx", sid, "1800000", "86400000", "5", "oldest", "name", player, "cart", page}
	case n < 130:
		return []string{"FCALL", "cache_get_or_lease", "2", "cache:{pages}:" + page, "cache:{pages}:stats", worker, "2000"}
	case n < 136:
		return []string{"FCALL", "cache_fill", "1", "cache:{pages}:" + page, worker, "<h1>Page " + page + "</h1>", "30000", "10000", "0", "0"}
	case n < 170:
		return []string{"GET", "product:" + page}
	case n < 185:
		return []string{"SET", "product:" + page, `{"id": ` + page + `, "name": "Tea", "price": ` + strconv.Itoa(r.IntN(900)) + `}`, "EX", "3600"}
	case n < 195:
		return []string{"XADD", "orders", "MAXLEN", "~", "5000", "*", "user", strconv.Itoa(user), "total", strconv.Itoa(5 + r.IntN(400))}
	case n < 196:
		return []string{"FCALL", "stock_refill", "1", "stock:{tea}", []string{"10", "25", "5", ""}[r.IntN(4)]}
	case n < 198:
		return []string{"FCALL", "coupons_take", "2", "coupons:{summer}", "coupons:{summer}:" + strconv.Itoa(user), "60000"}
	}
	return []string{"EVAL", report, "2", "orders", "orders:total"}
}
