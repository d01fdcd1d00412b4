package kube

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/testsuite/devcloud/kube/pki"
)

// prepareEgress gives an API server with an egress selector its mounts, and the certificate for etcd (GenerateKubeAPIClientCert of Talos).
func (a *apiServer) prepareEgress() error {
	e := a.spec.Egress
	if e == nil {
		return nil
	}
	ca, err := pki.ParseAuthority(e.EtcdCACert, e.EtcdCAKey)
	if err != nil {
		return fmt.Errorf("CA of etcd: %w", err)
	}
	pair, err := ca.Issue(pki.Subject{CommonName: "kube-apiserver"})
	if err != nil {
		return err
	}
	return errors.Join(a.c.r.mount(a.dir, e.Mounts),
		writeFiles(a.dir, map[string][]byte{"etcd-client-ca.crt": ca.PEM(), "etcd-client.crt": pair.Cert, "etcd-client.key": pair.Key}))
}

// storage returns the flags by which the API server finds its objects, and the folder in which it must run. It gets Talos' address of etcd, which
// is one of the host, only together with an egress selector that leads it to a socket of the machine.
func (a *apiServer) storage() (args []string, dir string, err error) {
	etcd := []string{"--etcd-servers=" + datastore}
	if a.spec.Egress == nil {
		return etcd, a.c.dir, nil
	}
	if a.withoutEtcd.Load() {
		return nil, "", errors.New("etcd is not healthy")
	}
	switch selected, err := selectsEtcd(below(a.dir, a.spec.Egress.File)); {
	case err != nil: // the program would end at once
		return nil, "", fmt.Errorf("egress-selector-config-file: %w", err)
	case !selected:
		return etcd, a.c.dir, nil
	}
	return []string{
		"--egress-selector-config-file=" + below(containerRoot, a.spec.Egress.File),
		"--etcd-servers=https://127.0.0.1:2379",
		"--etcd-cafile=" + a.file("etcd-client-ca.crt"), "--etcd-certfile=" + a.file("etcd-client.crt"), "--etcd-keyfile=" + a.file("etcd-client.key"),
	}, a.dir, nil
}

// selectsEtcd reports whether an EgressSelectorConfiguration has a proxy for etcd. It refuses one that would lead out of the machine.
func selectsEtcd(file string) (selected bool, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return false, err
	}
	var config struct {
		EgressSelections []struct {
			Name       string
			Connection struct {
				ProxyProtocol string
				Transport     struct{ UDS struct{ UDSName string } }
			}
		}
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		return false, err
	}
	outside := false
	for _, s := range config.EgressSelections {
		if s.Connection.ProxyProtocol != "Direct" {
			selected = selected || strings.EqualFold(s.Name, "etcd")
			outside = outside || !strings.HasPrefix(s.Connection.Transport.UDS.UDSName, containerRoot+"/")
		}
	}
	if selected && outside {
		return false, errors.New("devcloud has no proxies but those at a socket of a container")
	}
	return selected, nil
}

// followEtcd ends an API server with an egress selector while etcd is not healthy, as Talos does by removing its pod. It would work without etcd.
func (a *apiServer) followEtcd(healthy bool) {
	if a.spec.Egress != nil && !a.withoutEtcd.Swap(!healthy) && !healthy {
		a.process.restart()
	}
}
