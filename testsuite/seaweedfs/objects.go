package seaweedfs

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// Keys lists those that begin with a prefix.
func (s *Server) Keys(ctx context.Context, prefix string) (keys []string, err error) {
	for pages := s3.NewListObjectsV2Paginator(s.admin, &s3.ListObjectsV2Input{Bucket: new(Bucket), Prefix: &prefix}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			keys = append(keys, *o.Key)
		}
	}
	return keys, nil
}

// Get reads an object.
func (s *Server) Get(ctx context.Context, key string) ([]byte, error) {
	out, err := s.admin.GetObject(ctx, &s3.GetObjectInput{Bucket: new(Bucket), Key: &key})
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(out.Body)
	return body, errors.Join(err, out.Body.Close())
}

// Put writes an object.
func (s *Server) Put(ctx context.Context, key string, body []byte) error {
	_, err := s.admin.PutObject(ctx, &s3.PutObjectInput{Bucket: new(Bucket), Key: &key, Body: bytes.NewReader(body)})
	return err
}

// Delete deletes the objects whose keys begin with a prefix.
func (s *Server) Delete(ctx context.Context, prefix string) error {
	keys, all := s.Keys(ctx, prefix)
	for _, key := range keys {
		_, err := s.admin.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: new(Bucket), Key: &key})
		all = errors.Join(all, err)
	}
	return all
}

// Copy copies the objects whose keys begin with a prefix to another.
func (s *Server) Copy(ctx context.Context, from, to string) error {
	keys, all := s.Keys(ctx, from)
	for _, key := range keys {
		body, err := s.Get(ctx, key)
		all = errors.Join(all, err, s.Put(ctx, to+key[len(from):], body))
	}
	return all
}
