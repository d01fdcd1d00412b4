package upgrades

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestUpgradeAsksBeforeItDestroys(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 3, Max: 3, Batch: true}, func(l *lives.Life) {
		l.ProvideChart()
		l.ApplyNow(lives.File{Planes: 3, Max: 3, Batch: true, Addon: 1})
		runs := len(l.Operations())
		for _, c := range []struct {
			question string
			edit     func(*lives.File)
		}{
			{"It replaces machines", func(f *lives.File) { f.Flavor = 1 }},
			{"It removes control planes", func(f *lives.File) { f.Planes = 1 }},
			{`no longer has the node group "` + lives.Batch, func(f *lives.File) { f.Batch = false }},
			{`no longer has the addon "shop"`, func(f *lives.File) { f.Addon = 0 }},
		} {
			f := l.File
			c.edit(&f)
			l.Answers(f, 2, c.question, "upgrade", lives.Demo)
			l.Answers(f, 2, "confirm with --yes", "apply")
		}
		refused := l.File
		refused.Domain = true
		labeled := strings.Replace(refused.String(), "{name: demo}", "{name: demo, labels: {env: prod}}", 1)
		l.Exits(lives.ExitInvalid, "dnsDomain", labeled, "upgrade", lives.Demo, "-f", "-", "--yes")
		if labels := l.Record().Labels; len(l.Operations()) != runs || len(labels) > 0 {
			l.T.Fatalf("%d runs were started, and the labels are %v", len(l.Operations())-runs, labels)
		}
	})
}
