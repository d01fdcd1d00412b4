package speccmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
)

// Limits of a folder. The second ends the search in one that was not meant, such as a home folder.
const (
	MaxFolderClusters = 1000
	maxFolderEntries  = 50_000
)

// Folder has the files of a folder and its subfolders that a Git source would read, in the order of their paths.
type Folder struct {
	Specs        []FolderSpec
	bases, waves []string
	// wavesText has the content of each of waves.
	wavesText [][]byte
	// unread are symbolic links and other special files with the names of specs.
	unread []string
	wrong  folderProblems
}

// FolderSpec is the file of a cluster.
type FolderSpec struct {
	cli.Loaded
	File     string
	nameLine int
	problems input.Problems
}

// Name is that of the cluster, or of its file if that has no valid one.
func (s FolderSpec) Name() string {
	if s.problems.Has("metadata.name") {
		return s.File
	}
	return cmp.Or(s.Cluster.Metadata.Name, s.File)
}

// ReadFolder reads and checks all specs of a folder. If any file is not valid, the error is badFiles. onlyCheck keeps no documents, and
// leaves out those whose hosts do not answer.
func ReadFolder(ctx context.Context, a *cli.App, folder string, onlyCheck bool) (*Folder, error) {
	a.SpecFile = folder
	f := &Folder{wrong: folderProblems{}}
	if err := f.find(folder); err != nil {
		return nil, cli.UsageError{Err: err}
	}
	shared := specfile.NewShared()
	err := specfile.Each(ctx, len(f.Specs), func(ctx context.Context, i int) error {
		s := &f.Specs[i]
		data, err := a.ReadSpec(s.File)
		if err == nil {
			r := a.Store.SpecReader(cli.FilesOf(s.File))
			r.SkipUnreachable, r.Shared = onlyCheck, shared
			s.Loaded, err = r.Read(ctx, data)
		}
		if onlyCheck {
			s.Documents = nil
		}
		if err != nil && !errors.As(err, &s.problems) {
			return fmt.Errorf("%s: %w", s.File, err)
		}
		return nil
	})
	if ctx.Err() != nil {
		return nil, report.InterruptedError{}
	}
	if err != nil {
		return nil, err
	}
	files := map[string]string{} // by cluster
	for _, s := range f.Specs {
		f.wrong.add(s.File, s.Name(), s.problems)
		if first, twice := files[s.Name()]; twice {
			f.wrong.add(s.File, s.Name(), input.Problems{{
				Field: "metadata.name", Line: s.nameLine,
				Reason: fmt.Sprintf("is also the name in %s; a cluster has one file, so rename or remove one of them", first),
			}})
			continue
		}
		files[s.Name()] = s.File
	}
	return f, f.wrong.err()
}

// find lists the files, and checks those that are not of clusters.
func (f *Folder) find(folder string) error {
	var names []string
	entries := 0
	err := fs.WalkDir(os.DirFS(folder), ".", func(name string, e fs.DirEntry, err error) error {
		file := filepath.Join(folder, name)
		switch entries++; {
		case err != nil:
			return fmt.Errorf("%s: %w", folder, err)
		case entries > maxFolderEntries:
			return fmt.Errorf("%s has more than %d files; give the folder that has the specs", folder, maxFolderEntries)
		case e.IsDir() && e.Name() == ".git":
			return fs.SkipDir
		case e.IsDir() || !slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(name)):
		case e.Type().IsRegular():
			names = append(names, file)
		default:
			f.unread = append(f.unread, file)
		}
		return nil
	})
	for i := 0; err == nil && i < len(names); i++ {
		if err = f.add(names[i]); len(f.Specs) > MaxFolderClusters {
			return fmt.Errorf("%s has more than %d clusters; give its subfolders one by one", folder, MaxFolderClusters)
		}
	}
	if err == nil && len(f.Specs)+len(f.bases)+len(f.waves) == 0 {
		return fmt.Errorf("%s has no file with apiVersion: %s whose name ends with .yaml, .yml or .json", folder, cluster.APIVersion)
	}
	return err
}

func (f *Folder) add(file string) error {
	data, err := specfile.ReadFile(cli.HostFiles(""), file)
	if err != nil {
		return err
	}
	kind := specfile.KindOf(data)
	switch kind {
	case cluster.BaseKind:
		f.bases = append(f.bases, file)
	case cluster.WavesKind:
		f.waves, f.wavesText = append(f.waves, file), append(f.wavesText, data)
	case cluster.Kind:
		_, pos, _ := decode.Cluster(data) // its problems come later
		f.Specs = append(f.Specs, FolderSpec{File: file, nameLine: pos.Line("metadata.name")})
		return nil
	default:
		return nil
	}
	_, found := checkFleetFile(kind, data)
	problems, _ := errors.AsType[input.Problems](found) // there are no other errors
	f.wrong.add(file, "", problems)
	return nil
}

// emptyWaves warns of the waves that get none of the clusters of a valid folder.
func (f *Folder) emptyWaves() (out []plan.Refusal) {
	var labels []map[string]string
	for _, s := range f.Specs {
		labels = append(labels, s.Cluster.Metadata.Labels)
	}
	for i, text := range f.wavesText {
		w, pos, _ := gitops.DecodeWaves(text)
		for _, p := range pos.Locate(w.Unmatched(labels)) {
			p.File = f.waves[i]
			out = append(out, plan.Refusal{Reason: p.String()})
		}
	}
	return out
}

// PrintUnread names the files that were not read.
func (f *Folder) PrintUnread(out io.Writer) {
	var lines []plan.Refusal
	for _, file := range f.unread {
		lines = append(lines, plan.Refusal{Reason: file})
	}
	show.PrintRefusals(out, "Not read, since Git sources read only regular files", lines)
}

// folderProblems has problems by the files in which they are, and each only once.
type folderProblems map[string]map[input.Problem]*folderProblem

type folderProblem struct {
	input.Problem
	// order is its number in the file; clusters are those that have it from a base.
	order    int
	clusters []string
}

// itemNumber is the index of an item, such as a patch, which depends on what else a cluster has.
var itemNumber = regexp.MustCompile(`\[[0-9]+\]`)

// add adds the problems of a file, and those that its cluster has from bases.
func (all folderProblems) add(file, clusterName string, problems input.Problems) {
	for _, p := range problems {
		in, inBase := cmp.Or(p.File, file), p.File != ""
		p.File = ""
		key := p
		if inBase || clusterName == "" {
			key.Field = itemNumber.ReplaceAllString(p.Field, "[]")
		}
		if all[in] == nil {
			all[in] = map[input.Problem]*folderProblem{}
		}
		if all[in][key] == nil {
			all[in][key] = &folderProblem{Problem: p, order: len(all[in])}
		}
		if found := all[in][key]; inBase {
			found.clusters = append(found.clusters, clusterName)
		}
	}
}

func (all folderProblems) err() error {
	var out cli.BadFiles
	for _, file := range slices.Sorted(maps.Keys(all)) {
		var problems input.Problems
		affects := map[input.Problem][]string{}
		for _, p := range slices.SortedFunc(maps.Values(all[file]), func(a, b *folderProblem) int { return cmp.Or(a.Line-b.Line, a.order-b.order) }) {
			problems, affects[p.Problem] = append(problems, p.Problem), slices.Compact(slices.Sorted(slices.Values(p.clusters)))
		}
		out = append(out, cli.BadFile{File: file, Err: problems, Affects: affects})
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// Findings has the clusters of each line, so that what many have in common is printed once.
type Findings map[string][]string

// Add notes the findings of a cluster.
func (f Findings) Add(clusterName string, all ...plan.Refusal) {
	for _, r := range all {
		line := strings.TrimPrefix(r.Field+": "+r.Reason, ": ")
		f[line] = append(f[line], clusterName)
	}
}

// Print lists each finding once, with its clusters.
func (f Findings) Print(out io.Writer, title string) {
	if len(f) > 0 && title != "" {
		fmt.Fprintf(out, "\n%s:\n", title)
	}
	for _, line := range slices.Sorted(maps.Keys(f)) {
		fmt.Fprintf(out, "  %s\n    affects %s\n", phrase.Printable(line), phrase.Printable(phrase.SomeNames(slices.Compact(f[line]))))
	}
}
