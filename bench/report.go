package main

import (
	"fmt"
	"html"
	"math"
	"strings"
	"time"
)

func show(d time.Duration) string {
	switch {
	case d >= time.Second:
		return fmt.Sprintf("%.2f s", d.Seconds())
	case d >= 100*time.Millisecond:
		return fmt.Sprintf("%.0f ms", d.Seconds()*1e3)
	case d >= time.Millisecond:
		return fmt.Sprintf("%.2f ms", d.Seconds()*1e3)
	case d >= 100*time.Microsecond:
		return fmt.Sprintf("%.0f µs", d.Seconds()*1e6)
	default:
		return fmt.Sprintf("%.1f µs", d.Seconds()*1e6)
	}
}

func ratio(r float64) string {
	switch {
	case math.IsNaN(r) || math.IsInf(r, 0):
		return "–"
	case r >= 100:
		return fmt.Sprintf("%.0f×", r)
	case r >= 10:
		return fmt.Sprintf("%.1f×", r)
	default:
		return fmt.Sprintf("%.2f×", r)
	}
}

func oneLine(err error) string {
	if err == nil {
		return ""
	}
	text := strings.Join(strings.Fields(err.Error()), " ")
	if len(text) > 160 {
		text = text[:160] + "…"
	}
	return text
}

// An outcome is a row with its results, or with the reason why it has none.
type outcome struct {
	row     *row
	results []*result
}

// base is whom the others of a row are compared with.
func (o *outcome) base() *result { return o.results[0] }

// A report is everything that a run showed.
type report struct {
	heading  []string // about machine and versions
	outcomes []*outcome
	figures  []figure
	contests []contest
}

func (r *report) markdown() string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	for _, h := range r.heading {
		line("%s", h)
	}
	if len(r.outcomes) > 0 {
		line("\n## Pairs of acquire and release\n")
		line("| case | subject | time per op | ratio to the first | allocs per op | failed |")
		line("|---|---|--:|--:|--:|--:|")
	}
	for _, o := range r.outcomes {
		for i, res := range o.results {
			title, times := "", ratio(res.over(o.base()))
			if i == 0 {
				title = o.row.title
				if o.row.unit != "pair" {
					title += " (" + o.row.unit + ")"
				}
				if o.row.note != "" {
					title += " (" + o.row.note + ")"
				}
				times = "1"
			}
			failed := ""
			if res.failures > 0 {
				failed = fmt.Sprintf("%d of %d", res.failures, res.failures+res.ops)
			}
			line("| %s | %s | %s | %s | %.0f | %s |", title, res.subject, show(res.median()), times, res.allocs, failed)
		}
	}
	if len(r.figures) > 0 {
		line("\n## Waiting\n")
		line("| measure | go-redlock | redsync | redsync / go-redlock | |")
		line("|---|--:|--:|--:|---|")
	}
	for _, f := range r.figures {
		line("| %s | %s | %s | %s | %s |", f.title, f.ours, f.theirs, f.ratio, f.note)
	}
	if len(r.contests) > 0 {
		line("\n## One lock, many clients\n")
		line("| clients | subject | acquisitions/s | changes of holder/s | commands per acquisition | share / fair share, smallest – largest |")
		line("|--:|---|--:|--:|--:|--:|")
	}
	for _, c := range r.contests {
		line("| %d | %s | %.0f | %.0f | %.1f | %.2f – %.2f |", c.clients, c.subject, c.rate, c.changes, c.commands, c.smallest, c.largest)
	}
	return b.String()
}

// svg draws a bar for each subject of the rows about pairs: its time per pair as a multiple of ours, on a logarithmic
// axis, as a hung node makes a difference of three orders of magnitude.
func (r *report) svg() string {
	const (
		left, width  = 170, 640 // of the plot
		bar, gap     = 16, 26
		smallest     = 0.1
		orders       = 5 // 0.1 … 10000
		right        = 150
		headline     = 64
		perOrder     = float64(width) / orders
		fontSize     = 12
		titleSize    = 14
		labelPadding = 5
	)
	x := func(v float64) float64 {
		return left + perOrder*math.Log10(min(max(v, smallest), smallest*math.Pow10(orders))/smallest)
	}
	color := func(subject string) string {
		switch subject {
		case nameOurs, nameOursTenAll:
			return "#2e7d4f"
		case nameFloor, nameHealthy, nameFencing, nameGuard, nameOneByOne:
			return "#9aa5b1"
		case nameBSM:
			return "#c48a1c"
		default:
			return "#3f6fb5"
		}
	}
	var body strings.Builder
	y := headline
	for _, o := range r.outcomes {
		y += gap
		fmt.Fprintf(&body, `<text x="%d" y="%d" font-size="%d" font-weight="600">%s</text>`+"\n", labelPadding, y-labelPadding, fontSize, html.EscapeString(o.row.title))
		for _, res := range o.results {
			v := res.over(o.base())
			from, to := x(1), x(v)
			if to < from {
				from, to = to, from
			}
			fmt.Fprintf(&body, `<text x="%d" y="%d" font-size="%d" text-anchor="end">%s</text>`+"\n", left-labelPadding, y+fontSize, fontSize-1, html.EscapeString(res.subject))
			fmt.Fprintf(&body, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="%s"/>`+"\n", from, y+2, max(2, to-from), bar-3, color(res.subject))
			fmt.Fprintf(&body, `<text x="%.1f" y="%d" font-size="%d">%s</text>`+"\n", to+labelPadding, y+fontSize, fontSize-1,
				html.EscapeString(fmt.Sprintf("%s (%s)", ratio(v), show(res.median()))))
			y += bar
		}
	}
	var axis strings.Builder
	for i := range orders + 1 {
		v := smallest * math.Pow10(i)
		fmt.Fprintf(&axis, `<line x1="%.1f" y1="%d" x2="%.1f" y2="%d" stroke="#d5dae0"/>`+"\n", x(v), headline-4, x(v), y)
		fmt.Fprintf(&axis, `<text x="%.1f" y="%d" font-size="%d" text-anchor="middle" fill="#5b6673">%g×</text>`+"\n", x(v), headline-8, fontSize-1, v)
	}
	total := left + width + right
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%d" height="%d" font-family="system-ui, sans-serif">`+"\n",
		total, y+gap, total, y+gap) +
		fmt.Sprintf(`<rect width="%d" height="%d" fill="#ffffff"/>`+"\n", total, y+gap) +
		fmt.Sprintf(`<text x="%d" y="24" font-size="%d" font-weight="700">Time per acquire and release, as a multiple of the first of each group (less is better)</text>`+"\n", labelPadding, titleSize) +
		axis.String() + body.String() + "</svg>\n"
}
