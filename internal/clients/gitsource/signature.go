//go:build !slim

package gitsource

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"
)

var (
	errNotSigned = errors.New("is not signed")
	errNoSigner  = errors.New("has no valid signature of a known signer")
)

// verify returns which of the signers has signed a commit, which is given as Git stores it.
func verify(commit []byte, signers string) (signer string, err error) {
	rings, keys, err := parseSigners(signers)
	if err != nil {
		return "", err
	}
	content, signature := splitSignature(commit)
	switch {
	case len(signature) == 0:
		return "", errNotSigned
	case bytes.HasPrefix(signature, []byte("-----BEGIN SSH SIGNATURE-----")):
		sig, err := sshsig.Unarmor(signature)
		valid := func(k ssh.PublicKey) bool {
			return sshsig.Verify(bytes.NewReader(content), sig, k, sig.HashAlgorithm, "git") == nil
		}
		if err != nil || !slices.ContainsFunc(keys, valid) {
			return "", errNoSigner
		}
		return ssh.FingerprintSHA256(sig.PublicKey), nil
	}
	key, err := openpgp.CheckArmoredDetachedSignature(rings, bytes.NewReader(content), bytes.NewReader(signature), nil)
	if err != nil {
		return "", errNoSigner
	}
	if id := key.PrimaryIdentity(); id != nil {
		signer = id.Name + " "
	}
	return fmt.Sprintf("%s%X", signer, key.PrimaryKey.Fingerprint), nil
}

// splitSignature divides a commit into what was signed and the signature. The signature is the header gpgsig; lines
// that continue a header begin with a space. Signatures of the commit in another hash format are no part of either.
func splitSignature(commit []byte) (content, signature []byte) {
	headers, message, _ := bytes.Cut(commit, []byte("\n\n"))
	name := ""
	for line := range bytes.Lines(append(slices.Clip(headers), '\n')) {
		rest := line[1:]
		if line[0] != ' ' {
			first, after, _ := bytes.Cut(line, []byte(" "))
			name, rest = string(first), after
		}
		switch {
		case name == "gpgsig":
			signature = append(signature, rest...)
		case !strings.HasPrefix(name, "gpgsig"):
			content = append(content, line...)
		}
	}
	return append(append(content, '\n'), message...), signature
}

// parseSigners reads armored OpenPGP keys, and SSH keys with one on each line, which may follow a name as in
// Git's allowed signers.
func parseSigners(text string) (openpgp.EntityList, []ssh.PublicKey, error) {
	const begin, end = "-----BEGIN PGP PUBLIC KEY BLOCK-----", "-----END PGP PUBLIC KEY BLOCK-----"
	var rings openpgp.EntityList
	var lines []string
	for text != "" {
		before, armored, has := strings.Cut(text, begin)
		lines = append(lines, strings.Split(before, "\n")...)
		if !has {
			break
		}
		armored, text, _ = strings.Cut(armored, end)
		ring, err := openpgp.ReadArmoredKeyRing(strings.NewReader(begin + armored + end + "\n"))
		if err != nil {
			return nil, nil, fmt.Errorf("cannot be checked: one of the OpenPGP keys of the signers is not readable: %w", err)
		}
		rings = append(rings, ring...)
	}
	var keys []ssh.PublicKey
	for _, line := range lines {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		key, ok := parseKey(line)
		if !ok {
			if _, line, _ = strings.Cut(line, " "); line != "" {
				key, ok = parseKey(strings.TrimSpace(line))
			}
		}
		if !ok {
			return nil, nil, errors.New("cannot be checked: the signers have a line that is not a public key; write TYPE KEY, or NAME TYPE KEY without options")
		}
		keys = append(keys, key)
	}
	return rings, keys, nil
}

// parseKey reads "TYPE KEY", which a comment may follow. Options before it are refused, since they limit a key in
// ways that are not checked here.
func parseKey(line string) (ssh.PublicKey, bool) {
	key, _, options, _, err := ssh.ParseAuthorizedKey([]byte(line))
	return key, err == nil && len(options) == 0
}
