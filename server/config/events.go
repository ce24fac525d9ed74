package config

import (
	"strings"

	"github.com/evald/evald/engine"
)

// Events is the value of notify-keyspace-events: a letter for each class.
type Events struct{ To *engine.EventClass }

// eventLetters has the letters in the order in which CONFIG GET shows them.
var eventLetters = []struct {
	letter byte
	class  engine.EventClass
}{
	{'g', engine.EventGeneric},
	{'$', engine.EventString},
	{'l', engine.EventList},
	{'s', engine.EventSet},
	{'h', engine.EventHash},
	{'z', engine.EventZSet},
	{'x', engine.EventExpired},
	{'e', engine.EventEvicted},
	{'t', engine.EventStream},
	{'d', engine.EventModule},
	{'n', engine.EventNew},
	{'o', engine.EventOverwritten},
	{'c', engine.EventTypeChanged},
	{'K', engine.EventKeyspace},
	{'E', engine.EventKeyevent},
	{'m', engine.EventKeyMiss},
	{'S', engine.EventSubkeyspace},
	{'T', engine.EventSubkeyevent},
	{'I', engine.EventSubkeyspaceItem},
	{'V', engine.EventSubkeyspaceEvent},
}

// eventsAll has the classes that the letter A stands for.
const eventsAll = engine.EventGeneric | engine.EventString | engine.EventList | engine.EventSet |
	engine.EventHash | engine.EventZSet | engine.EventExpired | engine.EventEvicted | engine.EventStream |
	engine.EventModule

// Set implements Value.
func (v Events) Set(text string) error {
	classes := engine.EventClass(0)
	known := "A"
	text = strings.ReplaceAll(text, "a", "d") // arrays are a module here
	if strings.Contains(text, "A") {
		classes = eventsAll
	}
	for _, e := range eventLetters {
		known += string(e.letter)
		if strings.IndexByte(text, e.letter) >= 0 {
			classes |= e.class
		}
	}
	if strings.Trim(text, known) != "" {
		return Error("Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.")
	}
	*v.To = classes
	return nil
}

func (v Events) String() string {
	var b []byte
	classes := *v.To
	if classes&eventsAll == eventsAll {
		b = append(b, 'A')
		classes &^= eventsAll
	}
	for _, e := range eventLetters {
		if classes&e.class != 0 {
			b = append(b, e.letter)
		}
	}
	return string(b)
}
