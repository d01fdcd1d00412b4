package check

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/secrets"
)

// reference is a field that refers to a secret.
type reference struct{ field, ref string }

func references(s cluster.Spec) []reference {
	out := []reference{{"spec.cloud.credentials", s.Cloud.Credentials}, {cluster.KineURLField, s.Kine.URL}, {cluster.KineCAField, s.Kine.CA}}
	for i, k := range s.Secrets {
		from, _ := k.CloudCredentials()
		out = append(out, reference{at("spec.secrets", i) + ".from", from})
	}
	for i, ref := range s.Talos.References {
		out = append(out, reference{at("spec.talos.references", i), ref})
	}
	for i, r := range s.Notify {
		out = append(out, reference{at("spec.notify", i) + ".url", r.URL}, reference{at("spec.notify", i) + ".key", r.Key})
	}
	for i, a := range s.Addons {
		out = append(out, reference{at("spec.addons", i) + ".chart.login", a.Chart.Login})
	}
	for i, g := range cmp.Or(s.Updates, &cluster.UpgradeStrategy{}).Gates {
		if g.Prometheus != nil {
			out = append(out, reference{at("spec.updates.gates", i) + ".prometheus.token", g.Prometheus.Token})
		}
	}
	return out
}

// ReferenceAt returns the reference to a secret in a field; "" for other fields.
func ReferenceAt(s cluster.Spec, field string) string {
	for _, r := range references(s) {
		if r.field == field {
			return r.ref
		}
	}
	return ""
}

// UsableReference reports whether a reference to a secret has no problem, also for a new cluster.
func UsableReference(ref string) bool { return ReferenceProblem(ref) == "" }

// ReferenceProblem says why a reference is not usable, without repeating it.
func ReferenceProblem(ref string) string {
	problem, ifNew := reviewReference(secrets.Ref(ref))
	return problem + ifNew
}

// reviewReference says what is wrong with a reference. ifNew is what earlier releases have accepted, and so may be in a record.
func reviewReference(r secrets.Ref) (problem, ifNew string) {
	switch err := r.Validate(); {
	case err != nil:
		return err.Error(), ""
	case r.Scheme() == "store" && strings.HasPrefix(r.Path(), "clusters/"):
		return "names an object of a cluster; store your own secrets under secrets/", ""
	case r.Scheme() == "store" && !strings.HasPrefix(r.Path(), "secrets/"):
		return "", "must begin with store:secrets/, the only part of the store that references may name"
	case r.Scheme() == "file" && !strings.HasPrefix(r.Path(), "/"):
		return "", "must have an absolute path, such as file:/home/NAME/token: the worker reads the file, and does not expand ~ or relative paths"
	case r.Scheme() == "env" && strings.HasPrefix(r.Path(), "$"):
		return "", "names a variable with a $; write its name alone: env:NAME"
	case r.Scheme() == "env" && strings.Contains(r.Path(), "://"):
		return "", "has a URL in place of the variable's name (it is not repeated here); write env:NAME, without a $"
	}
	return "", ""
}

// IsChain reports whether a reference to credentials lets the provider of a cloud find them in its environment.
func IsChain(k catalog.Cloud, ref string) bool {
	return k.Chain && secrets.Ref(ref).Scheme() == "chain"
}

// References checks the references to secrets. It is part of Review.
func References(s cluster.Spec, opt Options) validate.Review {
	var out validate.Review
	k, _ := catalog.In(opt.clouds(), s.Cloud.Provider)
	credentials := map[string]bool{"spec.cloud.credentials": true}
	for i, secret := range s.Secrets {
		field, files := at("spec.secrets", i), k.Defaults.Controller.Files
		from, ok := secret.CloudCredentials()
		credentials[field+".from"] = ok
		switch {
		case !ok:
		case len(files) == 0:
			out.Problems.Add(field+".from", "begins with %s, but Ichor writes no files for the controllers of this cloud; remove that prefix",
				cluster.FromCloud)
		case from == "":
			out.Problems.Add(field+".from", "needs a reference to credentials after it, for example %s", cluster.FromCloud+k.Defaults.Credentials)
		case !slices.Contains(files, secret.Key):
			out.Problems.Add(field+".key", "is not a file that Ichor writes on %s; write one of %s", k.Name, strings.Join(files, ", "))
		case secret.WantsOwn() && !k.Defaults.Controller.HasCredentials(secret):
			out.Problems.Add(field+".from", "begins with %s, which is only for the key %s of the Secret %s/%s; write %s", cluster.FromOwn,
				files[0], k.Defaults.Controller.Secret.Namespace, k.Defaults.Controller.Secret.Name, cluster.FromCloud)
		}
	}
	for _, r := range references(s) {
		switch problem, ifNew := reviewReference(secrets.Ref(r.ref)); {
		case r.ref == "": // optional, or reported as missing
		case credentials[r.field] && IsChain(k, r.ref):
		case problem != "":
			out.Problems.Add(r.field, "%s", problem)
		case ifNew != "":
			out.ProblemsIfNew.Add(r.field, "%s", ifNew)
		}
	}
	return out
}
