package pages

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/service/ops"
)

// mostLines limits a diff on a page. A new version of a large manifest changes thousands of fields.
const mostLines = 300

// documentDiff is what changes in a machine config, the values of a chart, or the manifests.
type documentDiff struct {
	Title string
	Lines []diffLine
	More  int
}

type diffLine struct {
	Of, Path, From, To, Note string
	// Sides says that From and To are known, if only as masks.
	Sides bool
}

var objectChanges = map[string]string{
	live.ChangeCreated: "new", live.ChangeDeleted: "removed from the manifests",
	live.ChangeLeft: "removed from the manifests, and stays in the cluster",
}

func diffsOf(d ops.Diffs) (out []documentDiff) {
	add := func(title string, lines []diffLine) {
		if shown := min(len(lines), mostLines); shown > 0 {
			out = append(out, documentDiff{title, lines[:shown], len(lines) - shown})
		}
	}
	for _, g := range d.Configs {
		var lines []diffLine
		for _, c := range g.Changes {
			lines = append(lines, diffLine{Path: c.Path, From: c.From, To: c.To, Note: cmp.Or(c.Refusal, preview.ConfigEffect(g, c)), Sides: true})
		}
		add("Machine config of "+preview.NodesText(g), lines)
	}
	for _, addon := range slices.Sorted(maps.Keys(d.Values)) {
		var lines []diffLine
		for _, c := range d.Values[addon] {
			lines = append(lines, diffLine{Path: c.Field, From: c.From, To: c.To, Sides: true})
		}
		add("Values of addon "+addon, lines)
	}
	var lines []diffLine
	for _, o := range d.Objects {
		if len(o.Fields) == 0 {
			lines = append(lines, diffLine{Of: o.String(), Note: cmp.Or(objectChanges[o.Change], o.Change)})
		}
		for _, field := range o.Fields { // it has the values of images, replicas and resources
			line := diffLine{Of: o.String(), Path: field, Note: "changes"}
			if path, values, has := strings.Cut(field, ": "); has && strings.Contains(values, " -> ") {
				line.From, line.To, line.Sides = strings.Cut(values, " -> ")
				line.Path, line.Note = path, ""
			}
			lines = append(lines, line)
		}
	}
	add("Manifests", lines)
	return out
}

var (
	scpLike  = regexp.MustCompile(`^[\w.-]+@([\w.-]+):/?`)
	commitID = regexp.MustCompile(`^[0-9a-f]{7,64}$`)
)

// commitURL is the page of a commit at GitHub, GitLab, Gitea or Bitbucket; empty for a repository that has no host.
func commitURL(repository, id string) string {
	u, err := url.Parse(scpLike.ReplaceAllString(repository, "ssh://$1/"))
	if err != nil || u.Hostname() == "" || !commitID.MatchString(id) || !slices.Contains([]string{"https", "http", "ssh"}, u.Scheme) {
		return ""
	}
	page := url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), ".git")}
	if u.Scheme == "ssh" {
		page.Scheme, page.Host = "https", u.Hostname()
	}
	if page.Host == "bitbucket.org" {
		return page.JoinPath("commits", id).String()
	}
	return page.JoinPath("commit", id).String()
}
