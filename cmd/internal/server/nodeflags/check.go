package nodeflags

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"seedlog/cmd/internal/adapter/jvm"
	"seedlog/cmd/internal/cli"
	"seedlog/node/config"
)

// checkHTTPAddress checks the syntax of http.address. Otherwise `storage check`, which never binds the
// address, would miss a malformed one.
func checkHTTPAddress(addr string) error {
	if addr == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil {
		return fmt.Errorf("http.address (--http) must be a free host:port: %w", err)
	}
	return nil
}

// checkDistinctAddresses refuses listeners that can never be bound together. Binding would report the address as in
// use, and a service manager would keep restarting the node.
func checkDistinctAddresses(cfg *config.Config) error {
	all := slices.Clone(cfg.Listeners)
	if host, text, err := net.SplitHostPort(cfg.HTTPAddress); err == nil {
		port, _ := strconv.ParseInt(text, 10, 32) // the name of a service gives 0, which is not compared
		all = append(all, config.Listener{Name: "http.address", Host: host, Port: int32(port)})
	}
	for i, a := range all {
		for _, b := range all[:i] {
			if a.Port != 0 && a.Port == b.Port && (a.Host == b.Host || a.Host == "" || b.Host == "") {
				return fmt.Errorf("each listener must have a different port, but %s and %s both use %d", b.Name, a.Name, a.Port)
			}
		}
	}
	return nil
}

// checkPrefixCase refuses a security setting such as listener.name.CLIENT.x if listener.name.client.x or plain
// x has a different value. Seedlog would use the setting with capitals, whereas Kafka ignores it.
func checkPrefixCase(props map[string]string) error {
	for _, name := range cli.SortedKeys(props) {
		lower := strings.ToLower(name)
		if name == lower || !config.IsSecurity(name) {
			continue
		}
		_, general, _ := strings.Cut(strings.TrimPrefix(lower, "listener.name."), ".")
		for _, other := range []string{lower, general} {
			if value, set := props[other]; set && value != props[name] {
				return fmt.Errorf("%s has capitals, so Kafka ignores it and uses %s: remove it, or write it in lower case", name, other)
			}
		}
	}
	return nil
}

// checkJVMOptions returns an error if the JVM options in the environment, such as KAFKA_OPTS, include a
// security option that Kafka would apply to this node but Seedlog cannot.
func checkJVMOptions(cfg *config.Config, props map[string]string) error {
	var protocols []config.Protocol
	for _, l := range cfg.Listeners {
		protocols = append(protocols, cfg.Protocol(l.Name))
	}
	for _, name := range cfg.ControllerListeners {
		protocols = append(protocols, cfg.Protocol(name))
	}
	if slices.Max(protocols) == config.Plaintext {
		return nil
	}
	options, err := jvm.FromEnvironment()
	if err != nil {
		return err
	}
	return options.Check(props, protocols...)
}
