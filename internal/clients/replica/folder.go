package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
)

const (
	// partSize is the smallest that S3 takes, in bytes. With its 10,000 parts that is enough for 48 GiB.
	partSize = 5 << 20
	// maxDeleted is how many objects S3 deletes in one request.
	maxDeleted = 1000
)

// Folder is a prefix in a bucket.
type Folder struct {
	client *s3.Client
	// prefix is empty, or ends with a slash.
	bucket, prefix string
}

// Object is one in a folder.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time
}

// Sub returns a folder in this one.
func (f Folder) Sub(name string) Folder {
	f.prefix += name + "/"
	return f
}

// String returns s3://BUCKET/PREFIX.
func (f Folder) String() string { return strings.TrimSuffix("s3://"+f.bucket+"/"+f.prefix, "/") }

// List returns the objects and the names of the folders that are directly in this one. from leaves out the names that sort before it.
func (f Folder) List(ctx context.Context, from string) (objects []Object, folders []string, err error) {
	return f.list(ctx, from, math.MaxInt)
}

// list is List, and asks for no further page once it has enough objects.
func (f Folder) list(ctx context.Context, from string, enough int) (objects []Object, folders []string, err error) {
	in := &s3.ListObjectsV2Input{Bucket: &f.bucket, Prefix: &f.prefix, Delimiter: new("/")}
	if from != "" {
		in.StartAfter = new(f.prefix + from)
	}
	for pages := s3.NewListObjectsV2Paginator(f.client, in); pages.HasMorePages() && len(objects) < enough; {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, nil, f.failed("list", err)
		}
		for _, o := range page.Contents {
			objects = append(objects, Object{strings.TrimPrefix(aws.ToString(o.Key), f.prefix), aws.ToInt64(o.Size), aws.ToTime(o.LastModified).UTC()})
		}
		for _, p := range page.CommonPrefixes {
			folders = append(folders, strings.TrimSuffix(strings.TrimPrefix(aws.ToString(p.Prefix), f.prefix), "/"))
		}
	}
	return objects, folders, nil
}

// open reads some bytes of an object, or all from the offset on for the size 0.
func (f Folder) open(ctx context.Context, name string, offset, size int64) (*download, error) {
	in := &s3.GetObjectInput{Bucket: &f.bucket, Key: new(f.prefix + name)}
	if size > 0 {
		in.Range = new(fmt.Sprintf("bytes=%d-%d", offset, offset+size-1))
	} else if offset > 0 {
		in.Range = new(fmt.Sprintf("bytes=%d-", offset))
	}
	out, err := f.client.GetObject(ctx, in)
	if err != nil {
		return nil, f.failed("read", err)
	}
	return &download{ReadCloser: out.Body, from: f, expires: out.Expiration != nil}, nil
}

// download keeps the error of its connection, which tells a broken transfer from a damaged object.
type download struct {
	io.ReadCloser
	from   Folder
	broken error
	// expires says that a lifecycle rule will delete the object.
	expires bool
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		d.broken = d.from.failed("read", err)
		return n, d.broken
	}
	return n, err
}

// Head returns the first bytes of an object that is not empty.
func (f Folder) Head(ctx context.Context, name string, size int64) ([]byte, error) {
	body, err := f.open(ctx, name, 0, size)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, size))
}

// Put writes an object, whole or not at all, and returns its size.
func (f Folder) Put(ctx context.Context, name string, body io.Reader) (int64, error) {
	key := f.prefix + name
	first, err := io.ReadAll(io.LimitReader(body, partSize))
	if err != nil {
		return 0, err
	}
	if len(first) < partSize { // without the buffers of the manager
		_, err := f.client.PutObject(ctx, &s3.PutObjectInput{Bucket: &f.bucket, Key: &key, Body: bytes.NewReader(first)})
		return int64(len(first)), f.failed("write", err)
	}
	out, err := transfermanager.New(f.client, func(o *transfermanager.Options) {
		o.PartSizeBytes, o.MultipartUploadThreshold, o.Concurrency, o.FailTimeout = partSize, partSize, 2, silenceTimeout
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
	}).UploadObject(ctx, &transfermanager.UploadObjectInput{Bucket: &f.bucket, Key: &key, Body: io.MultiReader(bytes.NewReader(first), body)})
	if err != nil {
		return 0, f.failed("write", err)
	}
	return aws.ToInt64(out.ContentLength), nil
}

// Delete deletes objects. Missing ones count as deleted.
func (f Folder) Delete(ctx context.Context, names ...string) error {
	for some := range slices.Chunk(names, maxDeleted) {
		all := &types.Delete{Quiet: new(true)}
		for _, name := range some {
			all.Objects = append(all.Objects, types.ObjectIdentifier{Key: new(f.prefix + name)})
		}
		out, err := f.client.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &f.bucket, Delete: all})
		if err != nil {
			return f.failed("delete", err)
		}
		for _, e := range out.Errors {
			if code := aws.ToString(e.Code); code != "NoSuchKey" {
				return f.failed("delete", &smithy.GenericAPIError{Code: code})
			}
		}
	}
	return nil
}

// DeleteAll deletes the objects of the folder and of those in it.
func (f Folder) DeleteAll(ctx context.Context) error {
	objects, folders, err := f.List(ctx, "")
	if err != nil {
		return err
	}
	for _, name := range folders {
		if err := f.Sub(name).DeleteAll(ctx); err != nil {
			return err
		}
	}
	names := make([]string, len(objects))
	for i, o := range objects {
		names[i] = o.Name
	}
	return f.Delete(ctx, names...)
}
