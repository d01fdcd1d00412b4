package lives

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	SharedBase = "bases/all.yaml"
	BaseHead   = "apiVersion: ichor.dev/v1alpha1\nkind: ClusterBase\n"
)

var (
	EffectRow  = regexp.MustCompile(`(?s)<th scope="row"><code>(.*?)</code>.*?<p class="note">(.*?)</p></td></tr>`)
	ConfigLine = regexp.MustCompile(`<p class="pad config">(.*?)</p>`)
	RemovesOf  = regexp.MustCompile(`<strong id="removes">(.*?)</strong>`)
	AnyTag     = regexp.MustCompile(`<[^>]*>`)
)

func (l *Life) AddSource(name string, flags ...string) {
	if l.OnPool {
		flags = append(flags, "--allow", cluster.AllowPool+poolRange)
	}
	if l.waves != nil && name == Fleet {
		flags = append(flags, "--waves", "waves.yaml", "--every", "1m")
	}
	if l.File.datastore != "" {
		flags = append(flags, "--allow", RestoredURL)
	}
	l.Ichor(append([]string{
		"source", "add", name, "--repository", l.World.Repository(name).URL, "--allow", "env:TOKEN", "--every", ReadEvery.String(),
	}, flags...)...)
}

// WithDocuments adds the files that a spec may name.
func (l *Life) WithDocuments(files map[string]string) map[string]string {
	if files[ChartFile] = chart; l.OnPool {
		files[PoolFile] = l.PoolText
	}
	return files
}

// Commit pushes the newest file. Another valid one ends a stop.
func (l *Life) Commit(push func(map[string]string) string) {
	files := l.WithDocuments(map[string]string{"demo.yaml": l.File.String(), "README.md": fmt.Sprint("commit ", len(l.Commits))})
	l.Head = l.waves.commit(push, files)
	l.Commits[l.Head] = l.File
	if l.Stopped != nil && *l.Stopped != l.File && !l.File.typo {
		l.Stopped = nil
	}
}

func (l *Life) approveDeletions() {
	l.Say("The deletions of a commit are approved.")
	_, c := l.Source()
	l.Consent(l.Commits[c.Commit])
	for _, name := range c.Removes {
		if node, _, isLoss := strings.Cut(name, "="); isLoss {
			l.World.GiveUp(node)
		}
	}
	if l.Try("approve", Demo, "--commit", c.Commit) {
		l.Within(ReadEvery, l.Busy)
	}
}

func (l *Life) resumeCluster() {
	l.Say("The source may go on with the cluster.")
	l.Stopped = nil
	l.Ichor("source", "resume", Fleet, "--cluster", Demo)
}

func (l *Life) Adopt() {
	l.Say("A source adopts the cluster.")
	l.AddSource(Fleet, "--adopt", Demo)
	l.Followed = true
	l.Deliver(l.File)
}
