// Package info formats the text of INFO.
package info

import (
	"fmt"
	"strings"
)

// Fields writes lines from names and values, which alternate. Fractions get two decimals.
func Fields(b *strings.Builder, namesAndValues ...any) {
	for i := 0; i < len(namesAndValues); i += 2 {
		format := "%s:%v\r\n"
		if _, ok := namesAndValues[i+1].(float64); ok {
			format = "%s:%.2f\r\n"
		}
		fmt.Fprintf(b, format, namesAndValues[i], namesAndValues[i+1])
	}
}

// Flag returns a boolean as INFO shows it.
func Flag(on bool) int {
	if on {
		return 1
	}
	return 0
}
