package console

// The editor of libraries deploys the text that the user chose, over the version that the user saw.

import (
	"context"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestEditor(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	t.Run("Undo", func(t *testing.T) { testEditorUndo(t, browser, newSite(t, bin)) })
	t.Run("NoVersions", func(t *testing.T) { testEditorUndo(t, browser, newSite(t, bin, "--set", "function-versions=0")) })
	t.Run("RollBack", func(t *testing.T) { testEditorRollBack(t, browser, newSite(t, bin)) })
	t.Run("Colleague", func(t *testing.T) { testEditorColleague(t, browser, newSite(t, bin)) })
	t.Run("Draft", func(t *testing.T) { testEditorDraft(t, browser, newSite(t, bin)) })
	t.Run("Shards", func(t *testing.T) { // through a shard that does not have the catalog
		port := proctest.FreePorts(t, 2)
		s := proctest.StartShards(t, bin, 2, 1, "--in-memory", "--set", "http-port="+port)
		testEditorColleague(t, browser, &site{url: "http://127.0.0.1:" + port + "/shard/1/console/", client: proctest.Dial(t, s.Addr(1,
			0))})
	})
}

// says returns a library whose function replies word.
func says(word string) string {
	return "#!lua name=lib\nredis.register_function('say', function() return '" + word + "' end)\n"
}

func (s *site) load(words ...string) {
	for _, word := range words {
		s.client.Do("FUNCTION LOAD REPLACE", says(word))
	}
}

// write replaces the editor's text.
func (p *tab) write(source string) {
	p.t.Helper()
	p.click("Source")
	p.eval("document.querySelector('.editor textarea').select()")
	p.paste(source)
}

func (p *tab) save() {
	p.eval(`document.querySelector('.editor textarea').dispatchEvent(new KeyboardEvent('keydown', {key: 's', ctrlKey: true}))`)
}

func testEditorUndo(t *testing.T, browser context.Context, s *site) {
	s.load("A", "B", "C", "D", "E")
	s.client.Do("FUNCTION LOAD REPLACE", strings.ReplaceAll(says("F"), "\n", "\r\n")) // a text field changes these line ends
	p := newTab(t, browser)
	p.open(s.url + "#/library/lib")
	p.sees("This is loaded")
	p.save()
	p.sees("already has this code")
	p.lacks("Undo")
	p.write(says("B"))
	p.save()
	p.sees("lib is loaded")
	s.client.Want("B", "FCALL say 0")
	p.click("Undo")
	p.sees(" again.", "'F'", "This is loaded")
	s.client.Want("F", "FCALL say 0")
}

func testEditorRollBack(t *testing.T, browser context.Context, s *site) {
	s.load("A", "B", "C")
	p := newTab(t, browser)
	p.open(s.url + "#/library/lib?sort=-since") // the order that a rollback changes
	p.sees("No problems found")
	p.doubleClick("Roll back", "Version 2 is current again")
	s.client.Want("B", "FCALL say 0")

	// A colleague loads a version after the row was drawn.
	p.eval(`window.rollBack = [...document.querySelectorAll('td button')].find(b => b.textContent === 'Roll back')`)
	s.load("theirs")
	p.eval("rollBack.click()")
	p.sees("the server has another version")
	s.client.Want("theirs", "FCALL say 0")
}

func testEditorColleague(t *testing.T, browser context.Context, s *site) {
	s.load("A")
	p := newTab(t, browser)
	p.open(s.url + "#/library/lib")
	p.write(says("mine"))
	s.load("theirs")
	p.click("Load")
	p.sees("Replace a newer version of lib?", "'theirs'")
	p.click("Cancel")
	s.client.Want("theirs", "FCALL say 0")

	// The answer to the question holds only for the version that it showed.
	p.click("Load")
	p.sees("Replace a newer version")
	s.load("newest")
	p.click("Replace")
	p.sees("the server has another version", "'mine'")
	s.client.Want("newest", "FCALL say 0")
	p.click("Load")
	p.click("Replace")
	p.sees("lib is loaded")
	s.client.Want("mine", "FCALL say 0")

	s.load("later")
	p.click("Undo")
	p.sees("Undo failed")
	s.client.Want("later", "FCALL say 0")

	p.open(s.url + "#/library")
	p.sees("New library")
	p.write(says("new"))
	p.click("Load")
	p.sees("Replace the library lib?", "'later'")
	p.click("Cancel")
	s.client.Want("later", "FCALL say 0")
}

func testEditorDraft(t *testing.T, browser context.Context, s *site) {
	s.load("A", "B")
	p := newTab(t, browser)
	warns := func() string { return p.eval(`!dispatchEvent(new Event('beforeunload', {cancelable: true}))`) }
	p.open(s.url + "#/library/lib")
	p.write(says("draft"))
	p.click("Clients")
	p.sees("Last command")
	if warns() != "true" {
		t.Error("closing the tab would discard the draft without a question")
	}
	p.eval("history.back()")
	p.sees("'draft'", "Not loaded yet")
	p.click("Roll back")
	p.sees("Version 1 is current again", "The library has changed since you began", "'draft'")
	p.click("Show")
	p.sees("Discard your changes?")
	p.click("Cancel")
	p.click("Discard changes")
	p.click("Discard")
	p.sees("This is loaded", "'A'")
	if warns() != "false" {
		t.Error("closing the tab asks although there is no draft")
	}
}
