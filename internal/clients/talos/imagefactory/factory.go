// Package imagefactory is the client of Talos' Image Factory.
package imagefactory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/blang/semver/v4"
	"github.com/siderolabs/image-factory/pkg/client"
	"github.com/siderolabs/image-factory/pkg/schematic"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/labels"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// DefaultFactory is the public Image Factory.
const DefaultFactory = "https://factory.talos.dev"

// factoryTimeout bounds one request; the factory answers these from a cache or
// its database, images are never built here.
const factoryTimeout = 30 * time.Second

// Factory is an Image Factory: a service that builds Talos images and installers
// from a schematic, a description of what goes in.
type Factory struct {
	// URL is DefaultFactory when empty.
	URL string
	// HTTP is used as it is when set; it should have a timeout.
	HTTP *http.Client
}

// Target is the kind of image that a cloud takes.
type Target struct {
	Platform string // Talos' name, for example "openstack"
	Arch     string // "amd64" or "arm64"
	Format   string // suffix of the asset, for example "raw" or "qcow2"
}

// Pin resolves the Talos part of a spec once and for all: contract, schematic,
// image and installer. Errors: Invalid naming the field, Unavailable and
// RateLimited when the factory does not serve.
func (f Factory) Pin(ctx context.Context, talos cluster.Talos, kubernetes string, t Target) (cluster.Pinned, error) {
	out, err := f.PinOffline(talos, kubernetes, t)
	if err != nil {
		return cluster.Pinned{}, err
	}
	if err := f.checkVersion(ctx, talos.Version); err != nil {
		return cluster.Pinned{}, err
	}
	if talos.Schematic != "" {
		return out, nil
	}
	if err := f.CheckExtensions(ctx, talos.Version, talos.Extensions); err != nil {
		return cluster.Pinned{}, err
	}
	if _, err := f.EnsureSchematic(ctx, talos.Extensions, talos.KernelArgs...); err != nil {
		return cluster.Pinned{}, err
	}
	return out, nil
}

// PinOffline is Pin without requests to the factory: it does not check that version and extensions exist, and does
// not register the schematic. Error: Invalid naming the field.
func (f Factory) PinOffline(talos cluster.Talos, kubernetes string, t Target) (cluster.Pinned, error) {
	out := cluster.Pinned{TalosVersion: talos.Version, KubernetesVersion: kubernetes, Contract: talos.Contract, Schematic: talos.Schematic}
	var err error
	if out.Contract == "" {
		if out.Contract, err = talosversion.Contract(talos.Version); err != nil {
			return cluster.Pinned{}, err
		}
	}
	if out.Schematic == "" {
		if _, out.Schematic, err = schematicOf(talos.Extensions, talos.KernelArgs); err != nil {
			return cluster.Pinned{}, err
		}
	} else if !schematicID.MatchString(out.Schematic) {
		return cluster.Pinned{}, fault.New(fault.Invalid, "resolve the image", "spec.talos.schematic: %q is not the 64 hex digits of a schematic",
			out.Schematic)
	}
	out.Image = ImageName(out.Schematic, talos.Version, t.Platform, t.Arch)
	out.ImageURL = f.AssetURL(out.Schematic, talos.Version, t)
	out.InstallerImage = f.InstallerImage(out.Schematic, talos.Version, t.Platform)
	return out, nil
}

// schematicOf is the schematic with these official extensions and kernel arguments, and its id, which
// follows from the content.
func schematicOf(extensions, kernelArgs []string) (s schematic.Schematic, id string, err error) {
	names := slices.Clone(extensions)
	slices.Sort(names)
	s = schematic.Schematic{Customization: schematic.Customization{
		SystemExtensions: schematic.SystemExtensions{OfficialExtensions: slices.Compact(names)}, ExtraKernelArgs: kernelArgs,
	}}
	id, err = s.ID()
	return s, id, fault.Wrap(fault.Internal, "name the schematic", err)
}

var schematicID = regexp.MustCompile(`^[0-9a-f]{64}$`)

// EnsureSchematic registers the schematic with these official extensions and kernel arguments, and
// returns its id. The id follows from the content, so repeating is safe; it is
// computed here too, and a factory that answers another one is not believed.
func (f Factory) EnsureSchematic(ctx context.Context, extensions []string, kernelArgs ...string) (string, error) {
	const op = "register schematic"
	s, want, err := schematicOf(extensions, kernelArgs)
	if err != nil {
		return "", err
	}
	c, err := f.client(op)
	if err != nil {
		return "", err
	}
	got, err := c.SchematicCreate(ctx, s)
	if err != nil {
		return "", factoryError(op, err)
	}
	if got != want {
		return "", fault.New(fault.Internal, op, "the Image Factory returned the schematic id %s, but its content has the id %s", got, want)
	}
	return got, nil
}

// CheckExtensions reports extensions that do not exist for a Talos version, all
// at once. Error: Invalid naming spec.talos.extensions[i].
func (f Factory) CheckExtensions(ctx context.Context, version string, names []string) error {
	const op = "check extensions"
	if len(names) == 0 {
		return nil
	}
	known, err := f.extensions(ctx, op, version)
	if err != nil {
		return err
	}
	var missing []string
	for i, name := range names {
		if !slices.ContainsFunc(known, func(e client.ExtensionInfo) bool { return e.Name == name }) {
			missing = append(missing, fmt.Sprintf("spec.talos.extensions[%d]: Talos %s has no official extension %q", i, version, name))
		}
	}
	if len(missing) > 0 {
		return fault.New(fault.Invalid, op, "%s", strings.Join(missing, "; "))
	}
	return nil
}

// ExtensionLabels returns the labels that Talos gives a node for these official extensions. The value is an extension's
// version, with which its image is tagged. A version that is no valid value becomes an annotation, and is left out.
// Errors: Unavailable and RateLimited when the factory does not serve.
//
// Source: NodeLabelSpecController of Talos, and the Makefile of siderolabs/extensions.
func (f Factory) ExtensionLabels(ctx context.Context, version string, names []string) (out []cluster.Tag, err error) {
	known, err := f.extensions(ctx, "read the versions of extensions", version)
	for _, e := range known {
		name, tag, _ := strings.Cut(path.Base(e.Ref), ":")
		if slices.Contains(names, e.Name) && tag != "" && labels.ValidateLabelValue(tag) == nil {
			out = append(out, cluster.Tag{Key: constants.K8sExtensionPrefix + name, Value: tag})
		}
	}
	return out, err
}

func (f Factory) extensions(ctx context.Context, op, version string) ([]client.ExtensionInfo, error) {
	c, err := f.client(op)
	if err != nil {
		return nil, err
	}
	known, err := c.ExtensionsVersions(ctx, version)
	if err != nil {
		return nil, factoryError(op, err)
	}
	return known, nil
}

// Releases returns the released Talos versions that the factory builds, without
// pre-releases, sorted ascending.
func (f Factory) Releases(ctx context.Context) ([]string, error) {
	known, err := f.versions(ctx, "list Talos releases")
	if err != nil {
		return nil, err
	}
	var found []semver.Version
	for _, text := range known {
		// What is no version cannot be installed either.
		if v, ok := cluster.ParseRelease(text); ok && len(v.Pre) == 0 {
			found = append(found, v)
		}
	}
	semver.Sort(found)
	out := make([]string, len(found))
	for i, v := range found {
		out[i] = "v" + v.String()
	}
	return slices.Compact(out), nil
}

func (f Factory) versions(ctx context.Context, op string) ([]string, error) {
	c, err := f.client(op)
	if err != nil {
		return nil, err
	}
	known, err := c.Versions(ctx)
	if err != nil {
		return nil, factoryError(op, err)
	}
	return known, nil
}

// installerTimeout limits a request for an installer. The factory builds an installer at the first request for it,
// before it answers.
const installerTimeout = 5 * time.Minute

// CheckInstaller returns nil when the factory serves an installer image that
// InstallerImage named. A factory builds it for this if it has never done so,
// which takes a minute or two. Errors: Invalid when there is no such image,
// Unavailable and RateLimited when the factory does not serve.
func (f Factory) CheckInstaller(ctx context.Context, image string) error {
	const op = "check the installer"
	name, tag, err := f.reference(op, image)
	if err != nil {
		return err
	}
	return f.requireBuilt(ctx, op, f.base()+"/v2/"+name+"/manifests/"+tag, installerTimeout, "installer "+image)
}

func (f Factory) checkVersion(ctx context.Context, version string) error {
	const op = "check the Talos version"
	known, err := f.versions(ctx, op)
	if err != nil {
		return err
	}
	if !slices.Contains(known, version) {
		return fault.New(fault.Invalid, op, "spec.talos.version: the image factory %s does not build %s", f.base(), version)
	}
	return nil
}

// AssetURL returns where an uncompressed disk image is downloaded.
func (f Factory) AssetURL(schematic, version string, t Target) string {
	return fmt.Sprintf("%s/image/%s/%s/%s-%s.%s", f.base(), schematic, version, t.Platform, t.Arch, t.Format)
}

// InstallerImage returns the container image that upgrades a node. It names the
// platform, because since Talos 1.10 an installer writes the kernel command line
// of the platform that it was made for.
func (f Factory) InstallerImage(schematic, version, platform string) string {
	return fmt.Sprintf("%s/%s-installer/%s:%s", f.host(), platform, schematic, version)
}

// host is the factory as a registry.
func (f Factory) host() string {
	if u, err := url.Parse(f.base()); err == nil && u.Host != "" {
		return u.Host
	}
	return f.base()
}

// ImageName returns the name of an image, which follows from its content, so that equal images have equal names. An
// example is "376567988ad3-v1.13.5-openstack-amd64".
func ImageName(schematic, version, platform, arch string) string {
	return fmt.Sprintf("%s-%s-%s-%s", schematic[:min(12, len(schematic))], version, platform, arch)
}

func (f Factory) base() string { return strings.TrimRight(cmp.Or(f.URL, DefaultFactory), "/") }

func (f Factory) client(op string) (*client.Client, error) {
	h := f.HTTP
	if h == nil {
		h = &http.Client{Timeout: factoryTimeout}
	}
	c, err := client.New(f.base(), client.WithClient(*h))
	if err != nil {
		return nil, fault.New(fault.Invalid, op, "the image factory's URL is not valid")
	}
	return c, nil
}

// factoryError maps errors of the Image Factory. All its requests may be
// repeated: what they create is addressed by content.
func factoryError(op string, err error) error {
	out := &fault.Error{Kind: fault.Unavailable, Op: op, Message: "image factory: " + fault.OneLine(err.Error())}
	var status *client.HTTPError
	if client.IsInvalidSchematicError(err) {
		out.Kind, out.HTTPStatus = fault.Invalid, http.StatusBadRequest
		return out
	}
	if !errors.As(err, &status) {
		return out
	}
	out.HTTPStatus, out.Message = status.Code, "image factory: "+fault.OneLine(status.Message)
	switch {
	case status.Code == http.StatusTooManyRequests:
		out.Kind = fault.RateLimited
	case status.Code == http.StatusUnauthorized || status.Code == http.StatusForbidden:
		out.Kind = fault.Unauthorized
	case status.Code >= http.StatusBadRequest && status.Code < http.StatusInternalServerError:
		out.Kind = fault.Invalid
	}
	return out
}
