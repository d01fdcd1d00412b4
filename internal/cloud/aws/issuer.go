package aws

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// issuers are the OIDC issuers of clusters: a public bucket with two documents, and IAM's provider for it.
type issuers struct{ *account }

const (
	// audience is that of the tokens which STS takes.
	audience = "sts.amazonaws.com"
	// discoveryKey and keysKey are the objects of an issuer (OpenID Connect Discovery 1.0).
	discoveryKey = ".well-known/openid-configuration"
	keysKey      = "openid/v1/jwks"
)

// webIdentity has the names that pods have on EKS, so that its webhook leaves them alone if a cluster has that, too.
func (a *account) webIdentity(owner cluster.Ref) cluster.WebIdentity {
	const folder = "/var/run/secrets/eks.amazonaws.com/serviceaccount"
	return cluster.WebIdentity{
		Issuer: catalog.AWSIssuer(owner.UID, a.region), Audience: audience, Volume: "aws-iam-token", Folder: folder, RoleVariable: "AWS_ROLE_ARN",
		Env: []tag{
			{Key: "AWS_WEB_IDENTITY_TOKEN_FILE", Value: folder + "/token"},
			{Key: "AWS_STS_REGIONAL_ENDPOINTS", Value: "regional"},
			{Key: "AWS_REGION", Value: a.region},
			{Key: "AWS_DEFAULT_REGION", Value: a.region},
		},
	}
}

// EnsureIssuer implements cloud.OwnRoles. Whoever owns the bucket can assume the roles, so the provider is created only after S3 has
// confirmed that this account does.
func (i *issuers) EnsureIssuer(ctx context.Context, owner cluster.Ref, keys []byte) error {
	in, err := i.caller(ctx)
	if err != nil {
		return err
	}
	url, bucket := catalog.AWSIssuer(owner.UID, i.region), catalog.AWSIssuerBucket(owner.UID)
	discovery, _ := json.Marshal(object{ // it has only strings
		"issuer": url, "jwks_uri": url + "/" + keysKey, "authorization_endpoint": "urn:kubernetes:programmatic_authorization",
		"response_types_supported": []string{"id_token"}, "subject_types_supported": []string{"public"},
		"id_token_signing_alg_values_supported": []string{"RS256", "ES256"}, "claims_supported": []string{"sub", "iss"},
	})
	documents := map[string][]byte{discoveryKey: discovery, keysKey: keys}
	err = i.readProvider(ctx, in, owner)
	trusted := err == nil
	if !trusted && !fault.Is(err, fault.NotFound) {
		return withRemedy(err)
	}
	if trusted && i.isPublic(ctx, in, bucket, documents) == nil {
		return nil
	}
	err = i.upload(ctx, in, bucket, documents)
	if codeOf(err) == codeForeignBucket {
		return cmp.Or(i.distrust(ctx, in, owner), err)
	}
	if err == nil {
		err = i.publish(ctx, in, bucket, documents)
	}
	if err != nil || trusted {
		return withRemedy(err)
	}
	return withRemedy(i.write(ctx, "create the OIDC provider", "CreateOpenIDConnectProvider",
		append(iamTags(owner), "Url", url, "ClientIDList.member.1", audience)...))
}

func (i *issuers) readProvider(ctx context.Context, in partition, owner cluster.Ref) error {
	return i.callIAM(ctx, httpcall.Read, "read the OIDC provider", nil, "GetOpenIDConnectProvider", "OpenIDConnectProviderArn", in.provider(owner))
}

// isPublic reads the documents as STS does, without credentials. Errors: NotYet if they differ.
func (i *issuers) isPublic(ctx context.Context, in partition, bucket string, documents map[string][]byte) error {
	for key, want := range documents {
		op := "read " + key + " of bucket " + bucket + " without credentials"
		var got []byte
		err := i.iamCalls.Call(ctx, httpcall.Request{Op: op, Action: "GetObject"}, func(ctx context.Context) error {
			out, err := i.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key, ExpectedBucketOwner: &in.account},
				func(o *s3.Options) { o.Credentials = nil })
			if err != nil {
				return err
			}
			defer out.Body.Close()
			got, err = io.ReadAll(io.LimitReader(out.Body, int64(len(want))+1))
			return err
		})
		if err != nil {
			return err
		}
		if !bytes.Equal(got, want) {
			return fault.New(fault.NotYet, op, "it has other content")
		}
	}
	return nil
}

// createBucket succeeds if this account has the bucket.
func (i *issuers) createBucket(ctx context.Context, bucket string) error {
	create := &s3.CreateBucketInput{Bucket: &bucket}
	if i.region != "us-east-1" { // S3 refuses its name
		create.CreateBucketConfiguration = &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(i.region)}
	}
	if err := change(ctx, i.iamCalls, "create bucket "+bucket, i.s3.CreateBucket, create); codeOf(err) != "BucketAlreadyOwnedByYou" {
		return err
	}
	return nil
}

func (i *issuers) upload(ctx context.Context, in partition, bucket string, documents map[string][]byte) error {
	err := i.createBucket(ctx, bucket)
	for key, body := range documents {
		if err == nil {
			err = change(ctx, i.iamCalls, "write "+key+" to bucket "+bucket, i.s3.PutObject, &s3.PutObjectInput{
				Bucket: &bucket, Key: &key, Body: bytes.NewReader(body), ContentType: sdk.String("application/json"), ExpectedBucketOwner: &in.account,
			})
		}
	}
	return err
}

// publishTries is how often a refusal is met before it counts: the settings of a bucket take seconds to apply.
const publishTries = 4

// publish lets anybody read the documents, and nothing else. Errors: Invalid if that is refused, which S3 does not explain.
func (i *issuers) publish(ctx context.Context, in partition, bucket string, documents map[string][]byte) error {
	op, yes, no := "publish bucket "+bucket, sdk.Bool(true), sdk.Bool(false)
	unblock := &s3.PutPublicAccessBlockInput{
		Bucket: &bucket, ExpectedBucketOwner: &in.account,
		PublicAccessBlockConfiguration: &types.PublicAccessBlockConfiguration{
			BlockPublicAcls: yes, IgnorePublicAcls: yes, BlockPublicPolicy: no, RestrictPublicBuckets: no,
		},
	}
	objects := "arn:" + in.name + ":s3:::" + bucket + "/"
	policy := document(object{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": []string{objects + discoveryKey, objects + keysKey}})
	for n := 1; ; n++ {
		err := change(ctx, i.iamCalls, op, i.s3.PutPublicAccessBlock, unblock)
		if err == nil {
			err = change(ctx, i.iamCalls, op, i.s3.PutBucketPolicy,
				&s3.PutBucketPolicyInput{Bucket: &bucket, ExpectedBucketOwner: &in.account, Policy: &policy})
		}
		if err == nil {
			err = i.isPublic(ctx, in, bucket, documents)
		}
		switch {
		case codeOf(err) != "AccessDenied":
			return err
		case n == publishTries:
			return fault.New(fault.Invalid, op, "the account forbids public buckets; allow them in its settings for S3 Block Public Access, "+
				"or set spec.iam.roles to controlPlanes")
		}
		select {
		case <-time.After(i.calls.Waits.Poll / 2):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (i *issuers) distrust(ctx context.Context, in partition, owner cluster.Ref) error {
	return i.erase(ctx, "delete the OIDC provider", "DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", in.provider(owner))
}

// hasNoProvider reports whether that is certain. An organization may forbid all requests for providers; one exists only while its bucket does.
func (i *issuers) hasNoProvider(ctx context.Context, in partition, owner cluster.Ref) bool {
	err := i.readProvider(ctx, in, owner)
	if fault.Is(err, fault.Unauthorized) {
		err = i.isPublic(ctx, in, catalog.AWSIssuerBucket(owner.UID), map[string][]byte{keysKey: nil})
	}
	return codeOf(err) == codeNoneSuch || codeOf(err) == "NoSuchBucket"
}

// DeleteIssuer implements cloud.OwnRoles.
func (i *issuers) DeleteIssuer(ctx context.Context, owner cluster.Ref) error {
	in, err := i.caller(ctx)
	if err != nil {
		return withRemedy(err)
	}
	if err := i.distrust(ctx, in, owner); err != nil && (!fault.Is(err, fault.Unauthorized) || !i.hasNoProvider(ctx, in, owner)) {
		return withRemedy(err)
	}
	bucket := catalog.AWSIssuerBucket(owner.UID)
	for _, key := range []string{discoveryKey, keysKey} {
		if err == nil {
			err = remove(ctx, i.iamCalls, key+" of bucket "+bucket, i.s3.DeleteObject,
				&s3.DeleteObjectInput{Bucket: &bucket, Key: &key, ExpectedBucketOwner: &in.account})
		}
	}
	if err == nil {
		err = remove(ctx, i.iamCalls, "bucket "+bucket, i.s3.DeleteBucket, &s3.DeleteBucketInput{Bucket: &bucket, ExpectedBucketOwner: &in.account})
	}
	if fault.Is(err, fault.Unauthorized) && codeOf(i.createBucket(ctx, bucket)) == codeForeignBucket { // no other request tells that from a refusal
		return nil
	}
	return withRemedy(err)
}
