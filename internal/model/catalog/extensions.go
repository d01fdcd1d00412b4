package catalog

import (
	"slices"
	"strings"
)

// ExtensionNeeds is what a node's machine config must have for an official extension. Talos waits for the service of an extension, and
// reboots the node after 70 minutes without it.
type ExtensionNeeds struct {
	// Modules are kernel modules that the service waits for. A config that loads the first one is left alone.
	Modules []string
	// Registries are the patterns of the images for which the kubelet asks the extension's credential provider. It exits if that is missing.
	Registries []string
	// Service is the name of the ExtensionServiceConfig that only the user can write, and Example the rest of that document.
	Service, Example string
}

// ECRProvider is the name of the credential provider of Amazon ECR.
const ECRProvider = "ecr-credential-provider"

var nvidiaModules = []string{"nvidia", "nvidia_uvm", "nvidia_drm", "nvidia_modeset"}

// extensionNeeds is by the name of an extension without its branch. Source: the service definitions and manuals of siderolabs/extensions.
var extensionNeeds = map[string]ExtensionNeeds{
	"nvidia-open-gpu-kernel-modules": {Modules: nvidiaModules},
	"nonfree-kmod-nvidia":            {Modules: nvidiaModules},
	"zfs":                            {Modules: []string{"zfs"}},
	ECRProvider: {Registries: []string{
		"*.dkr.ecr.*.amazonaws.com", "*.dkr.ecr.*.amazonaws.com.cn", "*.dkr.ecr-fips.*.amazonaws.com", "*.dkr-ecr.*.on.aws",
	}},
	"cloudflared": {Service: "cloudflared", Example: `environment: ["TUNNEL_TOKEN=env:TUNNEL_TOKEN"]`},
	"netbird":     {Service: "netbird", Example: `environment: ["NB_SETUP_KEY=env:NB_SETUP_KEY"]`},
	"newt": {
		Service: "newt", Example: `environment: ["PANGOLIN_ENDPOINT=env:PANGOLIN_ENDPOINT", "NEWT_ID=env:NEWT_ID", "NEWT_SECRET=env:NEWT_SECRET"]`,
	},
	"tailscale":  {Service: "tailscale", Example: `environment: ["TS_AUTHKEY=env:TS_AUTHKEY"]`},
	"zerotier":   {Service: "zerotier", Example: `environment: ["ZEROTIER_NETWORK=env:ZEROTIER_NETWORK"]`},
	"bird2":      configFile("bird2", "bird.conf"),
	"lldpd":      configFile("lldpd", "lldpd/lldpd.conf"),
	"nebula":     configFile("nebula", "nebula/config.yml"),
	"nut-client": configFile("nut-client", "nut/upsmon.conf"),
}

func configFile(service, path string) ExtensionNeeds {
	return ExtensionNeeds{Service: service, Example: `configFiles: [{mountPath: /usr/local/etc/` + path + `, content: "file:/etc/ichor/` + path + `"}]`}
}

// NeedsOf returns what an extension needs; nothing for most.
func NeedsOf(extension string) ExtensionNeeds {
	name, official := strings.CutPrefix(extension, "siderolabs/")
	if !official {
		return ExtensionNeeds{}
	}
	for _, branch := range []string{"-lts", "-production", "-new-feature"} {
		name = strings.TrimSuffix(name, branch)
	}
	return extensionNeeds[name]
}

// GainsService reports whether a list of extensions has one with a Service that an earlier list lacks.
func GainsService(had, gets []string) bool {
	return slices.ContainsFunc(gets, func(e string) bool { return NeedsOf(e).Service != "" && !slices.Contains(had, e) })
}
