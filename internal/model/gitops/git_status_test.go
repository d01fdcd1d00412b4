package gitops

import "testing"

func TestStatusServer(t *testing.T) {
	for _, tc := range []struct {
		repository, api string
		want            StatusServer
		problem         string
	}{
		{repository: "https://github.com/example/fleet.git/", want: StatusServer{GitHub, "https://api.github.com", "example/fleet"}},
		{repository: "git@github.com:example/fleet.git", want: StatusServer{GitHub, "https://api.github.com", "example/fleet"}},
		{repository: "ssh://git@codeberg.org/example/fleet", want: StatusServer{Gitea, "https://codeberg.org/api/v1", "example/fleet"}},
		{repository: "https://gitlab.com/a/b/fleet", want: StatusServer{GitLab, "https://gitlab.com/api/v4", "a/b/fleet"}},
		{
			repository: "https://example.com/git/a/fleet", api: "https://example.com/git/api/v1/",
			want: StatusServer{Gitea, "https://example.com/git/api/v1", "a/fleet"},
		},
		{
			repository: "git@example.com:git/a/fleet", api: "https://example.com/git/api/v4",
			want: StatusServer{GitLab, "https://example.com/git/api/v4", "git/a/fleet"},
		},
		{
			repository: "https://example.ghe.com/a/fleet", api: "https://api.example.ghe.com",
			want: StatusServer{GitHub, "https://api.example.ghe.com", "a/fleet"},
		},
		{
			repository: "http://127.0.0.1:3000/a/fleet", api: "http://127.0.0.1:3000/api/v3",
			want: StatusServer{GitHub, "http://127.0.0.1:3000/api/v3", "a/fleet"},
		},
		{repository: "https://git.example.com/a/fleet", problem: "status-api"},
		{repository: "https://git.example.com/a/fleet", api: "http://git.example.com/api/v1", problem: "status-api"},
		{repository: "https://git.example.com/a/fleet", api: "https://ann:secret@git.example.com/api/v1", problem: "status-api"},
		{repository: "https://git.example.com/a/fleet", api: "https://git.example.com", problem: "status-api"},
		{repository: "https://github.com/fleet", problem: "repository"},
		{repository: "https://github.com/a/b/fleet", problem: "repository"},
	} {
		got, problem := GitSource{Repository: tc.repository, StatusAPI: tc.api}.StatusServer()
		if problem.Field != tc.problem || (problem.Reason == "") != (tc.problem == "") || tc.problem == "" && got != tc.want {
			t.Errorf("%s with %q: %+v, %+v; want %+v, %q", tc.repository, tc.api, got, problem, tc.want, tc.problem)
		}
	}
}
