package server

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/remote"
)

func decode[R any](r *http.Request) (request R, err error) {
	err = decodeInto(r, &request)
	return request, err
}

// decodeInto reads the body of a call. An unknown field is refused: a newer client may rely on it to limit its request.
func decodeInto(r *http.Request, request any) (err error) {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err = d.Decode(request); err == nil {
		if _, err = d.Token(); err == nil {
			err = errors.New("it has more than one value")
		}
	}
	if !errors.Is(err, io.EOF) {
		return unreadable(err)
	}
	return nil
}

func unreadable(err error) error {
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		return errTooLarge
	}
	return fault.New(fault.Invalid, "read the request", "%s", fault.Clip(phrase.Printable(err.Error()), 300))
}

func writeJSON(w http.ResponseWriter, status int, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return fault.Wrap(fault.Internal, "write the answer", err)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(append(body, '\n'))
	return nil
}

func refuse(w http.ResponseWriter, err error, warnings []report.Warning) {
	if statusOf(err) == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	_ = writeJSON(w, statusOf(err), remote.Refusal{Error: report.FailureOf(err), Warnings: warnings}) // it has only texts and numbers
}

// asJSON serves an operation of the guarded API.
func asJSON(op *ops.Operation) handler {
	return func(w http.ResponseWriter, r *http.Request, v *visitor) error {
		c := op.NewCall()
		if err := decodeInto(r, c.Request); err != nil {
			return err
		}
		if err := v.API(r.Context(), c); err != nil {
			refuse(w, err, c.Answer.TakeWarnings())
			return nil
		}
		return writeJSON(w, http.StatusOK, c.Answer)
	}
}

func (v *visitor) identity() remote.Identity {
	return remote.Identity{
		User: v.Person.User(), Person: v.Person, Expires: v.Expires, Granted: v.Rights.Any(), Grants: v.Rights.Grants(),
		Warnings: append(phrase.NonEmpty(v.accessProblem()), v.Warnings...), Version: build.Version(),
	}
}

func whoAmI(w http.ResponseWriter, _ *http.Request, v *visitor) error {
	return writeJSON(w, http.StatusOK, v.identity())
}

func (s *Server) login(w http.ResponseWriter, r *http.Request, _ *visitor) error {
	request, err := decode[remote.LoginRequest](r)
	if err != nil {
		return err
	}
	token, session, err := s.signin.Redeem(r.Context(), request.Code, request.Secret)
	if err != nil {
		return statusError{err, signin.StatusOf(err)}
	}
	return writeJSON(w, http.StatusOK, remote.Login{Token: token, Identity: s.visitorOf(session).identity()})
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request, v *visitor) error {
	request, err := decode[remote.LogoutRequest](r)
	if err != nil {
		return err
	}
	out := remote.Logout{Ended: 1}
	if request.User == "" {
		err = s.signin.SignOut(w, r)
	} else {
		out, err = v.guard.signOut(r.Context(), request.User)
	}
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, out)
}

// signOut ends all sign-ins of a user.
func (g *guard) signOut(ctx context.Context, user string) (out remote.Logout, err error) {
	e := audit.Entry{Actor: g.actor(), Action: access.SignOut, Detail: "all sign-ins of " + user}
	if err := g.rights.CheckSignOut(user); err != nil {
		return out, g.refuse(ctx, e, err)
	}
	if err := g.mayChangeNow(); err != nil {
		return out, err
	}
	found, err := signin.FindRevocation(ctx, g.s.c.Store, user, g.rights.SignsOut)
	if fault.Is(err, fault.Conflict) {
		return out, err
	}
	if err == nil {
		e.Detail, out.Users, out.Others = found.Detail(), found.Users, found.Others
		_, err = g.s.trail.Do(ctx, e, func(audit.Entry) (_ audit.Run, err error) {
			out.Ended, err = found.Apply(ctx, g.s.c.Store)
			return audit.Run{}, err
		})
	}
	return out, g.s.storeFault(err)
}
