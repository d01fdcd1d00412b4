// Package sts is the Security Token Service: it gives out the temporary credentials of roles, and tells callers who they are.
package sts

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/query"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/roles"
)

// Unsigned is the action that needs no signature.
const Unsigned = "AssumeRoleWithWebIdentity"

// Reader returns what a client without credentials gets at a URL.
type Reader func(ctx context.Context, url string) ([]byte, error)

// Service has the sessions of an account.
type Service struct {
	roles      *roles.Service
	principals *iam.Principals
	read       Reader

	mu       sync.Mutex
	sessions map[string]session // by access key
}

// New returns a service that adds its sessions to principals, and reads the documents of issuers with read.
func New(r *roles.Service, principals *iam.Principals, read Reader) *Service {
	return &Service{roles: r, principals: principals, read: read, sessions: map[string]session{}}
}

// Credentials are those of a session.
type Credentials struct {
	Key    string `xml:"AccessKeyId"`
	Secret string `xml:"SecretAccessKey"`
	Token  string `xml:"SessionToken"`
	// Expiration is in real time, as that of tokens is; zero means never.
	Expiration time.Time
}

type session struct {
	Credentials
	role roles.Entity
	name string
}

func (s session) arn() string {
	return "arn:aws:sts::" + account.AccountID + ":assumed-role/" + s.role.Name + "/" + s.name
}

func (s session) id() string { return s.role.ID + ":" + s.name }

// open begins a session. Usage lists only those that never expire, which are those of instances: tests have the others, and try what is forbidden.
func (s *Service) open(role roles.Entity, name string, until time.Time) session {
	out := session{Credentials{"ASIA" + rand.Text()[:16], rand.Text(), rand.Text(), until}, role, name}
	s.principals.Follow(out.Key, out.arn(), func() iam.Rights {
		rights, _ := s.roles.Rights(role.Name) // a deleted role has none
		rights.Unlisted = !until.IsZero()
		return rights
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions[out.Key] = out
	return out
}

func (s *Service) session(key string) (session, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out, ok := s.sessions[key]
	return out, ok
}

// Secret returns the secret and the token of a session. A session ends with its role, and no request has the token of an expired one.
func (s *Service) Secret(key string) (secret, token string, ok bool) {
	x, ok := s.session(key)
	if !ok {
		return "", "", false
	}
	if !x.Expiration.IsZero() && time.Now().After(x.Expiration) {
		x.Token = rand.Text()
	}
	role, _ := s.roles.Role(x.role.Name) // a missing one has no id
	return x.Secret, x.Token, role.ID == x.role.ID
}

// OfInstances returns credentials as the metadata service has them for instances with a profile.
func (s *Service) OfInstances(profile string) (Credentials, error) {
	role, ok := s.roles.RoleOf(profile)
	switch {
	case !ok:
		return Credentials{}, fmt.Errorf("the instance profile %s does not exist or has no role", profile)
	case !s.roles.Trusts(role.Name, iam.Need{Action: "sts:AssumeRole", Caller: iam.Caller{Kind: "Service", Name: "ec2.amazonaws.com"}}):
		return Credentials{}, fmt.Errorf("the role %s does not trust EC2", role.Name)
	}
	return s.open(role, "instance", time.Time{}).Credentials, nil
}

type signerKey struct{}

// SignedBy returns the context of a request with the access key of its signature.
func SignedBy(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, signerKey{}, key)
}

type identity struct {
	ARN     string `xml:"Arn"`
	UserID  string `xml:"UserId"`
	Account string `xml:"Account"`
}

func (s *Service) identity(ctx context.Context, _ struct{}) (identity, error) {
	key, _ := ctx.Value(signerKey{}).(string)
	if x, ok := s.session(key); ok {
		return identity{x.arn(), x.id(), account.AccountID}, nil
	}
	return identity{account.IAM + "user/devcloud", "AIDADEVCLOUDEXAMPLE00", account.AccountID}, nil
}

// Server returns the API.
func (s *Service) Server(log *slog.Logger) *query.Server {
	return &query.Server{
		Protocol: query.Query, Version: "2011-06-15", Namespace: "https://sts.amazonaws.com/doc/2011-06-15/", Log: log,
		Actions: map[string]query.Action{"GetCallerIdentity": query.On(s.identity), Unsigned: query.On(s.assume)},
	}
}
