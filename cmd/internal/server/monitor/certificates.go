package monitor

import "seedlog/net"

var certificateExpiry = describe("certificate_expiry_timestamp_seconds", "When a certificate in use expires.", "listener", "store", "subject")

// certificates reports when certificates expire, in one series per listener, store and subject. If several
// certificates share a series, a key store's series shows the earliest expiry. A trust store's shows the
// latest, because the store may hold both the old and the new certificate of an authority.
func (s scrape) certificates(byListener map[string][]net.Certificate) {
	for listener, certs := range byListener {
		expiries := map[[2]string]int64{}
		for _, c := range certs {
			key := [2]string{"keystore", labelValue(c.Subject)}
			if c.Trusted {
				key[0] = "truststore"
			}
			if other, seen := expiries[key]; !seen || c.Trusted == (c.NotAfterUnixMs > other) {
				expiries[key] = c.NotAfterUnixMs
			}
		}
		for key, ms := range expiries {
			s.gauge(certificateExpiry, float64(ms/1000), labelValue(listener), key[0], key[1])
		}
	}
}
