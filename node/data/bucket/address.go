package bucket

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// reading is one way to understand a URL. In https://a.example.com/b/c, the bucket is either "b" (path style) or "a"
// (virtual-hosted style), and only the server knows which. An object has the same URL in both readings, so the
// difference matters only for a listing.
type reading struct {
	s3     minio.Core
	bucket string
	folder string // the prefix of all keys
}

var errURL = errors.New("must have the form https://HOST/BUCKET or https://BUCKET.HOST, optionally followed by /FOLDER, without special characters")

// readings returns the possible readings of the URL, the path style first.
func (b Bucket) readings(transport http.RoundTripper) (all []reading, _ error) {
	u, err := url.Parse(b.URL)
	if err != nil || u.RawQuery != "" || u.EscapedPath() != u.Path || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errURL
	}
	add := func(style minio.BucketLookupType, host, bucket, folder string) {
		s3, err := minio.NewCore(host, &minio.Options{
			Creds: credentials.NewStaticV4(b.AccessKey, b.SecretKey, b.SessionToken), Secure: u.Scheme == "https",
			Region:    cmp.Or(b.Region, s3utils.GetRegionFromURL(url.URL{Host: host}), "us-east-1"),
			Transport: transport, BucketLookup: style, MaxRetries: attempts,
		})
		if err == nil && s3utils.CheckValidBucketName(bucket) == nil {
			s3.SetS3EnableDualstack(strings.Contains(host, ".dualstack.")) // the default would change an Amazon host
			all = append(all, reading{*s3, bucket, folder})
		}
	}
	path := strings.TrimPrefix(strings.Trim(u.Path, "/")+"/", "/")
	label, parent, _ := strings.Cut(u.Host, ".")
	if !s3utils.IsAmazonEndpoint(url.URL{Host: parent}) { // the library takes s3-calls.s3.amazonaws.com for a region's host
		bucket, folder, _ := strings.Cut(path, "/")
		add(minio.BucketLookupPath, u.Host, bucket, folder)
	}
	add(minio.BucketLookupDNS, parent, label, path)
	if len(all) == 0 {
		return nil, errURL
	}
	return all, nil
}
