package reply

import (
	"reflect"
	"testing"
)

func TestParseInfo(t *testing.T) {
	info := ParseInfo("# Server\r\nexecutable:C:\\evald \r\nused_cpu_sys:1.5\r\n\r\n# Keyspace\r\ndb0:keys=5,expires=1\r\ndb12:keys=2\r\n" +
		"dbfilename:keys=100\r\n")
	if info["executable"] != `C:\evald ` || info.Float("used_cpu_sys") != 1.5 || info.Int("missing") != 0 {
		t.Errorf("the fields are %q", info)
	}
	if dbs := info.Databases(); info.Keys() != 7 || len(dbs) != 2 || dbs[0].Int("expires") != 1 {
		t.Errorf("%d keys in %v", info.Keys(), dbs)
	}
}

func TestParseNodes(t *testing.T) {
	got, err := ParseNodes("a ::1:7000@17000,name myself,master - 0 0 1 connected 0-5 [6->-b] 7\n" +
		"b :0@0 slave,fail a 0 0 1 disconnected\nc 10.0.0.3:7000@17000 master,fail? - 0 0 1 connected 8\n")
	want := []Node{{"a", "::1", 7000, 17000, 1, false, true, []string{"0-5", "7"}, true}, {"b", "", 0, 0, 1, true, false, []string{}, false},
		{"c", "10.0.0.3", 7000, 17000, 1, false, false, []string{"8"}, false}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, text := range []string{"a b c\n", "a nowhere master - 0 0 1 connected\n"} {
		if _, err := ParseNodes(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func FuzzText(f *testing.F) {
	f.Add("a ::1:7000@17000 master - 0 0 1 connected 0-5 [6->-b]\ndb0:keys=5\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		ParseInfo(text).Keys()
		if nodes, err := ParseNodes(text); err != nil && nodes != nil {
			t.Errorf("%d nodes with the error %v", len(nodes), err)
		}
	})
}
