package cloudscale

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var _ cloud.Retagger = (*Provider)(nil)

// Retag implements cloud.Retagger. Servers come last: they are listed most often, so the next process notices an attempt that was cut off.
// Images are shared, and EnsureImage rewrites their tags under their lock.
func (p *Provider) Retag(ctx context.Context, owner cloud.Owner) {
	p.retag(ctx, cluster.TagCluster, owner.Cluster.UID, "networks", "subnets", "server-groups", "volumes", "floating-ips",
		"load-balancers", "load-balancers/pools", "load-balancers/listeners", "load-balancers/health-monitors", "servers")
}

// retag rewrites the resources at some paths of the API that have a tag with the older key, if a list has found one. Nothing depends on its success.
func (a *account) retag(ctx context.Context, key, value string, paths ...string) {
	if _, found := a.hasOlder.LoadAndDelete(tag(key, value)); !found {
		return
	}
	var err error
	for _, path := range paths {
		err = errors.Join(err, a.retagAll(ctx, path, key, value))
	}
	if err != nil {
		a.hasOlder.Store(tag(key, value), true)
		a.log.WarnContext(ctx, "some tags keep the prefix "+cluster.TagPrefix+" until the next attempt", key, value, "error", err)
	}
}

// retagAll changes all keys of a resource with one request, so that it is always found by one of the two.
func (a *account) retagAll(ctx context.Context, path, key, value string) error {
	send := func(verb httpcall.Verb, method, path string, body, answer any) error {
		return a.calls.Call(ctx, httpcall.Request{Op: "retag " + path, Verb: verb}, func(ctx context.Context) error {
			req, err := a.sdk.NewRequest(ctx, method, "v1/"+path, body)
			if err != nil {
				return err
			}
			return a.sdk.Do(ctx, req, answer)
		})
	}
	var found []struct{ HREF string }
	if err := send(httpcall.Read, http.MethodGet, path+"?"+url.Values{"tag:" + key: {value}}.Encode(), nil, &found); err != nil {
		return err
	}
	for _, r := range found {
		one := path + r.HREF[max(0, strings.LastIndex(r.HREF, "/")):]
		var now sdk.TaggedResource // a change replaces all tags, and the list may be outdated
		err := send(httpcall.Read, http.MethodGet, one, nil, &now)
		if err == nil && now.Tags[key] == value {
			err = send(httpcall.Change, http.MethodPatch, one, sdk.TaggedResourceRequest{Tags: apiTags(fromAPI(&now).Tags)}, nil)
		}
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}
