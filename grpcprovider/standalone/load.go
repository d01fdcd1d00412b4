package standalone

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// Store is the part of the encrypted store that is needed.
type Store interface {
	// PutBody stores a document of a cluster under its digest.
	PutBody(ctx context.Context, clusterName string, body secrets.Value) (ref, sha256 string, err error)
	// Record returns the record of a cluster that Ichor made; NotFound when
	// there is none.
	Record(ctx context.Context, name string) (cluster.Record, store.Revision, error)
	// GetObject fails with NotFound, and CreateObject with Conflict if the object exists.
	GetObject(ctx context.Context, key string) (secrets.Value, error)
	CreateObject(ctx context.Context, key string, v secrets.Value) error
	// List returns the keys that begin with a prefix.
	List(ctx context.Context, prefix string) ([]string, error)
}

// Setup is the result of a file. It has no secrets.
type Setup struct {
	Cluster cluster.Ref
	// Groups are in the order of the file.
	Groups []api.GroupInput
	// Prices per hour by flavor; nil when none are given.
	Prices map[string]float64
	// Notes are for the log.
	Notes []string
}

// Load reads and checks a file and its user data, stores the user data, and returns the inputs of the
// workflows. It is safe to repeat. Problems of the file are returned together, as input.Problems with
// lines. Other errors are faults: Conflict if Ichor created a cluster of this name, and those of the store.
func Load(ctx context.Context, path string, st Store) (Setup, error) {
	data, err := readFile(path, decode.MaxDocument)
	if err != nil {
		return Setup{}, fault.Wrap(fault.Invalid, "read the file of node groups", err)
	}
	f, pos, err := Decode(data)
	var wrong input.Problems
	if errors.As(err, &wrong) && len(pos) == 0 {
		return Setup{}, wrong // nothing was read
	}
	wrong = wrong.With(f.emptyNumbers(pos))
	s, problems := f.resolve()
	bodies := s.bodies(filepath.Dir(path), &problems)
	problems = pos.Locate(wrong.With(problems))
	if len(wrong) > 0 {
		problems = problems.ByLine()
	}
	if err := problems.Err(); err != nil {
		return Setup{}, err
	}
	if err := unclaimed(ctx, st, s.name); err != nil {
		return Setup{}, err
	}
	uid, err := identify(ctx, st, strings.TrimSpace(s.cloud+" "+s.region), s.credentials, s.name)
	if err != nil {
		return Setup{}, err
	}
	refs := make([]wire.UserData, len(bodies))
	for i, body := range bodies {
		ref, sum, err := st.PutBody(ctx, s.name, secrets.NewValue(body))
		if err != nil {
			return Setup{}, fmt.Errorf("store %s.userData: %w", s.groups[i].field, err)
		}
		refs[i] = wire.UserData{Ref: ref, SHA256: sum}
	}
	return s.setup(uid, refs), nil
}

// unclaimed refuses the name of a cluster that Ichor created: the two would share workflow ids, and
// deleting the cluster would delete the groups' user data.
func unclaimed(ctx context.Context, st Store, name string) error {
	rec, _, err := st.Record(ctx, name)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil
	case err != nil:
		return err
	case rec.Phase == cluster.PhaseDeleted:
		return nil
	case rec.Phase == cluster.PhaseReleased:
		return fault.New(fault.Conflict, "take cluster "+name, "%s", cluster.ReleasedText(name))
	}
	return fault.New(fault.Conflict, "take cluster "+name,
		"Ichor made a cluster of this name (uid %s); serve it with --cluster %s, or give this one another name", rec.Ref.UID, name)
}

// bodies reads the user data of all groups.
func (s settings) bodies(base string, p *input.Problems) [][]byte {
	out := make([][]byte, len(s.groups))
	known, _ := catalog.Named(s.cloud)
	most := known.UserDataMax // for uncompressed text: this user data is sent as it is
	for i, g := range s.groups {
		at := g.field + ".userData"
		if p.Has(at) {
			continue
		}
		body := []byte(g.userData)
		if name, ok := userDataFile(g.userData); ok {
			if !filepath.IsAbs(name) {
				name = filepath.Join(base, name)
			}
			var err error
			if body, err = readFile(name, decode.MaxDocument); err != nil {
				if !strings.HasPrefix(input.Trim(g.userData), "@") { // it may be a secret instead of a path, so it is not repeated
					err = errors.New(`write "@" and its path, relative to this file, or a whole machine config`)
				}
				p.Add(at, "names a file that cannot be read: %v", err)
				continue
			}
			// Neither Talos nor cloud-init reads text in the encodings of Windows. Other data,
			// such as a compressed config, stays as it is.
			if text, none := input.Text(body); none == nil {
				body = text
			}
		}
		switch {
		case strings.TrimSpace(string(body)) == "":
			p.Add(at, "is empty")
		case most > 0 && len(body) > most:
			p.Add(at, "has %d bytes, and %s takes %d", len(body), s.cloud, most)
		}
		out[i] = body
	}
	return out
}

// readFile reads a regular file of at most the given number of bytes.
func readFile(name string, most int64) ([]byte, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(f, most+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if int64(len(data)) > most {
		return nil, fmt.Errorf("%s has more than %d bytes", name, most)
	}
	return data, nil
}

func (s settings) setup(uid string, userData []wire.UserData) Setup {
	ref := cluster.Ref{Name: s.name, UID: uid}
	out := Setup{Cluster: ref, Prices: s.prices, Notes: s.notes}
	kube := wire.KubeTarget{Ref: ref}
	switch s.kubeconfig {
	case KubeconfigNone:
		kube.None = true
		out.Notes = append(out.Notes, "kubeconfig is none: a running machine counts as joined, no machine is replaced, and no Node object is deleted")
	case KubeconfigInCluster:
		kube.Kubeconfig = wire.InCluster
	default:
		kube.Kubeconfig = s.kubeconfig
	}
	for i, g := range s.groups {
		out.Groups = append(out.Groups, api.GroupInput{
			Cluster: ref, Group: g.Name, Role: cluster.RoleWorker,
			Cloud:  cluster.Cloud{Provider: s.cloud, Region: s.region, Zone: g.Zone, Credentials: s.credentials},
			Zone:   g.Zone,
			Flavor: g.Flavor, DiskGiB: g.DiskGiB, ImageID: g.Image,
			Subnets: g.subnets, Networks: g.Networks, Tags: sorted(g.Tags), Params: sorted(g.params),
			Spread: g.AntiAffinity == nil || *g.AntiAffinity,
			Target: g.Min, Min: g.Min, Max: g.Max,
			Alternatives: g.Alternatives, Autoscaling: g.Autoscaling,
			Standalone: &api.Standalone{
				Kube: kube, UserData: &userData[i], AdoptTag: g.adopt, AdoptAlso: g.also, Labels: sorted(g.Labels), Taints: g.Taints,
				Resources: g.Amounts(),
			},
		})
	}
	return out
}

func sorted(m map[string]string) []cluster.Tag {
	var out []cluster.Tag
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, cluster.Tag{Key: k, Value: m[k]})
	}
	return out
}
