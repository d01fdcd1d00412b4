package cloudscale

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// plainPrefix replaces cluster.TagPrefix in requests. The API does not document the characters that
// keys of tags can have, and its known clients use letters, digits, "_" and "-" only. Release 0.1.0
// sent the slash of cluster.TagPrefix: see listTagged and Retag.
const plainPrefix = "ichor_"

// plainKey returns the key that the API gets. Keys of the user stay as they are.
func plainKey(key string) string {
	if rest, ok := strings.CutPrefix(key, cluster.TagPrefix); ok {
		return plainPrefix + rest
	}
	return key
}

// SpellTag implements cloud.TagSpeller.
func (*Provider) SpellTag(key string) string { return plainKey(key) }

// apiTags converts tags for a request. If a key of the user equals a converted key, the identity
// tag wins.
func apiTags(tags map[string]string) *sdk.TagMap {
	out := maps.Clone(sdk.TagMap(tags))
	for k, v := range tags {
		if plain := plainKey(k); plain != k {
			delete(out, k)
			out[plain] = v
		}
	}
	return &out
}

// fromAPI gives an answer a copy of its tags with the keys of package cluster. Its argument is a pointer to one
// of the SDK's resources, which all have the field Tags.
func fromAPI[T any](answer *T) *T {
	if answer == nil {
		return nil
	}
	field := reflect.ValueOf(answer).Elem().FieldByName("Tags")
	tags, _ := field.Interface().(sdk.TagMap)
	if tags == nil {
		return answer
	}
	out := make(sdk.TagMap, len(tags))
	for k, v := range tags {
		if _, plain := strings.CutPrefix(k, plainPrefix); !plain {
			out[k] = v
		}
	}
	for k, v := range tags {
		if rest, plain := strings.CutPrefix(k, plainPrefix); plain {
			out[cluster.TagPrefix+rest] = v
		}
	}
	field.Set(reflect.ValueOf(out))
	return answer
}

// address returns the URL of a resource, which is unique.
func address[T any](v *T) string { return reflect.ValueOf(v).Elem().FieldByName("HREF").String() }

// listTagged lists resources with one tag; an empty value matches any. The API does not combine filters, so callers check other tags
// themselves. For a key of Ichor it lists both forms, the older one first: a resource that is retagged in between is then found, and
// returned once. Nothing writes the older form, so it is left out after two lists that are AbsenceWindow apart have found nothing.
func listTagged[T any](ctx context.Context, a *account, what string, s lister[T], key, value string) ([]T, error) {
	id, began := what+" "+key+"="+value, time.Now()
	none, _ := a.noOlder.Load(id)
	if plainKey(key) == key || none == true {
		return listKey(ctx, a.calls, what, s, plainKey(key), value)
	}
	out, err := listKey(ctx, a.calls, what, s, key, value)
	switch since, again := none.(time.Time); {
	case err != nil && !fault.Is(err, fault.Invalid): // if the API refuses the older key as a filter, no resource has it
		return nil, err
	case len(out) > 0:
		a.noOlder.Delete(id)
		a.hasOlder.Store(tag(key, value), true)
	case !again:
		a.noOlder.LoadOrStore(id, time.Now())
	case began.Sub(since) >= a.calls.Waits.AbsenceWindow:
		a.noOlder.CompareAndSwap(id, since, true)
	}
	newer, err := listKey(ctx, a.calls, what, s, plainKey(key), value)
	if err != nil {
		return nil, err
	}
	known := func(v T) bool {
		return slices.ContainsFunc(newer, func(n T) bool { return address(&n) != "" && address(&n) == address(&v) })
	}
	return append(newer, slices.DeleteFunc(out, known)...), nil
}

// listKey lists resources with one tag. Callers that wait for the rate limit share a request.
func listKey[T any](ctx context.Context, c *httpcall.Caller, what string, s lister[T], key, value string) ([]T, error) {
	shared, err := httpcall.ReadShared(ctx, c, what+" "+key+"="+value, httpcall.Request{Op: "list " + what}, func(ctx context.Context) ([]T, error) {
		return s.List(ctx, sdk.WithTagFilter(sdk.TagMap{key: value}))
	})
	out := slices.Clone(shared)
	for i := range out {
		fromAPI(&out[i])
	}
	return out, err
}
