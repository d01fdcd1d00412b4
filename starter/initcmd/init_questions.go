package initcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/workflows/api"
)

// accountAsker runs the workflow CheckAccount.
type accountAsker func(context.Context, api.CheckAccountInput) (api.CheckAccountResult, error)

// setup is one run of ichor init. Each question fills in a part of the spec.
type setup struct {
	*interview
	name, file string
	worker     accountAsker
	getenv     func(string) string
	hardware   machinecmd.HardwareReader
	// interfaces returns the addresses of this machine.
	interfaces func() ([]net.Addr, error)
	// testedTalos are the minor versions that have run on real nodes.
	testedTalos []string

	cloud catalog.Cloud
	offer api.Offer
	spec  cluster.Spec
	// pool is nil for a cloud.
	pool *poolSetup
	// prices has the flavors whose price was requested; it is zero if there is none. noPrices is set once the price list has failed.
	prices   map[string]cloud.Price
	noPrices bool
}

func newSetup(name string, v *interview, worker accountAsker, getenv func(string) string) *setup {
	return &setup{
		interview: v, name: name, file: name + ".yaml", worker: worker, getenv: getenv, prices: map[string]cloud.Price{}, testedTalos: catalog.TestedTalos(),
		spec: cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "general"}}}, interfaces: net.InterfaceAddrs,
	}
}

func (s *setup) questions(ctx context.Context) error {
	if err := s.askCloud(ctx); err != nil {
		return err
	}
	shared := []func(context.Context) error{s.askZone, s.askControlPlanes, s.askNodes, s.askVersions, s.askAdmins, s.askAddons}
	unused, steps := slices.Concat(poolFlags, surveyFlags), slices.Insert(slices.Clone(shared), 0, s.askCredentials, s.askRegion, s.readOffer)
	switch {
	case s.cloud.Pool:
		s.pool = &poolSetup{setup: s}
		unused, steps = cloudFlags, s.pool.steps()
	case s.needsSurvey():
		unused, steps = poolFlags, append(surveySetup{s}.steps(), shared...)
	}
	if err := s.refuseFlags(unused); err != nil {
		return err
	}
	if _, given := s.given(shareFlag); given {
		if err := askSharing(ctx, s, ""); err != nil {
			return err
		}
	}
	for _, step := range append(steps, s.askOpenEndpoint, s.askDatastore) {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// problemOf returns the first problem that validation finds in a field of the unfinished spec.
func (s *setup) problemOf(field string) error {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: s.name}, Spec: s.spec}
	found := check.Review(c, check.Options{})
	for _, p := range slices.Concat(found.Problems, found.ProblemsIfNew) {
		if strings.HasPrefix(p.Field, field) {
			return errors.New(p.Reason)
		}
	}
	return nil
}

func (s *setup) askCloud(ctx context.Context) error {
	var names []string
	for _, k := range catalog.Clouds() {
		names = append(names, k.Name)
	}
	choices := strings.Join(names[:len(names)-1], ", ") + " or " + names[len(names)-1]
	return s.ask(ctx, initQuestion{
		flag: "cloud", title: "Cloud provider", options: initOptions(names), hint: choices,
		accept: func(answer string) error {
			k, ok := catalog.Named(strings.ToLower(answer))
			if !ok {
				return errors.New("must be " + choices)
			}
			s.cloud, s.spec.Cloud.Provider, s.spec.Talos.Extensions = k, k.Name, k.ImageExtensions
			return nil
		},
	})
}

const shareFlag = "share-credentials"

// askSharing takes the flag, or asks a person when the check of the account has found a reason to.
func askSharing(ctx context.Context, s *setup, reason string) error {
	return s.ask(ctx, initQuestion{
		flag: shareFlag, fallback: "no", optional: true,
		title: cluster.ShareField + " " + phrase.Printable(reason) + ".\nShare the credentials? Enter yes or no",
		accept: func(answer string) error {
			if s.spec.Cloud.ShareCredentials = answer == "yes"; answer != "yes" && answer != "no" {
				return errors.New("must be yes or no")
			}
			return nil
		},
	})
}

func (s *setup) askCredentials(ctx context.Context) error {
	forms := "env:VARIABLE or file:/PATH"
	if s.cloud.Chain {
		forms = "chain: for the " + s.cloud.Title + " SDK's default chain, chain:PROFILE, " + forms
	}
	return s.ask(ctx, initQuestion{
		flag: "credentials", title: "Where does the worker find the credentials? Enter a reference, not the secret:\n" + forms,
		fallback: s.cloud.Defaults.Credentials, hint: forms,
		accept: func(answer string) error {
			s.spec.Cloud.Credentials = answer
			return s.problemOf("spec.cloud.credentials")
		},
	})
}

// askRegion sets a provisional zone, by which the worker opens the account.
func (s *setup) askRegion(ctx context.Context) error {
	k := s.cloud
	zone, hasZone := s.given("zone")
	_, hasRegion := s.given("region")
	switch why := k.RefuseZone(zone); {
	case hasZone && why != "":
		return cli.UsageError{Err: errors.New("--zone: " + why)}
	case !k.Regional && hasRegion:
		return cli.UsageError{Err: fmt.Errorf("--region is not used on %s; give --zone", k.Name)}
	case !k.Regional || hasZone && !hasRegion:
		s.spec.Cloud.Zone = cmp.Or(zone, k.Zone)
		return nil
	}
	example, region := k.RegionOf(k.Zone), ""
	for _, name := range k.Environment.Region {
		region = cmp.Or(region, s.getenv(name))
	}
	return s.ask(ctx, initQuestion{
		flag: "region", title: "Region, for example " + example, hint: "a region such as " + example,
		fallback: region,
		accept: func(answer string) error {
			if k.RegionOf(answer) != answer {
				return errors.New("must be a region such as " + example)
			}
			s.spec.Cloud.Zone = answer + strings.TrimPrefix(k.Zone, example)
			return nil
		},
	})
}

const opOffer = "list what the cloud account offers"

func (s *setup) readOffer(ctx context.Context) error {
	if err := s.requestOffer(ctx); err != nil {
		return err
	}
	return s.checkOffer()
}

func (s *setup) requestOffer(ctx context.Context) error {
	if s.interactive {
		fmt.Fprintln(s.out, "\nReading the account's zones and flavors…")
	}
	answer, err := s.worker(ctx, api.CheckAccountInput{Name: s.name, Spec: cluster.Spec{Cloud: s.spec.Cloud}, Offer: true})
	switch {
	case report.KindOf(err) == fault.Unauthorized:
		return fmt.Errorf("%w\n%s", err, phrase.Sentence(string(plancmd.CredentialsRemedy(s.spec.Cloud.Credentials))))
	case err != nil:
		return err
	case answer.Offer == nil || s.needsSurvey() && answer.Offer.Survey == nil:
		return fault.New(fault.Unavailable, opOffer, "the worker is older than this command; upgrade ichor-worker")
	}
	s.offer = *answer.Offer
	return nil
}

func (s *setup) checkOffer() error {
	switch {
	case len(s.zones()) == 0:
		return fault.New(fault.Unavailable, opOffer, "the cloud lists no flavor that is suitable for a control plane")
	case len(s.talosVersions()) == 0:
		return fault.New(fault.Unavailable, opOffer, "the Image Factory lists no Talos version that this Ichor supports")
	}
	return nil
}

func (s *setup) askZone(ctx context.Context) error {
	zones := s.zones()
	if s.needsSurvey() && len(zones) == 1 {
		return s.choose(ctx, "zone", "Zone", zones, &s.spec.Cloud.Zone)
	}
	return s.ask(ctx, initQuestion{
		flag: "zone", title: "Zone", options: initOptions(zones), fallback: zones[0],
		accept: func(answer string) error {
			if !slices.Contains(zones, answer) {
				return fmt.Errorf("the account has no zone %q; it has %s", answer, strings.Join(zones, ", "))
			}
			s.spec.Cloud.Zone = answer
			return nil
		},
	})
}

func (s *setup) askControlPlanes(ctx context.Context) error {
	planes := &s.spec.ControlPlane
	err := s.ask(ctx, initQuestion{
		flag: "control-planes", title: "Number of control planes: 1, or 3 or 5 for high availability", fallback: "1",
		accept: func(answer string) (err error) {
			if planes.Replicas, err = strconv.Atoi(answer); err != nil {
				return errors.New("must be 1, 3 or 5")
			}
			return s.problemOf("spec.controlPlane.replicas")
		},
	})
	if err == nil {
		err = s.askFlavor(ctx, "control-plane-flavor", controlPlaneSize, "", &planes.Flavor)
	}
	if err != nil || planes.Replicas == 1 || s.cloud.ZonalNetworks {
		return err
	}
	// With three zones etcd keeps its quorum when one fails. With two it may not.
	zones := []string{s.spec.Cloud.Zone}
	for _, zone := range s.zones() {
		if _, ok := s.flavorIn(zone, planes.Flavor); ok && zone != zones[0] {
			zones = append(zones, zone)
		}
	}
	if len(zones) >= 3 {
		planes.Zones = zones[:3]
	}
	return nil
}

func (s *setup) askNodes(ctx context.Context) error {
	g := &s.spec.NodeGroups[0]
	err := s.ask(ctx, initQuestion{
		flag: "nodes", title: "Number of worker nodes", fallback: "1",
		accept: func(answer string) error {
			n, err := strconv.Atoi(answer)
			if err != nil || n < 1 || n > validate.MaxGroupSize {
				return fmt.Errorf("must be a number from 1 to %d", validate.MaxGroupSize)
			}
			g.Min, g.Max = n, n
			return nil
		},
	})
	if err != nil {
		return err
	}
	return s.askFlavor(ctx, "node-flavor", workerNodeSize, s.spec.ControlPlane.Flavor, &g.Flavor)
}

// talosVersions returns the newest release of each minor that a spec may have. The rules also have older ones, for upgrades.
func (s *setup) talosVersions() []string {
	return slices.DeleteFunc(s.offer.Versions.NewestTalos(), func(version string) bool {
		probe := cluster.Cluster{Spec: cluster.Spec{Talos: cluster.Talos{Version: version}}}
		return check.Spec(probe, check.Options{}).Has("spec.talos.version")
	})
}

// askVersions takes a minor, such as 1.13, for its newest release.
func (s *setup) askVersions(ctx context.Context) error {
	rules := s.offer.Versions
	complete := func(answer string, offered []string) string {
		answer = "v" + strings.TrimPrefix(answer, "v")
		if i := slices.IndexFunc(offered, func(v string) bool { return cluster.MinorOf(v) == answer }); i >= 0 {
			return offered[i]
		}
		return answer
	}
	talos := s.talosVersions()
	options, proposed := initOptions(talos), cmp.Or(talos...)
	for i, version := range slices.Backward(talos) {
		if plancmd.IsTested(version, s.testedTalos) {
			proposed = version
		} else {
			options[i].detail = plancmd.UntestedTalos
		}
	}
	err := s.ask(ctx, initQuestion{
		flag: "talos", title: "Talos version", options: options, fallback: proposed,
		hint: "a version that this Ichor supports, since the machines run " + phrase.Printable(strings.Join(rules.TalosReleases, ", ")),
		accept: func(answer string) error {
			s.spec.Talos.Version = complete(answer, talos)
			err := s.problemOf("spec.talos.version")
			if err == nil && s.pool == nil && !slices.Contains(rules.TalosReleases, s.spec.Talos.Version) {
				return fmt.Errorf("the Image Factory has no release %s; the newest are %s", s.spec.Talos.Version, strings.Join(talos, ", "))
			}
			return err
		},
	})
	if err != nil {
		return err
	}
	kubernetes := rules.KubernetesFor(s.spec.Talos.Version)
	q := initQuestion{
		flag: "kubernetes", title: "Kubernetes version", options: initOptions(kubernetes), hint: "a version that Talos " + s.spec.Talos.Version + " supports",
		accept: func(answer string) error {
			s.spec.Kubernetes.Version = complete(answer, kubernetes)
			return s.problemOf("spec.kubernetes.version")
		},
	}
	if len(kubernetes) > 0 {
		q.fallback = kubernetes[0]
	}
	return s.ask(ctx, q)
}

// noAddons is the answer for a cluster without addons.
const noAddons = "none"

func (s *setup) askAddons(ctx context.Context) error {
	presets := preset.All()
	maps.DeleteFunc(presets, func(_ string, p preset.Preset) bool {
		return len(p.Clouds) > 0 && !slices.Contains(p.Clouds, s.cloud.Name) || p.Objects != "" // that needs addresses
	})
	names := slices.Sorted(maps.Keys(presets))
	options := initOptions(names)
	for i, name := range names {
		options[i].detail = presets[name].Summary
	}
	var add func(name string)
	add = func(name string) { // after the presets that it needs, since addons are installed in order
		if !slices.ContainsFunc(s.spec.Addons, func(a cluster.Addon) bool { return a.Preset == name }) {
			for _, other := range presets[name].WithOn(s.cloud.Name) {
				add(other)
			}
			s.spec.Addons = append(s.spec.Addons, cluster.Addon{Preset: name})
		}
	}
	return s.ask(ctx, initQuestion{
		flag: "addons", title: "Addons, separated by commas", options: options, fallback: noAddons, hint: "names of presets, or " + noAddons,
		accept: func(answer string) error {
			if s.spec.Addons = nil; answer == noAddons {
				return nil
			}
			chosen := cli.AnswerWords(answer)
			for _, name := range chosen {
				if _, ok := presets[name]; !ok {
					return fmt.Errorf("there is no preset %q for %s; choose from %s", name, s.cloud.Name, strings.Join(names, ", "))
				}
			}
			// A permanent addon is the CNI, without which the pods of the others do not start.
			for _, name := range slices.Concat(slices.DeleteFunc(slices.Clone(chosen), func(n string) bool { return !presets[n].Addon.Permanent }), chosen) {
				add(name)
			}
			return nil
		},
	})
}
