package accesscmd

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
)

func TestPersonalKubeconfigsAreMergedAtOnce(t *testing.T) {
	const clusters = 8
	file := credentialsFile{path: clitest.UsersFile(t, ""), merge: credentials.MergeKubeconfig}
	var wg sync.WaitGroup
	for i := range 2 * clusters {
		wg.Go(func() {
			c := credentials.Certificate{Cluster: cluster.Ref{Name: fmt.Sprint("c", i/2)}, Endpoints: []string{"https://127.0.0.1:1"}}
			text, err := c.Kubeconfig("ichor", credentials.PluginArgs(c.Cluster, "https://127.0.0.1:2")...)
			if err == nil {
				err = file.add(secrets.NewValue(text), io.Discard)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if got := clientcmd.GetConfigFromFileOrDie(file.path).Contexts; len(got) != clusters {
		t.Errorf("contexts: %v", slices.Sorted(maps.Keys(got)))
	}
}
