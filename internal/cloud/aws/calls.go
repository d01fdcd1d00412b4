package aws

import (
	"context"
	"reflect"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// operation is a method of the SDK's clients, for example ec2.Client.RunInstances.
type operation[In, Out, Opt any] = func(context.Context, *In, ...func(*Opt)) (*Out, error)

// actionOf returns the name of an action by its input: the SDK calls that of RunInstances
// RunInstancesInput.
func actionOf[In any]() string { return strings.TrimSuffix(reflect.TypeFor[In]().Name(), "Input") }

// send makes one call.
func send[In, Out, Opt any](ctx context.Context, c *httpcall.Caller, r httpcall.Request, f operation[In, Out, Opt], in *In) (*Out, error) {
	r.Action = actionOf[In]()
	var out *Out
	err := c.Call(ctx, r, func(ctx context.Context) (err error) {
		out, err = f(ctx, in)
		return err
	})
	return out, err
}

// read makes one call that changes nothing.
func read[In, Out, Opt any](ctx context.Context, c *httpcall.Caller, op string, f operation[In, Out, Opt], in *In) (*Out, error) {
	return send(ctx, c, httpcall.Request{Op: op}, f, in)
}

// create makes the one call that creates a resource. It is sent before sendBy or not at all.
func create[In, Out, Opt any](
	ctx context.Context, c *httpcall.Caller, req cloud.EnsureResourceRequest, sendBy time.Time, f operation[In, Out, Opt], in *In,
) (*Out, error) {
	return send(ctx, c, httpcall.Request{Op: "create " + req.Step.Title, Verb: httpcall.Create, SendBy: sendBy}, f, in)
}

// change makes one call that can be repeated without another effect.
func change[In, Out, Opt any](ctx context.Context, c *httpcall.Caller, op string, f operation[In, Out, Opt], in *In) error {
	_, err := send(ctx, c, httpcall.Request{Op: op, Verb: httpcall.Change}, f, in)
	return err
}

// remove requests the deletion of something. It succeeds if that does not exist.
func remove[In, Out, Opt any](ctx context.Context, c *httpcall.Caller, what string, f operation[In, Out, Opt], in *In) error {
	_, err := send(ctx, c, httpcall.Request{Op: "delete " + what, Verb: httpcall.Remove}, f, in)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// pages reads all pages of a list, each with one call. It never returns a part of the list.
// token is the field of the input that selects the page, and items takes the items and the
// token of the next page from an answer.
func pages[T, In, Out, Opt any](
	ctx context.Context, c *httpcall.Caller, op string, f operation[In, Out, Opt], in *In, token **string, items func(*Out) ([]T, *string),
) ([]T, error) {
	var all []T
	for {
		out, err := read(ctx, c, op, f, in)
		if err != nil {
			return nil, err
		}
		page, next := items(out)
		all = append(all, page...)
		if sdk.ToString(next) == "" {
			return all, nil
		}
		*token = next
	}
}
