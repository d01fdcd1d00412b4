package rotation

import (
	"context"
	"fmt"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

const (
	// secretPage is how many Secrets are listed at once, without their content.
	secretPage = 500
	// rewritesAtOnce is how many Secrets are written at the same time.
	rewritesAtOnce = 16
)

var secretsResource = schema.GroupVersionResource{Version: "v1", Resource: "secrets"}

// listedSecret names a Secret as it was listed.
type listedSecret struct{ namespace, name, version string }

// RewriteSecrets makes the API server write each Secret that is not encrypted with the key of its first provider, without changing it, and
// returns how many those were. The API server does nothing for all others.
func (r Client) RewriteSecrets(ctx context.Context, report func(string)) (int, error) {
	const op = "encrypt Secrets again"
	// A list cannot be continued after the next compaction of etcd, within five to ten minutes. So it ends before the first write.
	all, err := r.listSecrets(ctx)
	if err != nil {
		return 0, kube.APIError(op, err)
	}
	var (
		mu            sync.Mutex
		workers       sync.WaitGroup
		written, next int
		failed        error
	)
	take := func() (s listedSecret, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if failed != nil || next == len(all) {
			return s, false
		}
		next++
		report(fmt.Sprintf("%d of %d Secrets, %d written", next, len(all), written))
		return all[next-1], true
	}
	for range rewritesAtOnce {
		workers.Go(func() {
			for s, ok := take(); ok; s, ok = take() {
				wrote, err := r.rewrite(ctx, s)
				mu.Lock()
				if wrote {
					written++
				}
				if err != nil && failed == nil {
					failed = fault.Wrap(fault.KindOf(err), op+": Secret "+s.namespace+"/"+s.name, err)
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return written, failed
}

func (r Client) listSecrets(ctx context.Context) ([]listedSecret, error) {
	var out []listedSecret
	for page := ""; ; {
		list, err := r.metadata.Resource(secretsResource).List(ctx, metav1.ListOptions{Limit: secretPage, Continue: page})
		if err != nil {
			return nil, err
		}
		for _, s := range list.Items {
			out = append(out, listedSecret{s.Namespace, s.Name, s.ResourceVersion})
		}
		if page = list.Continue; page == "" {
			return out, nil
		}
	}
}

// rewrite repeats a patch that changes nothing until the API server has no reason to write: then the Secret is encrypted with the first key.
func (r Client) rewrite(ctx context.Context, s listedSecret) (written bool, err error) {
	of := r.metadata.Resource(secretsResource).Namespace(s.namespace)
	for version := s.version; ; {
		now, err := of.Patch(ctx, s.name, types.MergePatchType, []byte("{}"), metav1.PatchOptions{FieldManager: kube.FieldManager})
		switch err := kube.APIError("write it", err); {
		case fault.Is(err, fault.NotFound): // deleted since it was listed
			return written, nil
		case err != nil:
			return written, err
		case now.ResourceVersion == version:
			return written, nil
		}
		written, version = true, now.ResourceVersion
	}
}
