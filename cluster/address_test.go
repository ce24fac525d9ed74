package cluster

import "testing"

func TestHostIsOneWord(t *testing.T) {
	for addr, valid := range map[string]bool{"node-1.example:1": true, "[fe80::1%eth0]:1@2": true, "a b:1": false, "a\nb:1": false,
		"a,b:1": false, "a\u2028b:1": false} {
		if _, err := ParseAddr(addr, PeerOffset); (err == nil) != valid {
			t.Errorf("ParseAddr(%q): got error %v, want valid = %v", addr, err, valid)
		}
	}
}
