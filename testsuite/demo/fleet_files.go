package main

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// fleetFolder has the bases and the waves. Names with a $ stand for the values of the simulated machine.
//
//go:embed fleet
var fleetFolder embed.FS

// fleetMember is a cluster of the demonstration. Its label env is the name of its wave.
type fleetMember struct{ name, wave, provider string }

// fleetMembers are in the order of their waves.
var fleetMembers = []fleetMember{
	{"test-lpg", "test", "cloudscale"},
	{"test-rack", "test", ownMachines},
	{"staging-fra", "staging", "aws"},
	{"prod-fra", "prod", "aws"},
	{"prod-lpg", "prod", "cloudscale"},
	{"prod-shop", "prod", "cloudscale"},
}

// fleetTalos is the version with which the clusters are created.
const fleetTalos = "v1.13.9"

// fleetAllows is what the specs may refer to. machines is the network of the pool.
func fleetAllows(machines string) []string {
	return []string{"env:CLOUDSCALE_API_TOKEN", "chain:", "pool:" + machines}
}

// lineEdit changes one line of the repository.
type lineEdit struct{ file, from, to string }

var (
	goodEdit = lineEdit{"bases/all.yaml", "version: " + fleetTalos, "version: " + toTalos}
	// badEdit is a typing error that no validation finds: no node has a hundred CPUs.
	badEdit = lineEdit{"bases/shop.yaml", "cpu: 100m", "cpu: 100"}
)

func (e lineEdit) reverted() lineEdit { return lineEdit{e.file, e.to, e.from} }

// apply changes the files.
func (e lineEdit) apply(files map[string]string) error {
	if !strings.Contains(files[e.file], e.from+"\n") {
		return fmt.Errorf("%s has no line %q", e.file, e.from)
	}
	files[e.file] = strings.Replace(files[e.file], e.from+"\n", e.to+"\n", 1)
	return nil
}

// fleetFiles returns the first commit, by path.
func fleetFiles(root string, pool stack.MachinePool) (map[string]string, error) {
	m := pool.Machines[0]
	values := strings.NewReplacer("$NETWORK", pool.Network, "$VIP", pool.VIP, "$ADDRESS", m.Address, "$MAC", m.MAC, "$SERIAL", fmt.Sprint(m.Disks[1]["Serial"]))
	files := map[string]string{}
	for _, c := range fleetMembers {
		files["clusters/"+c.name+".yaml"] = fmt.Sprintf(
			"apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata:\n  name: %s\n  labels: {env: %s}\nbases: [../bases/all.yaml, ../bases/%s.yaml]\n",
			c.name, c.wave, c.provider)
	}
	for _, name := range []string{"cloudscale-ccm.yaml", "aws-ccm.yaml"} {
		body, err := os.ReadFile(filepath.Join(root, "examples", "manifests", name))
		if err != nil {
			return nil, err
		}
		files["bases/"+name] = string(body)
	}
	return files, fs.WalkDir(fleetFolder, "fleet", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		body, err := fleetFolder.ReadFile(path)
		files[strings.TrimPrefix(path, "fleet/")] = values.Replace(string(body))
		return err
	})
}
