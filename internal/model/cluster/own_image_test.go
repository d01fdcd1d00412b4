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
	runs := cluster.System{Version: version}
	second := first.AfterInstall(repo+":v1.13.5-2", "b1", runs).AfterInstall(repo+":v1.13.5-2", "b1", runs)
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
		"has got a schematic since": {first.AfterInstall("f/metal-installer/"+cluster.PlainSchematic+":v1.13.5", "b1", runs), repo + ":v1.13.5-1", "b2", false},
	} {
		rec := cluster.Record{
			Nodes:  map[string]cluster.NodeRecord{"n": c.node},
			Pinned: cluster.Pinned{OwnImages: []cluster.OwnImage{{Machines: []string{"n"}, Installer: c.entry}}},
		}
		if got := rec.CountedSchematic("n", c.boot, runs); (got == cluster.CustomSchematic) != c.runs {
			t.Errorf("%s: counts as %q", name, got)
		}
	}
}

// Each node reports one system before its installer runs, and one after the reboot.
func TestFallbackIsToldByTheReportedSystem(t *testing.T) {
	const repo, factory = "r.example/a", "f/metal-installer/" + cluster.PlainSchematic + ":v1.13.0"
	system := func(tag, schematic string) cluster.System {
		version, build := cluster.SplitBuild(tag)
		return cluster.System{Version: version, Build: build, Schematic: schematic}
	}
	stock, built := system("v1.13.5", "upgraded-to"), system("v1.13.5", "")
	for name, c := range map[string]struct {
		had, gets     string
		before, after cluster.System
		runs          bool
	}{
		"a build starts":                {factory, repo + ":v1.13.5", stock, built, true},
		"back to the factory's":         {factory, repo + ":v1.13.5", stock, stock, false},
		"back to an older version":      {factory, repo + ":v1.13.9", stock, stock, false},
		"a copy of another schematic":   {factory, repo + ":v1.13.5", stock, system("v1.13.5", "other"), true},
		"a copy of a newer version":     {factory, repo + ":v1.13.9", stock, system("v1.13.9", stock.Schematic), true},
		"from copy to copy":             {repo + ":v1.13.5-1", repo + ":v1.13.5-2", stock, stock, true},
		"another kernel starts":         {repo + ":v1.13.5-k7", repo + ":v1.13.5-k8", system("v1.13.5-k7", ""), system("v1.13.5-k8", ""), true},
		"back to the former kernel":     {repo + ":v1.13.5-k7", repo + ":v1.13.5-k8", system("v1.13.5-k7", ""), system("v1.13.5-k7", ""), false},
		"builds that report no new tag": {repo + ":v1.13.5-k7-1", repo + ":v1.13.5-k7-2", system("v1.13.5-k7", ""), system("v1.13.5-k7", ""), true},
	} {
		n := cluster.NodeRecord{Installer: c.had}.AfterInstall(c.gets, "b1", c.before)
		if !c.runs { // and it falls back once more
			n = n.AfterInstall(c.gets, "b2", c.after)
		}
		rec := cluster.Record{
			Nodes:  map[string]cluster.NodeRecord{"n": n},
			Pinned: cluster.Pinned{OwnImages: []cluster.OwnImage{{Machines: []string{"n"}, Installer: c.gets}}},
		}
		if got := rec.CountedSchematic("n", "b3", c.after); (got == cluster.CustomSchematic) != c.runs {
			t.Errorf("%s: counts as %q", name, got)
		}
	}
}

func TestSplitBuild(t *testing.T) {
	for tag, want := range map[string]string{
		"v1.13.5": "v1.13.5", "v1.14.0-beta.1": "v1.14.0-beta.1", "": "", "main": "main",
		"v1.13.5-k7.1.9": "v1.13.5", "v1.14.0-alpha.2-12-gabcdef-dirty": "v1.14.0-alpha.2",
	} {
		if version, build := cluster.SplitBuild(tag); version != want || (build == tag) != (want != tag || tag == "") {
			t.Errorf("%q is the version %q and the build %q", tag, version, build)
		}
	}
}
