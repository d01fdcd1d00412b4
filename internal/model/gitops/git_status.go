package gitops

import (
	"net/netip"
	"net/url"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// CommitState is the state of a status. Each server has its own words for them.
type CommitState string

// States of statuses.
const (
	CommitPending  CommitState = "pending"
	CommitSuccess  CommitState = "success"
	CommitFailure  CommitState = "failure"
	CommitReplaced CommitState = "replaced" // a newer commit counts, so this one gets no outcome
)

// CommitStatus is what people see at a commit about one cluster.
type CommitStatus struct {
	Commit string `json:"commit"`
	// Context tells the clusters of a commit apart.
	Context string      `json:"context"`
	State   CommitState `json:"state"`
	Text    string      `json:"text,omitempty"`
}

// WrittenStatus says what the server of a repository knows about a cluster.
type WrittenStatus struct {
	// Last is the last status that it has accepted.
	Last CommitStatus `json:"last,omitzero"`
	// Problem says why it did not accept the next one, and Retry when it is asked again.
	Problem string      `json:"problem,omitempty"`
	Retry   CommitRetry `json:"retry,omitzero"`
}

// GitVendor is the kind of a server's API for statuses.
type GitVendor string

// Vendors with such an API.
const (
	GitHub GitVendor = "GitHub"
	Gitea  GitVendor = "Gitea" // and Forgejo
	GitLab GitVendor = "GitLab"
)

// StatusServer is where the statuses of a repository are written.
type StatusServer struct {
	Vendor GitVendor
	// API is its address without a slash at the end, and Project the path of the repository, such as example/fleet.
	API, Project string
}

// publicAPIs are the APIs of public servers. All others are given with --status-api.
var publicAPIs = map[string]string{
	"github.com":   "https://api.github.com",
	"gitlab.com":   "https://gitlab.com/api/v4",
	"codeberg.org": "https://codeberg.org/api/v1",
	"gitea.com":    "https://gitea.com/api/v1",
}

// StatusServer returns where statuses are written. The problem names the flag that is wrong; it is empty if there is
// none.
func (s GitSource) StatusServer() (out StatusServer, problem input.Problem) {
	host, project := s.hostAndPath()
	address := s.StatusAPI
	if address == "" {
		address = publicAPIs[host]
	}
	if address == "" {
		return out, input.Problem{Field: "status-api", Reason: "is required for this server, such as https://git.example.com/api/v4"}
	}
	vendor, folder, why := parseStatusAPI(address)
	if why != "" {
		return out, input.Problem{Field: "status-api", Reason: why}
	}
	out.Vendor, out.API = vendor, strings.TrimRight(address, "/")
	if !s.IsSSH() { // a server below a folder has it in the URLs of its repositories, too
		project = strings.TrimPrefix(project, strings.TrimPrefix(folder+"/", "/"))
	}
	out.Project = project
	parts := strings.Split(project, "/")
	if len(parts) < 2 || len(parts) > 2 && out.Vendor != GitLab {
		return out, input.Problem{Field: "repository", Reason: "must end with OWNER/NAME, so that statuses can be written"}
	}
	return out, input.Problem{}
}

// parseStatusAPI returns what kind of API has an address, and the folder below which its server is. why says what is
// wrong with the address.
func parseStatusAPI(address string) (vendor GitVendor, folder, why string) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return "", "", "must be a URL without a login, such as https://git.example.com/api/v4"
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !isLoopback(u.Hostname())) {
		return "", "", "must use https; http is for servers on 127.0.0.1 only"
	}
	path := strings.TrimRight(u.Path, "/")
	if path == "" && strings.HasPrefix(u.Hostname(), "api.") {
		return GitHub, "", ""
	}
	for version, vendor := range map[string]GitVendor{"/api/v3": GitHub, "/api/v1": Gitea, "/api/v4": GitLab} {
		if folder, ok := strings.CutSuffix(path, version); ok {
			return vendor, folder, ""
		}
	}
	return "", "", "must end with /api/v3 (GitHub), /api/v1 (Gitea, Forgejo) or /api/v4 (GitLab)"
}

// hostAndPath returns the server of the repository without its port, and the path without slashes around it and .git.
func (s GitSource) hostAndPath() (host, path string) {
	if s.IsSSH() && !strings.HasPrefix(s.Repository, "ssh://") {
		host, path, _ = strings.Cut(s.Repository, ":")
		_, host, _ = strings.Cut(host, "@")
	} else if u, err := url.Parse(s.Repository); err == nil {
		host, path = u.Hostname(), u.Path
	}
	return strings.ToLower(host), strings.TrimSuffix(strings.Trim(path, "/"), ".git")
}

func isLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback()
}
