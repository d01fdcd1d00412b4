package specfile

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/specs/check"
)

const controllerField = "spec.cloudControllerManager"

// undecidedError is an error of the store that leaves open whether a spec, which is valid either way, gets the built-in controller.
type undecidedError struct{ error }

func (e undecidedError) Unwrap() error { return e.error }

// controller adds the built-in cloud controller manager to a spec that needs it, as a manifest and a Secret like any other. They
// come last, so that the fields of the file keep their paths. Errors are input.Problems, or those of the store.
func (r Reader) controller(ctx context.Context, l *Loaded) error {
	s := &l.Cluster.Spec
	defer askForOwn(s) // also for the Secret of another controller
	known, _ := catalog.Named(s.Cloud.Provider)
	k := known.Defaults.Controller
	if k.Manifest == "" || s.CloudControllerManager == cluster.ControllerNone {
		return nil
	}
	i := slices.IndexFunc(s.Manifests, cluster.Manifest.IsBuiltin)
	if i < 0 {
		if needed, err := r.needsController(ctx, l); err != nil || !needed {
			return err
		}
		if taken := slices.IndexFunc(s.Manifests, func(m cluster.Manifest) bool { return m.Name == cluster.ControllerManifest }); taken >= 0 {
			return input.Problems{{
				Field:  fmt.Sprintf("spec.manifests[%d].name", taken),
				Reason: "is the name of the built-in cloud controller manager; rename or remove this manifest, or set " + controllerField + " to none",
			}}
		}
		i, s.Manifests = len(s.Manifests), append(slices.Clip(s.Manifests), cluster.Manifest{Name: cluster.ControllerManifest})
	}
	addSecrets(s, known)
	minor := cmp.Or(cluster.MinorOf(s.Kubernetes.Version), "v1.0") // a wrong version is a problem of its own
	if m := s.Manifests[i]; m.BuiltinFor == minor && m.Source != (cluster.Source{}) {
		return nil // it is published
	}
	body, err := r.recordedController(ctx, l.Cluster.Metadata.Name, minor)
	if body == nil {
		body = k.For(minor)
	}
	s.Manifests = slices.Clone(s.Manifests)
	s.Manifests[i].BuiltinFor, s.Manifests[i].Source = minor, cluster.Source{Inline: string(body)}
	l.Documents[fmt.Sprintf("spec.manifests[%d]", i)] = body
	return err
}

// askForOwn gives the controllers a credential of the cluster's own where they would get the worker's in a file. A cluster gets that
// together with the isolation of its pods.
func askForOwn(s *cluster.Spec) {
	known, _ := catalog.Named(s.Cloud.Provider)
	i := slices.IndexFunc(s.Secrets, known.Defaults.Controller.HasCredentials)
	if i >= 0 && s.HasIsolation() && s.Secrets[i].From == cluster.FromCloud+s.Cloud.Credentials {
		s.Secrets = slices.Clone(s.Secrets)
		s.Secrets[i].From = cluster.FromOwn + s.Cloud.Credentials
	}
}

// addSecrets fills the controller's Secret from the cloud's credentials, except for the keys that the spec fills. This needs no policy of
// its own: a spec that may name the credentials may also name them in spec.secrets.
func addSecrets(s *cluster.Spec, known catalog.Cloud) {
	k, from := known.Defaults.Controller, s.Cloud.Credentials
	keys, usable := []string{k.Secret.Key}, check.UsableReference(from)
	if len(k.Files) > 0 {
		keys, usable, from = k.Files, usable || check.IsChain(known, from), cluster.FromCloud+from
	}
	if k.Secret.Name == "" || !usable {
		return
	}
	for _, key := range keys {
		same := func(o cluster.KubeSecret) bool {
			return o.Namespace == k.Secret.Namespace && o.Name == k.Secret.Name && o.Key == key
		}
		if !slices.ContainsFunc(s.Secrets, same) {
			s.Secrets = append(slices.Clip(s.Secrets), cluster.KubeSecret{Namespace: k.Secret.Namespace, Name: k.Secret.Name, Key: key, From: from})
		}
	}
}

// needsController reports whether a spec that does not list the built-in controller gets it. Recognising a controller is a guess, so it
// never takes the built-in one from a cluster, and never gives it to a cluster that may have another.
func (r Reader) needsController(ctx context.Context, l *Loaded) (bool, error) {
	s := l.Cluster.Spec
	if s.CloudControllerManager == cluster.ControllerBuiltin {
		return true, nil
	}
	own, err := r.hasController(ctx, l.Cluster, l.Documents)
	if err != nil {
		return false, err
	}
	has, err := r.existing(ctx, l.Cluster.Metadata.Name)
	switch builtin := slices.ContainsFunc(has.Spec.Manifests, cluster.Manifest.IsBuiltin); {
	case err != nil && check.MayInstallController(s):
		if !own {
			l.Warnings.Add(controllerField, "is not set, and the store is unreachable; the worker decides whether to install the built-in one")
		}
		return false, undecidedError{err}
	case own && builtin:
		return false, input.Problems{{Field: controllerField, Reason: "is required, since the cluster has the built-in cloud controller manager and " +
			"the spec seems to install another; set builtin to keep the built-in one, or none to replace it"}}
	case err != nil || own:
		return false, err
	case builtin:
		return true, nil
	case has.Spec.CloudControllerManager == "" && check.MayInstallController(has.Spec):
		// If the recorded spec shows no controller either, the cluster has one that cannot be recognised.
		return r.hasController(ctx, has, nil)
	}
	if check.RunsUnknownSoftware(l.Cluster, l.Documents) {
		l.Warnings.Add(controllerField, "is not set, so Ichor installs its built-in cloud controller manager; "+
			"set none if a manifest, addon or patch installs one, or builtin to confirm")
	}
	return true, nil
}

// hasController reports whether a spec is seen to have a cloud controller manager. Documents that are not at hand are read from the
// store; those that it lacks are reported elsewhere.
func (r Reader) hasController(ctx context.Context, c cluster.Cluster, documents map[string][]byte) (bool, error) {
	bodies := map[string][]byte{}
	for _, s := range c.Sources() {
		if s.Chart || s.Pool || s.Role == cluster.RoleWorker {
			continue
		}
		body, ok := documents[s.Field]
		if !ok {
			var err error
			if body, err = r.storedOrNil(ctx, c.Metadata.Name, *s.Source); err != nil {
				return false, err
			}
		}
		if check.InstallsController(c.Spec.Cloud.Provider, body, !s.Manifest) {
			return true, nil
		}
		bodies[s.Field] = body
	}
	return check.NamesController(c.Spec, bodies), nil
}

// recordedController returns the built-in controller that a cluster has for a minor version of Kubernetes, or nil. The cluster keeps
// it, so that a newer Ichor changes nothing by itself.
func (r Reader) recordedController(ctx context.Context, name, minor string) ([]byte, error) {
	has, err := r.existing(ctx, name)
	for _, m := range has.Spec.Manifests {
		if m.BuiltinFor == minor {
			return r.storedOrNil(ctx, name, m.Source)
		}
	}
	return nil, err
}

// storedOrNil reads a stored document of a cluster. It is nil if the source is no reference to one, or the store lacks it.
func (r Reader) storedOrNil(ctx context.Context, name string, s cluster.Source) ([]byte, error) {
	if r.Stored == nil || s.Ref != cluster.BodyPrefix(name)+s.SHA256 {
		return nil, nil
	}
	body, err := r.Stored(ctx, s)
	if fault.Is(err, fault.NotFound, fault.Invalid) {
		return nil, nil
	}
	return body, err
}
