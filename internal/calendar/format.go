package calendar

// Dates as text, with the directives of strftime. Names are English.

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	formatDirectives = "YymdeHIMSLpbBaAzsFT%jGVuZ"
	parseDirectives  = "YymdeHIMSLpbBaAzsFT%"
)

// CheckFormat returns an error if a format has a directive that Format lacks, or with parsing one that Parse lacks.
func CheckFormat(format string, parsing bool) error {
	known := formatDirectives
	if parsing {
		known = parseDirectives
	}
	for {
		var found bool
		if _, format, found = strings.Cut(format, "%"); !found {
			return nil
		}
		if strings.HasPrefix(format, ":z") {
			continue
		}
		if format == "" || strings.IndexByte(known, format[0]) < 0 {
			return fmt.Errorf("unsupported directive %q", "%"+format[:min(1, len(format))])
		}
		format = format[1:]
	}
}

// layout returns Go's layout for a directive that has one.
func layout(directive byte) string {
	const directives = "YymdeHIMSpbBaAzFTjZ"
	layouts := [...]string{"2006", "06", "01", "02", "_2", "15", "03", "04", "05", "PM", "Jan", "January", "Mon", "Monday", "-0700",
		time.DateOnly, time.TimeOnly, "002", "MST"}
	return layouts[strings.IndexByte(directives, directive)]
}

// AppendISO appends t as in RFC 3339: 2026-03-29T03:00:00.000+02:00.
func AppendISO(b []byte, t int64, zone *time.Location) []byte {
	at := time.UnixMilli(t).In(zone)
	if _, offset := at.Zone(); offset%60 != 0 { // local mean time, which the text could not express
		at = at.UTC()
	}
	return at.AppendFormat(b, "2006-01-02T15:04:05.000Z07:00")
}

// AppendFormat appends t in a format that CheckFormat accepts.
func AppendFormat(b []byte, t int64, format string, zone *time.Location) []byte {
	at := time.UnixMilli(t).In(zone)
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			b = append(b, format[i])
			continue
		}
		i++
		switch directive := format[i]; directive {
		case '%':
			b = append(b, '%')
		case ':':
			b = at.AppendFormat(b, "-07:00")
			i++
		case 'L':
			b = appendPadded(b, at.Nanosecond()/1e6, 3)
		case 's':
			b = strconv.AppendInt(b, at.Unix(), 10)
		case 'u':
			b = appendPadded(b, (int(at.Weekday())+6)%7+1, 1)
		case 'G':
			year, _ := at.ISOWeek()
			b = appendPadded(b, year, 4)
		case 'V':
			_, week := at.ISOWeek()
			b = appendPadded(b, week, 2)
		default:
			b = at.AppendFormat(b, layout(directive))
		}
	}
	return b
}

func appendPadded(b []byte, n, width int) []byte {
	for limit := 10; width > 1; width, limit = width-1, limit*10 {
		if n < limit {
			b = append(b, '0')
		}
	}
	return strconv.AppendInt(b, int64(n), 10)
}

// ParseISO reads a date, optionally with a time and an offset, as in RFC 3339. Seconds may be missing, and a space may stand for T.
func ParseISO(text string, zone *time.Location) (t int64, ok bool) {
	p := newParser(text)
	p.format("%F")
	if p.skip("T") || p.skip(" ") {
		p.format("%H:%M")
		if p.skip(":") {
			p.directive('S')
			if p.skip(".") {
				p.directive('L')
			}
		}
		if p.rest != "" {
			p.directive('z')
		}
	}
	return p.instant(zone)
}

// Parse reads all of text in a format that CheckFormat accepts. What the format lacks is taken from 1970-01-01 00:00. Without an offset
// the text is a wall time of the zone, as for Reach.
func Parse(text, format string, zone *time.Location) (t int64, ok bool) {
	p := newParser(text)
	p.format(format)
	return p.instant(zone)
}

type parser struct {
	rest   string
	failed bool

	year, month, day, hour, minute, second, milli int

	weekday, pm int // -1: not given
	offset      int // seconds
	hasOffset   bool
}

func newParser(text string) parser {
	return parser{rest: text, year: 1970, month: 1, day: 1, weekday: -1, pm: -1}
}

// skip reads a text in any case, if it comes next.
func (p *parser) skip(text string) bool {
	if len(p.rest) < len(text) || p.rest[:len(text)] != text && (text[0] >= 0x80 || !strings.EqualFold(p.rest[:len(text)], text)) {
		return false
	}
	p.rest = p.rest[len(text):]
	return true
}

func (p *parser) require(ok bool) { p.failed = p.failed || !ok }

// digits reads least to most digits.
func (p *parser) digits(least, most int) (n, count int) {
	for ; count < most && p.rest != "" && '0' <= p.rest[0] && p.rest[0] <= '9'; count++ {
		n, p.rest = 10*n+int(p.rest[0]-'0'), p.rest[1:]
	}
	p.require(count >= least)
	return n, count
}

// number reads one or two digits.
func (p *parser) number(low, high int) int {
	n, _ := p.digits(1, 2)
	p.require(low <= n && n <= high)
	return n
}

// name reads one of count names, whole or its first three letters, and returns its index.
func (p *parser) name(count int, of func(int) string) int {
	for i := range count {
		if p.skip(of(i)) || p.skip(of(i)[:3]) {
			return i
		}
	}
	p.failed = true
	return 0
}

func (p *parser) format(format string) {
	for i := 0; i < len(format) && !p.failed; i++ {
		if format[i] != '%' {
			p.require(p.skip(format[i : i+1]))
			continue
		}
		i++
		if format[i] == ':' {
			i++
		}
		p.directive(format[i])
	}
}

func (p *parser) directive(d byte) {
	switch d {
	case 'Y':
		p.year, _ = p.digits(4, 4)
	case 'y':
		p.year, _ = p.digits(2, 2)
		p.year = 1969 + (p.year+31)%100
	case 'm':
		p.month = p.number(1, 12)
	case 'b', 'B':
		p.month = 1 + p.name(12, func(i int) string { return time.Month(i + 1).String() })
	case 'a', 'A':
		p.weekday = p.name(7, func(i int) string { return time.Weekday(i).String() })
	case 'e':
		p.skip(" ")
		fallthrough
	case 'd':
		p.day = p.number(1, 31)
	case 'H':
		p.hour = p.number(0, 23)
	case 'I':
		p.hour = p.number(1, 12)
	case 'p':
		if p.pm = 1; !p.skip("PM") {
			p.pm = 0
			p.require(p.skip("AM"))
		}
	case 'M':
		p.minute = p.number(0, 59)
	case 'S':
		p.second = p.number(0, 59)
	case 'L':
		n, count := p.digits(1, 9)
		for ; count < 9; count++ {
			n *= 10
		}
		p.milli = n / 1e6
	case 'z':
		p.zoneOffset()
	case 's':
		p.unixSeconds()
	case 'F':
		p.format("%Y-%m-%d")
	case 'T':
		p.format("%H:%M:%S")
	case '%':
		p.require(p.skip("%"))
	}
}

// zoneOffset reads Z, +02, +0200 or +02:00.
func (p *parser) zoneOffset() {
	p.hasOffset, p.offset = true, 0
	if p.skip("Z") {
		return
	}
	sign := 1
	if !p.skip("+") {
		sign = -1
		p.require(p.skip("-"))
	}
	hours, _ := p.digits(2, 2)
	colon := p.skip(":")
	minutes, count := p.digits(0, 2)
	p.require(hours < 24 && minutes < 60 && (count == 2 || count == 0 && !colon))
	p.offset = sign * (hours*3600 + minutes*60)
}

func (p *parser) unixSeconds() {
	sign := 1
	if p.skip("-") {
		sign = -1
	}
	n, _ := p.digits(1, 12)
	at := time.Unix(int64(sign*n), 0).UTC()
	p.year, p.month, p.day = at.Year(), int(at.Month()), at.Day()
	p.hour, p.minute, p.second = at.Clock()
	p.hasOffset, p.offset = true, 0
}

func (p *parser) instant(zone *time.Location) (t int64, ok bool) {
	if p.pm >= 0 {
		p.require(p.hour <= 12 || p.pm == 1)
		p.hour = p.hour%12 + 12*p.pm
	}
	wall := time.Date(p.year, time.Month(p.month), p.day, p.hour, p.minute, p.second, p.milli*1e6, time.UTC)
	if p.failed || p.rest != "" || wall.Day() != p.day || p.weekday >= 0 && p.weekday != int(wall.Weekday()) {
		return 0, false
	}
	if t = wall.UnixMilli() - int64(p.offset)*1000; !p.hasOffset {
		t = Reach(wall, zone)
	}
	return t, MinTime <= t && t <= MaxTime
}
