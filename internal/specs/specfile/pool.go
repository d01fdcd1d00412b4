package specfile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"path/filepath"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// pool completes the pool that load has read, so that its document has the patches of its machines. A pool with problems is left out.
func (r Reader) pool(ctx context.Context, l *Loaded, written input.Positions) input.Problems {
	src := &l.Cluster.Spec.Cloud.Pool
	body, read := l.Documents[cluster.PoolField]
	if !read {
		return r.storedPool(ctx, l)
	}
	delete(l.Documents, cluster.PoolField)
	if sum := cluster.Digest(body); src.SHA256 != "" && sum != src.SHA256 {
		return input.Problems{{Field: cluster.PoolField + ".sha256", Reason: "is not the digest of the document, which is " + sum}}
	}
	pool, pos, err := decode.PoolAt(body)
	if err == nil {
		err = pos.Locate(r.Policy.checkPool(pool)).Err()
	}
	if err == nil && src.File != "" {
		addPoolLines(written, src.File, pool, pos)
	}
	if err == nil && !isWhole(pool) {
		folder := path.Dir(filepath.ToSlash(cmp.Or(src.File, written[cluster.PoolField+".inline"].File)))
		if err = pos.Locate(r.inlinePatches(ctx, l, pool, folder)).Err(); err == nil {
			body, err = encodePool(pool)
		}
		src.SHA256 = "" // it was that of the file alone
	}
	if err != nil {
		return check.PoolProblems(src.File, err)
	}
	l.Documents[cluster.PoolField] = body
	return nil
}

// addPoolLines lets the problems that the checks of a spec find in a pool name their lines in its file.
func addPoolLines(to input.Positions, file string, pool cluster.Pool, from input.Positions) {
	add := func(field, inPool string) {
		if at, ok := from[inPool]; ok {
			to[field] = input.Position{File: file, Line: at.Line}
		}
	}
	for _, part := range []string{"", ".gateway", ".nameservers"} {
		add(cluster.PoolNetworkField+part, "spec.network"+part)
	}
	for i, m := range pool.Spec.Machines {
		entry := fmt.Sprintf("spec.machines[%d]", i)
		add(m.Field(), entry)
		add(m.Field()+".staticAddress", entry+".staticAddress")
		for j := range m.Patches {
			add(m.PatchField(j), fmt.Sprintf("%s.patches[%d]", entry, j))
		}
	}
}

// storedPool holds a pool that is given by reference against the policy, since any document of the cluster can be named as one.
func (r Reader) storedPool(ctx context.Context, l *Loaded) input.Problems {
	src := l.Cluster.Spec.Cloud.Pool
	if src.Ref == "" || r.Policy == nil {
		return nil
	}
	body, err := r.storedOrNil(ctx, l.Cluster.Metadata.Name, src)
	if body == nil {
		l.Unread = l.Unread || err != nil
		return input.Problems{{Field: cluster.PoolField, Reason: "cannot be read from the store, so its addresses cannot be checked; use file or inline"}}
	}
	pool, err := decode.StoredPool(body)
	return check.PoolProblems("", cmp.Or(err, r.Policy.checkPool(pool).Err()))
}

// isWhole reports whether a pool can be stored as it is written.
func isWhole(pool cluster.Pool) bool {
	return !slices.ContainsFunc(pool.Spec.Machines, func(m cluster.PoolMachine) bool {
		return slices.ContainsFunc(m.Patches, func(s cluster.Source) bool { return s != cluster.Source{Inline: s.Inline} })
	})
}

// poolTooLarge is the problem of a pool that could not be read again.
var poolTooLarge = input.Problem{Reason: fmt.Sprintf("the machines and their patches have more than %d bytes; "+
	"move patches that many machines share to their node group", decode.MaxDocument)}

// inlinePatches replaces the patches of a pool's machines by their text. Their files are relative to folder: that of the pool, or of the spec
// or base that has the pool inline.
func (r Reader) inlinePatches(ctx context.Context, l *Loaded, pool cluster.Pool, folder string) (out input.Problems) {
	size, known := 0, map[cluster.Source][]byte{}
	for i, m := range pool.Spec.Machines {
		for j, s := range m.Patches {
			body, read := known[s]
			if !read {
				var err error
				if body, err = r.patchOfPool(ctx, l, s, folder); err != nil {
					out.Add(fmt.Sprintf("spec.machines[%d].patches[%d]", i, j), "%v", err)
				}
				known[s] = body
			}
			if size += len(body); size > decode.MaxDocument {
				return append(out, poolTooLarge)
			}
			m.Patches[j] = cluster.Source{Inline: string(body)}
		}
		pool.Spec.Machines[i].Patches = slices.DeleteFunc(m.Patches, func(s cluster.Source) bool { return s.Inline == "" }) // those that were skipped
	}
	return out
}

// patchOfPool reads a patch of a machine.
func (r Reader) patchOfPool(ctx context.Context, l *Loaded, s cluster.Source, folder string) ([]byte, error) {
	pool := l.Cluster.Spec.Cloud.Pool
	switch {
	case s.Ref != "":
		return r.withheldOfPool(ctx, l, s)
	case s.File != "" && pool.URL != "":
		return nil, errors.New("is a file, which a pool behind a URL cannot name; use url or inline")
	case s.File != "" && !filepath.IsAbs(s.File):
		s.File = path.Join(folder, s.File)
	}
	body, err := r.document(ctx, s)
	switch sum := cluster.Digest(body); {
	case err != nil:
		l.Unread = l.Unread || s.URL != ""
		return nil, err
	case s.SHA256 != "" && s.SHA256 != sum:
		return nil, errors.New("sha256 is not the digest of the document, which is " + sum)
	case len(body) == 0:
		return nil, errors.New("is an empty document")
	}
	text, _ := cluster.CanonicalBody(body, nil) // a pinned document keeps its encoding
	return text, nil
}

// encodePool writes a pool as JSON, in which the text of a patch is never changed by its form.
func encodePool(pool cluster.Pool) ([]byte, error) {
	body, _ := json.MarshalIndent(pool, "", " ") // strings and numbers always encode
	if len(body) > decode.MaxDocument {
		return nil, input.Problems{poolTooLarge}
	}
	return body, nil
}

// checkPool refuses addresses that the policy does not allow. A pool needs no credentials, so without that limit a spec could make
// the worker call any host, and take or erase any machine that waits in maintenance mode.
func (p *Policy) checkPool(pool cluster.Pool) (out input.Problems) {
	if p == nil {
		return nil
	}
	for i, m := range pool.Spec.Machines {
		field := fmt.Sprintf("spec.machines[%d]", i)
		for _, f := range []struct{ name, address string }{{"address", m.Address}, {"staticAddress", m.StaticAddress}} {
			if a, err := netip.ParseAddr(f.address); err == nil && !p.allowsMachine(a) {
				out.Add(field+"."+f.name, "is an address that pools from here may not list; Ichor's administrator can allow it, or a range with it, as %s%s",
					cluster.AllowPool, netip.PrefixFrom(a, a.BitLen()))
			}
		}
		for j, s := range m.Patches {
			p.checkDocument(fmt.Sprintf("%s.patches[%d]", field, j), s, &out)
		}
	}
	return out
}

func (p *Policy) allowsMachine(a netip.Addr) bool {
	return slices.ContainsFunc(p.References, func(entry string) bool {
		allowed, ok := cluster.AllowedRange(entry)
		return ok && allowed.Contains(a)
	})
}
