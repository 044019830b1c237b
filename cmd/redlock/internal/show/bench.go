package show

import "fmt"

// BenchText returns the table of redlock bench.
func BenchText(b *BenchReport) string {
	text := fmt.Sprintf("%s, %d at once: %d pairs in %.1f s, %.0f a second\n\n%8s %10s %10s %10s %10s\n",
		Plural(b.Nodes, "node"), b.Concurrency, b.Pairs, b.Elapsed/1000, b.PairsPerSecond, "", "p50", "p90", "p99", "longest")
	text += b.Acquire.row("acquire") + b.Release.row("release")
	if b.Failures > 0 {
		text += fmt.Sprintf("\n%d failed; the last:\n  %s\n", b.Failures, Harmless(b.LastFailure))
	}
	return text
}

func (q Quantiles) row(name string) string {
	return fmt.Sprintf("%-8s %7.2f ms %7.2f ms %7.2f ms %7.2f ms\n", name, q.P50, q.P90, q.P99, q.Max)
}
