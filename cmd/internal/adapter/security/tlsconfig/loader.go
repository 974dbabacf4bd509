package tlsconfig

import (
	"crypto/sha256"
	"crypto/x509"
	"sync"

	"seedlog/cmd/internal/adapter/security/keystore"
)

// decodedMax limits the number of decoded stores that a Loader caches.
const decodedMax = 64

// Loader decodes each key store or trust store only once, however many listeners use it, because deriving a
// store's keys from its password can take a second. The zero value is ready for concurrent use.
type Loader struct {
	mu      sync.Mutex
	decoded map[storeID]func() decodedStore
}

// storeID is the cache key. It has every input of decoding.
type storeID struct {
	digest                [sha256.Size]byte
	password, keyPassword string
	trust                 bool
}

// decodedStore is the result of decoding a store. Listeners share it, so it must not be changed.
type decodedStore struct {
	pairs   []keystore.KeyPair
	trusted []*x509.Certificate
	skipped []error
	err     error
}

func (l *Loader) keys(data []byte, password, keyPassword string) ([]keystore.KeyPair, error) {
	d := l.once(storeID{sha256.Sum256(data), password, keyPassword, false}, func() (d decodedStore) {
		d.pairs, d.err = keystore.Keys(data, password, keyPassword)
		return d
	})
	return d.pairs, d.err
}

func (l *Loader) trusted(data []byte, password string) (trusted []*x509.Certificate, skipped []error, err error) {
	d := l.once(storeID{sha256.Sum256(data), password, "", true}, func() (d decodedStore) {
		d.trusted, d.skipped, d.err = keystore.Trusted(data, password)
		return d
	})
	return d.trusted, d.skipped, d.err
}

func (l *Loader) once(id storeID, decode func() decodedStore) decodedStore {
	l.mu.Lock()
	result := l.decoded[id]
	if result == nil {
		if l.decoded == nil || len(l.decoded) == decodedMax {
			l.decoded = map[storeID]func() decodedStore{}
		}
		result = sync.OnceValue(decode)
		l.decoded[id] = result
	}
	l.mu.Unlock()
	return result()
}
