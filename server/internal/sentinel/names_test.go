package sentinel

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func address(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }

// connections gives each connection a new ID.
type connections struct {
	learned
	last uint64
}

// askOnce asks on a connection that then closes.
func (c *connections) askOnce(host int, names ...string) {
	c.last++
	for _, name := range names {
		c.ask(c.last, address(host), name)
	}
	c.forget(c.last)
}

func (c *connections) subscribe(host int) uint64 {
	c.last++
	c.pin(c.last, address(host))
	return c.last
}

// flood asks for many names, each on a connection of its own.
func (c *connections) flood(host int) {
	for range 10 * maxHostNames {
		c.askOnce(host, fmt.Sprint("other", c.last))
	}
}

func (c *connections) distinct(id uint64) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(c.heard(id)))), func(name string) bool { return name == "" })
}

func TestOtherAddressesHaveNoInfluence(t *testing.T) {
	var c connections
	c.flood(2)
	c.askOnce(1, "app")
	c.flood(2)
	id := c.subscribe(1)
	for host := range 2 * maxIdleHosts {
		c.askOnce(2+host, "other")
	}
	c.askOnce(1, "later")
	if got, want := c.distinct(id), []string{"app", "later"}; !slices.Equal(got, want) {
		t.Errorf("the subscriber hears %q, want %q", got, want)
	}
	if len(c.hosts) != maxIdleHosts+1 || len(c.clients) != 1 {
		t.Errorf("%d addresses and %d clients are remembered, want %d and 1", len(c.hosts), len(c.clients), maxIdleHosts+1)
	}
}

func TestSubscriberKeepsItsName(t *testing.T) {
	var c connections
	c.flood(1)
	c.askOnce(1, "app")
	many := []string{"app"}
	for i := range 10 * maxHostNames {
		many = append(many, fmt.Sprint("many", i))
	}
	c.askOnce(1, many...)
	id := c.subscribe(1)
	c.flood(1)
	if got := c.distinct(id); !slices.Contains(got, "app") || len(got) > 2*maxHostNames {
		t.Errorf("the subscriber hears %q, want app and at most %d names", got, 2*maxHostNames)
	}
	if !c.has("app") {
		t.Error("SENTINEL FAILOVER would refuse the name of a subscriber")
	}
	c.ask(id, address(1), "own")
	c.flood(1)
	if got := c.distinct(id); !slices.Contains(got, "own") {
		t.Errorf("the subscriber hears %q, want also the name that it has asked for itself", got)
	}
}

func TestNameIsOneWord(t *testing.T) {
	var c connections
	for _, name := range []string{"", "a b", "a\tb", "a\nb", "a\u00a0b", "a\x1b", "\xff", strings.Repeat("a", maxNameLength+1), "prod-é.1"} {
		c.askOnce(1, name)
	}
	if got, want := c.distinct(c.subscribe(1)), []string{"prod-é.1"}; !slices.Equal(got, want) {
		t.Errorf("the subscriber hears %q, want %q", got, want)
	}
}

func TestOpenConnectionKeepsItsName(t *testing.T) {
	var c connections
	subscriber := c.subscribe(1)
	c.last++
	c.ask(c.last, address(1), "app")
	c.flood(1)
	if got := c.distinct(subscriber); !slices.Contains(got, "app") {
		t.Errorf("the subscriber hears %v, want app among them", got)
	}
}
