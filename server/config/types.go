package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Value is the type of a parameter and the place of its value.
type Value interface {
	// Set takes a value as redis.conf writes it, but without quotes. It changes nothing if it returns an error.
	Set(text string) error
	// String returns the value as CONFIG GET shows it. Set takes it back.
	String() string
}

// Error is the reason why a parameter refuses a value, in Redis's words.
type Error string

func (e Error) Error() string { return string(e) }

const errWords Error = "wrong number of arguments"

// Bool is yes or no.
type Bool struct{ To *bool }

// Set implements Value.
func (v Bool) Set(text string) error {
	switch strings.ToLower(text) {
	case "yes":
		*v.To = true
	case "no":
		*v.To = false
	default:
		return Error("argument must be 'yes' or 'no'")
	}
	return nil
}

func (v Bool) String() string {
	if *v.To {
		return "yes"
	}
	return "no"
}

// Int is an integer from Min to Max.
type Int struct {
	To       *int
	Min, Max int // Max is the largest integer if it is 0
	Unit     Unit
}

// Unit says how an integer may be written.
type Unit uint8

// The units.
const (
	Plain          Unit = iota
	Bytes               // 100, 100kb, 1gb
	BytesOrPercent      // or 5%, which is kept as -5
)

// maxInt32 bounds the parameters that are an int in Redis.
const maxInt32 = math.MaxInt32

// Set implements Value.
func (v Int) Set(text string) error {
	if percent, ok := strings.CutSuffix(text, "%"); ok && v.Unit == BytesOrPercent {
		return v.setPercent(percent)
	}
	var n int
	var err error
	if v.Unit == Plain || v.Unit == Bytes && v.Min < 0 && text == "-1" {
		if n, err = strconv.Atoi(text); err != nil {
			return Error("argument couldn't be parsed into an integer")
		}
	} else if n, err = ParseBytes(text); err != nil {
		return err
	}
	highest := v.Max
	if highest == 0 {
		highest = math.MaxInt
	}
	if n < v.Min || n > highest {
		return Error(fmt.Sprintf("argument must be between %d and %d inclusive", v.Min, highest))
	}
	*v.To = n
	return nil
}

func (v Int) setPercent(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return Error("argument must be a memory or percent value")
	}
	if n > 100 {
		return Error("percentage argument must be less or equal to 100")
	}
	*v.To = -n
	return nil
}

func (v Int) String() string {
	if v.Unit == BytesOrPercent && *v.To < 0 {
		return strconv.Itoa(-*v.To) + "%"
	}
	return strconv.Itoa(*v.To)
}

// ParseBytes reads a number of bytes with an optional unit: k, m and g are powers of
// 1000, kb, mb and gb of 1024.
func ParseBytes(text string) (int, error) {
	i := 0
	for i < len(text) && (text[i] >= '0' && text[i] <= '9' || i == 0 && text[i] == '-') {
		i++
	}
	n, err := strconv.ParseInt(text[:i], 10, 64)
	units := map[string]int64{"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30}
	unit, ok := units[strings.ToLower(text[i:])]
	if err != nil || !ok || n > math.MaxInt64/unit || n < 0 {
		return 0, Error("argument must be a memory value")
	}
	return int(n * unit), nil
}

// Enum is one of several words.
type Enum struct {
	To    *string
	Words []string
}

// Set implements Value.
func (v Enum) Set(text string) error {
	for _, word := range v.Words {
		if strings.EqualFold(word, text) {
			*v.To = word
			return nil
		}
	}
	return Error("argument(s) must be one of the following: " + strings.Join(v.Words, ", "))
}

func (v Enum) String() string { return *v.To }

// Text is any text.
type Text struct{ To *string }

// Set implements Value.
func (v Text) Set(text string) error {
	*v.To = text
	return nil
}

func (v Text) String() string { return *v.To }

// List is any number of words. It is kept as one line.
type List struct {
	To    *string
	Check func(words []string) error // nil: any words will do
}

// Set implements Value.
func (v List) Set(text string) error {
	words := strings.Fields(text)
	if v.Check != nil {
		if err := v.Check(words); err != nil {
			return err
		}
	}
	*v.To = strings.Join(words, " ")
	return nil
}

func (v List) String() string { return *v.To }

// Flags are any of several words, shown in this order. save and nosave exclude each other.
type Flags struct {
	To    *string
	Words []string
}

// Set implements Value.
func (v Flags) Set(text string) error {
	given := strings.Fields(strings.ToLower(text))
	for _, w := range given {
		if !slices.Contains(v.Words, w) {
			return Error("argument(s) must be one of the following: " + strings.Join(v.Words, ", "))
		}
	}
	if slices.Contains(given, "save") && slices.Contains(given, "nosave") {
		return Error("cannot specify both save and nosave")
	}
	unused := func(w string) bool { return !slices.Contains(given, w) }
	*v.To = strings.Join(slices.DeleteFunc(slices.Clone(v.Words), unused), " ")
	return nil
}

func (v Flags) String() string { return *v.To }

// Percentiles are numbers from 0 to 100.
type Percentiles struct{ To *string }

// Set implements Value.
func (v Percentiles) Set(text string) error {
	words := strings.Fields(text)
	for i, w := range words {
		f, err := strconv.ParseFloat(w, 64)
		if err != nil || !(f >= 0 && f <= 100) {
			return Error("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]")
		}
		words[i] = strconv.FormatFloat(f, 'f', -1, 64)
	}
	*v.To = strings.Join(words, " ")
	return nil
}

func (v Percentiles) String() string { return *v.To }

// Only is a value of which this server can do no more than Allowed, as Value writes it. The others are refused.
type Only struct {
	Value
	Allowed []string
	Instead string // why, or what to do instead
}

// Set implements Value.
func (v Only) Set(text string) error {
	old := v.String()
	if err := v.Value.Set(text); err != nil || slices.Contains(v.Allowed, v.String()) {
		return err
	}
	if err := v.Value.Set(old); err != nil {
		panic("config: a value refuses what it was: " + err.Error())
	}
	return Error(v.Instead)
}

// takesWords reports whether the value is written as several words, without quotes.
func (p *Parameter) takesWords() bool {
	value := p.Value
	if only, ok := value.(Only); ok {
		value = only.Value
	}
	switch value.(type) {
	case List, Flags, Percentiles, *OutputLimits:
		return true
	}
	return false
}
