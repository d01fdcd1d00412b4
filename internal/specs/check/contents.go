package check

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// reviewContents holds the text of documents against the rules of the spec.
func reviewContents(c cluster.Cluster, opt Options) validate.Review {
	var out validate.Review
	patches := patchesOf(opt.sources(c), opt.Bodies)
	controller := len(c.Spec.Manifests)+len(c.Spec.Addons) > 0 || !hasPatches(c.Spec) // the last is a problem of its own
	for _, s := range opt.sources(c) {
		if s.Pool {
			continue
		}
		if why := decode.ForeignFile(opt.Bodies[s.Field]); why != "" {
			out.ProblemsIfNew.Add(s.Field, "%s", why)
		}
		out.Add(Typos(s, opt.Bodies[s.Field]))
		docs, isPatch := patches[s.Field]
		if body := opt.Bodies[s.Field]; !isPatch && len(body) <= MaxBody && !s.Archive {
			docs, _ = documents(body) // checkBodies reports the error
		}
		if isPatch {
			out.ProblemsIfNew = append(out.ProblemsIfNew, referencesOfPatch(s.Field, opt.Bodies[s.Field], c.Spec.Talos)...)
		}
		for _, d := range docs {
			out.Add(placeholders(s.Field, d, isPatch))
			if isPatch {
				out.Add(inlineManifests(s.Field, d))
			}
		}
		controller = controller || isPatch && s.Role != cluster.RoleWorker && (docs == nil || slices.ContainsFunc(docs, bringsManifests))
	}
	out.ProblemsIfNew = append(out.ProblemsIfNew, ciliumWithHostDNS(c.Spec, opt.Bodies, patches)...)
	if _, atHand := opt.Bodies[cluster.PoolField]; atHand || !c.Spec.Cloud.HasPool() {
		out.ProblemsIfNew = append(out.ProblemsIfNew, missingServiceConfigs(c.Spec, opt.machines, patches)...)
	}
	if k, _ := catalog.In(opt.clouds(), c.Spec.Cloud.Provider); k.NeedsController && !controller && c.Spec.CloudControllerManager != cluster.ControllerNone {
		out.ProblemsIfNew.Add("spec.manifests", needsController, k.Name)
	}
	return out
}

// bringsManifests reports whether a document of a patch makes Talos run something in Kubernetes.
func bringsManifests(d *yaml.Node) bool {
	return slices.Contains([]string{"KubeInlineManifestConfig", "KubeExternalManifestConfig", "KubeStaticPodConfig"}, textAt(d, "kind")) ||
		slices.ContainsFunc([]string{"cluster.inlineManifests", "cluster.extraManifests", "cluster.externalCloudProvider.manifests", "machine.pods"},
			func(path string) bool { return nodeAt(d, strings.Split(path, ".")...) != nil })
}

// inlineManifests checks the manifests in a patch, which Talos reads only when the Kubernetes API answers.
func inlineManifests(field string, d *yaml.Node) validate.Review {
	var out validate.Review
	check := func(name, text string) {
		var found input.Problems
		if docs, err := documents([]byte(text)); err != nil || len(docs) > 0 {
			checkManifest("", []byte(text), &found)
		}
		if len(found) > 0 {
			out.ProblemsIfNew.Add(field, "its inline manifest %s: %s", name, found[0].Reason)
		}
	}
	if textAt(d, "kind") == "KubeInlineManifestConfig" {
		check(textAt(d, "name"), textAt(d, "manifest"))
	}
	if list := nodeAt(d, "cluster", "inlineManifests"); list != nil {
		for _, m := range list.Content {
			check(textAt(m, "name"), textAt(m, "contents"))
		}
	}
	return out
}

var (
	// onlyVariable is a value that is nothing but a variable, as envsubst and Flux replace them.
	onlyVariable = regexp.MustCompile(`^\$\{[A-Za-z_]\w*(?::?[-=?][^}]*)?\}$`)
	// mayBeUnfilled is narrower than the rule of the spec: Kubernetes itself replaces $(NAME), and passwords have any characters.
	mayBeUnfilled = regexp.MustCompile(
		`\$\{\w+[^}]*\}|\{\{.*\}\}|^(?:\$[A-Z_][A-Z0-9_]*|<[^<>]+>|%[A-Z][A-Z0-9_]*%|(?:CHANGE|REPLACE|FILL)[-_ ]?ME|TODO|FIXME)$`)
	curlyQuotes = regexp.MustCompile(`^[‘“„«].*[’”“»]$`)
)

// readByOthers are keys below which are scripts and files, whose variables other programs replace.
var readByOthers = []string{"args", "command", "configFiles", "content", "contents", "manifest"}

// placeholders finds values that were meant to be replaced. In manifests and values, which often have templates of other
// programs, it only warns of a value that is nothing else.
func placeholders(field string, d *yaml.Node, isPatch bool) validate.Review {
	remedy := "write the value itself, since Ichor replaces no variables in files"
	if isPatch {
		remedy += "; for a secret, write a reference such as env:NAME"
	}
	var out validate.Review
	var walk func(path string, n *yaml.Node)
	walk = func(path string, n *yaml.Node) {
		for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 { // not by pairs, since aliases may form a circle
			if key := n.Content[i].Value; !slices.Contains(readByOthers, key) {
				walk(input.JoinField(path, key), n.Content[i+1])
			}
		}
		switch {
		case n.Kind == yaml.SequenceNode:
			for _, item := range n.Content {
				walk(path+"[]", item)
			}
		case n.Kind != yaml.ScalarNode || strings.Contains(n.Value, "\n"):
		case isPatch && onlyVariable.MatchString(n.Value):
			out.ProblemsIfNew.Add(field, "%s is a placeholder that was never filled in: %s", path, remedy)
		case onlyVariable.MatchString(n.Value), isPatch && mayBeUnfilled.MatchString(n.Value):
			out.Warnings.Add(field, "%s seems to have a placeholder: %s", path, remedy)
		case isPatch && (curlyQuotes.MatchString(n.Value) || input.Trim(n.Value) != strings.Trim(n.Value, " \t")):
			out.Warnings.Add(field, "%s has curly quotes or invisible characters around it, which are part of the value; remove them", path)
		}
	}
	walk(textAt(d, "kind"), d)
	return out
}
