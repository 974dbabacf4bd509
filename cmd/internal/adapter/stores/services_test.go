//go:build !nocloud

package stores_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/adapter/azurestore"
	"seedlog/cmd/internal/adapter/gcsstore"
	"seedlog/cmd/internal/adapter/httpstore"
	"seedlog/cmd/internal/adapter/s3store"
	"seedlog/disk/objstore"
)

// response is a raw HTTP response, after which the server closes the connection.
type response string

func whole(head, body string) response {
	return response(fmt.Sprintf("HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", head, len(body), body))
}

func (r response) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	// Closing before the request has been read resets the connection, and the client may see the reset first.
	if _, err := io.Copy(io.Discard, req.Body); err != nil {
		return
	}
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		fmt.Fprint(conn, r)
		conn.Close()
	}
}

// withServices calls use with a client of each cloud, whose every request gets the given response.
func withServices(t *testing.T, r response, use func(*task.T, httpstore.Service)) {
	t.Setenv("AWS_ACCESS_KEY_ID", "testkey")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "testsecret")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	server := httptest.NewServer(r)
	defer server.Close()
	s3, s3Err := s3store.New(s3store.Config{Bucket: "bucket", Endpoint: server.URL})
	azure, azureErr := azurestore.New(azurestore.Config{Container: "bucket", Endpoint: server.URL, SASToken: "sv=1&sig=hunter2"})
	gcs, gcsErr := gcsstore.New(gcsstore.Config{Bucket: "bucket", Endpoint: server.URL})
	if err := errors.Join(s3Err, azureErr, gcsErr); err != nil {
		t.Fatal(err)
	}
	live.Main(live.New(live.Options{}), func(tk *task.T) {
		for _, service := range []httpstore.Service{s3, azure, gcs} {
			use(tk, service)
			service.Close()
		}
	})
}

func TestOnlyADefiniteAnswerMeansMissing(t *testing.T) {
	const xml, version = "\r\nContent-Type: application/xml", "\r\nETag: \"1\"\r\nX-Goog-Generation: 1"
	short := whole("200 OK"+version, "0123456789")
	for name, r := range map[string]response{
		"no response":          "",
		"a proxy's page":       whole("404 Not Found", "<html>Not Found</html>"),
		"a proxy's JSON":       whole("404 Not Found", `{"error": {"code": 404, "message": "no route"}}`),
		"an empty 404":         whole("404 Not Found"+xml, ""),
		"a cut error":          whole("404 Not Found"+xml, "<Error><Code>NoSuch"),
		"no S3 bucket":         whole("404 Not Found"+xml, "<Error><Code>NoSuchBucket</Code></Error>"),
		"no Azure container":   whole("404 Not Found\r\nX-Ms-Error-Code: ContainerNotFound", ""),
		"no Google bucket":     whole("404 Not Found", "The specified bucket does not exist."),
		"denied":               whole("403 Forbidden\r\nX-Ms-Error-Code: BlobNotFound"+xml, "<Error><Code>NoSuchKey</Code></Error>"),
		"a redirect":           whole("302 Found\r\nLocation: /login", ""),
		"a login page":         whole("200 OK", "<html>Log in</html>"),
		"an empty 200":         whole("200 OK", ""),
		"an empty JSON object": whole("200 OK", "{}"),
		"a JSON null":          whole("200 OK", "null"),
		"a short body":         short[:len(short)-3],
		"a part of something":  whole("206 Partial Content"+version, "012"),
		"a range error":        whole("416 Range Not Satisfiable", ""),
		"a cut S3 listing":     whole("200 OK"+xml, "<ListBucketResult><Name>bucket</Name><Contents><Key>k</Key><Size>1</Size></Contents>"),
		"a cut Azure listing":  whole("200 OK"+xml, `<EnumerationResults ContainerName="bucket"><Blobs></Blobs>`),
		"a cut Google listing": whole("200 OK", `{"kind": "storage#objects", "items": [`),
		"no next page":         whole("200 OK"+xml, "<ListBucketResult><Name>bucket</Name><IsTruncated>true</IsTruncated></ListBucketResult>"),
	} {
		withServices(t, r, func(tk *task.T, service httpstore.Service) {
			s := httpstore.New(service, "")
			_, _, getErr := s.Get(tk, "k", 0, make([]byte, 10), clock.Never)
			_, _, listErr := s.List(tk, "", "", clock.Never)
			for i, err := range []error{getErr, listErr} {
				if err == nil || errors.Is(err, objstore.ErrNotExist) || strings.Contains(err.Error(), "hunter2") {
					t.Errorf("%s, %T, call %d: %v", name, service, i, err)
				}
			}
		})
	}
}

func TestARefusedWriteKeepsItsReason(t *testing.T) {
	const reason = "ForbiddenByRule"
	for _, status := range []string{"400 Bad Request", "403 Forbidden", "409 Conflict", "412 Precondition Failed", "500 Internal Server Error"} {
		r := whole(status+"\r\nX-Ms-Error-Code: "+reason, "<Error><Code>"+reason+"</Code></Error>")
		withServices(t, r, func(tk *task.T, service httpstore.Service) {
			for _, cond := range []objstore.Condition{{}, objstore.IfAbsent()} {
				_, err := httpstore.New(service, "").Put(tk, "k", objstore.Bytes("x"), cond, clock.Never)
				if !strings.Contains(fmt.Sprint(err), reason) || (!cond.Absent && errors.Is(err, objstore.ErrPrecondition)) {
					t.Errorf("%s, %T, %+v: %v", status, service, cond, err)
				}
			}
		})
	}
	for reason, want := range map[string]error{"orgPolicyConstraintFailed": objstore.ErrDenied, "conditionNotMet": objstore.ErrPrecondition} {
		r := whole("412 Precondition Failed", `{"error": {"code": 412, "message": "the details", "errors": [{"reason": "`+reason+`"}]}}`)
		withServices(t, r, func(tk *task.T, service httpstore.Service) {
			_, err := httpstore.New(service, "").Put(tk, "k", objstore.Bytes("x"), objstore.IfAbsent(), clock.Never)
			if _, google := service.(*gcsstore.Service); google && !(errors.Is(err, want) && strings.Contains(err.Error(), "the details")) {
				t.Errorf("%s: %v", reason, err)
			}
		})
	}
}
