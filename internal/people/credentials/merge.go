package credentials

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	kubeconfig "k8s.io/client-go/tools/clientcmd/api"
	v1 "k8s.io/client-go/tools/clientcmd/api/v1"
	kubeyaml "sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ErrOtherFile says that a file is of another kind, or cannot be read. It has no cause, since parsers quote their input.
var ErrOtherFile = errors.New("the file has other content")

// Merged is a file to which a context was added.
type Merged struct {
	File secrets.Value
	// Context is the current one. It has a number at its end if the file uses the Wanted name for other credentials.
	Context, Wanted string
	// Drops names what File lacks because the clients ignore it, without values.
	Drops error
}

// MergeKubeconfig adds the only context of a kubeconfig to a file, and makes it the current one. It replaces only credentials that Ichor
// has issued, and keeps the namespace and the proxy that were set for them. Errors: ErrOtherFile; Invalid for a decode.Expansion.
func MergeKubeconfig(file, added secrets.Value) (Merged, error) {
	if p := decode.Expansion(file.Reveal()); p != nil {
		return Merged{}, fault.New(fault.Invalid, "read the kubeconfig", "%s", p)
	}
	all, err := clientcmd.Load(file.Reveal())
	var fields map[string]any
	if err != nil || kubeyaml.Unmarshal(file.Reveal(), &fields) != nil {
		return Merged{}, ErrOtherFile
	}
	drops := cmp.Or(checkOneMapping(file), runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(fields, &v1.Config{}, true))
	if drops != nil && kubeconfig.IsConfigEmpty(all) {
		return Merged{}, ErrOtherFile
	}
	one, err := clientcmd.Load(added.Reveal())
	if err != nil {
		return Merged{}, err
	}
	wanted := one.CurrentContext
	entry := one.Contexts[wanted]
	server, user := one.Clusters[entry.Cluster], one.AuthInfos[entry.AuthInfo]

	suffix := firstSuffix(func(s string) bool {
		had, login := all.Contexts[wanted+s], all.AuthInfos[entry.AuthInfo+s]
		if login != nil && (!isOwnUser(login) || outlives(parseCertificate(login.ClientCertificateData), parseCertificate(user.ClientCertificateData))) {
			return false
		}
		return (had == nil || isOwnUser(all.AuthInfos[had.AuthInfo])) && mayPoint(all, entry.Cluster+s, server)
	})
	all.CurrentContext, entry.Cluster, entry.AuthInfo = wanted+suffix, entry.Cluster+suffix, entry.AuthInfo+suffix
	if had := all.Contexts[all.CurrentContext]; had != nil {
		entry.Namespace, entry.Extensions = had.Namespace, had.Extensions
	}
	if had := all.Clusters[entry.Cluster]; had != nil {
		had.Server, had.CertificateAuthorityData = server.Server, server.CertificateAuthorityData
		had.CertificateAuthority, had.InsecureSkipTLSVerify = "", false
		server = had
	}
	all.Contexts[all.CurrentContext], all.Clusters[entry.Cluster], all.AuthInfos[entry.AuthInfo] = entry, server, user
	text, err := clientcmd.Write(*all)
	return Merged{File: secrets.NewValue(text), Context: all.CurrentContext, Wanted: wanted, Drops: drops}, err
}

// mayPoint reports whether a cluster's entry can get a server without a change for the contexts of others. One that the user has
// renamed follows a recovery or a rotation, but not to what may be another cluster of that name.
func mayPoint(all *kubeconfig.Config, name string, to *kubeconfig.Cluster) bool {
	had := all.Clusters[name]
	if had == nil {
		return true
	}
	sameServer, sameCA := had.Server == to.Server, bytes.Equal(had.CertificateAuthorityData, to.CertificateAuthorityData)
	if sameServer && sameCA {
		return true
	}
	own := false
	for context, c := range all.Contexts {
		if c.Cluster != name {
			continue
		}
		if own = isOwnUser(all.AuthInfos[c.AuthInfo]) && (context == c.AuthInfo || sameServer || sameCA); !own {
			break
		}
	}
	return own
}

// PluginArgs are the first arguments with which a personal kubeconfig calls the command line.
func PluginArgs(ref cluster.Ref, server string) []string {
	return []string{"credential", ref.Name, "--server", server, "--uid", ref.UID}
}

func isOwnUser(u *kubeconfig.AuthInfo) bool {
	if u != nil && u.Exec != nil {
		args := u.Exec.Args
		return len(args) >= 6 && slices.Equal(args[:6], PluginArgs(cluster.Ref{Name: args[1], UID: args[5]}, args[3]))
	}
	return u != nil && isOwn(parseCertificate(u.ClientCertificateData))
}

// MergeTalosconfig is MergeKubeconfig for a talosconfig, and keeps the default nodes. It also replaces an administrator's certificate of the
// same CA without a name, as releases before 0.8.0 have issued.
func MergeTalosconfig(file, added secrets.Value) (Merged, error) {
	if p := decode.Expansion(file.Reveal()); p != nil {
		return Merged{}, fault.New(fault.Invalid, "read the talosconfig", "%s", p)
	}
	var all clientconfig.Config
	err := yaml.NewDecoder(bytes.NewReader(file.Reveal())).Decode(&all) // FromBytes panics on an empty context
	strict := yaml.NewDecoder(bytes.NewReader(file.Reveal()))
	strict.KnownFields(true)
	drops := cmp.Or(checkOneMapping(file), strict.Decode(&clientconfig.Config{}))
	if err != nil || drops != nil && len(all.Contexts) == 0 {
		return Merged{}, ErrOtherFile
	}
	one, err := clientconfig.FromBytes(added.Reveal())
	if err != nil {
		return Merged{}, err
	}
	wanted := one.Context
	entry := one.Contexts[wanted]
	name := wanted + firstSuffix(func(s string) bool {
		had := all.Contexts[wanted+s]
		if had == nil {
			return true
		}
		old := contextCertificate(had)
		unnamed := old != nil && had.CA == entry.CA && old.Subject.String() == "O=os:admin"
		return (isOwn(old) || unnamed) && !outlives(old, contextCertificate(entry))
	})
	if had := all.Contexts[name]; had != nil {
		entry.ProxyURL = had.ProxyURL
		if had.CA == entry.CA || slices.Equal(had.Endpoints, entry.Endpoints) {
			entry.Nodes = had.Nodes
		}
	}
	delete(all.Contexts, name)
	all.Merge(&clientconfig.Config{Context: name, Contexts: map[string]*clientconfig.Context{name: entry}})
	text, err := all.Bytes()
	return Merged{File: secrets.NewValue(text), Context: name, Wanted: wanted, Drops: drops}, err
}

func contextCertificate(c *clientconfig.Context) *x509.Certificate {
	text, _ := base64.StdEncoding.DecodeString(c.Crt) // a part is no certificate
	return parseCertificate(text)
}

// parseCertificate returns nil for anything else.
func parseCertificate(text []byte) *x509.Certificate {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil
	}
	cert, _ := x509.ParseCertificate(block.Bytes)
	return cert
}

func isOwn(c *x509.Certificate) bool {
	return c != nil && strings.HasPrefix(c.Subject.CommonName, "ichor:")
}

// outlives reports whether a certificate is valid for more than a day longer than the next, as that of an export is.
func outlives(old, next *x509.Certificate) bool {
	return old != nil && next != nil && old.NotAfter.Sub(next.NotAfter) > 24*time.Hour
}

// firstSuffix returns the first of "", "-1", "-2" and so on that is usable.
func firstSuffix(usable func(string) bool) string {
	suffix := ""
	for n := 1; !usable(suffix); n++ {
		suffix = fmt.Sprint("-", n)
	}
	return suffix
}

// checkOneMapping fails unless a file has one YAML document, apart from empty ones after it. The clients' parsers ignore all but the first.
func checkOneMapping(file secrets.Value) error {
	documents := yaml.NewDecoder(bytes.NewReader(file.Reveal()))
	for n := 0; ; n++ {
		var fields map[string]any
		switch err := documents.Decode(&fields); {
		case n == 0 && err != nil:
			return errors.New("a key is given twice") // or the file has no config at all
		case errors.Is(err, io.EOF):
			return nil
		case n > 0 && (err != nil || fields != nil):
			return errors.New("a second document follows")
		}
	}
}
