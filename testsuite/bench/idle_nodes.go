package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/workflows/api"
)

// nodeLists is a simulator for the Kubernetes APIs of idle groups. It only lists their nodes, which are all ready.
type nodeLists struct {
	*httptest.Server
	// byCluster has the Node objects as JSON. It is made at the first request, when the machines have their ids.
	byCluster func() map[string][]string
}

// serveNodes starts the simulator, and gives each group a kubeconfig for it in a folder.
func serveNodes(dir string, groups []api.GroupInput) (*nodeLists, error) {
	l := &nodeLists{byCluster: sync.OnceValue(func() map[string][]string {
		out := map[string][]string{}
		for _, in := range groups {
			for _, m := range in.State.Members {
				out[in.Cluster.Name] = append(out[in.Cluster.Name], fmt.Sprintf(
					`{"metadata":{"name":%q},"spec":{"providerID":%q},"status":{"conditions":[{"type":"Ready","status":"True"}]}}`, m.Name, m.ProviderID))
			}
		}
		return out
	})}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /{cluster}/api/v1/nodes", l.list)
	l.Server = httptest.NewServer(routes)
	for _, in := range groups {
		file := filepath.Join(dir, in.Cluster.Name+".kubeconfig")
		in.Standalone.Kube = wire.KubeTarget{Kubeconfig: "file:" + file}
		if err := os.WriteFile(file, fmt.Appendf(nil, idleKubeconfig, l.URL+"/"+in.Cluster.Name), 0o600); err != nil {
			l.Close()
			return nil, err
		}
	}
	return l, nil
}

const idleKubeconfig = `{"apiVersion":"v1","kind":"Config","current-context":"c",
"clusters":[{"name":"c","cluster":{"server":%q}}],"contexts":[{"name":"c","context":{"cluster":"c"}}]}`

func (l *nodeLists) list(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"apiVersion":"v1","kind":"NodeList","items":[%s]}`, strings.Join(l.byCluster()[r.PathValue("cluster")], ","))
}
