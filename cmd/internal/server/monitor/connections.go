package monitor

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	maxConnections = 64 // keeps HTTP clients from using up the file descriptors that partition logs need
	maxScrapes     = 8
	// scrapeWaitMax is how long a scrape waits for one of the maxScrapes slots. After that time, the server frees
	// a slot by disconnecting a client that is not reading its response.
	scrapeWaitMax = time.Second
)

// connList holds connections, the least recently active first.
type connList struct {
	mu    sync.Mutex
	conns []net.Conn
}

// touch moves c to the end, and returns the length of the list.
func (l *connList) touch(c net.Conn) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(slices.DeleteFunc(l.conns, func(o net.Conn) bool { return o == c }), c)
	return len(l.conns)
}

func (l *connList) remove(c net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = slices.DeleteFunc(l.conns, func(o net.Conn) bool { return o == c })
}

func (l *connList) closeOldest() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.conns) > 0 {
		l.conns[0].Close()
		l.conns = slices.Delete(l.conns, 0, 1)
	}
}

// limitConnections returns an http.Server.ConnState hook. When a new connection exceeds maxConnections, the
// hook closes the least recently active one, so that idle clients cannot lock out a health probe.
func limitConnections() func(net.Conn, http.ConnState) {
	var open connList
	return func(c net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			open.remove(c)
		} else if open.touch(c) > maxConnections {
			open.closeOldest()
		}
	}
}

type connKey struct{}

// withConn is an http.Server.ConnContext hook. It stores the connection in the context, where limitScrapes
// finds it.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// watchedWriter adds conn to the list `writing` for the duration of each write, so that limitScrapes can find
// clients that are not reading.
type watchedWriter struct {
	http.ResponseWriter
	conn    net.Conn
	writing *connList
}

func (w watchedWriter) Write(p []byte) (int, error) {
	w.writing.touch(w.conn)
	defer w.writing.remove(w.conn)
	return w.ResponseWriter.Write(p)
}

// limitScrapes runs at most maxScrapes requests at once. If a request is waiting for a slot, a client that
// does not read its response is disconnected. A scrape that is still collecting metrics keeps its slot,
// because disconnecting would not stop the collection.
func limitScrapes(next http.Handler) http.Handler {
	turns := make(chan struct{}, maxScrapes)
	var writing connList
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		timeout := time.NewTicker(scrapeWaitMax)
		defer timeout.Stop()
		for {
			select {
			case turns <- struct{}{}:
				defer func() { <-turns }()
				if c, ok := r.Context().Value(connKey{}).(net.Conn); ok {
					w = watchedWriter{w, c, &writing}
				}
				next.ServeHTTP(w, r)
				return
			case <-timeout.C:
				writing.closeOldest()
			case <-r.Context().Done():
				return
			}
		}
	})
}
