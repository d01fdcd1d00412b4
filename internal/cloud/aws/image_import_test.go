package aws

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

// disks is the part of the EBS direct APIs that writes blocks. refuse may return an error for a
// request.
type disks struct {
	mu       sync.Mutex
	blocks   map[int][]byte
	complete string
	refuse   func(r *http.Request) (status int, code string)
	state    string // of the snapshot, as EC2 tells it
}

func (d *disks) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client has gone
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.refuse != nil {
		if status, code := d.refuse(r); status != 0 {
			rw.Header().Set("X-Amzn-ErrorType", code)
			rw.WriteHeader(status)
			return
		}
	}
	rw.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodPost {
		d.complete = r.Header.Get("X-Amz-ChangedBlocksCount")
		rw.WriteHeader(http.StatusAccepted)
		return
	}
	sum := sha256.Sum256(data)
	index, err := strconv.Atoi(r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:])
	if err != nil || r.Header.Get("X-Amz-Checksum") != base64.StdEncoding.EncodeToString(sum[:]) || len(data) != blockSize {
		rw.WriteHeader(http.StatusTeapot)
		return
	}
	d.blocks[index] = data
	rw.WriteHeader(http.StatusCreated)
}

func writer(t *testing.T, d *disks, image func(http.ResponseWriter, *http.Request)) (*Provider, string) {
	t.Helper()
	d.blocks = map[int][]byte{}
	if d.state == "" {
		d.state = "pending"
	}
	network := &memnet.Network{}
	api, files := network.Server(d), network.Server(http.HandlerFunc(image))
	t.Cleanup(api.Close)
	t.Cleanup(files.Close)
	p := openInMemory(t, network, &fakeAPI{answer: map[string]func(url.Values) (int, string){"DescribeSnapshots": func(url.Values) (int, string) {
		return http.StatusOK, `<DescribeSnapshotsResponse><snapshotSet><item><snapshotId>snap-1</snapshotId><status>` + d.state +
			`</status></item></snapshotSet></DescribeSnapshotsResponse>`
	}}}, func(o *Options) { o.Endpoints["ebs"], o.FactoryURL = api.URL, files.URL })
	p.blocks.Limiter = httpcall.NewRateLimiter(1e6)
	return p, files.URL + "/aws-amd64.raw.gz"
}

func gzipped(t *testing.T, data []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := z.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// sparse returns an image whose second block has only zeros and whose last one is short.
func sparse() []byte {
	rng := rand.New(rand.NewPCG(1, 2))
	data := make([]byte, 40*blockSize+100)
	for i := range data {
		if i/blockSize != 1 {
			data[i] = byte(rng.Uint32()) | 1
		}
	}
	return data
}

func serve(body []byte) func(http.ResponseWriter, *http.Request) {
	return func(rw http.ResponseWriter, _ *http.Request) {
		rw.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = rw.Write(body) // in some tests the client closes the connection
	}
}

func TestWriteImage(t *testing.T) { synctest.Test(t, testWriteImage) }

func testWriteImage(t *testing.T) {
	data := sparse()
	seen := map[string]int{}
	d := &disks{refuse: func(r *http.Request) (int, string) {
		// Each block is refused once, with different errors.
		seen[r.URL.Path]++
		if seen[r.URL.Path] > 1 || r.Method == http.MethodPost {
			return 0, ""
		}
		switch len(seen) % 4 {
		case 0:
			return http.StatusInternalServerError, "InternalServerException"
		case 1: // the API had no time to read it
			return http.StatusBadRequest, "ValidationException"
		case 2: // the snapshot is new
			return http.StatusNotFound, "ResourceNotFoundException"
		}
		return http.StatusConflict, "ConflictException"
	}}
	p, url := writer(t, d, serve(gzipped(t, data)))
	if err := p.writeSnapshot(t.Context(), "snap-1", url, 1); err != nil {
		t.Fatal(err)
	}
	if d.complete != "40" || len(d.blocks) != 40 {
		t.Errorf("completed with %s blocks of %d, want 40", d.complete, len(d.blocks))
	}
	disk := make([]byte, 41*blockSize)
	for n, b := range d.blocks {
		copy(disk[n*blockSize:], b)
	}
	if !bytes.Equal(disk[:len(data)], data) || len(bytes.Trim(disk[len(data):], "\x00")) != 0 {
		t.Error("the disk is not the image")
	}
}

func TestWriteImageFails(t *testing.T) { synctest.Test(t, testWriteImageFails) }

func testWriteImageFails(t *testing.T) {
	whole := gzipped(t, sparse())
	status := func(s int) func(http.ResponseWriter, *http.Request) {
		return func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(s) }
	}
	refuse := func(status int, code string) func(*http.Request) (int, string) {
		return func(*http.Request) (int, string) { return status, code }
	}
	for _, tc := range []struct {
		name   string
		image  func(http.ResponseWriter, *http.Request)
		refuse func(*http.Request) (int, string)
		state  string
		want   fault.Kind
	}{
		{name: "missing", image: status(404), want: fault.Invalid},
		{name: "busy", image: status(429), want: fault.Unavailable},
		{name: "broken server", image: status(500), want: fault.Unavailable},
		{name: "another format", image: serve([]byte("<html>not an image</html>")), want: fault.Invalid},
		{name: "torn", image: serve(whole[:len(whole)/2]), want: fault.Unavailable},
		{name: "damaged", image: serve(append(bytes.Clone(whole[:len(whole)-8]), 1, 2, 3, 4, 5, 6, 7, 8)), want: fault.Invalid},
		{name: "no right", image: serve(whole), refuse: refuse(403, "AccessDeniedException"), want: fault.Unauthorized},
		{name: "quota", image: serve(whole), refuse: refuse(402, "ServiceQuotaExceededException"), want: fault.Quota},
		{name: "completed by another process", image: serve(whole), refuse: refuse(400, "ValidationException"), state: "completed"},
		{name: "refused again and again", image: serve(whole), refuse: refuse(400, "ValidationException"), want: fault.Unavailable},
	} {
		d := &disks{refuse: tc.refuse, state: tc.state}
		p, url := writer(t, d, tc.image)
		if err := p.writeSnapshot(t.Context(), "snap-1", url, 1); fault.KindOf(err) != tc.want {
			t.Errorf("%s: %v of kind %q, want %q", tc.name, err, fault.KindOf(err), tc.want)
		}
		if d.complete != "" {
			t.Errorf("%s: the snapshot was completed", tc.name)
		}
	}
}

func TestImageGiB(t *testing.T) { synctest.Test(t, testImageGiB) }

func testImageGiB(t *testing.T) {
	start := func(size uint64) []byte {
		b := make([]byte, 1024)
		copy(b[512:], "EFI PART")
		binary.LittleEndian.PutUint64(b[512+32:], size/512-1)
		binary.LittleEndian.PutUint32(b[512+16:], crc32.ChecksumIEEE(b[512:512+92]))
		return b
	}
	damaged := start(8 << 30)
	damaged[512+34]++
	for name, tc := range map[string]struct {
		image func(http.ResponseWriter, *http.Request)
		gib   int64
		kind  fault.Kind
	}{
		"whole GiB":        {image: serve(gzipped(t, start(8<<30))), gib: 8},
		"one sector more":  {image: serve(gzipped(t, start(8<<30+512))), gib: 9},
		"the limit":        {image: serve(gzipped(t, start(64<<30))), gib: 64},
		"beyond the limit": {image: serve(gzipped(t, start(64<<30+512))), kind: fault.Invalid},
		"no table":         {image: serve(gzipped(t, make([]byte, 1024))), kind: fault.Invalid},
		"damaged table":    {image: serve(gzipped(t, damaged)), kind: fault.Invalid},
		"torn":             {image: serve(gzipped(t, start(8<<30))[:15]), kind: fault.Unavailable},
		"no answer":        {image: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, kind: fault.Unavailable},
	} {
		p, url := writer(t, &disks{}, tc.image)
		if gib, err := p.imageGiB(t.Context(), "import", url); gib != tc.gib || fault.KindOf(err) != tc.kind {
			t.Errorf("%s: %d GiB, %v", name, gib, err)
		}
	}
}

// Images are fetched from the factory and from its redirects only. Tags and inputs of workflows may
// have other URLs.
func TestDownload(t *testing.T) {
	const body = "an image"
	asked := 0
	store := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		asked++
		_, _ = rw.Write([]byte(body)) // the client may close the connection
	}))
	t.Cleanup(store.Close)
	sendOn := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { http.Redirect(rw, r, store.URL, http.StatusFound) })
	plain, secure := httptest.NewServer(sendOn), httptest.NewTLSServer(sendOn)
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)
	for _, tc := range []struct {
		name, factory, from string
		want                fault.Kind
		asked               int
	}{
		{"from where the factory stores it", plain.URL, plain.URL + "/image/x.raw", "", 1},
		{"from another host", plain.URL, store.URL + "/image/x.raw", fault.Invalid, 0},
		{"from a path that is not the factory's", plain.URL + "/factory", plain.URL + "/image/x.raw", fault.Invalid, 0},
		{"from an encrypted factory that redirects to an unencrypted URL", secure.URL, secure.URL + "/image/x.raw", fault.Unavailable, 0},
	} {
		asked = 0
		p := open(t, &fakeAPI{}, func(o *Options) { o.FactoryURL, o.HTTPClient = tc.factory, secure.Client() })
		got, err := p.factory.Download(t.Context(), tc.from)
		if fault.KindOf(err) != tc.want || asked != tc.asked {
			t.Errorf("%s: %v, asked %d times", tc.name, err, asked)
		}
		if err == nil {
			_ = got.Close() // nothing is read
		}
	}
}

func TestUploads(t *testing.T) { synctest.Test(t, testUploads) }

func testUploads(t *testing.T) {
	u := newUploads(time.Hour)
	begun, end := make(chan struct{}, 10), make(chan error)
	f := func(ctx context.Context) error {
		begun <- struct{}{}
		select {
		case err := <-end:
			return err
		case <-ctx.Done():
			return fault.New(fault.Unavailable, "write", "cancelled")
		}
	}
	wait := func() error {
		t.Helper()
		for {
			if done, err := u.run("snap-1", f); done {
				return err
			}
			time.Sleep(time.Millisecond)
		}
	}
	for range 3 {
		if done, err := u.run("snap-1", f); done || err != nil {
			t.Fatalf("while it runs: %t, %v", done, err)
		}
	}
	<-begun
	end <- fault.New(fault.Unavailable, "write", "torn")
	if err := wait(); !fault.Is(err, fault.Unavailable) {
		t.Errorf("after an error: %v", err)
	}
	if done, err := u.run("snap-1", f); done || err != nil { // again
		t.Errorf("%t, %v", done, err)
	}
	<-begun
	end <- nil
	if err := wait(); err != nil {
		t.Error(err)
	}
	if done, err := u.run("snap-1", f); !done || err != nil || len(begun) != 0 { // not again
		t.Errorf("%t, %v", done, err)
	}
	// An upload stops when no caller asks for it.
	u.idle = time.Millisecond
	if done, err := u.run("snap-2", f); done || err != nil {
		t.Errorf("%t, %v", done, err)
	}
	<-begun
	u.mu.Lock()
	w := u.running["snap-2"]
	u.mu.Unlock()
	<-w.done
	if !fault.Is(w.err, fault.Unavailable) {
		t.Errorf("left alone: %v", w.err)
	}
	u.idle = time.Hour
	u.stop("snap-2")
	u.stop("snap-2")
	u.recordFailure(cloud.Image{ID: "snap-3", State: cloud.ImageFailed, Message: "because"})
	if im, ok := u.failure("snap-3"); !ok || im.Message != "because" {
		t.Errorf("%+v, %t", im, ok)
	}
	if _, ok := u.failure("snap-2"); ok {
		t.Error("another one failed")
	}
}

func TestImageRefused(t *testing.T) {
	p := open(t, &fakeAPI{})
	spec := cloud.ImageSpec{Name: "x", Schematic: "s", Version: "v1.13.5", Arch: "amd64", URL: "https://factory.example/aws-amd64.raw.gz"}
	for name, edit := range map[string]func(*cloud.ImageSpec){
		"format":       func(s *cloud.ImageSpec) { s.URL = "https://factory.example/aws-amd64.raw.xz" },
		"query":        func(s *cloud.ImageSpec) { s.URL += "?a=b" },
		"long":         func(s *cloud.ImageSpec) { s.URL = "https://" + strings.Repeat("a", 256) + "/x.raw" },
		"architecture": func(s *cloud.ImageSpec) { s.Arch = "riscv64" },
	} {
		bad := spec
		edit(&bad)
		req := cloud.EnsureImageRequest{Spec: bad, User: sample().Owner, Create: true}
		_, err := p.startImport(t.Context(), req, time.Time{})
		if name == "architecture" {
			_, err = p.EnsureImage(t.Context(), req)
		}
		if !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
