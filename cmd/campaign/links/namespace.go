package links

import (
	"fmt"
	"io"
)

// subnet is where all places live; node i is at .i, the clients are at .254. It is private to
// the namespaces.
const subnet = "10.213.77."

const clientsHost = 254

// Space is a network namespace with one interface, and the thread that lives in it.
type Space struct {
	// Port gives and takes the packets of the interface.
	Port io.ReadWriteCloser
	*thread
}

// NewSpace makes a namespace whose interface has an address, on a thread of its own.
func NewSpace(host byte) (*Space, error) {
	s := &Space{thread: newThread()}
	var err error
	s.Do(func() {
		if err = unshareNetwork(); err != nil {
			err = fmt.Errorf("a network namespace: %w", err)
			return
		}
		s.Port, err = openInterface(host)
	})
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// OpenClients makes the interface of this process, in the namespace it runs in.
func OpenClients() (io.ReadWriteCloser, error) { return openInterface(clientsHost) }
