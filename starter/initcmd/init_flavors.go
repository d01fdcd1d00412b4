package initcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// roleSize is the smallest suitable machine for a role.
type roleSize struct {
	role             string
	vcpus, memoryMiB int
}

// The memory is what Talos recommends (package minimal); the CPUs are the minimum of its system requirements.
var (
	controlPlaneSize = roleSize{"control planes", 2, 4 << 10}
	workerNodeSize   = roleSize{"worker nodes", 1, 2 << 10}
)

// listedFlavors is how many flavors a question lists.
const listedFlavors = 10

// refuse says why a flavor does not suit the role; nil if it does.
func (r roleSize) refuse(f cloud.Flavor) error {
	switch {
	case f.GPUs > 0:
		return fmt.Errorf("%s has GPUs, which need a driver; choose another flavor, and add a node group for GPUs to the file", f.Name)
	case f.VCPUs < r.vcpus || f.MemoryMiB < r.memoryMiB:
		return fmt.Errorf("%s has %s, and %s need at least %s", f.Name, flavorSize(f), r.role, flavorSize(cloud.Flavor{VCPUs: r.vcpus, MemoryMiB: r.memoryMiB}))
	}
	return nil
}

func flavorSize(f cloud.Flavor) string {
	return fmt.Sprintf("%s, %g GiB", phrase.Count(f.VCPUs, "vCPU"), float64(f.MemoryMiB)/1024)
}

// zonesOf returns the zones of a flavor in which Ichor creates machines. A flavor that names none is in all.
func (s *setup) zonesOf(f cloud.Flavor) []string {
	switch {
	case len(f.Zones) > 0:
	case s.offer.Survey != nil:
		return s.offer.Survey.Zones
	default:
		return s.cloud.Zones
	}
	return slices.DeleteFunc(slices.Clone(f.Zones), func(zone string) bool { return s.cloud.RefuseZone(zone) != "" })
}

// zones returns the zones in which the account can have a control plane, sorted.
func (s *setup) zones() []string {
	var out []string
	for _, f := range s.offer.Flavors {
		if controlPlaneSize.refuse(f) == nil {
			out = append(out, s.zonesOf(f)...)
		}
	}
	return phrase.Distinct(out)
}

func (s *setup) flavorIn(zone, name string) (cloud.Flavor, bool) {
	for _, f := range s.offer.Flavors {
		if f.Name == name {
			return f, slices.Contains(s.zonesOf(f), zone)
		}
	}
	return cloud.Flavor{}, false
}

// suitable returns the flavors of the chosen zone that suit a role: the preferred and the suggested ones first, then by size.
func (s *setup) suitable(role roleSize) []cloud.Flavor {
	out := slices.DeleteFunc(slices.Clone(s.offer.Flavors), func(f cloud.Flavor) bool {
		return role.refuse(f) != nil || !slices.Contains(s.zonesOf(f), s.spec.Cloud.Zone)
	})
	rank := func(f cloud.Flavor) int {
		switch {
		case f.Name == s.cloud.Preferred:
			return 0
		case s.cloud.Suggested == nil || s.cloud.Suggested.MatchString(f.Name):
			return 1
		}
		return 2
	}
	slices.SortFunc(out, func(a, b cloud.Flavor) int {
		return cmp.Or(rank(a)-rank(b), a.MemoryMiB-b.MemoryMiB, a.VCPUs-b.VCPUs, cmp.Compare(a.Arch, b.Arch), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// askFlavor asks for the flavor of a role. Without a fallback the default is the first that is listed.
func (s *setup) askFlavor(ctx context.Context, flag string, role roleSize, fallback string, flavor *string) error {
	all := s.suitable(role) // not empty, by the choice of zones
	listed := all[:min(len(all), listedFlavors)]
	names := make([]string, len(listed))
	for i, f := range listed {
		names[i] = f.Name
	}
	if s.asks(flag) {
		s.readPrices(ctx, names...)
	}
	q := initQuestion{flag: flag, title: "Flavor of the " + role.role, fallback: cmp.Or(fallback, names[0])}
	if more := len(all) - len(listed); more > 0 {
		q.title += fmt.Sprintf(" (or the name of one of %d more)", more)
	}
	for _, f := range listed {
		detail := phrase.Printable(flavorSize(f) + ", " + f.Arch)
		if p := s.prices[f.Name]; p.Hourly > 0 {
			detail += fmt.Sprintf("\t%4.0f %s a month", p.Monthly(), phrase.Printable(p.Currency))
		}
		q.options = append(q.options, initOption{f.Name, detail})
	}
	q.accept = func(answer string) error {
		f, ok := s.flavorIn(s.spec.Cloud.Zone, answer)
		if !ok {
			return fmt.Errorf("the account has no flavor %q in %s; it has, for example, %s", answer, s.spec.Cloud.Zone, strings.Join(names, ", "))
		}
		*flavor = f.Name
		return role.refuse(f)
	}
	return s.ask(ctx, q)
}

// readPrices requests the prices of flavors that it has not requested before. A failure is reported once, and stops nothing.
func (s *setup) readPrices(ctx context.Context, flavors ...string) {
	flavors = slices.DeleteFunc(phrase.Distinct(slices.Clone(flavors)), func(name string) bool {
		_, requested := s.prices[name]
		return requested
	})
	if len(flavors) == 0 || s.noPrices || !s.offer.Priced {
		return
	}
	answer, err := s.worker(ctx, api.CheckAccountInput{Name: s.name, Spec: cluster.Spec{Cloud: s.spec.Cloud}, PricesOf: flavors})
	for _, name := range flavors {
		s.prices[name] = answer.Prices.Flavors[name]
	}
	why := answer.Prices.Error
	if err != nil {
		why = err.Error()
	}
	if s.noPrices = why != ""; s.noPrices && ctx.Err() == nil {
		fmt.Fprintf(s.out, "Prices are unavailable: %s\n", phrase.Printable(why))
	}
}
