package rdb

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/liveredis"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// TestPeers reads each value of a peer from DUMP and from its file, and restores it on the other peer.
func TestPeers(t *testing.T) {
	testtier.Slow(t)
	const group = "XADD k 1 a b;XADD k 2 a b;XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >"
	const fields = "HSET k a 1 b 2;HPEXPIREAT k 9999999999999 FIELDS 1 a"
	dir := t.TempDir()
	peers := map[Dialect]*liveredis.Client{
		Redis:  liveredis.StartPeer(t, redistest.Redis88, "--dir", dir),
		Valkey: liveredis.StartPeer(t, redistest.Valkey91, "--dir", dir),
	}
	for _, tt := range []struct {
		from           Dialect
		commands, want string
		versions       [2]int // for Redis and Valkey
	}{
		{Redis, "SET k v", `"v"`, [2]int{10, 10}},
		{Valkey, "SET k v", `"v"`, [2]int{10, 10}},
		{Redis, fields, `["a"="1"@9999999999999 "b"="2"]`, [2]int{12, 80}},
		{Valkey, fields, `["a"="1"@9999999999999 "b"="2"]`, [2]int{12, 80}},
		{Redis, group, "1-0:c:1 2-0:c:1", [2]int{10, 10}},
		{Valkey, group, "1-0:c:1 2-0:c:1", [2]int{11, 11}},
		{Redis, group + ";XNACK k g SILENT IDS 1 2", "1-0:c:1 2-0::0", [2]int{14, 10}},
		{Redis, group + ";XADD k IDMP p i * a b", "1-0:c:1 2-0:c:1", [2]int{14, 10}},
		{Redis, "ARSET k 3 a 12 1.5 a-rather-long-text;ARINSERT k x", `array ["x" "a" "12" "1.5" "a-rather-long-text"]`, [2]int{14, 0}},
		{Redis, "VADD k VALUES 2 1 2 e", `vectorset ["e"`, [2]int{10, 0}},
	} {
		c := peers[tt.from]
		for line := range strings.SplitSeq("FLUSHALL;"+tt.commands+";SAVE", ";") {
			var args []any
			for _, word := range strings.Fields(line) {
				args = append(args, word)
			}
			if err, failed := c.Do(args...).(liveredis.Error); failed {
				t.Fatal(line, err)
			}
		}
		check := func(payload []byte) {
			t.Helper()
			v, err := Decode(payload)
			if refusal := new(UnsupportedError); errors.As(err, refusal) && strings.Contains(refusal.What, tt.want) {
				return
			}
			if err != nil || !strings.Contains(render(v), tt.want) {
				t.Errorf("%v, %s: %s, %v", tt.from, tt.commands, render(v), err)
			}
		}
		payload := []byte(c.Do("DUMP", "k").(string))
		check(payload)
		saved, _ := os.ReadFile(filepath.Join(dir, "dump.rdb"))
		f := NewFileReader(bytes.NewReader(saved))
		e, _ := f.Next()
		check(e.Payload)
		if _, err := f.Next(); err != io.EOF || f.Dialect() != tt.from || f.Aux("redis-bits") != "64" {
			t.Errorf("%v, %s: the file of %v ends with %v", tt.from, tt.commands, f.Dialect(), err)
		}
		for to, peer := range peers {
			if tt.versions[to] == 0 {
				continue
			}
			converted, err := new(Writer).Convert(payload, to)
			reply := peer.Do("RESTORE", "k", 0, converted, "REPLACE")
			if err != nil || reply != "OK" || PayloadVersion(converted) != tt.versions[to] {
				t.Fatalf("%s for %v: version %d, %v, %v", tt.commands, to, PayloadVersion(converted), reply, err)
			}
			check([]byte(peer.Do("DUMP", "k").(string)))
		}
	}
}

func TestOpcode243(t *testing.T) {
	const key = "\xf3\x01meta\x02\x05\x00" + "\x00\x01k\x01v"
	e, err := NewFileReader(bytes.NewReader(file(13, key))).Next()
	if _, refusal := Decode(e.Payload); err != nil || string(e.Key) != "k" || !errors.As(refusal, new(UnsupportedError)) {
		t.Errorf("key %q: %v, %v", e.Key, err, refusal)
	}
	for text, want := range map[string]string{"VALKEY080" + key: "slot import", "VALKEY081\x17\x01k": "version 81 is newer"} {
		if _, err := NewFileReader(strings.NewReader(text)).Next(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// FuzzDialects checks that whatever decodes from a file converts to both dialects without a change of value.
func FuzzDialects(f *testing.F) {
	id := strings.Repeat("00", 15) + "01"
	for _, seed := range []string{
		"16016b0201630164ffffffffffffffff01610162e8e5cbaba2010000",
		"1b016b00000001000000000101016700010101" + id + "0000000000000000010001" + id + "0709000100",
		"1a016b00000001000000000100070901017001016901000100",
		"1c016b0201000003017804010c00000000000000",
		"07016b81bde72da2bb1eb400020205016500",
		"f3016d65746102050000016b0176",
	} {
		b, _ := hex.DecodeString(seed)
		f.Add(b)
	}
	for _, entry := range templateEntries() {
		f.Add([]byte(entry))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, header := range []string{"REDIS0015", "VALKEY080"} {
			e, _ := NewFileReader(strings.NewReader(header + string(b))).Next()
			v, err := Decode(e.Payload)
			if err != nil {
				continue
			}
			for _, to := range []Dialect{Redis, Valkey} {
				converted, err := new(Writer).Convert(e.Payload, to)
				if to == Valkey && header != "VALKEY080" && e.Payload[0] == typeArray { // Valkey has no such type
					if _, refused := err.(UnsupportedError); !refused {
						t.Fatalf("an array for Valkey: %v, want a refusal", err)
					}
					continue
				}
				again, err := Decode(converted)
				if to == Valkey && v.Kind == Stream {
					ownReleased(v)
				}
				if err != nil || render(again) != render(v) {
					t.Fatalf("for %v: %v\ngot  %s\nwant %s", to, err, render(again), render(v))
				}
			}
		}
	})
}
