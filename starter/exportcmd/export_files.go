package exportcmd

import (
	"bytes"
	"context"
	_ "embed" // for the page
	"fmt"
	"slices"
	"text/template"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/clients/talos/derive"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

const exportPageFile = "README.md"

//go:embed export_page.tmpl
var exportPageText string

// exportPage is what the page of an export shows. It has no secret.
type exportPage struct {
	Record      cluster.Record
	At, Expires string
	Nodes       []exportedNode
	// NewNodes are the names of the configs for further nodes.
	NewNodes []string
	// Commands generate the configs; empty if no patches were found.
	Commands  []string
	Manifests []string
	Addons    []exportedAddon
	Unknown   []string
}

// exportedAddon is an addon with the paths of its files. One of an earlier Ichor has a manifest in place of the chart.
type exportedAddon struct {
	cluster.Addon
	ChartFile, ManifestFile, PatchFile string
	ValueFiles                         []string
}

// files returns all files of an export by their paths. Errors: those of the store, unless it lacks a document of the spec.
func (e *clusterExport) files(ctx context.Context, ttl time.Duration) (files map[string]secrets.Value, err error) {
	if e.bundle, err = e.st.GetObject(ctx, e.rec.Pinned.Bundle); err != nil {
		return nil, err
	}
	now := time.Now()
	page := exportPage{Record: e.rec, At: now.UTC().Format(time.RFC3339), Expires: now.Add(ttl).UTC().Format(time.RFC3339)}
	files, e.read = map[string]secrets.Value{derive.BundleFile: e.bundle}, map[string]secrets.Value{}
	if err := e.addCredentials(files, pki.Access{Bundle: e.bundle, Cluster: e.rec.Ref.Name, TTL: ttl, Now: now}); err != nil {
		return nil, err
	}
	if err := e.addConfigs(ctx, files, &page); err != nil {
		return nil, err
	}
	if err := e.addObjects(ctx, files, &page); err != nil {
		return nil, err
	}
	page.Nodes = e.nodes
	for _, u := range e.unknown {
		page.Unknown = append(page.Unknown, phrase.Printable(u))
	}
	var text bytes.Buffer
	layout, err := template.New(exportPageFile).Parse(exportPageText)
	if err == nil {
		err = layout.Execute(&text, page)
	}
	files[exportPageFile] = secrets.NewValue(text.Bytes())
	return files, fault.Wrap(fault.Internal, "write "+exportPageFile, err)
}

func (e *clusterExport) addCredentials(files map[string]secrets.Value, access pki.Access) (err error) {
	var endpoints []string
	for _, n := range e.nodes {
		if n.Role == cluster.RoleControlPlane && n.Address != "" {
			endpoints = append(endpoints, n.Address)
		}
	}
	if files["talosconfig"], err = pki.Talosconfig(access, endpoints, nil); err != nil {
		return err
	}
	files["kubeconfig"], err = pki.Kubeconfig(access, cluster.EndpointForPeople(e.rec))
	return err
}

// addConfigs adds the configs of the nodes, and the patches from which talosctl generates them.
func (e *clusterExport) addConfigs(ctx context.Context, files map[string]secrets.Value, page *exportPage) error {
	nodes, recorded, err := e.configs(ctx)
	if err != nil {
		return err
	}
	further, err := e.newNodeConfigs(ctx)
	if err != nil {
		return err
	}
	for name, config := range recorded {
		files["recorded/"+name+".yaml"] = config
	}
	for _, n := range further {
		page.NewNodes = append(page.NewNodes, n.Name)
	}
	nodes = append(nodes, further...)
	for _, n := range nodes {
		files["nodes/"+n.Name+".yaml"] = n.Config
	}
	derived, underived := derive.Derive(e.bundle, nodes)
	if underived != nil {
		e.unconfirmed("there are no patches, so edit the files in nodes/ instead: %v", underived)
	} else {
		page.Commands = derived.Commands()
		for _, p := range derived.Patches {
			files[p.File()] = p.Body
		}
	}
	return nil
}

// addObjects adds the manifests, and the charts and values of the addons.
func (e *clusterExport) addObjects(ctx context.Context, files map[string]secrets.Value, page *exportPage) (failed error) {
	add := func(path string, src cluster.Source) string {
		if src.Ref == "" || failed != nil {
			return ""
		}
		switch body, err := e.stored(ctx, src); {
		case fault.Is(err, fault.NotFound, fault.Invalid):
			e.unconfirmed("%s is missing: %v", path, err)
		case err != nil:
			failed = err
		default:
			files[path] = body
		}
		return path
	}
	for _, m := range cluster.InApplyOrder(slices.Clone(e.rec.Spec.Manifests)) {
		page.Manifests = append(page.Manifests, add("manifests/"+m.Name+".yaml", m.Source))
	}
	for _, a := range e.rec.Spec.Addons {
		folder := "addons/" + a.Name
		out := exportedAddon{Addon: a, ChartFile: add(folder+"/chart.tgz", a.Rendered.Archive)}
		if out.ChartFile == "" {
			out.ManifestFile = add(folder+"/manifest.yaml", a.Rendered.Manifest)
		}
		for i, v := range a.Values {
			out.ValueFiles = append(out.ValueFiles, add(fmt.Sprintf("%s/values-%d.yaml", folder, i+1), v))
		}
		if a.Rendered.Patches != "" {
			out.PatchFile = folder + "/patches.yaml"
			files[out.PatchFile] = secrets.NewValue([]byte(a.Rendered.Patches + e.rec.Roles.PatchOf(a.Name)))
		}
		page.Addons = append(page.Addons, out)
	}
	return failed
}
