package cluster

import (
	"bytes"
	"fmt"
	"regexp"

	"go.yaml.in/yaml/v4"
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
	sopsLine = regexp.MustCompile(`(?m)^(?:sops_mac|mac *)= ?ENC\[AES256_GCM,`)
	// sopsValue is one value, and not a whole file that a ConfigMap may carry for a program that decrypts it.
	sopsValue = regexp.MustCompile(`^ENC\[AES256_GCM,data:[^\]\s]*\]\s*$`)
)

// ForeignFile returns why a file stands for content that only another tool can produce: it is encrypted, or a pointer. Ichor would
// take the ciphertext for that content. It is empty for other files, and quotes only keys.
func ForeignFile(data []byte) string {
	text, bad := Text(data)
	if bad != nil {
		text = data
	}
	for _, f := range foreignFiles {
		if bytes.HasPrefix(bytes.TrimSpace(text), []byte(f.start)) {
			return f.why
		}
	}
	if bad != nil || !bytes.Contains(text, []byte("ENC[AES256_GCM,")) && !bytes.Contains(text, []byte("$ANSIBLE_VAULT;")) {
		return ""
	}
	if sopsLine.Match(text) {
		return "is encrypted with SOPS, " + decryptIt
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	for doc := new(yaml.Node); d.Decode(doc) == nil; doc = new(yaml.Node) { // a syntax error is a problem of its own
		if path, tool := encryptedValue("", doc); tool != "" && path != "" {
			return fmt.Sprintf("%s is encrypted with %s, %s", path, tool, decryptIt)
		} else if tool != "" {
			return fmt.Sprintf("is encrypted with %s, %s", tool, decryptIt)
		}
	}
	return ""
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
			below = JoinField(path, n.Content[i-1].Value)
		}
		if at, tool = encryptedValue(below, child); tool != "" {
			return at, tool
		}
	}
	return "", ""
}
