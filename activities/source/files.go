package source

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// compareFiles brings the clusters of a status up to the files of its commit. Clusters whose specs have changed wait
// to be applied. A file that is gone or wrong changes no cluster. With onlyCheck, neither does one that stays valid, or cannot be
// checked yet: an update of Ichor, whose presets may differ, starts no change by itself.
func (s *Sources) compareFiles(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus, files []SpecFile, onlyCheck bool) error {
	paths := map[string][]string{} // by cluster
	for _, f := range files {
		paths[f.Spec.Metadata.Name] = append(paths[f.Spec.Metadata.Name], f.Path)
	}
	// Files without a readable name come last: the cluster that such a file had may have another one now.
	files = slices.SortedStableFunc(slices.Values(files), func(a, b SpecFile) int {
		return strings.Compare(b.Spec.Metadata.Name, a.Spec.Metadata.Name)
	})
	present := map[string]bool{}
	for _, f := range files {
		name := f.Spec.Metadata.Name
		if present[name] {
			continue
		}
		if all := paths[name]; name != "" && len(all) > 1 {
			f.Problem = fmt.Sprintf("cluster %q has several files, so none of them is applied: %s", name, strings.Join(all, ", "))
		}
		c := followed(status, f, present)
		present[nameOrFile(*c)] = true
		if onlyCheck && (f.Problem == "" || f.Unread) && c.Digest != "" && c.State != gitops.FollowInvalid && c.State != gitops.FollowMissing {
			continue
		}
		if err := s.compareFile(ctx, src, status.Commit.ID, c, f); err != nil {
			return err
		}
	}
	for i := range status.Clusters {
		if c := &status.Clusters[i]; !present[nameOrFile(*c)] {
			if c.State != gitops.FollowMissing {
				c.Changed = status.Commit.ID
			}
			withoutSpec(c, gitops.FollowMissing, "its file is gone, and the cluster stays; to delete it: "+string(remedy.Delete(c.Name)))
		}
	}
	slices.SortFunc(status.Clusters, func(a, b gitops.FollowedCluster) int { return strings.Compare(nameOrFile(a), nameOrFile(b)) })
	if err := s.dropGone(ctx, src, status); err != nil {
		return err
	}
	return relabelAll(ctx, s.Store, src, status.Clusters)
}

// dropGone forgets what has neither a file nor a cluster or a run of this source. A deletion comes without a commit, so each sync asks.
func (s *Sources) dropGone(ctx context.Context, src gitops.GitSource, status *gitops.SourceStatus) error {
	var kept []gitops.FollowedCluster
	for _, c := range status.Clusters {
		if c.State == gitops.FollowMissing && c.RunID == "" {
			owns, err := s.ownsCluster(ctx, src, c)
			if err != nil {
				return err
			}
			if !owns {
				endStatus(status, c)
				continue
			}
		}
		kept = append(kept, c)
	}
	status.Clusters = kept
	return nil
}

// nameOrFile identifies a cluster in a status. Names have no slash at their beginning.
func nameOrFile(c gitops.FollowedCluster) string {
	if c.Name == "" {
		return "/" + c.File
	}
	return c.Name
}

// followed returns the cluster of a file in a status, which it adds if there is none. A file without a readable name
// is that of the cluster that it had before, unless that is present in another file.
func followed(status *gitops.SourceStatus, f SpecFile, present map[string]bool) *gitops.FollowedCluster {
	name := f.Spec.Metadata.Name
	i := slices.IndexFunc(status.Clusters, func(c gitops.FollowedCluster) bool {
		if name != "" {
			return c.Name == name || c.Name == "" && c.File == f.Path
		}
		return c.File == f.Path && !present[nameOrFile(c)]
	})
	if i < 0 {
		status.Clusters = append(status.Clusters, gitops.FollowedCluster{File: f.Path})
		i = len(status.Clusters) - 1
	}
	if name != "" {
		status.Clusters[i].Name = name
	}
	return &status.Clusters[i]
}

func (s *Sources) compareFile(ctx context.Context, src gitops.GitSource, commit string, c *gitops.FollowedCluster, f SpecFile) error {
	c.File = f.Path
	if f.Problem != "" {
		if c.State != gitops.FollowInvalid || c.Message != f.Problem {
			c.Changed = commit
		}
		withoutSpec(c, gitops.FollowInvalid, f.Problem)
		return nil
	}
	digest := f.Spec.Digest()
	if c.State == gitops.FollowMissing && f.New && c.RunID == "" {
		*c = gitops.FollowedCluster{Name: c.Name, File: c.File} // it was deleted while there was no file
	}
	c.Labels, f.Spec.Metadata.Labels = f.Spec.Metadata.Labels, nil // see labels.go
	if digest == c.Digest && c.State != gitops.FollowInvalid && c.State != gitops.FollowMissing {
		return nil
	}
	if err := s.Store.PutSourceSpec(ctx, src, f.Spec); err != nil {
		return err
	}
	if digest != c.Digest {
		if err := s.noteUnstoredRun(ctx, src, c); err != nil {
			return err
		}
		c.Commit, c.Digest, c.Failures, c.Retry = commit, digest, 0, time.Time{}
		c.Removes, c.Approved, c.Loses = nil, nil, nil // an approval is for one spec
		c.Held, c.Reported, c.LastRun = gitops.HeldState{}, "", ""
	}
	c.Changed = commit
	c.New = c.New || f.New && c.UID == ""
	c.State, c.Message = gitops.FollowWaiting, ""
	// Nothing has changed since this source applied the same spec. What people have changed by hand stays.
	if digest == c.Applied && c.RunID == "" {
		c.State = gitops.FollowApplied
	}
	if c.Held.State != "" {
		c.State, c.Message, c.Held = c.Held.State, c.Held.Message, gitops.HeldState{}
	}
	return nil
}

// noteUnstoredRun forgets which spec a cluster got last, if a run for a later one has begun and its start was not stored. A revert would
// otherwise count as applied already.
func (s *Sources) noteUnstoredRun(ctx context.Context, src gitops.GitSource, c *gitops.FollowedCluster) error {
	if c.Applied == "" || c.Applied == c.Digest {
		return nil
	}
	run, err := s.Runs.Latest(ctx, c.Name) // first, so that a run that ends meanwhile shows in the record
	if err != nil {
		return err
	}
	rec, _, err := s.Store.Record(ctx, c.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if run.isRunningFor(src) || rec.SpecDigest == c.Digest {
		c.Applied = ""
	}
	return nil
}

// withoutSpec sets the state of a cluster whose file is invalid or missing. That tries nothing again which has failed or was stopped.
func withoutSpec(c *gitops.FollowedCluster, state gitops.FollowState, message string) {
	if c.State == gitops.FollowFailed || c.State == gitops.FollowStopped {
		c.Held = gitops.HeldState{State: c.State, Message: c.Message}
	}
	c.State, c.Message = state, message
}

// ownsCluster reports whether there is a cluster of this name, and it belongs to the source.
func (s *Sources) ownsCluster(ctx context.Context, src gitops.GitSource, c gitops.FollowedCluster) (bool, error) {
	if c.Name == "" {
		return false, nil
	}
	rec, _, err := s.Store.Record(ctx, c.Name)
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	if fault.Is(err, fault.Invalid) { // a damaged record stops no other cluster, and its own is not forgotten
		return true, nil
	}
	return err == nil && rec.Phase.Managed() && src.Owns(rec, c), err
}
