package validate

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

func checkController(s cluster.Spec, p *input.Problems) {
	if !slices.Contains([]string{"", cluster.ControllerBuiltin, cluster.ControllerNone}, s.CloudControllerManager) {
		p.Add("spec.cloudControllerManager", "must be builtin or none")
	}
	first := slices.IndexFunc(s.Manifests, cluster.Manifest.IsBuiltin)
	for i, m := range s.Manifests {
		switch field := input.Indexed("spec.manifests", i); {
		case !m.IsBuiltin():
		case s.CloudControllerManager == cluster.ControllerNone:
			p.Add(field, "is the built-in cloud controller manager, but spec.cloudControllerManager is none; remove one of the two")
		case i != first:
			p.Add(field+".builtinFor", "is set by Ichor, and only on one manifest; remove it")
		}
	}
}

func checkSources(field string, list []cluster.Source, p *input.Problems) {
	for i, s := range list {
		checkSource(s, input.Indexed(field, i), p)
	}
}

func checkSource(s cluster.Source, field string, p *input.Problems) {
	var forms []string
	for _, f := range []struct{ name, value string }{{"file", s.File}, {"url", s.URL}, {"inline", s.Inline}, {"ref", s.Ref}} {
		if f.value != "" {
			forms = append(forms, f.name)
		}
	}
	switch {
	case len(forms) == 0:
		p.Add(field, "needs one of file, url, inline or ref")
	case len(forms) > 1:
		p.Add(field, "takes one of file, url, inline or ref, not %s", strings.Join(forms, " and "))
	}
	switch {
	case s.SHA256 != "" && !hex64.MatchString(s.SHA256):
		p.Add(field+".sha256", "must be 64 lower-case hexadecimal digits")
	case s.Ref != "" && s.SHA256 == "":
		p.Add(field+".sha256", "is required with ref")
	}
	if s.URL != "" {
		if why := badURL(s.URL, s.SHA256 != ""); why != "" {
			p.Add(field+".url", "%s", why)
		}
	}
}

// badURL says why a URL is not accepted. It never repeats the URL, which may contain a token.
func badURL(s string, pinned bool) string {
	u, err := url.Parse(s)
	switch {
	case err != nil || u.Host == "":
		return "is not an absolute URL"
	case u.User != nil:
		return "must not contain credentials"
	case u.Scheme == "http" && !pinned:
		return "must use https, or be pinned by sha256"
	case u.Scheme != "https" && u.Scheme != "http":
		return "must use https"
	}
	return ""
}

func checkManifests(s cluster.Spec, p *input.Problems) {
	seen := map[string]int{}
	for i, m := range s.Manifests {
		Name(p, "spec.manifests", i, m.Name, 63, seen)
		checkSource(m.Source, input.Indexed("spec.manifests", i), p)
	}
}

func checkSecrets(s cluster.Spec, p *input.Problems) {
	seen := map[string]int{}
	for i, k := range s.Secrets {
		field := input.Indexed("spec.secrets", i)
		if why := BadLabel(k.Namespace, 63); why != "" {
			p.Add(field+".namespace", "%s", why)
		}
		if why := badSubdomain(k.Name); why != "" {
			p.Add(field+".name", "%s", why)
		}
		if !secretKey.MatchString(k.Key) || len(k.Key) > 253 {
			p.Add(field+".key", "must be letters, digits, '-', '_' and '.', for example access-token")
		}
		if k.From == "" {
			p.Add(field+".from", "is required: a reference such as env:CLOUDSCALE_API_TOKEN, never the secret itself")
		}
		id := fmt.Sprintf("%s/%s#%s", k.Namespace, k.Name, k.Key)
		if first, twice := seen[id]; twice {
			p.Add(field, "fills the same key as spec.secrets[%d]", first)
		}
		seen[id] = i
	}
}
