// Package gitops has what a Git source stores, and the decisions by which it takes a change through waves of clusters. It contacts no system.
package gitops

import (
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// GitSource is a folder of specs in a Git repository that Ichor follows. It has references to secrets and public
// keys, never secrets.
type GitSource struct {
	Name string `json:"name"`
	// UID tells the source apart from a removed one of the same name.
	UID string `json:"uid,omitempty"`
	// Repository is its URL, such as https://github.com/example/fleet or git@github.com:example/fleet.
	Repository string `json:"repository"`
	Branch     string `json:"branch"`
	// Folder has the specs, also in the folders below it; empty for the whole repository.
	Folder string `json:"folder,omitempty"`
	// Waves is the path of the file of waves, from the root of the repository. Without it, a commit changes all clusters at once.
	Waves string `json:"waves,omitempty"`
	// Login is a reference to the token or, with SSH, the private key for the repository.
	Login string `json:"login,omitempty"`
	// KnownHosts are the keys of the SSH server, as ssh-keyscan prints them.
	KnownHosts string `json:"knownHosts,omitempty"`
	// Signers are OpenPGP and SSH public keys. If there are any, one of them must have signed the newest commit.
	Signers string `json:"signers,omitempty"`
	// Webhook is a reference to the URL to which changes are posted.
	Webhook string `json:"webhook,omitempty"`
	// StatusToken is a reference to the token with which the states of clusters are written to commits; empty for none.
	StatusToken string `json:"statusToken,omitempty"`
	// StatusAPI is the address of the server's API; empty for public servers that Ichor knows.
	StatusAPI string `json:"statusAPI,omitempty"`

	// References and URLs are what the specs may refer to: secrets and the addresses of pools (AllowPool), and documents and health
	// gates outside the repository.
	References []string `json:"references,omitempty"`
	URLs       []string `json:"urls,omitempty"`
	// Adopt are the names of clusters that the source may change although it has not created them, as long as they are here.
	Adopt []string `json:"adopt,omitempty"`
	// AdoptFrom has the Record.OwnershipID of each of them when its name was added.
	AdoptFrom map[string]string `json:"adoptFrom,omitempty"`
	// Paused are the names of clusters for which no run begins or is cancelled.
	Paused []string `json:"paused,omitempty"`
	// Removals allows to delete node groups, control planes, surplus machines and objects of manifests without an approval.
	Removals bool `json:"removals,omitempty"`
	// Drift is DriftTell or DriftCorrect; empty means DriftTell.
	Drift string `json:"drift,omitempty"`
}

// GitCommit describes a commit for people.
type GitCommit struct {
	ID      string    `json:"id"`
	Author  string    `json:"author,omitempty"`
	Subject string    `json:"subject,omitempty"`
	Time    time.Time `json:"time,omitzero"`
}

// Short returns the beginning of a commit's id.
func (c GitCommit) Short() string { return c.ID[:min(len(c.ID), 7)] }

// SourceStatus is what a source has found and done. Only workers write it.
type SourceStatus struct {
	// Commit is the last commit that was followed.
	Commit GitCommit `json:"commit,omitzero"`
	// Head is the newest commit that was read, and Refused says why it is not followed.
	Head    string `json:"head,omitempty"`
	Refused string `json:"refused,omitempty"`
	// Rules is the edition of the checks with which Head was read; 0 up to 0.7.0.
	Rules int `json:"rules,omitempty"`
	// Rewritten says that it is refused since it does not follow Commit.
	Rewritten bool `json:"rewritten,omitempty"`
	// Accepted is a commit of rewritten history from which an operator lets the source go on.
	Accepted string `json:"accepted,omitempty"`
	// Retried is the ID of the last request that had one.
	Retried string `json:"retried,omitempty"`
	// Unreachable says why the repository cannot be read, and Since since when.
	Unreachable string    `json:"unreachable,omitempty"`
	Since       time.Time `json:"since,omitzero"`
	// Retry is set if the newest commit, or a document behind a URL in it, could not be read.
	Retry CommitRetry `json:"retry,omitzero"`
	// Warnings are about Commit: files that are not read, and warnings of its specs.
	Warnings []string `json:"warnings,omitempty"`
	// Clusters are sorted by name.
	Clusters []FollowedCluster `json:"clusters,omitempty"`
	// Fleet is empty unless the source has waves.
	Fleet Fleet `json:"fleet,omitzero"`
	// Ending are the statuses of clusters that went with their files before they were created. Their commits are
	// pending until they get a last status.
	Ending []WrittenStatus `json:"ending,omitempty"`
	// StatusServer is the one that has accepted the statuses.
	StatusServer string `json:"statusServer,omitempty"`
	// Reported is the last problem of the source itself that the webhook got, and Unreported why it gets nothing.
	Reported   string `json:"reported,omitempty"`
	Unreported string `json:"unreported,omitempty"`
}

// Stale reports whether the newest commit is refused or cannot be read, so that files may have changed since.
func (s SourceStatus) Stale() bool { return s.Refused != "" || s.Unreachable != "" }

// CommitRetry says when a commit is read again.
type CommitRetry struct {
	Commit   string    `json:"commit"`
	Failures int       `json:"failures"`
	After    time.Time `json:"after,omitzero"`
}

// FollowState says how far a cluster is with what its file says.
type FollowState string

// States of followed clusters.
const (
	FollowWaiting  FollowState = "waiting"  // for its turn, or for the next attempt
	FollowHeld     FollowState = "held"     // by the waves of the source; RolloutStatus.Reason says why
	FollowApplying FollowState = "applying" // a run of ApplyCluster works on it
	FollowApplied  FollowState = "applied"
	FollowApproval FollowState = "approval" // an operator has to approve what would be deleted
	FollowRefused  FollowState = "refused"  // the source may not, or the cluster cannot change in this way
	FollowFailed   FollowState = "failed"   // until the file changes or an operator resumes the source
	FollowStopped  FollowState = "stopped"  // by an operator, until the file changes or an operator resumes this cluster
	FollowInvalid  FollowState = "invalid"  // the file has problems
	FollowMissing  FollowState = "missing"  // there is no file any more, and the cluster stays
	FollowDeleted  FollowState = "deleted"  // an operator has deleted the cluster, and its file stays
)

// Settled reports whether nothing happens to the cluster until its file changes or an operator does something.
func (s FollowState) Settled() bool {
	return s != FollowWaiting && s != FollowHeld && s != FollowApplying
}

// HeldState is FollowFailed or FollowStopped, with its message.
type HeldState struct {
	State   FollowState `json:"state"`
	Message string      `json:"message,omitempty"`
}

// FollowedCluster is a spec file of a source with its cluster.
type FollowedCluster struct {
	// Name of the cluster; empty if the file never had a readable one.
	Name    string      `json:"name,omitempty"`
	File    string      `json:"file"`
	State   FollowState `json:"state"`
	Message string      `json:"message,omitempty"`
	// Labels are those of the last valid file, and Labelled is the commit in which the source first read them, if that is known.
	Labels   map[string]string `json:"labels,omitempty"`
	Labelled string            `json:"labelled,omitempty"`
	// Wave is the one that its labels select, if the source has waves, and Rollout its part in a fleet rollout.
	Wave    string        `json:"wave,omitempty"`
	Rollout RolloutStatus `json:"turn,omitzero"`
	// Bases identifies the bases of the last valid file, if the source has waves.
	Bases string `json:"bases,omitempty"`
	// Held is the state that returns with the same spec, while the file is invalid or missing.
	Held HeldState `json:"held,omitzero"`
	// Commit is the one in which the file got its meaning, and Digest that of the spec.
	Commit string `json:"commit,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Applied is the digest of the spec that the cluster got last from this source; empty once another run began.
	Applied string `json:"applied,omitempty"`
	// New says that there was no cluster of this name when the file came. UID is that of the last cluster that the source has
	// owned; GitSource.Owns says whether it still does.
	New bool   `json:"new,omitempty"`
	UID string `json:"uid,omitempty"`
	// AdoptFrom is that of GitSource for a Cluster object, whose settings are not stored.
	AdoptFrom string `json:"adoptFrom,omitempty"`
	// Before is the latest operation on a cluster of this name when the file came, or "none".
	Before string `json:"before,omitempty"`
	// RunID is the run of ApplyCluster whose outcome is not known yet, and Applying the digest of its spec.
	RunID    string `json:"runID,omitempty"`
	Applying string `json:"applying,omitempty"`
	// Cancelled says that an operator has cancelled that run. It may end with another error, or Temporal may have forgotten it
	// when a paused source goes on.
	Cancelled bool `json:"cancelled,omitempty"`
	// Again says that the cancellation of that run stops nothing: the source has cancelled it, or an operator has resumed the
	// cluster since.
	Again bool `json:"again,omitempty"`
	// LastRun is the failed run that a retry repeats, and Left the digest of the recorded spec when its outcome was read.
	LastRun string `json:"lastRun,omitempty"`
	Left    string `json:"left,omitempty"`
	// Failures counts failed runs for this spec. After one that may pass by itself, the next begins after Retry.
	Failures int       `json:"failures,omitempty"`
	Retry    time.Time `json:"retry,omitzero"`
	// Removes is what the file deletes: node groups, ControlPlaneGroup for some control planes, GROUP/max for machines above its
	// max, addon/NAME, and NODE=VOLUME. Approved is what of it an operator has approved.
	Removes  []string `json:"removes,omitempty"`
	Approved []string `json:"approved,omitempty"`
	// Loses are the local volumes for which the last run was refused, as NODE=VOLUME.
	Loses []string `json:"loses,omitempty"`
	// Reported is the last state and message that the webhook got.
	Reported string `json:"reported,omitempty"`
	// Changed is the commit in which the file got its meaning, broke or vanished. The status of the cluster goes there.
	Changed string `json:"changed,omitempty"`
	// Written is what the server of the repository knows.
	Written WrittenStatus `json:"written,omitzero"`
	// Drift says how the cluster differs from its record. It counts while ShowsDrift.
	Drift FollowedDrift `json:"drift,omitzero"`
}

// CommitOfState is the commit that explains State. Commit stays the last good one when the file breaks or vanishes.
func (c FollowedCluster) CommitOfState() string {
	if lacksFile(&c) {
		return c.Changed
	}
	return c.Commit
}

// SourceRequest is what an operator wants from a source. The next run does it.
type SourceRequest struct {
	// Commit is one of rewritten history from which to go on.
	Commit string `json:"commit,omitempty"`
	// Recheck decides again about what was refused or needs an approval, since the settings have changed.
	Recheck bool `json:"recheck,omitempty"`
	// Retry also tries again what has failed.
	Retry bool `json:"retry,omitempty"`
	// Resume names a cluster to try again, also if an operator has stopped it.
	Resume string `json:"resume,omitempty"`
	// Cancelled is a FollowedCluster.RunID that an operator has cancelled.
	Cancelled string `json:"cancelled,omitempty"`
	// ID identifies a request that stays where it was made, so that it is granted once.
	ID string `json:"id,omitempty"`
	// Cluster and RemoveGroups approve the deletion of FollowedCluster.Removes for the spec with this Digest.
	Cluster      string   `json:"cluster,omitempty"`
	Digest       string   `json:"digest,omitempty"`
	RemoveGroups []string `json:"removeGroups,omitempty"`
	// Fleet is a request for the waves. The other fields are empty then.
	Fleet FleetRequest `json:"fleet,omitzero"`
}

// scpAddress is the short form of an SSH URL, USER@HOST:PATH.
var scpAddress = regexp.MustCompile(`^[A-Za-z0-9._-]+@[A-Za-z0-9.-]+:[^:]+$`)

// IsSSH reports whether the repository is read with SSH.
func (s GitSource) IsSSH() bool {
	return strings.HasPrefix(s.Repository, "ssh://") || scpAddress.MatchString(s.Repository)
}

// Validate returns what is wrong with the settings of a source. References are checked where they are used.
func (s GitSource) Validate() input.Problems {
	var p input.Problems
	if why := validate.BadLabel(s.Name, validate.MaxClusterName); why != "" {
		p.Add("name", "%s", why)
	}
	if why := badRepository(s); why != "" {
		p.Add("repository", "%s", why)
	}
	if s.StatusToken != "" && !p.Has("repository") {
		if _, problem := s.StatusServer(); problem.Reason != "" {
			p.Add(problem.Field, "%s", problem.Reason)
		}
	}
	if s.IsSSH() && s.Login == "" {
		p.Add("login", "is required with SSH: a reference to the private key")
	}
	if s.IsSSH() && s.KnownHosts == "" {
		p.Add("known-hosts", "is required with SSH: a file with the output of ssh-keyscan")
	}
	if !isBranch(s.Branch) {
		p.Add("branch", "is not a valid branch name")
	}
	if s.Folder != "" && !fs.ValidPath(s.Folder) {
		p.Add("folder", "must be a path in the repository, such as clusters/prod")
	}
	if s.Waves != "" && !isDocumentPath(s.Waves) {
		p.Add("waves", "must be the path of a YAML or JSON file from the root of the repository, such as fleet/waves.yaml")
	}
	if s.Drift != "" && s.Drift != DriftTell && s.Drift != DriftCorrect {
		p.Add("drift", "must be %s or %s", DriftTell, DriftCorrect)
	}
	for _, text := range s.URLs {
		if !isURLPrefix(text) {
			p.Add("allow-url", "must begin with https:// or http:// and end with a slash")
		}
	}
	return p
}

// isBranch reports whether Git accepts the name of a branch, as far as people mistype one.
func isBranch(b string) bool {
	return b != "" && !strings.ContainsAny(b, " ~^:?*[\\\t\n") && !strings.Contains(b, "..") && !strings.HasPrefix(b, "-")
}

// isDocumentPath reports whether a text is the path of a YAML or JSON file in a repository.
func isDocumentPath(name string) bool {
	return fs.ValidPath(name) && !strings.ContainsFunc(name, unicode.IsControl) && slices.Contains([]string{".yaml", ".yml", ".json"}, path.Ext(name))
}

// isURLPrefix reports whether a text is the beginning of URLs below one folder.
func isURLPrefix(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.User == nil && strings.HasSuffix(u.Path, "/")
}

// badRepository says why the URL of a repository is not usable. It never repeats the URL, which may have a password.
func badRepository(s GitSource) string {
	if s.IsSSH() && !strings.HasPrefix(s.Repository, "ssh://") {
		return ""
	}
	u, err := url.Parse(s.Repository)
	if err != nil || u.Host == "" || u.Path == "" {
		return "must be a URL on a Git server, such as https://github.com/example/fleet or git@github.com:example/fleet"
	}
	if _, has := u.User.Password(); has {
		return "must not contain a password; store it and pass a reference to it with --login"
	}
	switch u.Scheme {
	case "https", "ssh":
		return ""
	case "http":
		if isLoopback(u.Hostname()) {
			return ""
		}
	}
	return "must use https or ssh; http is for servers on 127.0.0.1 only"
}
