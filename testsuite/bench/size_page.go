package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

// sizes measures the workers of large clusters.
func sizes(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	var all []large
	for _, z := range s.large {
		one, err := s.measureLarge(ctx, z)
		if err != nil {
			return "", fmt.Errorf("%s: %w", z, err)
		}
		fmt.Fprintf(os.Stderr, "%s workers: created with %d API calls in %s, deleted with %d in %s\n", z,
			len(one.created.spent.requests), seconds(one.created.took), len(one.deleted.spent.requests), seconds(one.deleted.took))
		all = append(all, one)
	}
	return sizesText(host(), all), nil
}

func sizesText(host string, all []large) string {
	var shapes []string
	for _, one := range all {
		shapes = append(shapes, one.String())
	}
	t := newTable(all, func(l large) string { return fmt.Sprintf("%d workers in %d groups", l.nodes(), l.groups) })
	row := func(name string, f func(l large, e effort) string) {
		t.row(name+": creation", func(l large) string { return f(l, l.created) })
		t.row("– deletion", func(l large) string { return f(l, l.deleted) })
	}
	row("**API calls per node**", func(l large, e effort) string {
		return fmt.Sprintf("**%.1f**", float64(len(e.spent.requests))/float64(l.nodes()))
	})
	row("Total API calls divided by the rate limit", func(_ large, e effort) string {
		return interval(time.Duration(len(e.spent.requests)) * time.Second / requestRate)
	})
	row("Elapsed time", func(_ large, e effort) string { return interval(e.took * largeSpeed) })
	row("Temporal actions per node", func(l large, e effort) string {
		return fmt.Sprintf("%.1f", float64(e.spent.actions)/float64(l.nodes()))
	})
	row("Ichor worker CPU time", func(_ large, e effort) string { return seconds(e.processor) })
	t.row("Largest workflow history", func(l large) string {
		return fmt.Sprintf("%d events, %.1f MB", max(l.created.events, l.deleted.events), float64(max(l.created.bytes, l.deleted.bytes))/1e6)
	})
	t.row("Ichor worker peak memory", func(l large) string { return mebibytes(l.memory) })
	return introduction("Size", "-only size -large "+strings.Join(shapes, ","), host,
		fmt.Sprintf(`One cluster's worker nodes are created and deleted on cloudscale.ch. Kubernetes does not run, so a running machine counts as ready.
The cloud and Ichor's waits run %d times faster than real time. Elapsed times are converted to real time.
To interpret the figures, see [Size an installation](../explanation/sizing.md).`, largeSpeed)) +
		t.String()
}
