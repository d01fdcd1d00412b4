package activities

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// credentialPrefix begins the names of all credentials of a cluster.
func credentialPrefix(ref cluster.Ref) string { return "ichor-" + ref.Name + "-" + ref.UID + "-" }

// GetsOwnCredential reports whether a Secret of a spec gets a credential of the cluster's own where the cloud allows it. Specs of release 0.8.0
// ask for a copy of the worker's, which may have been replaced by stronger ones since.
func GetsOwnCredential(spec cluster.Spec, s cluster.KubeSecret) bool {
	return s.WantsOwn() || controllerOf(spec).HasCredentials(s) && s.From == cluster.FromCloud+spec.Cloud.Credentials
}

// HasOwnCredential reports whether a cluster has a credential of its own, or its spec asks for one. That is so in no record of release 0.8.0.
func HasOwnCredential(rec cluster.Record) bool {
	return rec.Credential.InUse || slices.ContainsFunc(rec.Spec.Secrets, cluster.KubeSecret.WantsOwn)
}

// wantedCredential derives the name and the secret of a cluster's credential from its PKI bundle. So all workers and a recovery agree
// on them, and each rotation gives new ones.
func wantedCredential(ctx context.Context, store Store, rec cluster.Record, user string) (cloud.Credential, error) {
	bundle, err := store.Object(ctx, rec.Ref, plainBundle(rec))
	derive := func(what string) string {
		mac := hmac.New(sha256.New, bundle.Reveal())
		mac.Write([]byte(what + " of the cloud credential of " + rec.Ref.UID + " by " + user))
		return hex.EncodeToString(mac.Sum(nil))
	}
	return cloud.Credential{Name: credentialPrefix(rec.Ref) + derive("name")[:8], Secret: secrets.NewValue([]byte(derive("secret")))}, err
}

// findCredential returns the credential that a cluster should have; zero if the cloud has given it none. Errors as of SecretValues.Of.
func findCredential(ctx context.Context, store Store, ref cluster.Ref, issuer cloud.CredentialIssuer) (none cloud.Credential, _ error) {
	rec, _, err := ReadRecord(ctx, store, ref)
	if err != nil || !rec.Credential.InUse {
		return none, err
	}
	user, _, err := issuer.Issuer(ctx)
	if err != nil {
		return none, err
	}
	want, err := wantedCredential(ctx, store, rec, user)
	if err != nil {
		return none, err
	}
	found, err := issuer.Credentials(ctx, user, want.Name)
	if err == nil && len(found) == 0 {
		err = &fault.Error{Kind: fault.NotFound, Reason: fault.NotIssued, Message: "the cloud lacks the cluster's credential " + want.Name}
	}
	if err != nil {
		return none, err
	}
	want.ID = found[0].ID
	return want, nil
}

// setOwn is Set for a Secret that gets a credential of the cluster's own.
func (v SecretValues) setOwn(ctx context.Context, api KubeAPI, s cluster.KubeSecret) error {
	files, err := v.writer(ctx, s)
	if err != nil {
		return v.unresolved(s, err)
	}
	own, err := v.issue(ctx, files, s)
	var refusal string
	if fault.ReasonOf(err) == fault.NotIssued {
		own, refusal = cloud.Credential{}, fault.MessageOf(err)
		err = v.mayCopy(ctx, files, s, refusal)
	}
	if err != nil {
		return err
	}
	value, err := v.file(ctx, files, s, own)
	if err != nil {
		return v.unresolved(s, err)
	}
	return v.handOver(ctx, api, s, value, own, refusal)
}

// issue ensures the credential of a cluster. Errors have the reason NotIssued if the cloud refuses.
func (v SecretValues) issue(ctx context.Context, files cloud.ControllerConfigurer, s cluster.KubeSecret) (none cloud.Credential, _ error) {
	refused := func(why string) error {
		return &fault.Error{Kind: fault.Unauthorized, Reason: fault.NotIssued, Message: why}
	}
	issuer, ok := files.(cloud.CredentialIssuer)
	if !ok {
		return none, refused("the cloud has only credentials for a whole project")
	}
	user, refusal, err := issuer.Issuer(ctx)
	if err != nil {
		return none, err
	}
	// A user who cannot list credentials is not recorded, since no deletion could prove that there are none.
	has, err := issuer.Credentials(ctx, user, credentialPrefix(v.Ref))
	if refusal != "" && len(has) == 0 && (err == nil || fault.ReasonOf(err) == fault.NotIssued) {
		err = refused(refusal)
	}
	if err != nil {
		return none, err
	}
	by := cluster.CredentialIssuer{User: user}
	by.Credentials, _ = s.CloudCredentials()
	rec, err := SwapRecord(ctx, v.Store, time.Now, v.Ref, func(rec *cluster.Record) (bool, error) {
		if rec.Phase == cluster.PhaseDeleting || rec.Phase == cluster.PhaseDeleted {
			return false, fault.New(fault.Conflict, "create the cluster's credential", "cluster %q is %s", v.Ref.Name, rec.Phase)
		}
		known := slices.Contains(rec.Credential.Issuers, by)
		rec.Credential.Issuers = append(withoutIssuers(rec.Credential.Issuers, user), by)
		return !known, nil
	})
	if err != nil {
		return none, err
	}
	want, err := wantedCredential(ctx, v.Store, rec, user)
	if err != nil {
		return none, err
	}
	return issuer.EnsureCredential(ctx, want)
}

func withoutIssuers(all []cluster.CredentialIssuer, users ...string) []cluster.CredentialIssuer {
	return slices.DeleteFunc(slices.Clone(all), func(i cluster.CredentialIssuer) bool { return slices.Contains(users, i.User) })
}

// mayCopy decides whether a cluster to which the cloud refuses a credential gets those that its Secret names. One that has had its own gets them
// only with a changed spec or a recovery, and one that has them already keeps them. A login that is not restricted needs the spec's consent.
func (v SecretValues) mayCopy(ctx context.Context, files cloud.ControllerConfigurer, s cluster.KubeSecret, refusal string) error {
	const op = "give the cluster's controllers a credential"
	rec, _, err := ReadRecord(ctx, v.Store, v.Ref)
	if err != nil || rec.Recovery != nil || !HasOwnCredential(rec) {
		return err
	}
	if rec.Phase == cluster.PhaseReady && slices.Contains(AppliedSecrets(rec), s) {
		if rec.Credential.InUse {
			return fault.New(fault.Invalid, op, "the cloud refuses a new one (%s), so they keep the one that they have; set spec.cloud.credentials to "+
				"credentials that can create one, or to others of which they may get a copy", refusal)
		}
		return nil
	}
	if issuer, ok := files.(cloud.CredentialIssuer); ok && !v.Spec.Cloud.ShareCredentials {
		switch _, restricted, err := issuer.Issuer(ctx); {
		case err != nil:
			return err
		case restricted == "":
			return fault.New(fault.Invalid, op, "the cloud refuses one of their own (%s), and the worker's login is not restricted; %s",
				refusal, remedy.SeparateOrShare())
		}
	}
	sharing := CredentialSharing{Store: v.Store, Secrets: v.Secrets, Clouds: v.Clouds}
	other, err := sharing.with(ctx, v.Ref.Name, v.Spec, func(cluster.KubeSecret) bool { return true }, nil)
	if other != "" {
		return fault.New(fault.Invalid, op, "the cloud refuses one of their own (%s), and %s; %s", refusal, sharedWith(other), remedy.SeparateOrShare())
	}
	return err
}

// How long and how often controllers are awaited before their former credential is deleted. A rollout that is stuck must not keep a leaked
// one valid.
const (
	rolloutWithin = 90 * time.Second
	rolloutPoll   = time.Second
)

// handOver gives the controllers their credentials, and deletes those that the cluster had before. own is zero unless value has one
// that Ichor has created.
func (v SecretValues) handOver(ctx context.Context, api KubeAPI, s cluster.KubeSecret, value secrets.Value, own cloud.Credential, refusal string) error {
	users, err := api.EnsureCredentials(ctx, s.Namespace, s.Name, s.Key, value)
	if err != nil {
		return err
	}
	rec, err := SwapRecord(ctx, v.Store, time.Now, v.Ref, func(rec *cluster.Record) (bool, error) {
		was := rec.Credential
		rec.Credential.InUse, rec.Credential.Refusal = own.ID != "", refusal
		return was.InUse != rec.Credential.InUse || was.Refusal != refusal, nil
	})
	if err != nil {
		return err
	}
	until := time.Now().Add(rolloutWithin)
	if end, ok := ctx.Deadline(); ok && time.Until(end) < 2*rolloutWithin {
		until = time.Now().Add(time.Until(end) / 2)
	}
	_, err = revocation{store: v.Store, clouds: v.Clouds, rec: rec, keep: own.ID, before: func() {
		for _, w := range users {
			for api.RolledOut(ctx, w) != nil && ctx.Err() == nil && time.Now().Before(until) {
				time.Sleep(rolloutPoll)
			}
		}
	}}.run(ctx)
	return err
}

// revocation deletes the credentials that Ichor has created for a cluster.
type revocation struct {
	store  Store
	clouds Clouds
	rec    cluster.Record
	// keep is the id of one that stays, or empty. before, unless nil, is called before each deletion.
	keep   string
	before func()
}

// run returns what Ichor may not delete, with the reason, and removes the issuers from the record that have nothing left. Safe to repeat.
// Errors: those that may pass.
func (r revocation) run(ctx context.Context) (stay []string, _ error) {
	var done []string
	for _, by := range r.rec.Credential.Issuers {
		kept, err := r.ofUser(ctx, by.User, by.Credentials)
		if now := r.rec.Spec.Cloud.Credentials; err != nil && !mayPass(err) && now != by.Credentials {
			kept, err = r.ofUser(ctx, by.User, now)
		}
		switch {
		case err != nil && mayPass(err):
			return nil, err
		case err != nil:
			stay = append(stay, fmt.Sprintf("the credentials %s* of the user %s (%s)", credentialPrefix(r.rec.Ref), by.User, fault.MessageOf(err)))
		case !kept:
			done = append(done, by.User)
		}
	}
	if len(done) == 0 {
		return stay, nil
	}
	_, err := SwapRecord(ctx, r.store, time.Now, r.rec.Ref, func(rec *cluster.Record) (bool, error) {
		rec.Credential.Issuers = withoutIssuers(rec.Credential.Issuers, done...)
		return true, nil
	})
	return stay, err
}

// mayPass is false also for a reference that the worker no longer allows.
func mayPass(err error) bool {
	return !fault.Is(err, fault.Unauthorized, fault.Invalid, fault.NotFound, fault.Unsafe)
}

// ofUser deletes those of one user, and reports whether the one that stays is among them.
func (r revocation) ofUser(ctx context.Context, user, credentials string) (kept bool, _ error) {
	access := r.rec.Spec.Cloud
	access.Credentials = credentials
	issuer, _, err := OpenAs[cloud.CredentialIssuer](ctx, r.clouds, access, "creates no credentials")
	if err != nil {
		return false, err
	}
	all, err := issuer.Credentials(ctx, user, credentialPrefix(r.rec.Ref))
	for _, c := range all {
		if c.ID == r.keep {
			kept = true
			continue
		}
		if r.before != nil {
			r.before()
		}
		if err := issuer.DeleteCredential(ctx, user, c); err != nil {
			return false, err
		}
	}
	return kept, err
}
