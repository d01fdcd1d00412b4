package machineconfig

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/blang/semver/v4"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// Problem is something wrong with a field of the spec. Its message never holds
// the text of a patch.
type Problem struct {
	Field   string
	Message string
}

// PatchSet is the patches of one kind of node, in the order of application.
type PatchSet struct {
	Role  cluster.Role
	Group string // of workers
	// Machine is the name of a pool's machine whose own patches come last; empty for none.
	Machine string
	// Patches in order: all nodes, role, group.
	Patches []cluster.Patch

	// machines are those of pool that get these patches; none if a patch is not at hand.
	pool     cluster.Pool
	machines []cluster.PoolMachine
}

// ValidatePatches renders a config for each kind of node with throwaway keys and
// returns what is wrong with the patches, and with labels and versions as far as
// they go into a config. No problems: every real config will render. The error
// is for failures that are not the spec's.
func ValidatePatches(name string, spec cluster.Spec, sets []PatchSet) (validate.Review, error) {
	var out validate.Review
	contract := spec.Talos.Contract
	if contract == "" {
		c, err := talosversion.Contract(spec.Talos.Version)
		if err != nil {
			return refusedField("spec.talos.version", err)
		}
		contract = c
	}
	bundle, err := pki.NewBundle(contract, time.Unix(0, 0))
	if err != nil {
		return refusedField("spec.talos.contract", err)
	}
	networks := newNetworkCheck(sets)
	for _, set := range sets {
		found, err := tryRender(RenderRequest{
			Bundle: bundle, Cluster: cluster.Ref{Name: name}, Spec: spec, Pinned: cluster.Pinned{Contract: contract},
			Endpoint: "https://endpoint.invalid:6443", Role: set.Role, Group: set.Group, NodeName: cmp.Or(set.Machine, "check"), Patches: set.Patches,
		}, networks, set.machines)
		if err != nil {
			if found, err = refusedField("spec", err); err != nil {
				return out, err
			}
		}
		out.Add(found)
	}
	out.Add(networks.found)
	return out, nil
}

// refusedField makes a problem of an error of kind Invalid, at its own field if it has one.
func refusedField(field string, err error) (validate.Review, error) {
	if !fault.Is(err, fault.Invalid) {
		return validate.Review{}, err
	}
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Field != "" {
		field = f.Field
	}
	return validate.Review{Problems: input.Problems{{Field: field, Reason: strings.TrimPrefix(fault.MessageOf(err), field+": ")}}}, nil
}

// tryRender renders one kind of node. It goes on without each patch that is refused, so that all of them are named.
func tryRender(req RenderRequest, networks *networkCheck, machines []cluster.PoolMachine) (validate.Review, error) {
	var out validate.Review
	talos, err := req.talosVersion()
	if err != nil {
		return out, err
	}
	base, err := req.base()
	if err != nil {
		return out, err
	}
	contract, err := req.contract(talos)
	if err != nil {
		return out, err
	}
	id, err := req.identity(contract)
	if err != nil {
		return out, err
	}
	if req.Patches, err = req.patchesWithValues(); err != nil {
		return out, err
	}
	for {
		_, problem := assemble(base, req.Patches, id, talos)
		if problem == nil {
			break
		}
		out.Problems.Add(problem.Field, "%s", problem.Message)
		rest := slices.DeleteFunc(slices.Clone(req.Patches), func(p cluster.Patch) bool { return p.Field == problem.Field })
		if len(rest) == len(req.Patches) {
			return out, nil
		}
		req.Patches = rest
	}
	if len(out.Problems) == 0 { // a refused patch may be the one with the address
		networks.kind(req, base, talos, machines)
	}
	found, err := req.inspectPatches(base, talos)
	out.Add(found)
	return out, err
}

// wrongField is the error of a field of the spec.
func wrongField(op, field, format string, args ...any) error {
	f := fault.New(fault.Invalid, op, "%s: %s", field, fmt.Sprintf(format, args...))
	f.Field = field
	return f
}

// assemble applies patches and identity in order and validates the whole. A
// patch is blamed for an invalid result if the config was valid before it and
// never again after it.
func assemble(base config.Provider, patches []cluster.Patch, id identity, talos semver.Version) (config.Provider, *Problem) {
	cfg, meter := base, new(decode.ExpansionLimiter)
	stages := make([]config.Provider, 0, len(patches))
	for _, p := range patches {
		next, problem := applyPatch(cfg, p, talos, meter)
		if problem != nil {
			return nil, problem
		}
		if message := changesKine(base, next); message != "" {
			return nil, &Problem{Field: p.Field, Message: message}
		}
		cfg = next
		stages = append(stages, cfg)
	}
	complete := func(cfg config.Provider) (config.Provider, string) {
		whole, message := id.complete(cfg)
		if message == "" && !id.unchecked {
			message = cmp.Or(unsupportedImage(whole, base, talos), unknownField(cfg, base, talos))
		}
		return whole, message
	}
	whole, message := complete(cfg)
	if message == "" {
		return whole, nil
	}
	blame := Problem{Field: id.field, Message: message}
	for i := len(stages) - 1; i >= 0; i-- {
		_, was := complete(stages[i])
		if was == "" {
			break
		}
		blame = Problem{Field: patches[i].Field, Message: was}
	}
	if _, was := id.complete(base); was != "" {
		blame = Problem{Field: id.field, Message: was}
	}
	return nil, &blame
}

// complete applies the identity and validates; the message is empty when the
// result is a config that a node accepts.
func (id identity) complete(cfg config.Provider) (config.Provider, string) {
	whole, err := id.apply(cfg)
	if err != nil {
		return nil, Explain(err)
	}
	if id.unchecked {
		return whole, ""
	}
	return whole, validateIn(runtimeMode{metal: id.pool != nil}, whole)
}

// applyPatch merges a patch into a config. All patches of that config share the meter.
func applyPatch(cfg config.Provider, p cluster.Patch, talos semver.Version, meter *decode.ExpansionLimiter) (config.Provider, *Problem) {
	fail := func(format string, args ...any) *Problem {
		return &Problem{Field: p.Field, Message: fmt.Sprintf(format, args...)}
	}
	if trimmed := bytes.TrimSpace(p.Body); bytes.HasPrefix(trimmed, []byte("[")) || bytes.HasPrefix(trimmed, []byte("- ")) {
		return nil, fail("is a list; JSON patches cannot change configs of several documents, write a strategic merge patch")
	}
	if large := meter.Text(p.Body); large != nil {
		return nil, fail("in the document, %s", large)
	}
	patch, err := configloader.NewFromBytes(p.Body, configloader.WithAllowPatchDelete(), configloader.WithNoValidation())
	if errors.Is(err, configloader.ErrNoConfig) {
		return nil, fail("is empty")
	}
	if err != nil {
		return nil, fail("is not a config patch: %s", Explain(err))
	}
	for _, doc := range patch.Documents() {
		if _, deletes := doc.(configloader.Selector); !deletes && !talosversion.KindKnown(doc.Kind(), talos) {
			return nil, fail("document %s needs Talos v1.14, the cluster runs v%s", doc.Kind(), talos)
		}
	}
	out, err := configpatcher.StrategicMerge(cfg, configpatcher.NewStrategicMergePatch(patch))
	if err != nil {
		return nil, fail("cannot be applied: %s", Explain(err))
	}
	return out, nil
}

// runtimeMode is how nodes run: they boot an installed image, or on metal install one.
type runtimeMode struct{ metal bool }

func (m runtimeMode) String() string        { return map[bool]string{false: "cloud", true: "metal"}[m.metal] }
func (m runtimeMode) RequiresInstall() bool { return m.metal }
func (runtimeMode) InContainer() bool       { return false }

// Validate returns why a node would refuse a config, or nothing. It leaves out the versions of Kubernetes, which machinery would
// hold against its own version of Talos.
func Validate(cfg config.Provider) string { return validateIn(runtimeMode{}, cfg) }

func validateIn(mode runtimeMode, cfg config.Provider) string {
	if _, err := cfg.ValidateAsClient(mode, validation.WithLocal()); err != nil {
		return Explain(err)
	}
	return ""
}

const unknownKeys = "unknown keys found during decoding:"

var (
	countOfErrors = regexp.MustCompile(`\d+ errors? occurred:`)
	documentAt    = regexp.MustCompile(`(?:error decoding )?document \S*/.*? \(line (\d+)\)`)
	refusedFlag   = regexp.MustCompile(`(extra argument )"([\w-]+)"`)
	quoted        = regexp.MustCompile("\"(?:[^\"\\\\]|\\\\.)*\"|`[^`]*`|'[^']*'")
)

// Explain puts an error of machinery into one line that is safe to show.
// Machinery quotes what it does not like, and that may be a secret: quoted text
// and the values of unknown keys are left out.
//
// Vendor text: it only changes what is shown.
func Explain(err error) string { return ExplainText(err.Error()) }

// diffFollows is what Talos before 1.14 writes before it shows how two configs
// differ.
const diffFollows = "\ndiff:"

// ExplainText is Explain for the text of an error.
func ExplainText(text string) string {
	text, _, _ = strings.Cut(text, diffFollows)
	head, tail, unknown := strings.Cut(text, unknownKeys)
	text = countOfErrors.ReplaceAllString(head, "")
	var parts []string
	for line := range strings.Lines(text) {
		if line = strings.TrimPrefix(strings.TrimSpace(line), "* "); line != "" {
			parts = append(parts, line)
		}
	}
	text = strings.ReplaceAll(strings.Join(parts, "; "), ":; ", ": ")
	if strings.HasSuffix(text, "not registered") {
		text = documentAt.FindString(text) + ": Talos has no such kind of document"
	}
	text = documentAt.ReplaceAllString(quoted.ReplaceAllString(refusedFlag.ReplaceAllString(text, "$1$2"), "…"), "document at line $1")
	if unknown {
		text = strings.TrimSuffix(strings.TrimSpace(text), ":") + ": unknown fields " + strings.Join(keyPaths(tail), ", ")
	}
	return text
}

// keyPaths lists the leaf keys of a YAML document, without values.
func keyPaths(doc string) []string {
	var tree any
	if yaml.Unmarshal([]byte(doc), &tree) != nil {
		return []string{"(not shown)"}
	}
	var out []string
	var walk func(path string, node any)
	walk = func(path string, node any) {
		switch n := node.(type) {
		case map[string]any:
			for key, value := range n {
				walk(strings.TrimPrefix(path+"."+key, "."), value)
			}
			if len(n) > 0 {
				return
			}
		case []any:
			for _, value := range n {
				walk(path+"[]", value)
			}
			if len(n) > 0 {
				return
			}
		}
		if path != "" && !slices.Contains(out, path) {
			out = append(out, path)
		}
	}
	walk("", tree)
	slices.Sort(out)
	return out
}
