package registrycmd

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// reloadAfter is the age at which a handshake reads the key pair's files again.
const reloadAfter = 10 * time.Second

// keyPair is a certificate that follows its files, so that a renewal needs no restart.
type keyPair struct {
	certificateFile, keyFile string
	log                      *slog.Logger

	mu     sync.Mutex
	loaded *tls.Certificate
	tried  time.Time
}

func loadKeyPair(certificateFile, keyFile string, log *slog.Logger) (*keyPair, error) {
	p := &keyPair{certificateFile: certificateFile, keyFile: keyFile, log: log}
	return p, p.load()
}

func (p *keyPair) load() error {
	p.tried = time.Now()
	loaded, err := tls.LoadX509KeyPair(p.certificateFile, p.keyFile)
	if err != nil {
		return fmt.Errorf("--tls-cert and --tls-key: %w", err)
	}
	p.loaded = &loaded
	return nil
}

func (p *keyPair) current(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.tried) > reloadAfter {
		if err := p.load(); err != nil {
			p.log.Warn("the previous certificate stays in use", "error", err)
		}
	}
	return p.loaded, nil
}
