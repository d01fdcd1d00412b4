package nodecmd

import (
	"archive/zip"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// mostNodes limits the nodes of an archive, unless they are named.
const mostNodes = 20

// NewSupport returns the command support.
func NewSupport(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "support NAME [NODE...]",
		Short: "Write an archive for a bug report",
		Long: `support writes a zip file with the cluster's status and backups, and with the reports and logs of
its nodes. Without NODE it takes at most 20: those that are not ready, then the control planes.

The archive has no spec, machine config, key or token, and none of the logs that may hold secrets.
It does have names, addresses and the reasons that people have typed, so read it before you
publish it. Its file README.txt lists what could not be read.`,
		Example: `  ichor support demo`,
		Args:    cobra.MinimumNArgs(1),
	}
	var path string
	c.Flags().StringVar(&path, "out", "", "file to write, which must not exist (default: ichor-support-NAME-TIME.zip)")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, via := cmd.Context(), a.Runs.Operations()
		s, err := cli.Invoke(ctx, a.Terminal, via, ops.GetStatus, ops.ClusterQuery{Cluster: args[0]})
		if err != nil {
			return err
		}
		nodes := nodesOf(s)
		for _, name := range args[1:] {
			if !slices.Contains(nodes, name) {
				return fault.New(fault.NotFound, "find node "+phrase.Printable(name), "the known nodes are: %s", cmp.Or(phrase.SomeNames(nodes), "none"))
			}
		}
		b := &bundle{via: via, cluster: args[0]}
		if len(args) > 1 {
			nodes = phrase.Distinct(args[1:])
		} else if len(nodes) > mostNodes {
			nodes, b.missing = nodes[:mostNodes], []string{phrase.Count(len(nodes)-mostNodes, "further node")}
		}
		path = cmp.Or(path, "ichor-support-"+args[0]+time.Now().UTC().Format("-20060102-150405")+".zip")
		if err := b.write(ctx, path, s, nodes); err != nil {
			return err
		}
		if a.IsJSON() {
			return a.PrintResult(map[string]any{"file": path, "nodes": nodes, "missing": append([]string{}, b.missing...)})
		}
		fmt.Fprintf(a.Out, "Wrote %s with %s.\n", path, phrase.Count(len(nodes), "node"))
		for _, text := range b.missing {
			fmt.Fprintf(a.Out, "  missing: %s\n", phrase.Printable(text))
		}
		return nil
	}
	return c
}

// nodesOf returns the names of the nodes, the most telling first.
func nodesOf(s clusterview.ClusterStatus) (names []string) {
	add := func(name string, wanted bool) {
		if wanted && name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, m := range s.Nodes {
		add(m.Name, m.Phase != api.MemberReady)
	}
	for _, n := range s.ControlPlanes {
		add(n.Name, true)
	}
	for _, m := range s.Nodes {
		add(m.Name, true)
	}
	return names
}

// bundle is an archive that is being written. It has only answers of operations, so the role of its author limits it.
type bundle struct {
	via     ops.API
	cluster string
	zip     *zip.Writer
	missing []string
	err     error
}

// write gives the archive its name only when it is complete.
func (b *bundle) write(ctx context.Context, path string, s clusterview.ClusterStatus, nodes []string) error {
	if err := checkUnused(path); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.part")
	if err != nil {
		return cli.UsageError{Err: fmt.Errorf("%w; choose another file with --out", err)}
	}
	b.zip = zip.NewWriter(file)
	b.addJSON("status.json", s, nil)
	backups, err := ops.ListBackups.Call(ctx, b.via, ops.BackupsQuery{Cluster: b.cluster})
	b.addJSON("backups.json", backups, err)
	for _, name := range nodes {
		b.addNode(ctx, ops.NodeQuery{Cluster: b.cluster, Node: name})
	}
	about := []string{fmt.Sprintf("Cluster %s at %s, written by version %s of Ichor.", b.cluster, time.Now().UTC().Format(time.RFC3339), build.Version())}
	for _, text := range b.missing {
		about = append(about, "Missing: "+text)
	}
	b.add("README.txt", about)
	if err = errors.Join(ctx.Err(), b.err, b.zip.Close(), file.Close(), checkUnused(path)); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(file.Name()))
	}
	return nil
}

func checkUnused(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return cli.UsageError{Err: fmt.Errorf("%s: file exists; choose another file with --out", path)}
	}
	return nil
}

func (b *bundle) addNode(ctx context.Context, q ops.NodeQuery) {
	folder := "nodes/" + q.Node + "/"
	n, err := ops.GetNode.Call(ctx, b.via, q)
	b.addJSON(folder+"node.json", n, err)
	for _, text := range n.Unknown {
		b.missing = append(b.missing, q.Node+": "+text)
	}
	for i := 0; n.Machine != nil && i < len(n.Machine.Services); i++ {
		if service := n.Machine.Services[i].ID; slices.Contains(live.PlainLogs, service) {
			if log, err := ops.GetLog.Call(ctx, b.via, ops.LogQuery{NodeQuery: q, Service: service, Lines: ops.MaxLogLines}); b.has(folder+service+".log",
				err) {
				b.add(folder+service+".log", log.Lines)
			}
		}
	}
}

func (b *bundle) has(name string, err error) bool {
	if err != nil {
		b.missing = append(b.missing, name+": "+err.Error())
	}
	return err == nil
}

func (b *bundle) addJSON(name string, value any, err error) {
	if text, unfit := json.MarshalIndent(value, "", "  "); b.has(name, cmp.Or(err, unfit)) {
		b.add(name, strings.Split(string(text), "\n"))
	}
}

func (b *bundle) add(name string, lines []string) {
	w, err := b.zip.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
	for i := 0; err == nil && i < len(lines); i++ {
		_, err = io.WriteString(w, phrase.Printable(lines[i])+"\n")
	}
	b.err = cmp.Or(b.err, err)
}
