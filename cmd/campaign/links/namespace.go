package links

import (
	"fmt"
	"io"
)

// subnet is the address prefix inside the namespaces. Node i is at .i, and the clients are at .254.
const subnet = "10.213.77."

const clientsHost = 254

// Space is a network namespace with one interface, and a thread that runs in the namespace.
type Space struct {
	// Port reads and writes the packets of the interface.
	Port io.ReadWriteCloser
	*thread
}

// NewSpace creates a namespace on a new thread. host is the last byte of the interface's address.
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

// OpenClients creates the clients' interface in this process's namespace.
func OpenClients() (io.ReadWriteCloser, error) { return openInterface(clientsHost) }
