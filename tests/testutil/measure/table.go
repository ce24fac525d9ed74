package measure

// Tables in Markdown. A row is printed as soon as it is measured.

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A Ratio is above 1 if evald is better.
type Ratio float64

// A Metric is a group of columns: the medians of the first two contenders, and the ratio of the first to each of the others.
type Metric struct {
	unit   string
	ratio  func(ours, theirs float64) float64 // nil leaves the ratios out
	paired bool
}

// Higher is a metric of which more is better, such as a rate.
func Higher(unit string) Metric {
	return Metric{unit: unit, ratio: func(ours, theirs float64) float64 { return ours / theirs }}
}

// Lower is a metric of which less is better, such as a time or a size.
func Lower(unit string) Metric {
	return Metric{unit: unit, ratio: func(ours, theirs float64) float64 { return theirs / ours }}
}

// Plain is a metric without ratios.
func Plain(unit string) Metric { return Metric{unit: unit} }

// Paired takes the median of the rounds' ratios instead of the ratio of the medians. With many short rounds that resolves smaller
// differences.
func (m Metric) Paired() Metric {
	m.paired = true
	return m
}

// Ratio compares evald's sample with that of another contender.
func (m Metric) Ratio(ours, theirs Sample) Ratio {
	if !m.paired {
		return Ratio(m.ratio(ours.Median(), theirs.Median()))
	}
	ratios := make(Sample, len(ours))
	for round := range ours {
		ratios[round] = m.ratio(ours[round], theirs[round])
	}
	return Ratio(ratios.Median())
}

// A Table compares contenders, of which the first is evald, or the feature of evald that is under measurement.
type Table struct {
	metrics []Metric
	common  []any
}

// NewTable prints the header. labels are the titles of the first columns, separated by " | ".
func NewTable(labels string, contenders []string, metrics ...Metric) Table {
	for _, m := range metrics {
		for _, name := range contenders[:min(2, len(contenders))] {
			labels += " | " + name + " " + m.unit
		}
		for i := 1; i < len(contenders) && m.ratio != nil; i++ {
			labels += " | to " + contenders[i]
		}
	}
	Header(labels)
	return Table{metrics: metrics}
}

// With returns a table that adds these cells to the label of each row.
func (t Table) With(label ...any) Table { return Table{t.metrics, label} }

// Row prints a result for each contender. An empty result stands for a server that lacks the command.
func (t Table) Row(results []Result, label ...any) {
	Row(slices.Concat(label, t.common, t.cells(results))...)
}

func (t Table) cells(results []Result) (cells []any) {
	for i, m := range t.metrics {
		var ratios []any
		for k, r := range results {
			var value, ratio any = "-", "-"
			if len(r) > 0 {
				value = r[i].Median()
			}
			if len(r) > 0 && m.ratio != nil {
				ratio = m.Ratio(results[0][i], r[i])
			}
			if k < 2 {
				cells = append(cells, value)
			}
			if k > 0 && m.ratio != nil {
				ratios = append(ratios, ratio)
			}
		}
		cells = append(cells, ratios...)
	}
	return cells
}

// Header begins a table that has a layout of its own. The titles are separated by " | ".
func Header(titles string) {
	fmt.Printf("\n| %s |\n%s|\n", titles, strings.Repeat("|---", strings.Count(titles, " | ")+1))
}

// Row prints Line.
func Row(cells ...any) { fmt.Println(Line(cells...)) }

// Line formats a row. A float64 gets at least three digits, and a Ratio an x. NaN is a dash.
func Line(cells ...any) string { return "| " + strings.Join(format(cells), " | ") + " |" }

func format(cells []any) (texts []string) {
	for _, cell := range cells {
		switch v := cell.(type) {
		case float64:
			cell = number(v)
		case Ratio:
			cell = fmt.Sprintf("%.2fx", float64(v))
			if v < 0.1 {
				cell = fmt.Sprintf("%.3fx", float64(v))
			}
		}
		texts = append(texts, fmt.Sprint(cell))
	}
	return texts
}

func number(v float64) string {
	if math.IsNaN(v) {
		return "-"
	}
	if math.Abs(v) < 100 {
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
	text := strconv.FormatFloat(v, 'f', 0, 64)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
