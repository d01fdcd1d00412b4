package decode

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

const decryptIt = "which Ichor does not decrypt; give it decrypted, and keep secrets out of Git with references in spec.secrets"

// foreignFiles are files of other tools, by how they begin.
var foreignFiles = []struct{ start, why string }{
	{"version https://git-lfs.github.com/spec/", "is a Git LFS pointer; run git lfs pull, and for a Git source commit the file without LFS"},
	{"\x00GITCRYPT\x00", "is encrypted with git-crypt, " + decryptIt},
	{"$ANSIBLE_VAULT;", "is encrypted with ansible-vault, " + decryptIt},
	{"age-encryption.org/v1\n", "is encrypted with age, " + decryptIt},
	{"-----BEGIN AGE ENCRYPTED FILE-----", "is encrypted with age, " + decryptIt},
	{"-----BEGIN PGP MESSAGE-----", "is encrypted with PGP, " + decryptIt},
}

var (
	// sopsLine is the checksum in SOPS' formats dotenv and INI. YAML and JSON, which also holds binary files, have it as a value.
	sopsLine = regexp.MustCompile(`(?m)^(?i:sops_mac|mac) *= *["']?ENC\[AES256_GCM,`)
	// sopsMark and vaultMark identify a file whose values cannot be read, since an editor has damaged it.
	sopsMark  = regexp.MustCompile(`mac"?\s*[:=][\s\x{a0}]*["']?ENC\[AES256_GCM,`)
	vaultMark = regexp.MustCompile(`!vault\s+\|\s+\$ANSIBLE_VAULT;`)
	// sopsValue is one value, and not a whole file that a ConfigMap may carry for a program that decrypts it.
	sopsValue = regexp.MustCompile(`^ENC\[AES256_GCM,data:[^\]\s]*\]\s*$`)
)

// ForeignFile returns why a file stands for content that only another tool can produce: it is encrypted, or a pointer. Ichor would
// take the ciphertext for that content. It is empty for other files, and quotes only keys.
func ForeignFile(data []byte) string {
	text, bad := input.Text(data)
	if bad != nil {
		text = data
	}
	for _, f := range foreignFiles {
		if bytes.HasPrefix(bytes.TrimSpace(text), []byte(f.start)) {
			return f.why
		}
	}
	if bytes.IndexByte(text, 0) >= 0 || !bytes.Contains(text, []byte("ENC[AES256_GCM,")) && !bytes.Contains(text, []byte("$ANSIBLE_VAULT;")) {
		return ""
	}
	if sopsLine.Match(text) {
		return "is encrypted with SOPS, " + decryptIt
	}
	switch path, tool := firstEncrypted(text); {
	case tool == "":
		return ""
	case path == "":
		return fmt.Sprintf("is encrypted with %s, %s", tool, decryptIt)
	default:
		return fmt.Sprintf("%s is encrypted with %s, %s", path, tool, decryptIt)
	}
}

// firstEncrypted is encryptedValue for a file. One that is not YAML is judged by its text: nothing else refuses it as the value of a Secret.
func firstEncrypted(text []byte) (at, tool string) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); tool == ""; {
		var doc yaml.Node
		switch err := d.Decode(&doc); {
		case err == nil:
			at, tool = encryptedValue("", &doc)
		case errors.Is(err, io.EOF):
			return "", ""
		case sopsMark.Match(text):
			return "", "SOPS"
		case vaultMark.Match(text):
			return "", "ansible-vault"
		default:
			return "", ""
		}
	}
	return at, tool
}

// encryptedValue finds the first one. Those of a SopsSecret are left out: its operator decrypts them in the cluster.
func encryptedValue(path string, n *yaml.Node) (at, tool string) {
	switch {
	case n.Tag == "!vault":
		return path, "ansible-vault"
	case n.Kind == yaml.ScalarNode && sopsValue.MatchString(n.Value):
		return path, "SOPS"
	}
	for i := 1; n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i-1].Value == "kind" && n.Content[i].Value == "SopsSecret" {
			return "", ""
		}
	}
	for i, child := range n.Content {
		below := path
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			below = input.JoinField(path, n.Content[i-1].Value)
		}
		if at, tool = encryptedValue(below, child); tool != "" {
			return at, tool
		}
	}
	return "", ""
}
