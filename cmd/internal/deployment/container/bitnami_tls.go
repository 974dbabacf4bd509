package container

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"seedlog/node/config"
)

func (r *imageReader) configureTLS() error {
	listeners := r.listeners(config.Protocol.UsesTLS)
	if len(listeners) == 0 {
		return nil
	}
	clientAuth := r.env["KAFKA_TLS_CLIENT_AUTH"]
	if r.hasBitnamiDefaults() {
		clientAuth = cmp.Or(clientAuth, "required")
	}
	r.derive("ssl.client.auth", clientAuth)
	for _, l := range listeners {
		r.derive(listenerPrefix(l)+"ssl.client.auth", r.env["KAFKA_TLS_"+l+"_CLIENT_AUTH"])
	}
	format := cmp.Or(r.env["KAFKA_TLS_TYPE"], "JKS")
	password := r.env["KAFKA_CERTIFICATE_PASSWORD"]
	if format != "JKS" && format != "PEM" {
		return errors.New("KAFKA_TLS_TYPE must be JKS or PEM")
	}
	r.derive("ssl.key.password", password)
	if format == "JKS" {
		r.derive("ssl.keystore.password", password)
		r.derive("ssl.truststore.password", password)
	}
	return cmp.Or(r.deriveKeyStore(format), r.deriveTrustStore(format))
}

// sets reports whether any of the named settings has a value, globally or for some listener.
func (r *imageReader) sets(names ...string) bool {
	for key, value := range r.Settings {
		if value != "" && slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(key, name) }) {
			return true
		}
	}
	return false
}

func (r *imageReader) deriveKeyStore(format string) error {
	if r.Settings["ssl.keystore.location"] != "" || r.Settings["ssl.keystore.key"] != "" {
		return nil
	}
	if format == "JKS" {
		r.derive("ssl.keystore.location", r.mounted("certs/kafka.keystore.jks"))
		return nil
	}
	r.derive("ssl.keystore.type", format)
	for _, part := range [][2]string{{"ssl.keystore.key", "kafka.keystore.key"}, {"ssl.keystore.certificate.chain", "kafka.keystore.pem"}} {
		if path := r.mounted("certs/" + part[1]); path != "" {
			text, err := readSecret(path)
			if err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
			r.derive(part[0], text+"\n")
		}
	}
	return nil
}

// deriveTrustStore derives the trust store settings. Like Bitnami's image, it fails if there is no trust
// store. Falling back to the system's trust store would let a certificate from any public authority
// authenticate a client.
func (r *imageReader) deriveTrustStore(format string) error {
	if r.Settings["ssl.truststore.location"] != "" || r.Settings["ssl.truststore.certificates"] != "" {
		return nil
	}
	name := "certs/kafka.truststore." + strings.ToLower(format)
	path := cmp.Or(r.env["KAFKA_TLS_TRUSTSTORE_FILE"], r.mounted(name))
	if path == "" && r.hasBitnamiDefaults() && !r.sets("ssl.truststore.location", "ssl.truststore.certificates") {
		return fmt.Errorf("a listener uses TLS, but there is no trust store: mount %s/%s, or set KAFKA_TLS_TRUSTSTORE_FILE", bitnamiConfigDir, name)
	}
	if path != "" {
		r.derive("ssl.truststore.location", path)
		r.derive("ssl.truststore.type", format)
	}
	return nil
}
