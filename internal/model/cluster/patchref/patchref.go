// Package patchref finds the references to secrets in config patches, and puts values in their place. It resolves none.
package patchref

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"
)

// Fields that take references, without the names of documents. Each can change on a running node, and plans show none of their values.
var (
	// credentials hold nothing but a secret.
	credentials = regexp.MustCompile(`^(RegistryAuthConfig\.(username|password|auth|identityToken)|RegistryTLSConfig\.clientIdentity\.(cert|key)|` +
		`machine\.registries\.config\..+\.auth\.(username|password|auth|identityToken)|` +
		`WireguardConfig\.(privateKey|peers\[\d+]\.presharedKey)|machine\.network\.interfaces\[\d+]\.wireguard\.privateKey|` +
		`SideroLinkConfig\.(apiUrl|uniqueToken)|HCloudVIPConfig\.apiToken|machine\.network\.interfaces\[\d+]\.vip\.\w+\.apiToken|` +
		`(KubeExternalManifestConfig\.headers|cluster\.extraManifestHeaders)\..+)$`)
	variables = regexp.MustCompile(`^(EnvironmentConfig\.variables|machine\.env)\..+$`)
	// assignments have the form NAME=VALUE.
	assignments = regexp.MustCompile(`^ExtensionServiceConfig\.environment\[\d+]$`)
	// contents are whole files, which keep their white space.
	contents = regexp.MustCompile(`^((ExtensionServiceConfig\.configFiles|machine\.files)\[\d+]\.content|EtcFileConfig\.contents)$`)
	// secretNames are the variables that count as credentials.
	secretNames = regexp.MustCompile(`(?i)(key|token|secret|password)=?$`)
	// otherSecrets are fields in which a reference would be taken for the secret itself.
	otherSecrets = regexp.MustCompile(`(?i)(secret|token|password|passphrase|key|manifest|contents)$`)
)

var (
	// anyScheme spares most patches the parser.
	anyScheme = regexp.MustCompile(`(?i)(env|file|kube|store):\S`)
	// attempt is what counts as a reference among credentials, so that a mistyped one is refused.
	attempt = regexp.MustCompile(`^(?i)(env|file|kube|store):\S.*$`)
	// certain is what counts in other fields, which may hold a tag such as env:prod, or a URL such as file:///data.
	certain = regexp.MustCompile(`^(env:\$?\{?[A-Z_][A-Z0-9_]*}?|file:/[^/\s]\S*|kube:[^/\s]+/[^#\s]+#\S+|store:secrets/\S+)$`)
)

// Use is a reference in a patch.
type Use struct {
	// Path names the field, and Line is in the patch.
	Path string
	Line int
	// Ref is the reference, which may be malformed. It is empty in a field that takes none.
	Ref string
}

// site is a text of a patch or of a config.
type site struct {
	node *yaml.Node
	// path is that of Use, and document the name of its document.
	path, document string
}

// split returns what precedes the value of a site, and that value.
func (s site) split() (prefix, value string) {
	if i := strings.Index(s.node.Value, "="); i >= 0 && assignments.MatchString(s.path) {
		return s.node.Value[:i+1], s.node.Value[i+1:]
	}
	return "", s.node.Value
}

// reference returns the one at a site; empty if it has none, or takes none.
func (s site) reference() string {
	prefix, value := s.split()
	free := variables.MatchString(s.path) || assignments.MatchString(s.path) || contents.MatchString(s.path)
	isSecret := credentials.MatchString(s.path) || free && secretNames.MatchString(s.path+prefix)
	if value = strings.TrimSpace(value); free && certain.MatchString(value) || isSecret && attempt.MatchString(value) {
		return value
	}
	return ""
}

// read returns the documents of a YAML text and their sites. An alias is no site: it follows its anchor.
func read(text []byte) (docs []*yaml.Node, sites []site, err error) {
	var walk func(s site)
	walk = func(s site) {
		for i, child := range s.node.Content {
			if s.node.Kind == yaml.SequenceNode {
				walk(site{child, fmt.Sprintf("%s[%d]", s.path, i), s.document})
			} else if i%2 == 1 {
				walk(site{child, strings.TrimPrefix(s.path+"."+s.node.Content[i-1].Value, "."), s.document})
			}
		}
		if s.node.Kind == yaml.ScalarNode {
			sites = append(sites, s)
		}
	}
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if err := d.Decode(&doc); errors.Is(err, io.EOF) {
			return docs, sites, nil
		} else if err != nil {
			return nil, nil, errors.New("is not YAML") // the error may quote it
		}
		for _, root := range doc.Content {
			docs = append(docs, root)
			walk(site{root, textAt(root, "kind"), textAt(root, "name")})
		}
	}
}

func textAt(mapping *yaml.Node, key string) string {
	for pair := range slices.Chunk(mapping.Content, 2) {
		if mapping.Kind == yaml.MappingNode && pair[0].Value == key {
			return pair[1].Value
		}
	}
	return ""
}

// Find returns the references of a patch in their order, also those in fields for secrets that take none. A patch that is not YAML has none.
func Find(patch []byte) (out []Use) {
	if !anyScheme.Match(patch) {
		return nil
	}
	_, sites, _ := read(patch)
	for _, s := range sites {
		misplaced := (otherSecrets.MatchString(s.path) || s.node.Anchor != "") && certain.MatchString(s.node.Value)
		if ref := s.reference(); ref != "" || misplaced {
			out = append(out, Use{Path: s.path, Line: s.node.Line, Ref: ref})
		}
	}
	return out
}

// Replace returns a patch with values in place of the listed references. With nil values, each gets a placeholder that Talos accepts in its
// field, for a config that is only checked or compared. Errors have no content.
func Replace(patch []byte, listed []string, values map[string]string) ([]byte, error) {
	if len(listed) == 0 || !anyScheme.Match(patch) {
		return patch, nil
	}
	docs, sites, _ := read(patch) // one that is not YAML has none, and Talos' own parser names the line
	sites = slices.DeleteFunc(sites, func(s site) bool { return !slices.Contains(listed, s.reference()) })
	if len(sites) == 0 {
		return patch, nil
	}
	for _, s := range sites {
		prefix, _ := s.split()
		value, known := values[s.reference()]
		switch {
		case values == nil:
			value = placeholder(s.reference(), s.path)
		case !known:
			return nil, fmt.Errorf("%s has no value", s.reference())
		case !contents.MatchString(s.path):
			value = strings.TrimSpace(value)
		}
		s.node.Value, s.node.Tag, s.node.Style = prefix+value, "!!str", yaml.DoubleQuotedStyle
	}
	var out []byte
	for _, doc := range docs {
		text, err := yaml.Marshal(doc)
		if err != nil {
			return nil, errors.New("one of its references has a value that is not text")
		}
		out = append(append(out, "---\n"...), text...)
	}
	return out, nil
}

// placeholder has the form of a key of WireGuard, which most fields take too, or else that of its field.
func placeholder(ref, path string) string {
	sum := sha256.Sum256([]byte(ref))
	switch _, part, isPEM := strings.Cut(path, ".clientIdentity."); {
	case isPEM:
		return fmt.Sprintf("%x\n%s", sum[:8], identity()[part])
	case strings.HasSuffix(path, "Url"):
		return fmt.Sprintf("https://%x.invalid", sum[:8])
	}
	return base64.StdEncoding.EncodeToString(sum[:])
}

// identity is a certificate with its key that is always the same, and that nobody trusts.
var identity = sync.OnceValue(func() map[string][]byte {
	key, self := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, _ := x509.CreateCertificate(nil, self, self, key.Public(), key) // neither can fail for these constants
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	return map[string][]byte{
		"cert": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), "key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
	}
})

// Learn adds to values those that a node's config has where the same config with placeholders has those of the listed references.
func Learn(values map[string]string, listed []string, withPlaceholders, running []byte) {
	_, wanted, _ := read(withPlaceholders)
	_, has, _ := read(running)
	for _, w := range wanted {
		_, text := w.split()
		i := slices.IndexFunc(listed, func(ref string) bool { return placeholder(ref, w.path) == text })
		if i < 0 {
			continue
		}
		prefix, _ := w.split()
		for _, h := range has {
			if value, ok := strings.CutPrefix(h.node.Value, prefix); ok && h.path == w.path && h.document == w.document {
				values[listed[i]] = value
			}
		}
	}
}
