//go:build !slim

package gitsource

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/gitserver"
)

// sshKey returns a private key, and its public one as ssh-keygen writes it.
func sshKey(t *testing.T) (ssh.Signer, string) {
	t.Helper()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return signer, strings.TrimSpace(string(ssh.MarshalAuthorizedKey(signer.PublicKey())))
}

// signed writes a commit with a signature, as git commit does, and pushes it.
func signed(t *testing.T, s *gitserver.Server, sign func(content []byte) string) {
	t.Helper()
	push(t, s, map[string]string{"a": rand.Text()})
	content := gitRun(t, s, "cat-file", "commit", "HEAD") + "\n"
	headers, message, _ := strings.Cut(content, "\n\n")
	signature := strings.ReplaceAll(strings.TrimSpace(sign([]byte(content))), "\n", "\n ")
	file := filepath.Join(t.TempDir(), "commit")
	if err := os.WriteFile(file, []byte(headers+"\ngpgsig "+signature+"\n\n"+message), 0o600); err != nil {
		t.Fatal(err)
	}
	gitRun(t, s, "reset", "--quiet", "--soft", gitRun(t, s, "hash-object", "-t", "commit", "-w", file))
	gitRun(t, s, "push", "--quiet", "--force", "origin", "HEAD:main")
}

func TestSignatures(t *testing.T) {
	s, b := serve(t)
	ann, err := openpgp.NewEntity("Ann", "", "ann@example.com", nil)
	if err != nil {
		t.Fatal(err)
	}
	var ring bytes.Buffer
	w, err := armor.Encode(&ring, openpgp.PublicKeyType, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := ann.Serialize(w); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	key, public := sshKey(t)
	_, stranger := sshKey(t)
	pgp := func(content []byte) string {
		var out bytes.Buffer
		if err := openpgp.ArmoredDetachSign(&out, ann, bytes.NewReader(content), nil); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	withSSH := func(namespace string) func([]byte) string {
		return func(content []byte) string {
			sig, err := sshsig.Sign(bytes.NewReader(content), key, sshsig.HashSHA512, namespace)
			if err != nil {
				t.Fatal(err)
			}
			return string(sshsig.Armor(sig))
		}
	}
	both := "# people\nann@example.com " + public + "\n" + ring.String()
	for _, tc := range []struct {
		name    string
		sign    func([]byte) string
		signers string
		want    string
	}{
		{"OpenPGP", pgp, both, ""},
		{"OpenPGP alone", pgp, ring.String(), ""},
		{"SSH", withSSH("git"), both, ""},
		{"SSH alone", withSSH("git"), public, ""},
		{"SSH for something else", withSSH("file"), both, "no valid signature"},
		{"a stranger", withSSH("git"), stranger, "no valid signature"},
		{"OpenPGP, where SSH is known", pgp, public, "no valid signature"},
		{"another content", func(c []byte) string { return pgp(append(c, 'x')) }, both, "no valid signature"},
		{"no key", pgp, "ann@example.com", "not a public key"},
		{"a key with options", withSSH("git"), `ann@example.com valid-before="20200101" ` + public, "not a public key"},
	} {
		signed(t, s, tc.sign)
		b.Signers = tc.signers
		c, err := b.Read(t.Context())
		if tc.want == "" {
			if err != nil || (c.Signer == "") != (tc.signers == "") {
				t.Errorf("%s: signer %q, %v", tc.name, c.Signer, err)
			}
			continue
		}
		wantKind(t, tc.name, err, fault.Unsafe, tc.want, c.ID[:7])
	}
	push(t, s, map[string]string{"a": "unsigned"})
	b.Signers = both
	_, err = b.Read(t.Context())
	wantKind(t, "unsigned", err, fault.Unsafe, "is not signed")
}

// TestMain lets this program stand in for ssh-keygen, with which Git signs commits.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "-Y" {
		os.Exit(m.Run())
	}
	if err := signFile(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// signFile does what ssh-keygen -Y sign -n NAMESPACE -f KEY FILE does.
func signFile(args []string) error {
	flags := flag.NewFlagSet("ssh-keygen", flag.ContinueOnError)
	action, namespace, key := flags.String("Y", "", ""), flags.String("n", "", ""), flags.String("f", "", "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *action != "sign" || flags.NArg() != 1 {
		return fmt.Errorf("wants to sign one file, got %q", args)
	}
	private, err := os.ReadFile(*key)
	if err != nil {
		return err
	}
	signer, err := ssh.ParsePrivateKey(private)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(flags.Arg(0))
	if err != nil {
		return err
	}
	signature, err := sshsig.Sign(bytes.NewReader(content), signer, sshsig.HashSHA512, *namespace)
	if err != nil {
		return err
	}
	return os.WriteFile(flags.Arg(0)+".sig", sshsig.Armor(signature), 0o600)
}

// TestCommitsSignedByGit signs with git commit -S, as people do.
func TestCommitsSignedByGit(t *testing.T) {
	s, b := serve(t)
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKey(private, "ann@example.com")
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(private)
	if err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, pem.EncodeToMemory(block), 0o600); err != nil {
		t.Fatal(err)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	b.Signers = "ann@example.com " + string(ssh.MarshalAuthorizedKey(signer.PublicKey()))
	push(t, s, map[string]string{"a": "unsigned"})
	_, err = b.Read(t.Context())
	wantKind(t, "unsigned", err, fault.Unsafe, "is not signed")

	gitRun(t, s, "config", "gpg.format", "ssh")
	gitRun(t, s, "config", "gpg.ssh.program", program)
	gitRun(t, s, "config", "user.signingkey", key)
	gitRun(t, s, "commit", "--quiet", "--allow-empty", "-S", "--message", "Sign\n\nwith a body\n")
	gitRun(t, s, "push", "--quiet", "origin", "HEAD:main")
	c, err := b.Read(t.Context())
	if err != nil || c.ID != gitRun(t, s, "rev-parse", "HEAD") || c.Signer != ssh.FingerprintSHA256(signer.PublicKey()) {
		t.Errorf("%+v, %v", c, err)
	}
	_, b.Signers = sshKey(t)
	_, err = b.Read(t.Context())
	wantKind(t, "another signer", err, fault.Unsafe, "no valid signature")
}
