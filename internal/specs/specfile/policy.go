package specfile

import (
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Policy limits what a spec may refer to beside the files of its reader. The zero value allows nothing. A nil
// policy allows everything.
type Policy struct {
	// References are the references to secrets that a spec may have, such as env:CLOUDSCALE_API_TOKEN. One that
	// ends with a slash allows all below it, such as file:/etc/ichor/fleet/ or kube:fleet/. One that begins with
	// cluster.AllowPool allows the addresses of a range in pools.
	References []string
	// URLs are the beginnings of the URLs of documents and health gates, up to a slash. Redirects of documents have to
	// begin like that, too. Documents need a digest, so that the spec decides about their content.
	URLs []string
	// Flag is the one with which References are given.
	Flag string
}

// check returns a problem for each field that refers to something that the policy does not allow. It never
// repeats a written reference, since people write secrets in its place.
func (p *Policy) check(c cluster.Cluster, written input.Positions) input.Problems {
	if p == nil {
		return nil
	}
	var out input.Problems
	reference := func(field, ref string) { p.checkReference(field, ref, &out) }
	const account = "spec.cloud.credentials"
	if _, own := written[account]; own {
		reference(account, c.Spec.Cloud.Credentials)
	} else if ref := c.Spec.Cloud.Credentials; ref != "" && !p.allowsReference(ref) {
		out.Add(account, "is %s by default, which specs from here may not refer to; Ichor's administrator can allow it with %s %s", ref, p.Flag, ref)
	}
	for i, ref := range c.Spec.Talos.References {
		reference(fmt.Sprintf("spec.talos.references[%d]", i), ref)
	}
	reference(cluster.KineURLField, c.Spec.Kine.URL)
	reference(cluster.KineCAField, c.Spec.Kine.CA)
	for i, s := range c.Spec.Secrets {
		from, _ := s.CloudCredentials()
		reference(fmt.Sprintf("spec.secrets[%d].from", i), from)
	}
	for i, r := range c.Spec.Notify {
		reference(fmt.Sprintf("spec.notify[%d].url", i), r.URL)
		reference(fmt.Sprintf("spec.notify[%d].key", i), r.Key)
	}
	for i, a := range c.Spec.Addons {
		field := fmt.Sprintf("spec.addons[%d].chart", i)
		reference(field+".login", a.Chart.Login)
		p.checkChart(field, a, &out)
	}
	if c.Spec.Updates != nil {
		out = append(out, p.CheckGates("spec.updates.gates", c.Spec.Updates.Gates)...)
	}
	if where := c.Spec.Backup.Store(); where != "" && !slices.Contains(p.URLs, where) {
		out.Add("spec.backup.where", "is a store that specs from here may not refer to; Ichor's administrator can allow its whole URL")
	}
	for _, s := range c.Sources() {
		p.checkDocument(s.Field, *s.Source, &out)
	}
	return out
}

// CheckGates is check for a list of gates, whose path is field.
func (p *Policy) CheckGates(field string, gates []cluster.Gate) input.Problems {
	if p == nil {
		return nil
	}
	var out input.Problems
	address := func(field, text string) {
		if u, err := url.Parse(text); text != "" && (err != nil || !p.allowsURL(u)) {
			out.Add(field, "is a URL that specs from here may not refer to; Ichor's administrator can allow it")
		}
	}
	for i, g := range gates {
		at := fmt.Sprintf("%s[%d]", field, i)
		address(at+".url", g.URL)
		if q := g.Prometheus; q != nil {
			address(at+".prometheus.url", q.QueryURL())
			p.checkReference(at+".prometheus.token", q.Token, &out)
		}
	}
	return out
}

const notAllowed = "names a secret that specs from here may not refer to; Ichor's administrator can allow it"

func (p *Policy) checkReference(field, ref string, out *input.Problems) {
	if ref != "" && !p.allowsReference(ref) {
		out.Add(field, notAllowed)
	}
}

func (p *Policy) checkDocument(field string, s cluster.Source, out *input.Problems) {
	switch u, err := url.Parse(s.URL); {
	case s.URL == "":
	case err != nil || !p.allowsURL(u):
		out.Add(field, "has a URL that specs from here may not refer to; Ichor's administrator can allow it")
	case s.SHA256 == "":
		out.Add(field, "needs sha256, the digest of the document behind the URL")
	}
}

func (p *Policy) allowsDocument(s cluster.Source) bool {
	var refused input.Problems
	if p != nil {
		p.checkDocument("", s, &refused)
	}
	return len(refused) == 0
}

func (p *Policy) checkChart(field string, a cluster.Addon, out *input.Problems) {
	c := a.Chart
	if c.Repository == "" {
		return
	}
	switch u, err := url.Parse(strings.TrimSuffix(c.Repository, "/") + "/" + c.Name); {
	case err != nil || u.Scheme != "oci" && !p.allowsURL(u): // the requests to a registry have other URLs, which Fetch checks
		out.Add(field+".repository", "is a URL that specs from here may not refer to; Ichor's administrator can allow it")
	case c.SHA256 == "" && !c.SameVersion(preset.All()[a.Rendered.Preset].Addon.Chart): // Ichor has chosen that one, and its first archive is kept
		out.Add(field, "needs sha256, the digest of the chart's archive")
	}
}

func (p *Policy) allowsReference(ref string) bool {
	return slices.ContainsFunc(p.References, func(allowed string) bool {
		if ref == allowed {
			return true
		}
		inside := secrets.Ref(ref).Path()
		return strings.HasSuffix(allowed, "/") && strings.HasPrefix(ref, allowed) && path.Clean(inside) == inside
	})
}

func (p *Policy) allowsURL(u *url.URL) bool {
	if p == nil {
		return true
	}
	if u.User != nil || path.Clean(u.Path) != strings.TrimSuffix(u.Path, "/") {
		return false
	}
	return slices.ContainsFunc(p.URLs, func(text string) bool {
		allowed, err := url.Parse(text)
		return err == nil && strings.HasSuffix(allowed.Path, "/") && u.Scheme == allowed.Scheme && u.Host == allowed.Host &&
			strings.HasPrefix(u.Path, allowed.Path)
	})
}
