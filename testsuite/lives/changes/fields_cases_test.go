package changes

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	swapPatch   = `machine: {sysctls: {vm.swappiness: "17"}}`
	swapPatches = "[{inline: '" + swapPatch + "'}]"
	otherConfig = "another machine config"
	webPort     = "[{port: 443, from: [0.0.0.0/0]}]"
	ownImage    = "ami-0123456789abcdef0"
)

func fieldCases() []fieldCase {
	return slices.Concat(
		machineCases("controlPlane.", lives.Planes), machineCases("nodeGroups[].", lives.General), systemCases("talos.", ""), systemCases("nodeGroups[].",
			lives.General),
		planeCases(), groupCases(), nodeCases(), objectCases(), behaviourCases(),
	)
}

// onAll wants machines in a group, which are all ready and meet a condition.
func onAll(group string, is func(*lives.Initial, world.Machine) bool) func(*lives.Initial) bool {
	return func(s *lives.Initial) bool {
		all := s.Of(group)
		return len(all) > 0 && !slices.ContainsFunc(all, func(m world.Machine) bool { return !m.Ready || !is(s, m) })
	}
}

func inConfigs(group, text string) func(*lives.Initial) bool {
	return onAll(group, func(_ *lives.Initial, m world.Machine) bool {
		return strings.Contains(m.Config, text) && strings.Contains(m.NextConfig, text)
	})
}

func answers(nodes int) func(*lives.Initial) bool {
	return func(s *lives.Initial) bool { return len(s.World.Answering("198.51.100.9", 443)) == nodes }
}

func inObjects(text string) func(*lives.Initial) bool {
	return func(s *lives.Initial) bool { return strings.Contains(fmt.Sprint(s.World.Objects(lives.Demo)), text) }
}

func hasSize(group string, n int) func(*lives.Initial) bool {
	return onAll(group, func(s *lives.Initial, m world.Machine) bool { return len(s.Of(group)) == n && serves(s, m) })
}

// serves reports whether a control plane is in etcd and behind the endpoint.
func serves(s *lives.Initial, m world.Machine) bool {
	return !m.ControlPlane || m.EtcdMember && (s.Cloud == lives.InitPool || slices.Contains(s.World.EndpointMembers(m.Cluster), m.ID))
}

// machineCases are those of both kinds of groups. The flavor and zone of a pool's machine are labels in its file, which nothing else can change.
func machineCases(prefix, group string) []fieldCase {
	moved := onAll(group, func(s *lives.Initial, m world.Machine) bool { return m.Zone == s.Cloud.Zone && serves(s, m) })
	return []fieldCase{
		{
			field: prefix + "flavor", to: "FLAVOR", undo: world.InCloud, drift: "its machine is a", blind: "machines",
			has: onAll(group, func(s *lives.Initial, m world.Machine) bool { return m.Flavor == s.Cloud.Flavor && serves(s, m) }),
		},
		{
			field: prefix + "diskGiB", to: "80", refused: "machines", undo: world.InCloud, drift: "50 GiB instead of 80", quick: "aws",
			has: onAll(group, func(_ *lives.Initial, m world.Machine) bool { return m.DiskGiB == 80 }),
		},
		{field: prefix + "zone", to: "ZONE", refused: "cloudscale", has: moved, undo: world.InCloud, drift: "is in the zone", blind: "machines"},
		{field: prefix + "zones", to: "[ZONE]", refused: "cloudscale", has: moved, undo: world.InCloud, drift: "is in the zone", blind: "machines"},
		{
			field: prefix + "antiAffinity", to: "false", undo: world.InCloud, drift: "is in a placement group", refused: "machines",
			has: onAll(group, func(_ *lives.Initial, m world.Machine) bool { return !m.Placed }),
		},
		{
			field: prefix + "labels", to: "{example.com/tier: gold}", undo: world.InNodeObject, drift: "lacks the label",
			has: onAll(group, func(s *lives.Initial, m world.Machine) bool {
				return s.World.NodeObjects(lives.Demo)[m.Name].Labels["example.com/tier"] == "gold"
			}),
		},
		{field: prefix + "patches", to: swapPatches, has: inConfigs(group, "vm.swappiness"), undo: world.InConfig, drift: otherConfig},
		{field: prefix + "tags", to: "{team: shop}", refused: "machines", acts: func(s *lives.Initial) bool {
			s.Set(prefix + "diskGiB: 80")
			s.Exits(0, lives.ApplyInitial)
			return strings.Contains(s.Of(group)[0].Tags, "shop")
		}},
	}
}

func systemCases(prefix, group string) []fieldCase {
	register := func(s *lives.Initial) {
		id, err := s.World.Factory().EnsureSchematic(s.T.Context(), []string{"siderolabs/zfs"})
		s.Must(err)
		s.Values = append(s.Values, "SCHEMATIC", id)
	}
	has := onAll(group, func(s *lives.Initial, m world.Machine) bool { return slices.Contains(s.Values, m.Schematic) })
	return []fieldCase{
		{
			field: prefix + "kernelArgs", to: "[net.ifnames=0]", has: has, undo: world.InSystem, drift: "schematic",
			quick: map[string]string{"": "machines"}[group],
			prepare: func(s *lives.Initial) {
				id, err := s.World.Factory().EnsureSchematic(s.T.Context(), s.Record().Spec.Talos.Extensions, "net.ifnames=0")
				s.Must(err)
				s.Values = append(s.Values, "SCHEMATIC", id)
			},
		},
		{field: prefix + "extensions", to: "[siderolabs/zfs]", prepare: register, has: has, undo: world.InSystem, drift: "schematic"},
		{
			field: prefix + "schematic", to: "SCHEMATIC", also: prefix + "extensions: null", prepare: register, has: has,
			undo: world.InSystem, drift: "schematic",
		},
	}
}

// planeZones returns the last letters of the zones of control planes, sorted.
func planeZones(s *lives.Initial) string {
	var out []byte
	for _, m := range s.Of(lives.Planes) {
		out = append(out, m.Zone[len(m.Zone)-1])
	}
	slices.Sort(out)
	return string(out)
}

func planeCases() []fieldCase {
	const three = "controlPlane.replicas: 3"
	return []fieldCase{
		{field: "controlPlane.replicas", to: "3", has: hasSize(lives.Planes, 3), undo: world.InNumber, drift: "its machine was deleted", blind: "machines"},
		{field: "controlPlane.replicas", from: three, to: "1", also: "controlPlane.flavor: FLAVOR", has: hasSize(lives.Planes, 1)},
		{
			field: "controlPlane.zones", from: three, to: "[HOME, ZONE, eu-central-1c]", only: "aws", undo: world.InCloud, drift: "is not spread evenly",
			has: func(s *lives.Initial) bool { return planeZones(s) == "abc" && hasSize(lives.Planes, 3)(s) },
		},
		{field: "controlPlane.repair", from: three, to: "auto", acts: func(s *lives.Initial) bool { return repairs(s, lives.Planes) }},
	}
}

// repairs lets a machine hang, and reports whether its group is whole again within an hour.
func repairs(s *lives.Initial, group string) bool {
	all := s.Of(group)
	s.World.Kill(all[len(all)-1].Name)
	time.Sleep(time.Hour)
	return len(slices.DeleteFunc(s.Of(group), func(m world.Machine) bool { return !m.Ready })) == len(all)
}

func groupCases() []fieldCase {
	const prefix = "nodeGroups[]."
	tainted := onAll(lives.General, func(s *lives.Initial, m world.Machine) bool {
		return strings.Contains(fmt.Sprint(s.World.NodeObjects(lives.Demo)[m.Name].Taints), "gold")
	})
	return []fieldCase{
		{
			field: "nodeGroups", to: "[{name: db, flavor: FLAVOR, min: 1, max: 1}]", from: "nodeGroups: null", has: hasSize("db", 1),
			undo: world.InNumber, drift: "its machine was deleted", blind: "machines",
		},
		{
			field: prefix + "min", from: prefix + "max: 2", to: "2", has: hasSize(lives.General, 2),
			undo: world.InNumber, drift: "its machine was deleted", blind: "machines",
		},
		// A machine that others add is no member of the group.
		{
			field: prefix + "max", from: prefix + "max: 2\n" + prefix + "count: 2", to: "1", also: prefix + "count: null",
			has: hasSize(lives.General, 1), blind: "all",
		},
		{
			field: prefix + "image", to: ownImage, refused: "machines", undo: world.InCloud, drift: "has the image",
			prepare: func(s *lives.Initial) { s.World.CopyImage(ownImage) },
			has:     onAll(lives.General, func(_ *lives.Initial, m world.Machine) bool { return m.Image == ownImage }),
		},
		{
			field: prefix + "image", to: "null", only: "cloudscale aws",
			prepare: func(s *lives.Initial) {
				s.World.CopyImage(ownImage)
				s.Set(prefix + "image: " + ownImage)
				s.Exits(0, lives.ApplyInitial)
			},
			has: onAll(lives.General, func(_ *lives.Initial, m world.Machine) bool { return m.Image != ownImage }),
		},
		{
			field: prefix + "networks", from: prefix + "networks: [storage]", to: "null", only: "cloudscale",
			has: onAll(lives.General, func(_ *lives.Initial, m world.Machine) bool { return m.Networks == "" }),
		},
		{
			field: prefix + "networks", to: "[storage]", refused: "aws machines", undo: world.InCloud, drift: "is not in the network storage", quick: "aws",
			has: onAll(lives.General, func(_ *lives.Initial, m world.Machine) bool { return m.Networks == "storage" }),
		},
		{
			field: prefix + "spot", to: "true", refused: "cloudscale machines", undo: world.InCloud, drift: "is not a spot instance",
			has: onAll(lives.General, func(_ *lives.Initial, m world.Machine) bool { return m.Spot }),
		},
		{
			field: prefix + "dataDisks", to: "[{name: longhorn, sizeGiB: 100}]", refused: "machines", undo: world.InCloud,
			drift: "0 GiB of data disks", quick: "aws",
			has: onAll(lives.General, func(_ *lives.Initial, m world.Machine) bool {
				return m.DataGiB == 100 && strings.Contains(m.Config, "name: longhorn")
			}),
		},
		{field: prefix + "ports", to: webPort, has: answers(1), undo: world.InConfig, drift: otherConfig},
		{field: prefix + "taints", to: "[{key: gold, effect: PreferNoSchedule}]", has: tainted, undo: world.InNodeObject, drift: "lacks the taint"},
		{field: prefix + "taints", to: "[{key: gold, effect: NoSchedule}]", has: tainted},
		{
			field: prefix + "alternatives", to: "null", undo: world.InCloud, drift: "its machine is a", blind: "machines",
			prepare: func(s *lives.Initial) { // the machine becomes that of an alternative
				old := s.Of(lives.General)[0]
				s.Set(prefix + "alternatives: [{flavor: FLAVOR}]")
				s.Exits(0, lives.ApplyInitial)
				sellOut(s, old.Flavor)
				s.Exits(0, "replace demo "+old.Name)
				sellOut(s, "")
			},
			has: onAll(lives.General, func(s *lives.Initial, m world.Machine) bool { return m.Flavor != s.Cloud.Flavor }),
		},
	}
}

func nodeCases() []fieldCase {
	const (
		older  = "--talos v1.13.5 --kubernetes v1.35.2"
		kine   = "--kine-url " + lives.MovingURL + " --kine-image registry.example.com/ichor-kine:v1"
		office = "203.0.113.0/24"
		admins = "[127.0.0.0/8, " + office + "]"
	)
	return []fieldCase{
		{
			field: "talos.version", flags: older, to: lives.NewerTalos, undo: world.InSystem, drift: "Talos v1.13.5 instead of",
			has: onAll("", func(_ *lives.Initial, m world.Machine) bool { return m.Talos == lives.NewerTalos }),
		},
		{
			field: "kubernetes.version", flags: older, to: "v1.36.3", undo: world.InConfig, drift: "v1.35.2 instead of",
			has: onAll("", func(_ *lives.Initial, m world.Machine) bool {
				return m.Kubelet == "v1.36.3" && (!m.ControlPlane || m.APIServer == m.Kubelet)
			}),
		},
		{field: "talos.patches", to: swapPatches, has: inConfigs("", "vm.swappiness"), undo: world.InConfig, drift: otherConfig, quick: "machines"},
		{
			field: "network.podMetadata", to: "allow", refused: "machines", undo: world.InConfig, drift: otherConfig, quick: "cloudscale",
			has: onAll("", func(_ *lives.Initial, m world.Machine) bool {
				return !strings.Contains(m.Config+m.NextConfig, "169.254.169.254")
			}),
		},
		{field: "controlPlane.namespaces", to: "all", quick: "aws", has: func(s *lives.Initial) bool { return !s.World.ReservesControlPlanes() }},
		{
			field: "iam.roles", to: "serviceAccounts", fromOnAWS: "iam.roles: shared", refused: "cloudscale machines", undo: world.InConfig, drift: otherConfig,
			has: onAll(lives.Planes, func(_ *lives.Initial, m world.Machine) bool {
				return world.Signs(m.Config) != "" && m.Role != world.SharedRole
			}),
		},
		{field: "iam.nodePolicies", to: "[" + ownPolicy + "]", refused: "cloudscale machines", has: hasPolicy("demo/worker", ownPolicy)},
		{
			field: "iam.serviceAccounts", to: "[{namespace: shop, name: web, policies: [" + ownPolicy + "]}]", refused: "cloudscale machines",
			has: hasPolicy("demo/shop/web", ownPolicy),
		},
		{field: "network.ports", to: webPort, has: answers(2), undo: world.InConfig, drift: otherConfig},
		{field: "endpoint.dnsName", to: "api.example.com", has: inConfigs(lives.Planes, "api.example.com"), undo: world.InConfig, drift: otherConfig},
		{
			field: "kubernetes.oidc", to: `{issuerURL: "https://id.example.com", clientID: kubectl}`, has: inConfigs(lives.Planes, "https://id.example.com"),
			undo: world.InConfig, drift: otherConfig, quick: "cloudscale",
		},
		{field: "network.adminCIDRs", to: admins, has: inConfigs("", office), undo: world.InConfig, drift: otherConfig},
		{
			field: "network.adminCIDRs", to: admins, only: "cloudscale", undo: world.InListener, drift: "does not admit",
			has: func(s *lives.Initial) bool { return s.World.Admits(office) },
		},
		{
			field: "cloud.pool", to: "{file: other.yaml}", refused: "cloudscale aws", has: inConfigs(lives.General, "vm.swappiness"),
			undo: world.InConfig, drift: otherConfig,
			prepare: func(s *lives.Initial) {
				for i := range s.Pool.Spec.Machines {
					s.Pool.Spec.Machines[i].Patches = []cluster.Source{{Inline: swapPatch}}
				}
				s.Write("other.yaml", s.Pool)
			},
		},
		{
			field: "kine.image", flags: kine, to: "registry.example.com/ichor-kine:v2", has: inConfigs(lives.Planes, "ichor-kine:v2"),
			undo: world.InConfig, drift: otherConfig,
		},
		{field: "kine.allowLostWrites", flags: kine, to: "true", has: func(s *lives.Initial) bool { return s.Record().Spec.Kine.AllowLostWrites }},
		{
			field: "kine.url", flags: kine, to: "env:OTHER_URL", undo: world.InConfig, drift: otherConfig,
			has: onAll(lives.Planes, func(_ *lives.Initial, m world.Machine) bool {
				k, err := machineconfig.KineOf(secrets.NewValue([]byte(m.Config)))
				return err == nil && strings.Contains(k.Database.URL.RevealString(), "connect_timeout=17")
			}),
			prepare: func(s *lives.Initial) {
				url, _, _ := strings.Cut(world.DatabaseURL(lives.MovingHost, lives.DatabasePassword), "?")
				s.World.SetSecret("env:OTHER_URL", url+"?connect_timeout=17")
			},
		},
		{
			field: "kine.ca", flags: kine, to: "env:CA", has: inConfigs(lives.Planes, "KINE_DATABASE_CA"), undo: world.InConfig, drift: otherConfig,
			prepare: func(s *lives.Initial) { // any certificate will do
				ca, err := base64.StdEncoding.DecodeString(regexp.MustCompile(`crt: (\S+)`).FindStringSubmatch(s.Of(lives.Planes)[0].Config)[1])
				s.Must(err)
				s.World.SetSecret("env:CA", string(ca))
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
			field: "addons", to: "[{name: shop, namespace: shop, chart: {file: " + lives.ChartFile + "}, values: [{inline: 'edition: gold'}]}]",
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
			field: "cloud.credentials", to: "env:OTHER", refused: "machines",
			prepare: func(s *lives.Initial) { credentials = s.Record().Spec.Cloud.Credentials },
			acts: func(s *lives.Initial) bool {
				old := s.Of(lives.General)[0]
				s.World.Revoke(credentials)
				s.Exits(0, "replace demo "+old.Name)
				return credentials != "" && s.Of(lives.General)[0].ID != old.ID
			},
		},
		{field: "cloud.shareCredentials", to: "true", has: func(s *lives.Initial) bool { return s.Record().Spec.Cloud.ShareCredentials }},
		{field: "network.allowWorld", to: "true", also: "network.adminCIDRs: [0.0.0.0/0]", has: inConfigs("", "subnet: 0.0.0.0/0")},
		{field: "nodeGroups[].resources", to: `{example.com/fpga: "2"}`, has: func(s *lives.Initial) bool {
			return strings.Contains(fmt.Sprint(s.StatusOfGroup(lives.General).Template), "example.com/fpga")
		}},
		{field: "nodeGroups[].autoscaling", to: autoscaling, has: func(s *lives.Initial) bool {
			options := s.StatusOfGroup(lives.General).Autoscaling
			return options != nil && options.IgnoreDaemonSetsUtilization
		}},
		{field: "nodeGroups[].repair", from: "nodeGroups[].repair: never", to: "auto", acts: func(s *lives.Initial) bool { return repairs(s, lives.General) }},
		{field: "updates", flags: "--talos v1.13.5", to: "{singleControlPlane: true}", has: func(s *lives.Initial) bool {
			return s.Try("upgrade", lives.Demo, "--yes", "--talos", lives.NewerTalos) && s.Of(lives.Planes)[0].Talos == lives.NewerTalos
		}},
		{field: "notify", from: "nodeGroups[].repair: never", to: "[{kind: webhook, url: 'env:HOOK'}]", acts: func(s *lives.Initial) bool {
			repairs(s, lives.Planes)
			s.Hook.Mu.Lock()
			defer s.Hook.Mu.Unlock()
			return len(s.Hook.Got) > 0
		}},
		{field: "backup", from: `backup: {"off": true}`, to: "{every: 10m}", has: func(s *lives.Initial) bool {
			time.Sleep(25 * time.Minute)
			return slices.ContainsFunc(s.World.StoreKeys(), func(key string) bool { return strings.Contains(key, "backups/demo/") })
		}},
	}
}
