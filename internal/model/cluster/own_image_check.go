package cluster

import (
	"fmt"
	"regexp"
	"strings"
)

// The grammar of github.com/distribution/reference. Talos needs the registry's host.
var (
	repositoryForm = regexp.MustCompile(`^(localhost(:[0-9]+)?|[a-zA-Z0-9-]+((\.[a-zA-Z0-9-]+)+(:[0-9]+)?|:[0-9]+))(/[a-z0-9]+((\.|__?|-+)[a-z0-9]+)*)+$`)
	tagForm        = regexp.MustCompile(`^\w[\w.-]{0,127}$`)
	digestForm     = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
)

// validateImage checks the schematic and the installer of an entry.
func (m PoolMachine) validateImage(field string, p *Problems) {
	if m.Schematic != "" && m.Installer != "" {
		p.Add(field+".installer", "cannot be given together with schematic, since each names the machine's whole system; remove one")
		return
	}
	validateImage(field, m.Schematic, nil, p)
	if why := BadInstaller(m.Installer); m.Installer != "" && why != "" {
		p.Add(field+".installer", "%s", why)
	}
}

// BadInstaller returns why an entry cannot have an installer, empty if it can.
func BadInstaller(image string) string {
	switch i := ParseInstaller(image); {
	case !repositoryForm.MatchString(i.Repository) || i.Tag != "" && !tagForm.MatchString(i.Tag) || strings.HasSuffix(image, ":"):
		return "must be a container image with its registry and without https://, such as registry.example.com/boards/installer"
	case strings.Contains(image, "@") && !digestForm.MatchString(i.Digest):
		return "must have sha256: and 64 hex digits after the @"
	case i.Version() == "" && i.Tag+i.Digest != "":
		return fmt.Sprintf("does not say which version of Talos it installs; write %s, which gets the cluster's version as its tag, "+
			"or give it a tag that begins with the version, such as v1.13.5-rpi5", i.Repository)
	}
	return ""
}
