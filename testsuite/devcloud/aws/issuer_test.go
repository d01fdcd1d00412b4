package aws_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
)

// issuer is a bucket, and a client of S3 for it.
type issuer struct {
	*s3.Client
	t      *testing.T
	bucket *string
	host   string
}

func (c *cloud) issuer(t *testing.T, who aws.Principal, bucket string) issuer {
	return issuer{s3.New(s3.Options{
		Region: account.Region, BaseEndpoint: p(c.url + "aws/s3"), UsePathStyle: true, Retryer: sdk.NopRetryer{},
		Credentials: credentials.NewStaticCredentialsProvider(who.Key, who.Secret, ""), RequestChecksumCalculation: sdk.RequestChecksumCalculationWhenSupported,
	}), t, &bucket, bucket + ".s3." + account.Region + ".amazonaws.com"}
}

func (b issuer) create() error {
	_, err := b.CreateBucket(b.t.Context(), &s3.CreateBucketInput{
		Bucket: b.bucket, CreateBucketConfiguration: &s3types.CreateBucketConfiguration{LocationConstraint: account.Region},
	})
	return err
}

func (b issuer) unblock(restrict bool) {
	must(b.PutPublicAccessBlock(b.t.Context(), &s3.PutPublicAccessBlockInput{
		Bucket: b.bucket, ExpectedBucketOwner: p(account.AccountID),
		PublicAccessBlockConfiguration: &s3types.PublicAccessBlockConfiguration{BlockPublicAcls: p(true), RestrictPublicBuckets: &restrict},
	}))(b.t)
}

// open lets everybody read the objects that match a pattern of bucket and key.
func (b issuer) open(objects string) error {
	_, err := b.PutBucketPolicy(b.t.Context(), &s3.PutBucketPolicyInput{
		Bucket: b.bucket, Policy: p(policy(`{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::` + objects + `"}`)),
	})
	return err
}

func (b issuer) put(key string, document any) {
	must(b.PutObject(b.t.Context(), &s3.PutObjectInput{Bucket: b.bucket, Key: &key, Body: strings.NewReader(string(must(json.Marshal(document))(b.t)))}))(b.t)
}

func TestPublicBuckets(t *testing.T) {
	c, ctx := start(t), t.Context()
	who, _ := c.documentedWorker(t)
	b := c.issuer(t, who, "ichor-oidc-1")
	anonymous := func(when, method, key string, want int) {
		t.Helper()
		if status, body := fetch(t, must(http.NewRequestWithContext(ctx, method, c.url+"aws/s3/ichor-oidc-1/"+key, nil))(t)); status != want {
			t.Errorf("%s: %d, %s; want %d", when, status, body, want)
		}
	}
	succeeds := func(err error) { t.Helper(); must(0, err)(t) }
	anonymous("without a bucket", http.MethodGet, "public", http.StatusNotFound)
	_, err := b.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: b.bucket})
	refused(t, err, "IllegalLocationConstraintException")
	succeeds(b.create())
	refused(t, b.create(), "BucketAlreadyOwnedByYou")
	b.put("public", 1)
	b.put("private", 2)
	refused(t, b.open("ichor-oidc-1/pub*"), "AccessDenied")
	b.unblock(false)
	anonymous("without a policy", http.MethodGet, "public", http.StatusForbidden)
	refused(t, b.open("ichor-oidc-12/*"), "MalformedPolicy")
	c.set(func(s *account.Settings) { s.BlockPublicPolicy = true })
	refused(t, b.open("ichor-oidc-1/pub*"), "AccessDenied")
	c.set(func(s *account.Settings) { s.BlockPublicPolicy, s.RestrictPublicBuckets = false, true })
	succeeds(b.open("ichor-oidc-1/pub*"))
	anonymous("restricted by the account", http.MethodGet, "public", http.StatusForbidden)
	c.set(func(s *account.Settings) {
		s.RestrictPublicBuckets, s.ForeignBuckets = false, []string{"ichor-oidc-f*"}
	})
	anonymous("allowed", http.MethodGet, "public", http.StatusOK)
	anonymous("another object", http.MethodGet, "private", http.StatusForbidden)
	anonymous("a missing object", http.MethodGet, "published", http.StatusForbidden)
	anonymous("a deletion", http.MethodDelete, "public", http.StatusForbidden)

	foreign := c.issuer(t, who, "ichor-oidc-f")
	refused(t, foreign.create(), "BucketAlreadyExists")
	_, err = b.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: foreign.bucket})
	refused(t, err, "AccessDenied")
	_, err = b.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: b.bucket, Key: p("public"), ExpectedBucketOwner: p("210987654321")})
	refused(t, err, "AccessDenied")
	for _, key := range []string{"public", "private"} {
		_, err = b.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: b.bucket})
		refused(t, err, "BucketNotEmpty")
		must(b.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: b.bucket, Key: &key}))(t)
	}
	must(b.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: b.bucket}))(t)
	_, err = b.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: b.bucket})
	refused(t, err, "NoSuchBucket")

	succeeds(b.create())
	b.put("public", 1)
	anonymous("a new bucket of the name", http.MethodGet, "public", http.StatusForbidden)
	b.unblock(true)
	succeeds(b.open("ichor-oidc-1/*"))
	anonymous("restricted by the bucket", http.MethodGet, "public", http.StatusForbidden)
	if refused := c.aws.Usage()[0].Refused; len(refused) > 0 {
		t.Errorf("the policies do not allow %v", refused)
	}
}

// signingKey signs tokens.
type signingKey struct {
	id  string
	alg jose.SignatureAlgorithm
	crypto.Signer
}

// publish makes the bucket an issuer with these keys.
func (b issuer) publish(keys ...signingKey) {
	var set jose.JSONWebKeySet
	for _, k := range keys {
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: k.Public(), KeyID: k.id, Algorithm: string(k.alg), Use: "sig"})
	}
	b.put("openid/v1/jwks", set)
	b.put(".well-known/openid-configuration", map[string]any{
		"issuer": "https://" + b.host, "jwks_uri": "https://" + b.host + "/openid/v1/jwks", "response_types_supported": []string{"id_token"},
		"subject_types_supported": []string{"public"}, "id_token_signing_alg_values_supported": []string{"RS256", "ES256"},
	})
}

type token string

func (t token) GetIdentityToken() ([]byte, error) { return []byte(t), nil }

func TestWebIdentity(t *testing.T) {
	const subject, roleARN = "system:serviceaccount:kube-system:driver", account.IAM + "role" + ownPath + nodesRole
	c, ctx := start(t), t.Context()
	who, _ := c.documentedWorker(t)
	i := iamClient{t, c, who}
	rs := signingKey{"rs", jose.RS256, must(rsa.GenerateKey(rand.Reader, 2048))(t)}
	es := signingKey{"es", jose.ES256, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)}
	other := signingKey{"es", jose.ES256, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)}
	ours, theirs := c.issuer(t, who, "ichor-oidc-1"), c.issuer(t, who, "ichor-oidc-2")
	for _, b := range []issuer{ours, theirs} {
		must(0, b.create())(t)
		b.unblock(false)
		must(0, b.open(*b.bucket+"/*"))(t)
		i.gets("", "CreateOpenIDConnectProvider", "Url", "https://"+b.host, "ClientIDList.member.1", "sts.amazonaws.com")
	}
	ours.publish(rs, es)
	theirs.publish(other)
	i.createRole("", nodesRole, "AssumeRolePolicyDocument", policy(`{"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity",
		"Principal": {"Federated": "`+account.IAM+`oidc-provider/`+ours.host+`"},
		"Condition": {"StringEquals": {"`+ours.host+`:sub": "`+subject+`", "`+ours.host+`:aud": "sts.amazonaws.com"}}}`))
	options := sts.Options{Region: account.Region, BaseEndpoint: p(c.url + "aws/sts/"), Retryer: sdk.NopRetryer{}}
	assume := func(k signingKey, role string, change func(*jwt.Claims)) (sdk.Credentials, error) {
		claims := jwt.Claims{
			Issuer: "https://" + ours.host, Subject: subject, Audience: jwt.Audience{"sts.amazonaws.com"},
			Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour)),
		}
		change(&claims)
		signer := must(jose.NewSigner(jose.SigningKey{Algorithm: k.alg, Key: jose.JSONWebKey{Key: k.Signer, KeyID: k.id}}, nil))(t)
		return stscreds.NewWebIdentityRoleProvider(sts.New(options), role, token(must(jwt.Signed(signer).Claims(claims).Serialize())(t)),
			func(o *stscreds.WebIdentityRoleOptions) {
				o.RoleSessionName = "pod"
				o.Duration = time.Hour
			}).Retrieve(ctx)
	}
	same := func(*jwt.Claims) {}
	for name, test := range map[string]struct {
		key    signingKey
		role   string
		change func(*jwt.Claims)
		want   string
	}{
		"another service account": {es, roleARN, func(c *jwt.Claims) { c.Subject += "2" }, "AccessDenied"},
		"another cluster":         {other, roleARN, func(c *jwt.Claims) { c.Issuer = "https://" + theirs.host }, "AccessDenied"},
		"a role without its path": {es, account.IAM + "role/" + nodesRole, same, "AccessDenied"},
		"a missing role":          {es, account.IAM + "role" + ownPath + planesRole, same, "AccessDenied"},
		"expired":                 {es, roleARN, func(c *jwt.Claims) { c.Expiry = jwt.NewNumericDate(time.Unix(1e9, 0)) }, "ExpiredTokenException"},
		"another key":             {other, roleARN, same, "InvalidIdentityToken"},
		"an unknown id of a key":  {signingKey{"x", es.alg, es.Signer}, roleARN, same, "InvalidIdentityToken"},
		"another audience":        {es, roleARN, func(c *jwt.Claims) { c.Audience = jwt.Audience{"kubernetes"} }, "InvalidIdentityToken"},
		"no provider":             {es, roleARN, func(c *jwt.Claims) { c.Issuer = "https://cluster.invalid" }, "InvalidIdentityToken"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := assume(test.key, test.role, test.change)
			refused(t, err, test.want)
		})
	}
	must(assume(rs, roleARN, same))(t)
	keys := must(assume(es, roleARN, same))(t)
	c.set(func(s *account.Settings) { s.RestrictPublicBuckets = true })
	_, err := assume(es, roleARN, same)
	refused(t, err, "InvalidIdentityToken")

	options.Credentials = credentials.StaticCredentialsProvider{Value: keys}
	if arn := *must(sts.New(options).GetCallerIdentity(ctx, nil))(t).Arn; arn != "arn:aws:sts::123456789012:assumed-role/"+nodesRole+"/pod" {
		t.Errorf("the caller is %s", arn)
	}
	pod := c.client(keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, account.Region)
	may := func(when string, want bool) {
		t.Helper()
		_, err := pod.DescribeVpcs(ctx, nil)
		asked := must(c.aws.Roles().Allows(nodesRole, iam.Need{Action: "ec2:AttachVolume", Resource: "arn:aws:ec2:r:a:volume/vol-1"}))(t)
		if (err == nil) != want || asked != want {
			t.Errorf("%s: %v, and attaching is allowed: %t", when, err, asked)
		}
	}
	may("without a policy", false)
	i.gets("", "PutRolePolicy", "RoleName", nodesRole, "PolicyName", "a", "PolicyDocument", allowing("ec2:*"))
	may("with one", true)
	must(0, c.aws.Roles().SetPolicy("ichor-boundary", []byte(allowing("s3:*"))))(t)
	may("outside of the boundary", false)
	if usage := c.aws.Usage(); len(usage) != 1 || len(usage[0].Refused) > 0 {
		t.Errorf("%+v", usage)
	}

	if n := c.aws.State().Count; n != 5 {
		t.Errorf("two buckets, two providers and a role count as %d", n)
	}
	c.aws.Reset()
	if n := c.aws.State().Count; n != 0 {
		t.Errorf("a reset leaves %d", n)
	}
	i.createRole("", nodesRole)
	_, err = pod.DescribeVpcs(ctx, nil)
	refused(t, err, "AuthFailure")
}
