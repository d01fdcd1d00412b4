package decode

import (
	"strings"
	"testing"
)

// The value of a Secret is not parsed, so only ForeignFile keeps such a file out of a cluster.
func TestEditedFilesOfOtherTools(t *testing.T) {
	const value = "ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]"
	const file = "db:\n  password: " + value + "\nsops:\n  mac: " + value + "\n"
	for text, tool := range map[string]string{
		strings.ReplaceAll(file, "  ", "\t"):                              "SOPS",
		"```yaml\n" + file + "```\n":                                      "SOPS",
		"# caf\xe9\n" + file:                                              "SOPS",
		"// keys\n{\n \"sops\": {\n  \"mac\": \"" + value + "\"\n }\n}\n": "SOPS",
		"[sops]\nMAC = \"" + value + "\"\n":                               "SOPS",
		"```\na: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  6162\n```\n":    "ansible-vault",
		"```\nEncrypted values begin with ENC[AES256_GCM,\n```\n":         "",
		"an archive\x00" + file:                                           "",
	} {
		if why := ForeignFile([]byte(text)); (why == "") != (tool == "") || !strings.Contains(why, tool) {
			t.Errorf("%q: %q, want %q", text, why, tool)
		}
	}
}
