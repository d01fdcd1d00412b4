package access

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// MaxGrants limits a file, since each request looks at all its grants.
const MaxGrants = 1000

// mostProblems limits a list of problems, since one mistake may be in every grant.
const mostProblems = 50

// File is the access file: who has which role on which clusters.
type File struct {
	// Grants add up. A person without one may do nothing.
	Grants []Grant `json:"grants"`
	// Pipelines name ID tokens, so that grants can give them roles.
	Pipelines []Pipeline `json:"pipelines,omitempty"`
}

// Grant gives people a role on clusters. With neither labels nor clusters, it selects all.
type Grant struct {
	// Users are verified e-mail addresses, or sub:SUBJECT.
	Users []string `json:"users,omitempty" jsonschema:"minItems=1"`
	// Groups are the issuer's, in its spelling.
	Groups []string `json:"groups,omitempty" jsonschema:"minItems=1"`
	// Pipelines are names from the file's pipelines.
	Pipelines []string `json:"pipelines,omitempty" jsonschema:"minItems=1"`
	// Role is what the people may do.
	Role Role `json:"role" jsonschema:"enum=viewer,enum=operator,enum=admin,enum=auditor"`
	// Labels select the clusters that have all of them.
	Labels map[string]string `json:"labels,omitempty"`
	// Clusters select by name.
	Clusters []string `json:"clusters,omitempty" jsonschema:"minItems=1"`
	// KubernetesGroups are added to certificates, each as ichor:group:NAME.
	KubernetesGroups []string `json:"kubernetesGroups,omitempty"`
}

var (
	grantFields = []string{"clusters", "groups", "kubernetesGroups", "labels", "pipelines", "role", "users"}
	grantField  = regexp.MustCompile(`^grants\[\d+\](?:\.([^.\[]+)|\["[^"]*"\])$`)
	clusterName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	// A group with its prefix fits the 64 characters of an organization in X.509.
	groupName = regexp.MustCompile(`^[A-Za-z0-9][-A-Za-z0-9_.]{0,51}$`)
)

// Decode reads an access file as decode.Cluster reads a spec. The error is input.Problems with fields and lines; the file is then empty.
func Decode(data []byte) (File, error) {
	var f File
	pos, err := decode.Into(data, &f)
	problems, _ := errors.AsType[input.Problems](err)
	_, hasGrants := pos["grants"]
	switch {
	case len(pos) == 0:
	case !hasGrants:
		problems = input.Problems{{Field: "grants", Reason: "is required in an access file, for example grants: [{groups: [platform], role: admin}]"}}
	case len(f.Grants) > MaxGrants:
		problems = input.Problems{{Field: "grants", Reason: fmt.Sprintf("has %d grants; the limit is %d; join some", len(f.Grants), MaxGrants)}}
	case len(f.Pipelines) > MaxPipelines:
		problems = input.Problems{{Field: "pipelines", Reason: fmt.Sprintf("has %d pipelines; the limit is %d", len(f.Pipelines), MaxPipelines)}}
	case len(problems) <= mostProblems:
		problems = problems.With(f.validate(pos))
	}
	if len(problems) == 0 {
		return f, nil
	}
	problems = pos.Locate(problems).ByLine()
	if more := len(problems) - mostProblems; more > 0 {
		problems = append(problems[:mostProblems], input.Problem{Reason: fmt.Sprintf("has %d more problems", more)})
	}
	return File{}, problems
}

func (f File) validate(pos input.Positions) (out input.Problems) {
	if pos.Empty("grants") {
		out.Add("grants", "is empty; write grants: [] if nobody shall have access")
	}
	// The decoder ignores unknown fields without a value. Here one may be meant as a selector.
	for _, field := range slices.Sorted(maps.Keys(pos)) {
		if m := grantField.FindStringSubmatch(field); m != nil && !slices.Contains(grantFields, m[1]) {
			out.Add(field, "unknown field; known are %s", strings.Join(grantFields, ", "))
		}
	}
	pipelines := map[string]bool{}
	for i, p := range f.Pipelines {
		p.validate(fmt.Sprintf("pipelines[%d]", i), pipelines[p.Name], &out)
		pipelines[p.Name] = true
	}
	for i, g := range f.Grants {
		field := fmt.Sprintf("grants[%d]", i)
		g.validatePeople(field, pipelines, &out)
		g.validateRole(field, &out)
		g.validateSelector(field, pos, &out)
	}
	return out
}

// checkEach adds a problem for each item of a list for which bad returns a reason.
func checkEach(field string, list []string, out *input.Problems, bad func(string) string) {
	for i, item := range list {
		if why := bad(item); why != "" {
			out.Add(fmt.Sprintf("%s[%d]", field, i), "%s", why)
		}
	}
}

func (g Grant) validatePeople(field string, pipelines map[string]bool, out *input.Problems) {
	if len(g.Users)+len(g.Groups)+len(g.Pipelines) == 0 {
		out.Add(field, "names nobody; add users, groups or pipelines, for example groups: [platform]")
	}
	checkEach(field+".pipelines", g.Pipelines, out, func(name string) string {
		if !pipelines[name] {
			return "is not among the file's pipelines; add one with this name there, with its issuer, audience and claims"
		}
		return ""
	})
	checkEach(field+".users", g.Users, out, func(user string) string {
		if subject, ok := strings.CutPrefix(user, subjectPrefix); ok && subject != "" && subject[0] != ' ' || isAddress(user) {
			return ""
		}
		return "must be one e-mail address, such as eve@example.com, or sub:SUBJECT; there are no wildcards"
	})
	checkEach(field+".groups", g.Groups, out, func(group string) string {
		if group == "" || group == "*" {
			return "must be the name of a group at the issuer; there are no wildcards"
		}
		return ""
	})
}

func (g Grant) validateRole(field string, out *input.Problems) {
	switch {
	case ranks[g.Role] == 0:
		out.Add(field+".role", "must be viewer, operator, admin or auditor")
	case g.Role == Auditor && !g.selectsAll():
		out.Add(field+".role", "is auditor, which sees all clusters; remove labels and clusters, or write viewer")
	case g.Role == Auditor && len(g.KubernetesGroups) > 0:
		out.Add(field+".kubernetesGroups", "has no effect, since auditors get no certificates; remove it, or write role: viewer")
	}
	checkEach(field+".kubernetesGroups", g.KubernetesGroups, out, func(group string) string {
		switch {
		case strings.HasPrefix(group, "system:"), strings.HasPrefix(group, "ichor:"):
			return "is a group of Kubernetes or Ichor; write a plain name such as shop, and bind roles to " + GroupPrefix + "shop"
		case !groupName.MatchString(group):
			return "must have 1 to 52 letters, digits, '-', '_' and '.', and begin with a letter or digit"
		}
		return ""
	})
}

func (g Grant) validateSelector(field string, pos input.Positions, out *input.Problems) {
	const empty = "is empty; write %s, or remove the field to select all clusters"
	if _, given := pos[field+".labels"]; given && len(g.Labels) == 0 {
		out.Add(field+".labels", empty, "labels such as {team: shop}")
	}
	if _, given := pos[field+".clusters"]; given && len(g.Clusters) == 0 {
		out.Add(field+".clusters", empty, "names such as [shop-prod]")
	}
	if len(g.Labels) > 0 && len(g.Clusters) > 0 {
		out.Add(field+".clusters", "cannot be combined with labels; write two grants, or remove one of the fields")
	}
	validate.Labels(field+".labels", g.Labels, out)
	for _, key := range slices.Sorted(maps.Keys(g.Labels)) {
		if at := input.JoinField(field+".labels", key); pos.Empty(at) {
			out.Add(at, "has no value; write the one that the clusters have in metadata.labels")
		}
	}
	checkEach(field+".clusters", g.Clusters, out, func(name string) string {
		if !clusterName.MatchString(name) {
			return "must be the name of one cluster: lower-case letters, digits and '-'; use labels in place of wildcards"
		}
		return ""
	})
}
