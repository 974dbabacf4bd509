package apps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"sync"
)

// Program implements Library with a child process. The process reads one request from each line of its
// standard input, writes one response for each, and exits at the end of the input.
type Program struct {
	cmd     *exec.Cmd
	waiting sync.Map // maps each client that has a call in progress to the channel that receives its response
	ended   chan struct{}
	err     error // set before ended is closed

	mu       sync.Mutex
	requests *json.Encoder
}

// StartProgram starts cmd, and returns a Program that talks to it over its standard input and output.
func StartProgram(cmd *exec.Cmd) (*Program, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Program{cmd: cmd, requests: json.NewEncoder(in), ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		err := p.read(out)
		_ = cmd.Process.Kill() // Kill fails if the process has already exited.
		_ = cmd.Wait()         // ProcessState has the result
		p.err = fmt.Errorf("reading the responses of %s: %w (%v)", cmd.Path, err, cmd.ProcessState)
	}()
	return p, nil
}

// Close kills the process.
func (p *Program) Close() {
	_ = p.cmd.Process.Kill() // Kill fails if the process has already exited.
	<-p.ended
}

func (p *Program) read(out io.Reader) error {
	responses := json.NewDecoder(out)
	responses.DisallowUnknownFields()
	for {
		var resp response
		if err := responses.Decode(&resp); err != nil {
			return err
		}
		caller, ok := p.waiting.LoadAndDelete(resp.Client)
		if !ok {
			return fmt.Errorf("client %q has no call in progress", resp.Client)
		}
		caller.(chan response) <- resp
	}
}

func (p *Program) do(ctx context.Context, req request) (response, error) {
	done := make(chan response, 1)
	p.waiting.Store(req.Client, done)
	p.mu.Lock()
	err := p.requests.Encode(req)
	p.mu.Unlock()
	if err != nil {
		p.Close() // waits until p.err has the cause
		return response{}, errors.Join(p.err, err)
	}
	select {
	case resp := <-done:
		return resp, nil
	case <-p.ended:
		return response{}, p.err
	case <-ctx.Done():
		return response{}, ctx.Err()
	}
}
