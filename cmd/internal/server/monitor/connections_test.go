package monitor

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// limitedServer starts a test server that limits its connections as Serve does. It has none of Serve's
// timeouts, so only a limit can make it close a connection.
func limitedServer(t *testing.T, h http.Handler) *httptest.Server {
	s := httptest.NewUnstartedServer(h)
	s.Config.ConnState, s.Config.ConnContext = limitConnections(), withConn
	s.Start()
	t.Cleanup(s.Close)
	return s
}

func sendAndStall(t *testing.T, s *httptest.Server, text string) net.Conn {
	c, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	fmt.Fprint(c, text)
	return c
}

func expectOK(t *testing.T, s *httptest.Server) {
	t.Helper()
	resp, err := s.Client().Get(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("status %s", resp.Status)
	}
}

func TestSilentConnectionsDoNotKeepAProbeOut(t *testing.T) {
	for _, text := range []string{"", "GET / HTTP/1.1\r\nHost: "} {
		s := limitedServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		first := sendAndStall(t, s, text)
		for range 2 * maxConnections {
			sendAndStall(t, s, text)
		}
		expectOK(t, s)
		if n, _ := io.Copy(io.Discard, first); n > 0 { // Copy does not block, because the server has closed this oldest connection to make room for newer ones
			t.Errorf("the oldest connection got %d bytes", n)
		}
	}
}

func TestUnreadScrapesDoNotKeepAnotherOut(t *testing.T) {
	started := make(chan struct{}, maxScrapes)
	s := limitedServer(t, limitScrapes(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/endless" {
			return
		}
		started <- struct{}{}
		for page := make([]byte, 64<<10); ; {
			if _, err := w.Write(page); err != nil {
				return
			}
		}
	})))
	for range maxScrapes {
		sendAndStall(t, s, "GET /endless HTTP/1.1\r\nHost: x\r\n\r\n")
		<-started
	}
	expectOK(t, s)
}

func TestScrapesThatCollectSlowlyAreNotClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := limitScrapes(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(3 * scrapeWaitMax) }))
		errs := make(chan error)
		for range 2 * maxScrapes {
			go func() {
				c, _ := net.Pipe()
				h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(withConn(context.Background(), c), "GET", "/", nil))
				errs <- c.SetDeadline(time.Time{}) // SetDeadline fails on a closed connection, so this checks that the handler left c open
			}()
		}
		for range 2 * maxScrapes {
			if err := <-errs; err != nil {
				t.Error(err)
			}
		}
	})
}
