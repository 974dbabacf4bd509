package s3store

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// fakeS3 serves one bucket as Amazon's API reference describes it. It checks the key ID but no signature.
type fakeS3 struct {
	mu      sync.Mutex
	objects map[string][]byte
	// ignoreCRC makes the server accept any CRC-32C.
	ignoreCRC bool
}

var fakeTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func s3Error(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>text</Message></Error>", code)
}

// etag returns an object's ETag. It is deliberately not the MD5 of the data, because real ETags are not either
// when the bucket uses SSE-KMS encryption.
func etag(data []byte) string { return fmt.Sprintf(`"%.16x"`, sha256.Sum256(data)) }

func (f *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	sum := md5.Sum(body)
	crc := binary.BigEndian.AppendUint32(nil, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	sentCRC := r.Header.Get("X-Amz-Checksum-Crc32c")
	key, inBucket := strings.CutPrefix(r.URL.Path, "/bucket")
	key = strings.TrimPrefix(key, "/")
	f.mu.Lock()
	defer f.mu.Unlock()
	data, exists := f.objects[key]
	switch match := r.Header.Get("If-Match"); {
	case err != nil:
		s3Error(w, 400, "IncompleteBody")
	case !strings.Contains(r.Header.Get("Authorization"), "Credential=testkey/"):
		s3Error(w, 403, "InvalidAccessKeyId")
	case !inBucket:
		s3Error(w, 404, "NoSuchBucket")
	case key == "":
		f.list(w, r.URL.Query().Get("prefix"), r.URL.Query().Get("continuation-token"))
	case r.Method == http.MethodDelete:
		delete(f.objects, key)
		w.WriteHeader(204)
	case !exists && (r.Method != http.MethodPut || match != ""):
		s3Error(w, 404, "NoSuchKey")
	case r.Method != http.MethodPut:
		var first int
		if n, _ := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &first); n == 1 && first >= len(data) {
			s3Error(w, 416, "InvalidRange")
			return
		}
		w.Header().Set("ETag", etag(data))
		http.ServeContent(w, r, "", fakeTime, bytes.NewReader(data))
	case sentCRC == "" && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]),
		sentCRC != "" && sentCRC != base64.StdEncoding.EncodeToString(crc) && !f.ignoreCRC:
		s3Error(w, 400, "BadDigest")
	case exists && r.Header.Get("If-None-Match") == "*", match != "" && match != etag(data):
		s3Error(w, 412, "PreconditionFailed")
	default:
		f.objects[key] = body
		w.Header().Set("ETag", etag(body))
	}
}

func (f *fakeS3) list(w io.Writer, prefix, after string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(f.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) || key <= after })
	fmt.Fprint(w, "<ListBucketResult><Name>bucket</Name>")
	if len(keys) > 1000 {
		keys = keys[:1000]
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", keys[999])
	}
	for _, key := range keys {
		fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><ETag>%s</ETag><LastModified>%s</LastModified></Contents>",
			key, len(f.objects[key]), etag(f.objects[key]), fakeTime.Format(time.RFC3339))
	}
	fmt.Fprint(w, "</ListBucketResult>")
}
