package check

import "github.com/evald/evald/scripts"

// CommandHeaders returns a function that finds the header of a module's command in the source of its library. That is the header which
// ends directly above the first of lines that has one, or nil. A header with @name belongs to a function.
func CommandHeaders(source string) func(lines []int) *scripts.Header {
	var above map[int]*scripts.Header
	if u := new(Checker).parse(Library, source); u.tree != nil {
		_, above = u.readHeaders()
	}
	return func(lines []int) *scripts.Header {
		for _, line := range lines {
			if h := above[line]; h != nil && h.Name == "" {
				return h
			}
		}
		return nil
	}
}
