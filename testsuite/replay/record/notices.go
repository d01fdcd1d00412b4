package main

import (
	"context"
	"net/http"
	"net/http/httptest"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// hookURL is the environment variable with the URL of the receiver.
const hookURL = "HOOK_URL"

// startHook runs a webhook that accepts all messages.
func startHook() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
}

// notices records the messages about a cluster whose creation fails at first.
func (r *recorder) notices(ctx context.Context) error {
	const name = "told"
	c, err := r.spec(name)
	if err != nil {
		return err
	}
	c.Spec.OnFailure = cluster.OnFailureKeep
	c.Spec.Notify = []cluster.Receiver{{Kind: cluster.ReceiverWebhook, URL: "env:" + hookURL}}
	return all(ctx,
		func(ctx context.Context) error { return r.full(ctx, "-general-") },
		func(ctx context.Context) error { return r.provision(ctx, codeFailed, c) },
		r.saving("notices-failed", cluster.LifecycleID(name)),
		r.ClearFaults,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		r.saving("notices-resumed", cluster.LifecycleID(name)),
		r.deleting(name),
		r.saving("notices-group", cluster.GroupID(name, "general")),
		func(ctx context.Context) error { return r.keepLatest(ctx, "notices", api.TypeSendNotices) },
	)
}
