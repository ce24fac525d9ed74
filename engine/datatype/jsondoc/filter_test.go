package jsondoc

import (
	"strings"
	"testing"
)

func TestComparisonOfSeveralNodes(t *testing.T) {
	w := newWorld(t)
	w.want("OK", "JSON.SET", "k", "$", `[{"n":"ann","tags":["a","b"],"x":[1,5],"y":[5,9],"o":[{"v":[1,2]},{"v":[3,4]}]},
		{"n":"bo","tags":["b"],"x":[2,3],"y":[7,8]},{"n":"cy","tags":["cc","d"],"x":[],"y":[0]}]`)
	for filter, want := range map[string]string{
		`@.tags[*]=="b"`: "ann bo", `"b"==@.tags[*]`: "ann bo", `@.tags[*]!="b"`: "cy", `!(@.tags[*]=="a")`: "bo cy",
		`@.x[*]>4`: "ann", `@.x[*]>=3`: "ann bo", `@.x[*]<2`: "ann", `@.x[0,1]<=2`: "ann bo", `@..v[1:]==4`: "ann",
		`@.x[*]==@.y[*]`: "ann", `@.y[*]<$[*].x[*]`: "cy", `@.x[*]>4&&@.x[*]<2`: "ann", `@.x[*]==99`: "",
		`@.tags[*]=~"^[ad]"`: "ann cy", `@.n=~$[0].tags[*]`: "ann bo", `match(@.tags[*],"c+")`: "cy", `search(@.tags[*],"a")`: "ann",
		`length(@.tags[*])==2`: "cy", `value(@.tags[*])=="b"`: "bo", `count(@.tags[*])==2`: "ann cy",
		`@.o[?@.v[*]>1].v[*]==3`: "ann", `@.o[?@.v[*]>2].v[*]==1`: "", `@.x[?@>1]==@.y[?@>1]`: "ann",
		`@.none==@.absent`: "ann bo cy", `@.x[*]!=1`: "bo cy",
	} {
		got := w.do("JSON.GET", "k", "$[?("+filter+")].n")
		if got = strings.NewReplacer(`"`, "", "[", "", "]", "", ",", " ").Replace(got); got != want {
			t.Errorf("%s selects %q, want %q", filter, got, want)
		}
	}
	w.want(":2", "JSON.DEL", "k", `$[?(@.tags[*]=="b")]`)
	w.want(`["cy"]`, "JSON.GET", "k", "$[*].n")
	w.want("OK", "JSON.SET", "k", "$", nested(128))
	w.want(string(errMatches), "JSON.GET", "k", "$[?@..*..*..*..*==1]")
}

func TestUnsupportedExpressionsAreErrors(t *testing.T) {
	const document = `[{"a":1,"b":1,"t":[1],"c++":2,"x+1":2,"sha-256":2,"first-name":2,"text/html":2,"rate%":2,"@id":2}]`
	w := newWorld(t)
	w.want("OK", "JSON.SET", "k", "$", document)
	for _, filter := range []string{"@.a+1==2", "2==@.a+1", "@.a-1==0", "@.a-0.5>0", "@.a/1==1", "@.a%2==1", "@.a^2==1", "@.a*2==2",
		"@.a+-1==0", "@.a-1+2==2", "@.a+0.5>1", "@.a+@.b==2", "@.a-@.b==0", "@.a-$[0].b==0", "@.absent+1", "length(@.a+1)==1",
		"@.a + 1==2", "@.a+ 1==2", "@.t[0]+1==2", "@.a==2-1", "-@.a==-1", "@.a in [1]", "@.t==[1]", "@.t.length()==1", "@.t size 1"} {
		for _, name := range []string{"JSON.GET", "JSON.DEL"} {
			if got := w.do(name, "k", "$[?("+filter+")]"); !strings.HasPrefix(got, "-ERR invalid JSON path") {
				t.Errorf("%s with %s = %s, want an error", name, filter, got)
			}
		}
	}
	for _, name := range []string{".c++", "['x+1']", ".sha-256", ".first-name", ".text/html", ".rate%", ".@id"} {
		w.want("[1]", "JSON.GET", "k", "$[?@"+name+"==2].a")
	}
	w.want("[]", "JSON.GET", "k", "$[?@.sha-512==2||@['a-1']==0]")
	w.want("[2]", "JSON.GET", "k", "$[?@.a==1].x+1")
	w.KS.Replaying = true
	w.want(":1", "JSON.DEL", "k", "$[?@.x+1==2]")
}

// These are cases that RedisJSON has had wrong.
func TestOverlappingMatches(t *testing.T) {
	w := newWorld(t)
	for _, c := range []struct{ before, command, after string }{
		{`{"a":[[1,2],[3,4]]}`, "JSON.ARRPOP k $..*", `{"a":[[1]]}`},
		{`{"a":[[1,2],[3,4]]}`, "JSON.ARRTRIM k $..* 1 1", `{"a":[[4]]}`},
		{`{"a":[[1],[2]]}`, "JSON.ARRINSERT k $..* 0 7", `{"a":[7,[7,1],[7,2]]}`},
		{`{"a":{"b":1}}`, `JSON.SET k $..* {"c":2}`, `{"a":{"c":2}}`},
		{`[1,[2,3]]`, "JSON.NUMINCRBY k $..[?@>1] 10", `[1,[12,13]]`},
		{"[" + repeated(13, "%d") + "]", "JSON.DEL k $[?@>1&&@!=11]", "[0,1,11]"},
		{`{"1":1,"2":5,"3":5,"4":5}`, "JSON.DEL k $[?@>1]", `{"1":1}`},
		{`{"\\":1,"\\\\":2}`, `JSON.DEL k $["\\"]`, `{"\\\\":2}`},
	} {
		w.want("OK", "JSON.SET", "k", "$", c.before)
		w.do(strings.Fields(c.command)...)
		if got := w.do("JSON.GET", "k"); got != c.after {
			t.Errorf("%s on %s leaves %s, want %s", c.command, c.before, got, c.after)
		}
	}
}

func TestArithmeticIsNamedInItsError(t *testing.T) {
	for _, filter := range []string{"@.a - 1", "@.a*2", "@.n[0]-1", "@.a - 1==0", "@.a+ 1==2", "1==@.a / 2", "2*@.a==2", "@.a==2-1",
		"length(@.a)%2==0", "length(@.a * 2)==0", "(@.a)+1==2", "-@.a==1"} {
		for _, path := range []string{"$[?(" + filter + ")]", "$[?" + filter + "]"} {
			if _, err := Compile(path); err == nil || !strings.Contains(err.Error(), textArithmetic) {
				t.Errorf("Compile(%q) = %v, want %q", path, err, textArithmetic)
			}
		}
	}
	for _, path := range []string{"$[?(@.a-i==1)]", "$[?@.a == -1]", "$[?@.a>1e-3]", "$[?@.a.*==1]", "$[?@.c++ ==1,-1]"} {
		if _, err := Compile(path); err != nil {
			t.Errorf("Compile(%q) = %v, want no error", path, err)
		}
	}
}
