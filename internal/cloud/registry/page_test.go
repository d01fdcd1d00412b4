package registry_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
)

//go:generate go test -run TestPageIsGenerated -update .

var update = flag.Bool("update", false, "write generated files")

const root = "../../.."

// column has the values of one cloud.
type column struct {
	limits     catalog.Cloud
	caps       cloud.Capabilities
	provider   cloud.Provider
	zone       string // of the examples
	controller string // image of the built-in cloud controller manager
	requests   *counter
}

// examples returns one spec of the examples for each cloud.
func examples(t *testing.T) map[string]cluster.Spec {
	t.Helper()
	out := map[string]cluster.Spec{}
	err := filepath.WalkDir(root+"/examples", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() != "demo.yaml" {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		c, _, err := decode.Cluster(data)
		if _, ok := out[c.Spec.Cloud.Provider]; err == nil && !ok {
			out[c.Spec.Cloud.Provider] = c.Spec
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

var controllerImage = regexp.MustCompile(`image: (\S*cloud-controller-manager\S*)`)

// realClouds leaves out pools, which have a page of their own.
func realClouds() []catalog.Cloud {
	return slices.DeleteFunc(catalog.Clouds(), func(k catalog.Cloud) bool { return k.Pool })
}

// columns opens an account of each cloud. Their requests go to a counter.
func columns(t *testing.T) []column {
	t.Helper()
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	requests := newCounter(t)
	accounts := requests.accounts(t)
	var out []column
	specs := examples(t)
	for _, k := range realClouds() {
		s, ok := specs[k.Name]
		if !ok {
			t.Fatalf("no demo.yaml among the examples is for %s", k.Name)
		}
		c := column{limits: k, zone: s.Cloud.Zone, requests: requests}
		s = s.WithDefaults(k.Defaults.Credentials, k.Defaults.CIDR)
		var err error
		if c.provider, _, err = accounts.Open(t.Context(), s.Cloud); err != nil {
			t.Fatal(err)
		}
		c.caps = c.provider.Capabilities()
		if _, err := c.provider.ListMachines(t.Context(), owner); err != nil { // a login is not counted later
			t.Fatal(err)
		}
		if found := controllerImage.FindSubmatch(k.Defaults.Controller.For(cluster.MinorOf(s.Kubernetes.Version))); found != nil {
			c.controller = string(found[1])
		}
		out = append(out, c)
	}
	return out
}

// anything resolves every reference.
type anything struct{}

func (anything) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte("a-token")), nil
}

// kinds returns the kinds of resources that a cluster gets, in the order of creation, and which of
// them exist once for each zone.
func (c column) kinds(t *testing.T, change func(*cloud.InfrastructureSpec)) string {
	t.Helper()
	infra, ok := c.provider.(cloud.Infrastructure)
	if !ok {
		return "none"
	}
	count := func(zones ...string) (order []string, n map[string]int) {
		s := cloud.InfrastructureSpec{
			Owner: owner, Zone: c.zone, Zones: zones, CIDR: "10.0.0.0/20", LoadBalancer: &cluster.LoadBalancer{},
		}
		change(&s)
		steps, err := infra.PlanInfrastructure(s)
		if err != nil {
			return nil, nil
		}
		n = map[string]int{}
		for _, step := range steps {
			if n[step.Kind]++; n[step.Kind] == 1 {
				order = append(order, step.Kind)
			}
		}
		return order, n
	}
	order, one := count(c.zone)
	if order == nil {
		t.Fatalf("%s plans nothing", c.limits.Name)
	}
	// The next zone by name. Clouds whose networks are in one zone ignore it.
	_, two := count(c.zone, c.zone[:len(c.zone)-1]+string(c.zone[len(c.zone)-1]+1))
	for i, kind := range order {
		order[i] = "`" + kind + "`"
		if two[kind] > one[kind] {
			order[i] += " (one per zone)"
		}
	}
	return strings.Join(order, ", ")
}

var owner = cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u1"}}

// ranges returns the prefixes of networks that both the validation and the provider accept.
func (c column) ranges() string {
	infra, ok := c.provider.(cloud.Infrastructure)
	if !ok {
		return "none"
	}
	var bits []int
	const shortest, longest = 8, 30
	for n := shortest; n <= longest; n++ {
		if lim := c.limits.NetworkBits; lim != [2]int{} && (n < lim[0] || n > lim[1]) {
			continue
		}
		cidr := netip.PrefixFrom(netip.MustParseAddr("10.0.0.0"), n).String()
		if _, err := infra.PlanInfrastructure(cloud.InfrastructureSpec{Owner: owner, Zone: c.zone, CIDR: cidr}); err == nil {
			bits = append(bits, n)
		}
	}
	if len(bits) == longest-shortest+1 {
		return "any that has room for the machines"
	}
	return fmt.Sprintf("/%d to /%d", bits[0], bits[len(bits)-1])
}

func (c column) placement(t *testing.T) string {
	t.Helper()
	infra, ok := c.provider.(cloud.Infrastructure)
	if !ok || c.caps.SpreadLimit == 0 {
		return "none"
	}
	s, err := infra.PlacementStep(owner, c.zone, 0)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("`%s` of at most %d machines", s.Kind, c.caps.SpreadLimit)
}

func TestPageIsGenerated(t *testing.T) {
	clouds := columns(t)
	fields := section{"Fields of machine configs that depend on the cloud", cloudFields(realClouds())}
	for file, want := range map[string][]byte{
		"docs/reference/clouds.md":   page(t, clouds, intro, sections),
		"docs/development/clouds.md": page(t, clouds, internalsIntro, slices.Concat(internals, []section{fields})),
	} {
		if *update {
			if err := os.WriteFile(filepath.Join(root, file), want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		have, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(string(want), string(have)); diff != "" {
			t.Errorf("%s is out of date; run: go generate ./internal/cloud/registry\n%s", file, diff)
		}
	}
}

// TestPageLeavesNothingOut checks that there is a row for every field.
func TestPageLeavesNothingOut(t *testing.T) {
	about := map[string]bool{"Name": true, "Specifics": true, "Fields": true} // headings and the last table
	about["Pool"], about["StartTimeout"] = true, true                         // of pools only
	for _, field := range []string{"Title", "Capabilities", "Defaults", "Environment", "AMD64", "ImageSchematic", "Issuer", "NVIDIA"} {
		about[field] = true // the guides and spec.md have what users need
	}
	for _, s := range slices.Concat(sections, internals) {
		for _, r := range s.rows {
			for _, field := range strings.Fields(r.about) {
				about[field] = true
			}
		}
	}
	for _, typ := range []reflect.Type{reflect.TypeFor[cloud.Capabilities](), reflect.TypeFor[catalog.Cloud](), reflect.TypeFor[catalog.Specifics]()} {
		for i := range typ.NumField() {
			if name := typ.Field(i).Name; !about[name] {
				t.Errorf("the page has no row about %s.%s", typ, name)
			}
		}
	}
}

func page(t *testing.T, clouds []column, head string, tables []section) []byte {
	t.Helper()
	var b bytes.Buffer
	b.WriteString(head)
	for _, s := range tables {
		fmt.Fprintf(&b, "\n## %s\n\n|", s.title)
		for _, c := range clouds {
			fmt.Fprintf(&b, " | [%[1]s](../guides/%[1]s.md)", c.limits.Name)
		}
		fmt.Fprintf(&b, " | What it means |\n|%s\n", strings.Repeat("---|", len(clouds)+2))
		for _, r := range s.rows {
			fmt.Fprintf(&b, "| %s", r.title)
			for _, c := range clouds {
				fmt.Fprintf(&b, " | %s", r.say(t, c))
			}
			fmt.Fprintf(&b, " | %s |\n", r.means)
		}
	}
	return b.Bytes()
}

// cloudFields returns the rows for the fields that depend on any of the clouds.
func cloudFields(clouds []catalog.Cloud) []row {
	var out []row
	for _, k := range clouds {
		for _, f := range k.Specifics.AllFields() {
			title := "`" + f.Field + "`"
			if slices.ContainsFunc(out, func(r row) bool { return r.title == title }) {
				continue
			}
			out = append(out, row{title: title, means: f.Why, say: func(_ *testing.T, c column) string {
				i := slices.IndexFunc(c.limits.Specifics.AllFields(), func(x catalog.SpecificField) bool { return x.Field == f.Field })
				if i < 0 {
					return "not cloud-specific"
				}
				if holds := c.limits.Specifics.AllFields()[i].Holds; holds != catalog.ValueWhole {
					return "contains the " + string(holds)
				}
				return "cloud-specific"
			}})
		}
	}
	return out
}

func words(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return "`" + strings.Join(list, "`, `") + "`"
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func gib(n int) string { return fmt.Sprintf("%d GiB", n) }

func kib(n int) string { return fmt.Sprintf("%d KiB", n>>10) }

// span formats a duration without trailing zeros.
func span(d time.Duration) string {
	s := strings.TrimSuffix(d.String(), "m0s")
	if s != d.String() {
		s += "m"
	}
	return "`" + s + "`"
}

var schemes = regexp.MustCompile(`([a-z]+):[\w/]`)

// references returns the schemes of references to secrets, from the error for an invalid one.
func references(chain bool) string {
	var out []string
	for _, m := range schemes.FindAllStringSubmatch(secrets.Ref("").Validate().Error(), -1) {
		if !slices.Contains(out, m[1]+":") {
			out = append(out, m[1]+":")
		}
	}
	if chain {
		out = append(out, "chain:", "chain:PROFILE")
	}
	return words(out)
}
