package calendar

// Checks for TZif files (RFC 9636) that package time reads without an error, but with wrong offsets.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// farFuture is a Unix time in 2400, after every transition that a file lists.
const farFuture = 13_580_000_000

// footerPattern matches the last line of a TZif file, such as CET-1CEST,M3.5.0,M10.5.0/3.
func footerPattern() *regexp.Regexp {
	const name, clock = `([A-Za-z]{3,}|<[^>]+>)`, `[-+]?\d+(:\d+){0,2}`
	return regexp.MustCompile(`^` + name + clock + `(` + name + `(` + clock + `)?(,[JM]?[\d.]+(/` + clock + `)?){2})?$`)
}

// checkTZif checks the file from which zone was parsed. The file ends with a newline.
func checkTZif(data []byte, zone *time.Location, validFooter *regexp.Regexp) error {
	const headerSize, firstCount = 44, 20
	const utFlags, standardFlags, leaps, transitions, types, letters = 0, 1, 2, 3, 4, 5
	count := func(i int) int { return int(binary.BigEndian.Uint32(data[firstCount+4*i:])) }
	blockSize := func(timeSize int) int {
		return headerSize + count(utFlags) + count(standardFlags) + count(leaps)*(timeSize+4) + count(transitions)*(timeSize+1) +
			count(types)*6 + count(letters)
	}
	if data[4] == 0 {
		return errors.New("has TZif version 1, which ends in 2038: use a newer zic")
	}
	data = data[blockSize(4):] // package time has checked the sizes
	footer := bytes.Trim(data[blockSize(8):], "\n")
	_, nextChange := time.Unix(farFuture, 0).In(zone).ZoneBounds()
	switch {
	case count(leaps) > 0:
		return errors.New("counts leap seconds: run zic without -L, and do not use the directory right/")
	case len(footer) == 0 && count(transitions) > 0:
		return errors.New("has no rule for future years: run zic without -r")
	case len(footer) > 0 && !validFooter.Match(footer), bytes.Contains(footer, []byte(",")) && nextChange.IsZero():
		return fmt.Errorf("has the invalid rule %.60q for future years", footer)
	}
	if n, body := count(transitions), data[headerSize:]; n > 0 { // some releases of zic end a slim file too early
		at, kind := int64(binary.BigEndian.Uint64(body[8*(n-1):])), int(body[9*n-1])
		if _, byRule := time.Unix(at, 0).In(zone).Zone(); byRule != int(int32(binary.BigEndian.Uint32(body[9*n+6*kind:]))) {
			return errors.New("has a rule for future years that contradicts its last transition: run zic with -b fat")
		}
	}
	return nil
}

// checkEras compares a compiled zone with its first and last line in tzdata.zi. Each era has the fields STDOFF, RULES and so on.
// Nothing in a file itself shows that its early years were cut off.
func checkEras(zone *time.Location, eras [][]string) error {
	for i, era := range [][]string{eras[0], eras[len(eras)-1]} {
		at := time.Unix([]int64{-farFuture, farFuture}[i], 0)
		_, seconds := at.In(zone).Zone()
		got := time.Duration(seconds) * time.Second
		if want, err := parseOffset(era[0]); err == nil && era[1] == "-" && (got-want).Abs() >= time.Second {
			return fmt.Errorf("zone %.60q %s with the offset %v, but with %v in tzdata.zi: run zic again, without -r",
				zone, []string{"begins", "ends"}[i], got, want)
		}
	}
	return nil
}

// parseOffset reads [-]h[:m[:s]].
func parseOffset(text string) (time.Duration, error) {
	parts := strings.SplitN(text, ":", 3)
	for i := range parts {
		parts[i] += "hms"[i : i+1]
	}
	return time.ParseDuration(strings.Join(parts, ""))
}
