package container

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"seedlog/cmd/internal/testkit/devchaos"
)

// readySocket is a Unix socket that exists while the node of the test image is ready. The image's health check looks
// for it. Each connection carries one devchaos.ReportRequest and its devchaos.ReportResponse, as JSON.
type readySocket struct{ listener net.Listener }

func readySocketPath() string { return filepath.Join(os.TempDir(), "seedlog-testcontainer.sock") }

// claimReadySocket removes the socket that a killed node has left.
func claimReadySocket() (*readySocket, error) {
	path := readySocketPath()
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close()
		return nil, fmt.Errorf("another node uses %s: stop it, or set TMPDIR", path)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		return new(readySocket), os.Remove(path)
	}
	return new(readySocket), nil
}

// open creates the socket, and serves each connection in the background.
func (s *readySocket) open(report devchaos.Reporter) (err error) {
	if s.listener, err = net.Listen("unix", readySocketPath()); err != nil {
		return fmt.Errorf("the test image needs a writable temporary directory: %w", err)
	}
	go func() {
		for conn, err := s.listener.Accept(); err == nil; conn, err = s.listener.Accept() {
			go serveReport(conn, report)
		}
	}()
	return nil
}

func serveReport(conn net.Conn, report devchaos.Reporter) {
	defer conn.Close()
	var req devchaos.ReportRequest
	if json.NewDecoder(conn).Decode(&req) != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, conn) // until either side closes the connection
		cancel()
	}()
	_ = json.NewEncoder(conn).Encode(report(ctx, req)) // the caller may have given up
}

func (s *readySocket) close() {
	if s.listener != nil {
		s.listener.Close()
	}
}

// requestReport returns the text of the report. The error is also set if the report has findings.
func requestReport(req devchaos.ReportRequest) (string, error) {
	conn, err := net.Dial("unix", readySocketPath())
	if errors.Is(err, fs.ErrPermission) {
		return "", fmt.Errorf("run the command as the container's user: %w", err)
	} else if err != nil {
		return "", fmt.Errorf("no node of the test image is ready in this container: %w", err)
	}
	defer conn.Close()
	var resp devchaos.ReportResponse
	if err = json.NewEncoder(conn).Encode(req); err == nil {
		err = json.NewDecoder(conn).Decode(&resp)
	}
	if err != nil {
		return "", fmt.Errorf("the node ended without a report: %w", err)
	}
	if resp.Error != "" {
		return resp.Text, errors.New(resp.Error)
	}
	return resp.Text, nil
}
