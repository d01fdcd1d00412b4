package cluster_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

func TestImageOfAnEntry(t *testing.T) {
	digest := "@sha256:" + cluster.PlainSchematic
	for fields, want := range map[string]string{
		"installer: r.example/a/installer":                  "",
		"installer: 'r.example:5000/a:v1.13.5-rpi5'":        "",
		"installer: 'localhost/a:v1.13.5" + digest + "'":    "",
		"arch: arm64, schematic: " + cluster.PlainSchematic: "",
		"arch: arm64":                                                  "differs from that of a",
		"installer: 'r.example/a:latest'":                              "write r.example/a,",
		"installer: 'r.example/a" + digest + "'":                       "which version",
		"installer: 'r.example/a:v1.13.5@sha256:1'":                    "64 hex digits",
		"installer: 'https://r.example/a'":                             "without https://",
		"installer: boards/installer":                                  "with its registry",
		"installer: \"r.example/a\\nwipe: true\"":                      "installer",
		"schematic: abc":                                               "machines[1].schematic",
		"installer: r.example/a, schematic: " + cluster.PlainSchematic: "remove one",
	} {
		_, err := decode.Pool([]byte("apiVersion: " + cluster.APIVersion + "\nkind: MachinePool\nspec:\n  machines:\n" +
			"  - {name: a, address: 10.0.0.1, mac: '02:00:00:00:00:01', flavor: f}\n" +
			"  - {name: b, address: 10.0.0.2, mac: '02:00:00:00:00:02', flavor: f, " + fields + "}\n"))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}

func TestCountedSchematicOfOwnInstallers(t *testing.T) {
	const repo, version = "r.example/a", "v1.13.5"
	first := cluster.NodeRecord{Installer: repo + ":v1.13.5-1"}
	second := first.AfterInstall(repo+":v1.13.5-2", "b1").AfterInstall(repo+":v1.13.5-2", "b1")
	for name, c := range map[string]struct {
		node        cluster.NodeRecord
		entry, boot string
		runs        bool
	}{
		"as installed":              {first, repo + ":v1.13.5-1", "b1", true},
		"another build":             {first, repo + ":v1.13.5-2", "b1", false},
		"another repository":        {cluster.NodeRecord{Installer: "r.example/b:v1.12.0"}, repo, "b1", false},
		"installed, and not booted": {second, repo + ":v1.13.5-2", "b1", false},
		"booted":                    {second, repo + ":v1.13.5-2", "b2", true},
		"rolled back":               {second.AfterRollback("b2").AfterRollback("b2"), repo + ":v1.13.5-1", "b3", true},
		"rolled back twice":         {second.AfterRollback("b2").AfterRollback("b3"), repo + ":v1.13.5-2", "b4", true},
		"upgraded with talosctl":    {cluster.NodeRecord{Installer: repo + ":v1.11.0"}, repo, "b1", true},
		"imported with a digest":    {cluster.NodeRecord{Installer: repo + "@sha256:1"}, repo, "b1", true},
		"has got a schematic since": {first.AfterInstall("f/metal-installer/"+cluster.PlainSchematic+":v1.13.5", "b1"), repo + ":v1.13.5-1", "b2", false},
	} {
		rec := cluster.Record{
			Nodes:  map[string]cluster.NodeRecord{"n": c.node},
			Pinned: cluster.Pinned{OwnImages: []cluster.OwnImage{{Machines: []string{"n"}, Installer: c.entry}}},
		}
		if got := rec.CountedSchematic("n", version, "", c.boot); (got == cluster.CustomSchematic) != c.runs {
			t.Errorf("%s: counts as %q", name, got)
		}
	}
}
