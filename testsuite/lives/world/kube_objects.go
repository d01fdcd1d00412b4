package world

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// manifestObject is an object of a manifest with its values by path.
type manifestObject struct {
	live.ObjectChange
	fields map[string]string
}

func decode(name string, manifests ...[]byte) (out []manifestObject, err error) {
	all, err := kube.Decode(name, bytes.Join(manifests, []byte("\n---\n")))
	for _, u := range all {
		name := live.ObjectChange{APIVersion: u.GetAPIVersion(), Kind: u.GetKind(), Namespace: u.GetNamespace(), Name: u.GetName()}
		o := manifestObject{name, map[string]string{}}
		flatten("", u.Object, o.fields)
		out = append(out, o)
	}
	return out, err
}

func flatten(path string, value any, to map[string]string) {
	fields, ok := value.(map[string]any)
	if !ok {
		to[path] = fmt.Sprint(value)
	}
	for key, v := range fields {
		flatten(strings.TrimPrefix(path+"."+key, "."), v, to)
	}
}

// apply replaces objects. Secrets are merged, since their keys have different managers.
func (s *kubeState) apply(name string, manifest []byte, dry bool) (out []live.ObjectChange, err error) {
	objects, err := decode(name, manifest)
	for _, o := range objects {
		if strings.Contains(fmt.Sprint(o.fields), Broken) {
			return out, fault.New(fault.Invalid, "apply manifest "+name, "%s is refused by an admission webhook", o)
		}
		has, want := s.objects[o.String()], map[string]string{}
		if o.Kind == "Secret" {
			maps.Copy(want, has)
		}
		maps.Copy(want, o.fields)
		switch {
		case has == nil:
			o.Change = live.ChangeCreated
		case maps.Equal(has, want):
			o.Change = live.ChangeUnchanged
		default:
			paths := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(has)), maps.Keys(want)))))
			o.Change, o.Fields = live.ChangeChanged, slices.DeleteFunc(paths, func(p string) bool { return has[p] == want[p] })
		}
		if out = append(out, o.ObjectChange); !dry {
			s.objects[o.String()] = want
		}
	}
	return out, err
}

func (k kubeAPI) apply(ctx context.Context, name string, manifest []byte, dry bool) (out []live.ObjectChange, err error) {
	by := k.write
	if dry {
		by = k.read
	}
	err = by(ctx, func(s *kubeState) (err error) {
		if out, err = s.apply(name, manifest, dry); !dry && k.w.faults[ClientOverwrites] {
			s.overwrite(out)
		}
		return err
	})
	return out, err
}

func (k kubeAPI) Apply(ctx context.Context, name string, manifest []byte) error {
	_, err := k.apply(ctx, name, manifest, false)
	return err
}

func (k kubeAPI) DiffManifests(ctx context.Context, name string, manifest []byte) ([]live.ObjectChange, error) {
	return k.apply(ctx, name, manifest, true)
}

func (k kubeAPI) Bootstrap(ctx context.Context, manifest []byte, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
	return k.apply(ctx, "of Talos", manifest, opts.DryRun)
}

func (k kubeAPI) EnsureSecret(ctx context.Context, namespace, name, key string, value secrets.Value) error {
	return k.Apply(ctx, "secrets", fmt.Appendf(nil, "apiVersion: v1\nkind: Secret\nmetadata: {namespace: %q, name: %q}\ndata: {%q: %q}\n",
		namespace, name, key, base64.StdEncoding.EncodeToString(value.Reveal())))
}

func (k kubeAPI) EnsureCredentials(ctx context.Context, namespace, name, key string, value secrets.Value) ([]live.WorkloadRef, error) {
	return nil, k.EnsureSecret(ctx, namespace, name, key, value)
}

// dropped returns the objects of former manifests that the current ones lack, each once.
func dropped(former, current [][]byte) (out []manifestObject, err error) {
	kept, err := decode("of the spec", current...)
	if err != nil {
		return nil, err
	}
	had, err := decode("of an earlier spec", former...)
	for _, o := range had {
		if !slices.ContainsFunc(slices.Concat(kept, out), func(k manifestObject) bool { return k.String() == o.String() }) {
			out = append(out, o)
		}
	}
	return out, err
}

func (kubeAPI) Covers(former []byte, current [][]byte) bool {
	left, err := dropped([][]byte{former}, current)
	return err == nil && len(left) == 0
}

func (k kubeAPI) Prune(ctx context.Context, former, current [][]byte) (out []live.ObjectChange, err error) {
	err = k.write(ctx, func(s *kubeState) error {
		left, err := dropped(former, current)
		for _, o := range left {
			switch {
			case s.objects[o.String()] == nil:
				o.Change = live.ChangeAbsent
			case cluster.IsKeptKind(o.Kind):
				o.Change, o.Why = live.ChangeLeft, "it may hold data"
			case s.objects[o.String()]["metadata.finalizers"] != "": // no controller removes one
				o.Change, o.Why = live.ChangeTerminating, kube.WhyTerminating
			default:
				o.Change = live.ChangeDeleted
				k.note(ctx, Pruned, o.String())
				delete(s.objects, o.String())
			}
			out = append(out, o.ObjectChange)
		}
		return err
	})
	return out, err
}

// ClientOverwrites gives each ConfigMap other data as soon as it is applied.
const ClientOverwrites Fault = "another client overwrites ConfigMaps"

func (s *kubeState) overwrite(applied []live.ObjectChange) {
	for _, o := range applied {
		fields := s.objects[o.String()]
		for path := range fields {
			if o.Kind == "ConfigMap" && strings.Contains(path, "data.") && !strings.Contains(path, "metadata.") {
				fields[path] = "of another client"
			}
		}
	}
}
