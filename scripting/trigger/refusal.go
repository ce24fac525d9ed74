package trigger

// The error of a callback, and what the client whose write it refuses may see of it. It belongs to the command loop.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
)

// maxErrorText is how many bytes of a callback's error are replied and kept.
const maxErrorText = 1000

// A refusal is the failure of a registration.
type refusal struct {
	text     string
	source   string // the registration's kind and name, as they follow the text
	owner    string
	private  bool   // see Event.Private
	indirect []byte // the key of the event, if a callback and not the client has written it; else nil
}

// Error keeps the error code in front.
func (r *refusal) Error() string { return r.text + r.source }

// fail counts a failure and returns it.
func (d *Dispatcher) fail(b *binding, text string) *refusal {
	r := &refusal{text: text[:min(len(text), maxErrorText)], source: " (" + string(b.Kind) + " " + b.Name + ")", owner: b.owner}
	if d.mode&DryRun == 0 {
		b.errors++
		b.lastError = r.Error()
		if d.redact {
			b.lastError = disclose.Error(r.text)
		}
	}
	return r
}

// Reply returns what the client of c, whose user has the given name, may see of an error of Fire. A trigger words its error for the
// writer, so the error may quote the key and its values. asOther says that the client may not be that writer, because one of its
// functions has run as another user.
func Reply(c *command.Ctx, user string, asOther bool, err error) command.Error {
	r, ok := err.(*refusal)
	if !ok {
		r = &refusal{text: err.Error()}
	}
	hidden := r.private || r.indirect != nil && !disclose.Value(c, r.indirect)
	if (asOther || hidden && user != r.owner) && !disclose.AllData(c) {
		return command.Error(disclose.Error(r.text) + r.source)
	}
	return command.Error(r.Error())
}
