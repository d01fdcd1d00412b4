package lives

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	swapPatch   = `machine: {sysctls: {vm.swappiness: "17"}}`
	swapPatches = "[{inline: '" + swapPatch + "'}]"
	otherConfig = "another machine config"
	ownImage    = "ami-0123456789abcdef0"
)

func fieldCases() []fieldCase {
	return slices.Concat(
		machineCases("controlPlane.", planes), machineCases("nodeGroups[].", general), systemCases("talos.", ""), systemCases("nodeGroups[].", general),
		planeCases(), groupCases(), nodeCases(), objectCases(), behaviourCases(),
	)
}

// onAll wants machines in a group, which are all ready and meet a condition.
func onAll(group string, is func(*initial, world.Machine) bool) func(*initial) bool {
	return func(s *initial) bool {
		all := s.of(group)
		return len(all) > 0 && !slices.ContainsFunc(all, func(m world.Machine) bool { return !m.Ready || !is(s, m) })
	}
}

func inConfigs(group, text string) func(*initial) bool {
	return onAll(group, func(_ *initial, m world.Machine) bool {
		return strings.Contains(m.Config, text) && strings.Contains(m.NextConfig, text)
	})
}

func inObjects(text string) func(*initial) bool {
	return func(s *initial) bool { return strings.Contains(fmt.Sprint(s.world.Objects(demo)), text) }
}

func hasSize(group string, n int) func(*initial) bool {
	return onAll(group, func(s *initial, m world.Machine) bool { return len(s.of(group)) == n && s.serves(m) })
}

// serves reports whether a control plane is in etcd and behind the endpoint.
func (s *initial) serves(m world.Machine) bool {
	return !m.ControlPlane || m.EtcdMember && (s.cloud == initPool || slices.Contains(s.world.EndpointMembers(m.Cluster), m.ID))
}

// machineCases are those of both kinds of groups. The flavor and zone of a pool's machine are labels in its file, which nothing else can change.
func machineCases(prefix, group string) []fieldCase {
	moved := onAll(group, func(s *initial, m world.Machine) bool { return m.Zone == s.cloud.zone && s.serves(m) })
	return []fieldCase{
		{
			field: prefix + "flavor", to: "FLAVOR", undo: world.InCloud, drift: "its machine is a", blind: "machines",
			has: onAll(group, func(s *initial, m world.Machine) bool { return m.Flavor == s.cloud.flavor && s.serves(m) }),
		},
		{
			field: prefix + "diskGiB", to: "80", refused: "machines", undo: world.InCloud, drift: "50 GiB instead of 80", quick: "aws",
			has: onAll(group, func(_ *initial, m world.Machine) bool { return m.DiskGiB == 80 }),
		},
		{field: prefix + "zone", to: "ZONE", refused: "cloudscale", has: moved, undo: world.InCloud, drift: "is in the zone", blind: "machines"},
		{field: prefix + "zones", to: "[ZONE]", refused: "cloudscale", has: moved, undo: world.InCloud, drift: "is in the zone", blind: "machines"},
		{
			field: prefix + "antiAffinity", to: "false", undo: world.InCloud, drift: "is in a placement group", refused: "machines",
			has: onAll(group, func(_ *initial, m world.Machine) bool { return !m.Placed }),
		},
		{
			field: prefix + "labels", to: "{example.com/tier: gold}", undo: world.InNodeObject, drift: "lacks the label",
			has: onAll(group, func(s *initial, m world.Machine) bool {
				return s.world.NodeObjects(demo)[m.Name].Labels["example.com/tier"] == "gold"
			}),
		},
		{field: prefix + "patches", to: swapPatches, has: inConfigs(group, "vm.swappiness"), undo: world.InConfig, drift: otherConfig},
		{field: prefix + "tags", to: "{team: shop}", refused: "machines", acts: func(s *initial) bool {
			s.set(prefix + "diskGiB: 80")
			s.exits(0, applyInitial)
			return strings.Contains(s.of(group)[0].Tags, "shop")
		}},
	}
}

func systemCases(prefix, group string) []fieldCase {
	register := func(s *initial) {
		id, err := s.world.Factory().EnsureSchematic(s.t.Context(), []string{"siderolabs/zfs"})
		s.must(err)
		s.values = append(s.values, "SCHEMATIC", id)
	}
	has := onAll(group, func(s *initial, m world.Machine) bool { return slices.Contains(s.values, m.Schematic) })
	return []fieldCase{
		{field: prefix + "extensions", to: "[siderolabs/zfs]", prepare: register, has: has, undo: world.InSystem, drift: "schematic"},
		{
			field: prefix + "schematic", to: "SCHEMATIC", also: prefix + "extensions: null", prepare: register, has: has,
			undo: world.InSystem, drift: "schematic",
		},
	}
}

// planeZones returns the last letters of the zones of control planes, sorted.
func (s *initial) planeZones() string {
	var out []byte
	for _, m := range s.of(planes) {
		out = append(out, m.Zone[len(m.Zone)-1])
	}
	slices.Sort(out)
	return string(out)
}

func planeCases() []fieldCase {
	const three = "controlPlane.replicas: 3"
	return []fieldCase{
		{field: "controlPlane.replicas", to: "3", has: hasSize(planes, 3), undo: world.InNumber, drift: "its machine was deleted", blind: "machines"},
		{field: "controlPlane.replicas", from: three, to: "1", also: "controlPlane.flavor: FLAVOR", has: hasSize(planes, 1)},
		{
			field: "controlPlane.zones", from: three, to: "[HOME, ZONE, eu-central-1c]", only: "aws", undo: world.InCloud, drift: "is not spread evenly",
			has: func(s *initial) bool { return s.planeZones() == "abc" && hasSize(planes, 3)(s) },
		},
		{field: "controlPlane.repair", from: three, to: "auto", acts: func(s *initial) bool { return s.repairs(planes) }},
	}
}

// repairs lets a machine hang, and reports whether its group is whole again within an hour.
func (s *initial) repairs(group string) bool {
	all := s.of(group)
	s.world.Kill(all[len(all)-1].Name)
	time.Sleep(time.Hour)
	return len(slices.DeleteFunc(s.of(group), func(m world.Machine) bool { return !m.Ready })) == len(all)
}

func groupCases() []fieldCase {
	const prefix = "nodeGroups[]."
	tainted := onAll(general, func(s *initial, m world.Machine) bool {
		return strings.Contains(fmt.Sprint(s.world.NodeObjects(demo)[m.Name].Taints), "gold")
	})
	return []fieldCase{
		{
			field: "nodeGroups", to: "[{name: db, flavor: FLAVOR, min: 1, max: 1}]", from: "nodeGroups: null", has: hasSize("db", 1),
			undo: world.InNumber, drift: "its machine was deleted", blind: "machines",
		},
		{
			field: prefix + "min", from: prefix + "max: 2", to: "2", has: hasSize(general, 2),
			undo: world.InNumber, drift: "its machine was deleted", blind: "machines",
		},
		// A machine that others add is no member of the group.
		{field: prefix + "max", from: prefix + "max: 2\n" + prefix + "count: 2", to: "1", also: prefix + "count: null", has: hasSize(general, 1), blind: "all"},
		{
			field: prefix + "image", to: ownImage, refused: "machines", undo: world.InCloud, drift: "has the image",
			prepare: func(s *initial) { s.world.CopyImage(ownImage) },
			has:     onAll(general, func(_ *initial, m world.Machine) bool { return m.Image == ownImage }),
		},
		{
			field: prefix + "image", to: "null", only: "cloudscale aws",
			prepare: func(s *initial) {
				s.world.CopyImage(ownImage)
				s.set(prefix + "image: " + ownImage)
				s.exits(0, applyInitial)
			},
			has: onAll(general, func(_ *initial, m world.Machine) bool { return m.Image != ownImage }),
		},
		{
			field: prefix + "networks", from: prefix + "networks: [storage]", to: "null", only: "cloudscale",
			has: onAll(general, func(_ *initial, m world.Machine) bool { return m.Networks == "" }),
		},
		{
			field: prefix + "networks", to: "[storage]", refused: "aws machines", undo: world.InCloud, drift: "is not in the network storage", quick: "aws",
			has: onAll(general, func(_ *initial, m world.Machine) bool { return m.Networks == "storage" }),
		},
		{
			field: prefix + "spot", to: "true", refused: "cloudscale machines", undo: world.InCloud, drift: "is not a spot instance",
			has: onAll(general, func(_ *initial, m world.Machine) bool { return m.Spot }),
		},
		{field: prefix + "taints", to: "[{key: gold, effect: PreferNoSchedule}]", has: tainted, undo: world.InNodeObject, drift: "lacks the taint"},
		{field: prefix + "taints", to: "[{key: gold, effect: NoSchedule}]", has: tainted},
		{
			field: prefix + "alternatives", to: "null", undo: world.InCloud, drift: "its machine is a", blind: "machines",
			prepare: func(s *initial) { // the machine becomes that of an alternative
				old := s.of(general)[0]
				s.set(prefix + "alternatives: [{flavor: FLAVOR}]")
				s.exits(0, applyInitial)
				s.sellOut(old.Flavor)
				s.exits(0, "replace demo "+old.Name)
				s.sellOut("")
			},
			has: onAll(general, func(s *initial, m world.Machine) bool { return m.Flavor != s.cloud.flavor }),
		},
	}
}

func nodeCases() []fieldCase {
	const (
		older  = "--talos v1.13.5 --kubernetes v1.35.2"
		kine   = "--kine-url " + movingURL + " --kine-image registry.example.com/ichor-kine:v1"
		office = "203.0.113.0/24"
		admins = "[127.0.0.0/8, " + office + "]"
	)
	return []fieldCase{
		{
			field: "talos.version", flags: older, to: newerTalos, undo: world.InSystem, drift: "Talos v1.13.5 instead of",
			has: onAll("", func(_ *initial, m world.Machine) bool { return m.Talos == newerTalos }),
		},
		{
			field: "kubernetes.version", flags: older, to: "v1.36.3", undo: world.InConfig, drift: "v1.35.2 instead of",
			has: onAll("", func(_ *initial, m world.Machine) bool {
				return m.Kubelet == "v1.36.3" && (!m.ControlPlane || m.APIServer == m.Kubelet)
			}),
		},
		{field: "talos.patches", to: swapPatches, has: inConfigs("", "vm.swappiness"), undo: world.InConfig, drift: otherConfig, quick: "machines"},
		{
			field: "network.podMetadata", to: "allow", refused: "machines", undo: world.InConfig, drift: otherConfig, quick: "cloudscale",
			has: onAll("", func(_ *initial, m world.Machine) bool {
				return !strings.Contains(m.Config+m.NextConfig, "169.254.169.254")
			}),
		},
		{field: "controlPlane.namespaces", to: "all", quick: "aws", has: func(s *initial) bool { return !s.world.ReservesControlPlanes() }},
		{
			field: "iam.roles", to: "serviceAccounts", fromOnAWS: "iam.roles: shared", refused: "cloudscale machines", undo: world.InConfig, drift: otherConfig,
			has: onAll(planes, func(_ *initial, m world.Machine) bool {
				return world.Signs(m.Config) != "" && m.Role != world.SharedRole
			}),
		},
		{field: "iam.nodePolicies", to: "[" + ownPolicy + "]", refused: "cloudscale machines", has: hasPolicy("demo/worker", ownPolicy)},
		{
			field: "iam.serviceAccounts", to: "[{namespace: shop, name: web, policies: [" + ownPolicy + "]}]", refused: "cloudscale machines",
			has: hasPolicy("demo/shop/web", ownPolicy),
		},
		{field: "network.adminCIDRs", to: admins, has: inConfigs("", office), undo: world.InConfig, drift: otherConfig},
		{
			field: "network.adminCIDRs", to: admins, only: "cloudscale", undo: world.InListener, drift: "does not admit",
			has: func(s *initial) bool { return s.world.Admits(office) },
		},
		{
			field: "cloud.pool", to: "{file: other.yaml}", refused: "cloudscale aws", has: inConfigs(general, "vm.swappiness"),
			undo: world.InConfig, drift: otherConfig,
			prepare: func(s *initial) {
				for i := range s.pool.Spec.Machines {
					s.pool.Spec.Machines[i].Patches = []cluster.Source{{Inline: swapPatch}}
				}
				s.write("other.yaml", s.pool)
			},
		},
		{
			field: "kine.image", flags: kine, to: "registry.example.com/ichor-kine:v2", has: inConfigs(planes, "ichor-kine:v2"),
			undo: world.InConfig, drift: otherConfig,
		},
		{field: "kine.allowLostWrites", flags: kine, to: "true", has: func(s *initial) bool { return s.record().Spec.Kine.AllowLostWrites }},
		{
			field: "kine.url", flags: kine, to: "env:OTHER_URL", undo: world.InConfig, drift: otherConfig,
			has: onAll(planes, func(_ *initial, m world.Machine) bool {
				k, err := machineconfig.KineOf(secrets.NewValue([]byte(m.Config)))
				return err == nil && strings.Contains(k.Database.URL.RevealString(), "connect_timeout=17")
			}),
			prepare: func(s *initial) {
				url, _, _ := strings.Cut(world.DatabaseURL(movingHost, databasePassword), "?")
				s.world.SetSecret("env:OTHER_URL", url+"?connect_timeout=17")
			},
		},
		{
			field: "kine.ca", flags: kine, to: "env:CA", has: inConfigs(planes, "KINE_DATABASE_CA"), undo: world.InConfig, drift: otherConfig,
			prepare: func(s *initial) { // any certificate will do
				ca, err := base64.StdEncoding.DecodeString(regexp.MustCompile(`crt: (\S+)`).FindStringSubmatch(s.of(planes)[0].Config)[1])
				s.must(err)
				s.world.SetSecret("env:CA", string(ca))
			},
		},
	}
}

func objectCases() []fieldCase {
	return []fieldCase{
		{
			field: "manifests", to: "[{name: shop, inline: '{apiVersion: v1, kind: ConfigMap, metadata: {name: prices, namespace: default}}'}]",
			has: inObjects("default/prices"), undo: world.InObjects, drift: "is missing", says: "manifest shop applied", quick: "aws",
		},
		{
			field: "addons", to: "[{name: shop, namespace: shop, chart: {file: " + chartFile + "}, values: [{inline: 'edition: gold'}]}]",
			has: inObjects("gold"), undo: world.InObjects, drift: "addon shop",
		},
		{
			field: "secrets", to: "[{namespace: default, name: till, key: code, from: 'env:CODE'}]",
			has: inObjects("default/till"), undo: world.InObjects, drift: "Secret default/till",
		},
		{
			field: "cloudControllerManager", from: "cloudControllerManager: none", to: "builtin", refused: "machines",
			has: inObjects("cloud-controller-manager"), undo: world.InObjects, drift: "is missing",
		},
	}
}

// behaviourCases are those that leave nothing in the world to undo. The autoscaler reads the status of a group.
func behaviourCases() []fieldCase {
	const autoscaling = "{ignoreDaemonSetsUtilization: true, scaleDownUtilizationThreshold: 0.5, scaleDownGPUUtilizationThreshold: 0.5, " +
		"scaleDownUnneededTime: 10m, scaleDownUnreadyTime: 20m, maxNodeProvisionTime: 15m}"
	var credentials string
	return []fieldCase{
		{
			field: "cloud.credentials", to: "env:OTHER", refused: "machines", prepare: func(s *initial) { credentials = s.record().Spec.Cloud.Credentials },
			acts: func(s *initial) bool {
				old := s.of(general)[0]
				s.world.Revoke(credentials)
				s.exits(0, "replace demo "+old.Name)
				return credentials != "" && s.of(general)[0].ID != old.ID
			},
		},
		{field: "cloud.shareCredentials", to: "true", has: func(s *initial) bool { return s.record().Spec.Cloud.ShareCredentials }},
		{field: "network.allowWorld", to: "true", also: "network.adminCIDRs: [0.0.0.0/0]", has: inConfigs("", "subnet: 0.0.0.0/0")},
		{field: "nodeGroups[].resources", to: `{example.com/fpga: "2"}`, has: func(s *initial) bool {
			return strings.Contains(fmt.Sprint(s.statusOfGroup(general).Template), "example.com/fpga")
		}},
		{field: "nodeGroups[].autoscaling", to: autoscaling, has: func(s *initial) bool {
			options := s.statusOfGroup(general).Autoscaling
			return options != nil && options.IgnoreDaemonSetsUtilization
		}},
		{field: "nodeGroups[].repair", from: "nodeGroups[].repair: never", to: "auto", acts: func(s *initial) bool { return s.repairs(general) }},
		{field: "updates", flags: "--talos v1.13.5", to: "{singleControlPlane: true}", has: func(s *initial) bool {
			return s.try("upgrade", demo, "--yes", "--talos", newerTalos) && s.of(planes)[0].Talos == newerTalos
		}},
		{field: "notify", from: "nodeGroups[].repair: never", to: "[{kind: webhook, url: 'env:HOOK'}]", acts: func(s *initial) bool {
			s.repairs(planes)
			s.hook.mu.Lock()
			defer s.hook.mu.Unlock()
			return len(s.hook.got) > 0
		}},
		{field: "backup", from: `backup: {"off": true}`, to: "{every: 10m}", has: func(s *initial) bool {
			time.Sleep(25 * time.Minute)
			return slices.ContainsFunc(s.world.StoreKeys(), func(key string) bool { return strings.Contains(key, "backups/demo/") })
		}},
	}
}
