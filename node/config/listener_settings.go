package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const listenerPrefix = "listener.name."

// RestrictsTLS reports whether name, with or without a listener prefix, is a TLS setting that can be tightened
// at run time, but whose relaxation takes effect only after a restart.
func RestrictsTLS(name string) bool {
	if rest, ok := strings.CutPrefix(name, listenerPrefix); ok {
		_, name, _ = strings.Cut(rest, ".")
	}
	return slices.Contains([]string{"ssl.client.auth", "ssl.enabled.protocols", "ssl.cipher.suites", "ssl.endpoint.identification.algorithm"}, name)
}

// StaticListenerSecurity is ListenerSecurity without the dynamic settings.
func (c *Config) StaticListenerSecurity(listener string) Security {
	return (&Config{static: c.static, protocols: c.protocols}).ListenerSecurity(listener)
}

// CheckClientAuth returns an error if the change from c to next would set a listener's ssl.client.auth to a
// weaker value than the static one. Without this check, the ALTER_CONFIGS permission would be enough to open
// the listener to anonymous clients.
func (c *Config) CheckClientAuth(next *Config) error {
	const name = "ssl.client.auth"
	levels := []string{"none", "requested", "required"}
	for _, l := range c.Listeners {
		from := c.ListenerSecurity(l.Name)[name]
		to := next.ListenerSecurity(l.Name)[name]
		least := c.StaticListenerSecurity(l.Name)[name]
		if c.Protocol(l.Name).UsesTLS() && to != from && slices.Index(levels, to) < slices.Index(levels, least) {
			return fmt.Errorf("listener %s: %s cannot be weakened dynamically from %s to %s: set it in the properties file and restart the node",
				l.Name, name, least, to)
		}
	}
	return nil
}

// listenerNames returns the listeners that the node serves or connects to.
func (c *Config) listenerNames() []string {
	var names []string
	for _, l := range c.Listeners {
		names = append(names, l.Name)
	}
	for _, name := range c.ControllerListeners {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// ListenerWarnings returns a warning for each static or dynamic setting that looks as if it applied to a
// listener but does not.
func (c *Config) ListenerWarnings() (warnings []string) {
	names := slices.Concat(sortedKeys(c.static), sortedKeys(c.perBroker), sortedKeys(c.allBrokers))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if !strings.HasPrefix(name, listenerPrefix) {
			continue
		}
		if problem := c.prefixProblem(name); problem != "" {
			warnings = append(warnings, name+" "+problem)
		}
	}
	for _, l := range c.Listeners {
		own := listenerPrefix + strings.ToLower(l.Name) + ".ssl.client.auth"
		_, _, set := c.lookup(own)
		if !set && c.Protocol(l.Name) == SASLSSL && c.text("ssl.client.auth") != "none" && c.ListenerSecurity(l.Name)["ssl.client.auth"] == "none" {
			warnings = append(warnings, fmt.Sprintf("ssl.client.auth has no effect on the SASL_SSL listener %s: set %s", l.Name, own))
		}
	}
	return warnings
}

func (c *Config) prefixProblem(name string) string {
	lower := strings.ToLower(name)
	listeners := c.listenerNames()
	for _, listener := range listeners {
		setting, ok := strings.CutPrefix(lower, listenerPrefix+strings.ToLower(listener)+".")
		if !ok {
			continue
		}
		protocol := c.Protocol(listener)
		mechanism, base, _ := strings.Cut(setting, ".")
		if brokerByName[setting] != nil {
			mechanism = ""
			base = setting
		}
		switch tls := strings.HasPrefix(base, "ssl."); {
		case tls && !protocol.UsesTLS(), !tls && !protocol.UsesSASL() && (mechanism != "" || strings.HasPrefix(base, "sasl.")):
			return fmt.Sprintf("has no effect: listener %s uses %s", listener, protocol)
		case tls && mechanism != "":
			return "has no effect: TLS cannot be configured for one mechanism"
		case mechanism != "" && !c.usesMechanism(listener, mechanism):
			return fmt.Sprintf("has no effect: listener %s does not use the mechanism %s", listener, strings.ToUpper(mechanism))
		case name != lower:
			return "is applied, but Kafka ignores a prefix with capital letters: rename it to " + lower
		}
		return ""
	}
	return "has no effect: this node has no such listener, only " + strings.Join(listeners, ", ")
}

func (c *Config) usesMechanism(listener, mechanism string) bool {
	s := c.ListenerSecurity(listener)
	used := append(SplitList(s["sasl.enabled.mechanisms"]), s["sasl.mechanism.controller.protocol"])
	return slices.ContainsFunc(used, func(name string) bool { return strings.EqualFold(name, mechanism) })
}

const kernelSizes = " With -1 or the default, the kernel sizes it."

// SocketBuffers holds the sizes of a socket's buffers, in bytes. A size of 0 lets the kernel choose.
type SocketBuffers struct {
	Send, Receive int
}

// ListenerBuffers returns the socket buffers of accepted connections.
func (c *Config) ListenerBuffers() SocketBuffers {
	return SocketBuffers{Send: c.bufferBytes("socket.send.buffer.bytes"), Receive: c.bufferBytes("socket.receive.buffer.bytes")}
}

// FetcherBuffers returns the socket buffers of a follower's connections to its leaders.
func (c *Config) FetcherBuffers() SocketBuffers {
	return SocketBuffers{Receive: c.bufferBytes("replica.socket.receive.buffer.bytes")}
}

// bufferBytes returns the buffer size in the named setting, or 0 to let the kernel choose. It returns 0 even
// if the setting is explicitly set to Kafka's default. Kafka's sample configurations set that value, and a
// fixed buffer of that size would limit a connection to about 1 MB/s at a round trip of 100 ms.
func (c *Config) bufferBytes(name string) int {
	if n := c.num(name); n > 0 && strconv.FormatInt(n, 10) != BrokerDef(name).Default {
		return int(n)
	}
	return 0
}
