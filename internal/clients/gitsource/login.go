//go:build !slim

package gitsource

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/go-git/go-git/v5/plumbing/transport"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const opLogin = "log in to the repository"

// anyUser is the name for servers that only look at the token or the key.
const anyUser = "git"

// auth returns how to log in; nil without a login.
func (b Branch) auth() (transport.AuthMethod, error) {
	at, err := transport.NewEndpoint(b.URL)
	if err != nil {
		return nil, fault.New(fault.Invalid, opLogin, "its URL is not valid")
	}
	switch at.Protocol {
	case "ssh":
		return b.key(at)
	case "https", "http":
		if b.Login.Empty() {
			return nil, nil
		}
		return &githttp.BasicAuth{Username: cmp.Or(at.User, anyUser), Password: b.Login.RevealString()}, nil
	}
	return nil, fault.New(fault.Invalid, opLogin, "only https and ssh are supported")
}

func (b Branch) key(at *transport.Endpoint) (transport.AuthMethod, error) {
	key, err := gitssh.NewPublicKeys(cmp.Or(at.User, anyUser), b.Login.Reveal(), "")
	if err != nil {
		return nil, fault.New(fault.Unauthorized, opLogin, "the login is not a private key without a passphrase")
	}
	address := at.Host
	if at.Port != 0 {
		address = net.JoinHostPort(at.Host, strconv.Itoa(at.Port))
	}
	known, err := hostKeys(b.KnownHosts, knownhosts.Normalize(address))
	if err != nil {
		return nil, err
	}
	key.HostKeyCallback = func(_ string, _ net.Addr, offered ssh.PublicKey) error {
		if slices.ContainsFunc(known, func(k ssh.PublicKey) bool { return bytes.Equal(k.Marshal(), offered.Marshal()) }) {
			return nil
		}
		return errors.New("the server's host key does not match the known one")
	}
	login := keyLogin{PublicKeys: key}
	for _, k := range known {
		if k.Type() == ssh.KeyAlgoRSA {
			login.algorithms = append(login.algorithms, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		} else {
			login.algorithms = append(login.algorithms, k.Type())
		}
	}
	return login, nil
}

// keyLogin makes the server show a host key that is known, of the several that it has.
type keyLogin struct {
	*gitssh.PublicKeys
	algorithms []string
}

// ClientConfig implements gitssh.AuthMethod.
func (l keyLogin) ClientConfig() (*ssh.ClientConfig, error) {
	c, err := l.PublicKeys.ClientConfig()
	if err == nil {
		c.HostKeyAlgorithms = l.algorithms
	}
	return c, err
}

// hostKeys returns the keys of a host, which is written as in known_hosts.
func hostKeys(text, host string) ([]ssh.PublicKey, error) {
	var out []ssh.PublicKey
	for rest := []byte(text); ; {
		marker, hosts, key, _, next, err := ssh.ParseKnownHosts(rest)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, fault.New(fault.Invalid, opLogin, "the known hosts are not in the format of ssh-keyscan: %v", err)
		}
		if rest = next; marker == "" && slices.Contains(hosts, host) {
			out = append(out, key)
		}
	}
	if len(out) == 0 {
		return nil, fault.New(fault.Invalid, opLogin, "the known hosts have no key of %s; add the output of: ssh-keyscan %s", host, host)
	}
	return out, nil
}
